/**
 * Fires the timers of all handlers (decision 44). A timer for this shard is appended and removed in one
 * transaction. One for another shard is sent until it is answered, and its producer makes that safe.
 *
 * Suppose that one tenant has 10,000 timers that are due at midnight. Reading their keys is much faster than
 * firing them. So the leader reads ahead, and tenants take turns.
 */

import { dueKey, timeIn } from "../../core/handlers/due.ts";
import { opening, outputLetter, timerOrigin } from "../../core/handlers/letters.ts";
import { appendOf, mayBeForgotten, type Verdict, verdictOn } from "../../core/handlers/outputs.ts";
import { tenantOf } from "../../core/handlers/pattern.ts";
import { outageDelayMs } from "../../core/handlers/results.ts";
import { keys, logOfKey, type Timer } from "../../core/handlers/state.ts";
import { SHARDS_MAX } from "../../core/log/slot.ts";
import { isOver } from "../../core/log/state.ts";
import { appendHere, rangeOf } from "./courier.ts";
import type { Cursors } from "./cursors.ts";
import { FairQueue } from "./fair-queue.ts";
import { changeLetters } from "./letters.ts";
import type { TermContext } from "./term-context.ts";

/** The most timers and bytes in one transaction. */
const FIRED_MAX = 100;
const FIRED_BYTES_MAX = 1_048_576;

/** The most transactions in flight. A burst of timers must leave room for appends. */
const TRANSACTIONS_MAX = 4;

const TOO_OLD = "the timer is six days late. It may be stored, and its log may no longer recognize a repeat";

export const timerKey = ({ handler, log, id }: Timer): string => keys.timer(handler, `${log} ${id}`);

/** Stores a new timer. Like the next two functions, it must be called in a transaction of the handler. */
export function writeTimer(cursors: Cursors, timer: Timer): void {
  rescheduleTimer(cursors, timer, timer.at);
  cursors.count({ timers: 1 });
}

export function rescheduleTimer({ store }: Cursors, timer: Timer, at: number): void {
  store.write(timerKey(timer), timer, dueKey("timers", at));
  store.timers.add(dueKey("timers", at));
}

export function removeTimer(cursors: Cursors, key: string): void {
  cursors.store.write(key, null);
  cursors.store.timers.forgetHead();
  cursors.count({ timers: -1 });
}

/** A timer to its own log is never sent to another shard, so it needs no producer. */
const commandOf = ({ handler, log, id, output }: Timer) =>
  appendOf(output, output.log === log ? null : { id: `timer ${handler} ${id}`, epoch: 0 });

export class Timers {
  readonly #term: TermContext;
  /** The keys of the due timers in memory, each with its place in the index by due time. */
  readonly #taken = new Map<string, string>();
  /** Those that wait for a transaction, and the answers that other shards have given for some of them. */
  readonly #ready = new FairQueue();
  readonly #answers = new Map<string, Verdict>();
  /** Those that wait for the courier, by range. */
  readonly #unsent = new Map<number, FairQueue>();
  /** The last entries of the transactions in flight. */
  #inFlight: readonly number[] = [];

  constructor(term: TermContext) {
    this.#term = term;
  }

