/**
 * Fires the timers of all handlers (decision 44). A timer for this shard is appended and removed in one
 * transaction. One for another shard is sent until it is answered, and its producer makes that safe.
 */

import { dueKey, timeIn } from "../../core/handlers/due.ts";
import { opening, outputLetter } from "../../core/handlers/letters.ts";
import { appendOf, mayBeForgotten, type Verdict } from "../../core/handlers/outputs.ts";
import { outageDelayMs } from "../../core/handlers/results.ts";
import { keys, sortable, type Timer } from "../../core/handlers/state.ts";
import { isOver } from "../../core/log/state.ts";
import { appendHere, rangeOf } from "./courier.ts";
import type { Cursors } from "./cursors.ts";
import { changeLetters } from "./letters.ts";
import type { TermContext } from "./term-context.ts";

/** The most timers and bytes in one transaction. */
const FIRED_MAX = 100;
const FIRED_BYTES_MAX = 1_048_576;

/** The most timers that wait in memory for another shard. */
const REMOTE_MAX = 20_000;

const TOO_OLD = "the timer is six days late. It may be stored, but its log would not recognize a repeat";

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
  /** The keys of due timers, each with the answer of another shard if it has one. */
  readonly #ready = new Map<string, Verdict | null>();
  /** The keys of the timers for other shards, and those of them that are not sent yet, by range. */
  readonly #remote = new Set<string>();
  readonly #unsent = new Map<number, Set<string>>();

  constructor(term: TermContext) {
    this.#term = term;
  }

  /** When the next timer is due, in ms since the epoch. */
  get dueAt(): number {
    if (this.#ready.size + this.#remote.size > 0) return 0;
    const { head } = this.#term.store.timers;
    return head === null ? Infinity : timeIn(head);
  }

  /** Fires some timers. Returns whether more may be due. */
  run(): boolean {
    const { store, deps } = this.#term;
    const now = deps.host.now();
    const hasRoom = this.#ready.size === 0 && this.#remote.size < REMOTE_MAX;
    for (const { key } of hasRoom ? store.timers.take(FIRED_MAX, (due) => timeIn(due) <= now) : [])
      if (!this.#remote.has(key)) this.#ready.set(key, null);
    const hasFired = this.#ready.size > 0 && store.transaction(() => this.#fireSome());
    for (const [range, unsent] of this.#unsent) this.#send(range, unsent);
    return hasFired;
  }

  #fireSome(): Set<Cursors> {
    const { store, hold } = this.#term;
    const changed = new Set<Cursors>();
    let bytes = 0;
    for (const [key, answer] of [...this.#ready].slice(0, FIRED_MAX)) {
      this.#ready.delete(key);
      const timer = this.#read(key)?.value;
      if (timer === undefined) continue;
      const verdict = answer !== null && hold.mayClear ? answer : this.#appendHere(timer);
      if (verdict === null) {
        const range = rangeOf(timer.output.log);
        this.#remote.add(key);
        this.#unsent.set(range, (this.#unsent.get(range) ?? new Set<string>()).add(key));
      } else {
        const cursors = store.cursorsOf(timer.handler);
        this.#finish(cursors, timer, verdict);
        changed.add(cursors);
      }
      bytes += timer.output.records.length;
      if (bytes >= FIRED_BYTES_MAX) break;
    }
    return changed;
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
    const { log, id, at, output } = timer;
    const now = host.now();
    if (verdict.kind === "delayed") {
      rescheduleTimer(cursors, timer, Math.max(at, now + outageDelayMs(now - at, host.random())));
      return;
    }
    removeTimer(cursors, timerKey(timer));
    const place = { log, origin: `~${sortable(output.seq)}.${id}`, failedAt: now };
    if (verdict.kind === "refused")
      changeLetters(cursors, [opening(outputLetter(place, output, verdict.why))]);
  }

  #send(range: number, unsent: Set<string>): void {
    const { courier, hold, deps } = this.#term;
    for (const key of unsent) {
      if (!courier.hasRoom(range) || !hold.maySend()) return;
      const timer = this.#read(key);
      // If an election undid the timer, the other shard would keep its record all the same.
      if (timer !== null && timer.version > deps.raft.state.commitIndex) return;
      unsent.delete(key);
      if (timer === null) this.#remote.delete(key);
      else
        courier.send(commandOf(timer.value), (verdict) => {
          this.#remote.delete(key);
          this.#ready.set(key, verdict);
        });
    }
  }
}
