/**
 * Fires the timers of all handlers (decision 44). A timer for this shard is appended and removed in one
 * transaction. One for another shard is sent until it is answered, and its producer makes that safe.
 *
 * Suppose that one tenant has 10,000 timers that are due at midnight. Reading their keys is much faster than
 * firing them. So the leader reads ahead, and tenants take turns.
 *
 * Suppose that the storage is full when a log's timer to itself is due. If that timer were rescheduled, the
 * log's next one could overtake it. So it keeps its place in the index, and the leader passes over that log's
 * own timers until it reads the index again from the start. A new leader starts there too.
 */

import { dueKey, timeIn } from "../../../core/handlers/due.ts";
import { handlerKeys, parseLogKey, timerId } from "../../../core/handlers/keys.ts";
import { opening, outputLetter, timerOrigin } from "../../../core/handlers/letters.ts";
import { appendOf, mayBeForgotten, type Verdict, verdictOn } from "../../../core/handlers/outputs.ts";
import { tenantOf } from "../../../core/handlers/pattern.ts";
import { outageDelayMs } from "../../../core/handlers/results.ts";
import type { Timer } from "../../../core/handlers/state.ts";
import { SHARDS_MAX } from "../../../core/log/slot.ts";
import { isOver } from "../../../core/log/state.ts";
import type { Cursors } from "../cursors/cursors.ts";
import { changeLetters } from "../stored/letters.ts";
import type { TermContext } from "../term-context.ts";
import { FairQueue } from "../turns/fair-queue.ts";
import { appendHere, rangeOf } from "./courier.ts";

/** The most timers and bytes in one transaction. */
const FIRED_MAX = 100;
const FIRED_BYTES_MAX = 1_048_576;

/** The most transactions in flight. A burst of timers must leave room for appends. */
const TRANSACTIONS_MAX = 4;

/** A key before all timers in the index by due time. */
const START = dueKey("timers", 0);

const TOO_OLD = "the timer is six days late. It may be stored, and its log may no longer recognize a repeat";

export const timerKey = (timer: Timer) => handlerKeys.timers(timer.handler).at(timerId(timer));

export const isToOwnLog = ({ log, output }: Timer): boolean => output.log === log;

/** Stores a new timer. Like the next two functions, it must be called in a transaction of the handler. */
export function writeTimer(cursors: Cursors, timer: Timer): void {
  rescheduleTimer(cursors, timer, timer.at);
  cursors.count({ timers: 1 });
}

export function rescheduleTimer({ store }: Cursors, timer: Timer, at: number): void {
  store.put(timerKey(timer), timer, dueKey("timers", at));
  store.timers.add(dueKey("timers", at));
}

export function removeTimer(cursors: Cursors, id: string): void {
  cursors.store.delete(handlerKeys.timers(cursors.handler).at(id));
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
  /** The logs whose own timers are passed over until `#retryAt`. At `timersMax` of them, all logs count. */
  readonly #blocked = new Set<string>();
  #retryAt = Infinity;

  constructor(term: TermContext) {
    this.#term = term;
  }

  /** When the next timer is due, in ms since the epoch. */
  get dueAt(): number {
    if (this.#taken.size > 0) return 0;
    const { head } = this.#term.store.timers;
    return Math.min(this.#retryAt, head === null ? Infinity : timeIn(head));
  }

  /** Where the leader must go on reading the index if it is evicted in its sleep. */
  get hint(): string | null {
    return this.#blocked.size > 0 ? START : this.#term.store.timers.head;
  }

  /** Fires some timers. Returns whether more can be done immediately. */
  run(): boolean {
    const { store, deps } = this.#term;
    // A timer that is already in the queue would overtake those that are read again.
    if (this.#retryAt <= deps.host.now() && this.#ready.size === 0) this.#unblock();
    const hasTaken = this.#takeDue();
    this.#inFlight = this.#inFlight.filter((index) => index > deps.raft.state.commitIndex);
    const mayFire = this.#ready.size > 0 && this.#inFlight.length < TRANSACTIONS_MAX;
    const hasFired = mayFire && store.transaction(() => this.#fireSome());
    if (hasFired) this.#inFlight = [...this.#inFlight, deps.raft.state.lastIndex];
    for (const [range, unsent] of this.#unsent) this.#send(range, unsent);
    return hasTaken || hasFired;
  }

  #unblock(): void {
    this.#blocked.clear();
    this.#retryAt = Infinity;
    this.#term.store.timers.add(START);
  }

  #takeDue(): boolean {
    const { store, deps } = this.#term;
    const { keysMax, timersMax } = deps.options.discovery;
    const now = deps.host.now();
    const limit = Math.min(keysMax, timersMax - this.#taken.size);
    const entries = [...store.timers.take(limit, (due) => timeIn(due) <= now)];
    for (const { key, due } of entries) {
      if (!this.#taken.has(key)) this.#ready.add(this.#tenantOf(key), key);
      this.#taken.set(key, due);
    }
    return entries.length > 0;
  }

  /** The tenant whose log has set a timer. */
  #tenantOf(key: string): string {
    const parsed = parseLogKey(key);
    const handler = parsed && this.#term.store.declaration(parsed.handler);
    return handler ? `${handler.name} ${tenantOf(handler.pattern, parsed.log)}` : "";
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
        if (verdict.kind === "delayed" && isToOwnLog(timer)) this.#block(timer);
        else {
          const cursors = store.cursorsOf(timer.handler);
          this.#finish(cursors, timer, verdict);
          changed.add(cursors);
        }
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
    const parsed = parseLogKey(key);
    const timer = parsed && handlerKeys.timers(parsed.handler).at(parsed.id).get(store.deps.logs);
    return timer !== null && store.owns(timer.value.log) ? timer : null;
  }

  #appendHere(timer: Timer): Verdict | null {
    const { store, deps } = this.#term;
    const now = deps.host.now();
    // A reminder to an order that was deleted must not reach a new order of the same name.
    const own = isToOwnLog(timer) ? deps.logs.incarnation(timer.log) : null;
    if (own && (own.state.changedAt.incarnation !== timer.createdAt || own.deleted))
      return { kind: "stored" };
    // The deletion of an expired log must still find this timer, and leave a dead letter for it.
    if (own && isOver(own, deps.logs, now)) return verdictOn("the log has expired");
    if (own && this.#isBlocked(timer.log)) return verdictOn("an earlier timer is waiting");
    const verdict = appendHere(store, commandOf(timer));
    return verdict ?? (mayBeForgotten(timer.at, now) ? { kind: "refused", why: TOO_OLD } : null);
  }

  #isBlocked(log: string): boolean {
    return this.#blocked.has(log) || this.#blocked.size >= this.#term.deps.options.discovery.timersMax;
  }

  #block(timer: Timer): void {
    if (this.#isBlocked(timer.log)) return;
    // The oldest timer sets the pace. Otherwise each new one would have all others read again in seconds.
    if (this.#blocked.size === 0) this.#retryAt = this.#nextAttemptAt(timer);
    this.#blocked.add(timer.log);
  }

  #nextAttemptAt({ at }: Timer): number {
    const { host } = this.#term.deps;
    const now = host.now();
    return Math.max(at, now + outageDelayMs(now - at, host.random()));
  }

  #finish(cursors: Cursors, timer: Timer, verdict: Verdict): void {
    const { log, output } = timer;
    if (verdict.kind === "delayed") {
      rescheduleTimer(cursors, timer, this.#nextAttemptAt(timer));
      return;
    }
    removeTimer(cursors, timerId(timer));
    const place = { log, origin: timerOrigin(timer), failedAt: this.#term.deps.host.now() };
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