  /** When the next timer is due, in ms since the epoch. */
  get dueAt(): number {
    if (this.#taken.size > 0) return 0;
    const { head } = this.#term.store.timers;
    return head === null ? Infinity : timeIn(head);
  }

  /** Fires some timers. Returns whether more can be done immediately. */
  run(): boolean {
    const { store, deps } = this.#term;
    const hasTaken = this.#takeDue();
    this.#inFlight = this.#inFlight.filter((index) => index > deps.raft.state.commitIndex);
    const mayFire = this.#ready.size > 0 && this.#inFlight.length < TRANSACTIONS_MAX;
    const hasFired = mayFire && store.transaction(() => this.#fireSome());
    if (hasFired) this.#inFlight = [...this.#inFlight, deps.raft.state.lastIndex];
    for (const [range, unsent] of this.#unsent) this.#send(range, unsent);
    return hasTaken || hasFired;
  }

  #takeDue(): boolean {
    const { store, deps } = this.#term;
    const { rowsMax, timersMax } = deps.options.discovery;
    const now = deps.host.now();
    const limit = Math.min(rowsMax, timersMax - this.#taken.size);
    const entries = [...store.timers.take(limit, (due) => timeIn(due) <= now)];
    for (const { key, due } of entries) {
      if (!this.#taken.has(key)) this.#ready.add(this.#tenantOf(key), key);
      this.#taken.set(key, due);
    }
    return entries.length > 0;
  }

  /** The tenant whose log has set a timer. */
  #tenantOf(key: string): string {
    const { declarations } = this.#term.deps.host.handlers;
    const handler = declarations.find(({ name }) => key.startsWith(keys.timer(name, "")));
    return handler ? `${handler.name} ${tenantOf(handler.pattern, logOfKey(key))}` : "";
  }

  /** Removes the timers for one transaction from the queue, and returns them in the order of their times. */
  #nextTimers() {
    const next: { key: string; due: string; timer: Timer | undefined }[] = [];
    let bytes = 0;
    for (const [tenant, key] of this.#ready.heads()) {
      this.#ready.remove(tenant, key);
      const timer = this.#read(key)?.value;
      next.push({ key, due: this.#taken.get(key) ?? "", timer });
      bytes += timer?.output.records.length ?? 0;
      if (next.length === FIRED_MAX || bytes >= FIRED_BYTES_MAX) break;
    }
    return next.sort((a, b) => (a.due < b.due ? -1 : 1));
  }

  #fireSome(): Set<Cursors> {
    const { store, hold } = this.#term;
    const changed = new Set<Cursors>();
    for (const { key, timer } of this.#nextTimers()) {
      const answer = hold.mayClear ? this.#answers.get(key) : undefined;
      this.#answers.delete(key);
      if (timer !== undefined) {
        const verdict = answer ?? this.#appendHere(timer) ?? this.#sendLater(key, timer);
        if (verdict === null) continue;
        const cursors = store.cursorsOf(timer.handler);
        this.#finish(cursors, timer, verdict);
        changed.add(cursors);
      }
      this.#taken.delete(key);
    }
    return changed;
  }

  /**
   * Queues a timer for the courier, and returns null unless there is no room. The timers for a shard that is
   * down would otherwise fill the memory, and no others could be read.
   */
  #sendLater(key: string, { output }: Timer): Verdict | null {
    const { timersMax } = this.#term.deps.options.discovery;
    const range = rangeOf(output.log);
    const unsent = this.#unsent.get(range) ?? new FairQueue();
    const waiting = [...this.#unsent.values()].reduce((sum, { size }) => sum + size, 0);
    // All ranges share half of the memory. Another quarter is reserved for them in equal parts.
    const isFull = waiting >= timersMax / 2 && unsent.size >= timersMax / 4 / SHARDS_MAX;
    if (isFull) return verdictOn("too many timers are waiting");
    unsent.add(this.#tenantOf(key), key);
    this.#unsent.set(range, unsent);
    return null;
  }

  /** Null if the timer was erased, or if a split has moved it. */
  #read(key: string) {
    const { store } = this.#term;
    const timer = store.read<Timer>(key);
    return timer !== null && store.owns(timer.value.log) ? timer : null;
  }

  #appendHere(timer: Timer): Verdict | null {
    const { store, deps } = this.#term;
    const now = deps.host.now();
    // A reminder to an order that was deleted must not reach a new order of the same name.
    const own = timer.output.log === timer.log ? deps.logs.incarnation(timer.log) : null;
    if (own && (own.state.createdAt !== timer.createdAt || isOver(own, deps.logs, now)))
      return { kind: "stored" };
    const verdict = appendHere(store, commandOf(timer));
    return verdict ?? (mayBeForgotten(timer.at, now) ? { kind: "refused", why: TOO_OLD } : null);
  }

  #finish(cursors: Cursors, timer: Timer, verdict: Verdict): void {
    const { host } = this.#term.deps;
    const { log, at, output } = timer;
    const now = host.now();
    if (verdict.kind === "delayed") {
      rescheduleTimer(cursors, timer, Math.max(at, now + outageDelayMs(now - at, host.random())));
      return;
    }
    removeTimer(cursors, timerKey(timer));
    const place = { log, origin: timerOrigin(timer), failedAt: now };
    if (verdict.kind === "refused")
      changeLetters(cursors, [opening(outputLetter(place, output, verdict.why))]);
  }

  #send(range: number, unsent: FairQueue): void {
    const { courier, hold, deps } = this.#term;
    for (const [tenant, key] of unsent.heads()) {
      if (!courier.hasRoom(range) || !hold.maySend()) return;
      const timer = this.#read(key);
      // If an election undid the timer, the other shard would keep its record all the same.
      if (timer !== null && timer.version > deps.raft.state.commitIndex) return;
      unsent.remove(tenant, key);
      if (timer === null) this.#taken.delete(key);
      else
        courier.send(commandOf(timer.value), (verdict) => {
          this.#answers.set(key, verdict);
          this.#ready.add(tenant, key);
        });
    }
  }
}
