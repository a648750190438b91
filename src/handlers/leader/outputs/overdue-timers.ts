/**
 * Finds each handler's most overdue timer for the status, with a few reads however many timers wait.
 *
 * A timer that waits for its turn is at the start of the index by due time. But one whose target has refused
 * it moves to the time of its next attempt, where any number of punctual timers may hide it. So the leader
 * remembers the oldest of those. A new leader learns of it with that attempt.
 */

import { dueKey, dueQueues } from "../../rules/due.ts";
import { handlerKeys, parseLogKey } from "../../rules/keys.ts";
import { firstTick, isFarAhead } from "../../rules/schedule.ts";
import { type Timer, timerId } from "../../rules/state.ts";
import type { OverdueTimerStatus } from "../../wire/requests.ts";
import type { HandlerStore } from "../metadata/store.ts";
import { latestTime } from "./clock-watch.ts";

/** An election or a burst can make a timer a few seconds late. */
const LATE_MS_MIN = 20_000;

/** How many timers are read at the start of the index. */
const SAMPLE_MAX = 4;

/** How many are read where a wrong clock has been. */
const AHEAD_SAMPLE_MAX = 64;

/** The names of handlers, each with the id of a timer. */
export type PostponedTimers = readonly (readonly [string, string])[];

export class OverdueTimers {
  readonly #store: HandlerStore;
  readonly #postponed: Map<string, string>;

  constructor(store: HandlerStore, hints: PostponedTimers = []) {
    this.#store = store;
    this.#postponed = new Map(hints);
  }

  get hints(): PostponedTimers {
    for (const handler of this.#postponed.keys())
      if (this.#oldestPostponed(handler) === null) this.#postponed.delete(handler);
    return [...this.#postponed];
  }

  postponed(timer: Timer): void {
    if (timer.at < (this.#oldestPostponed(timer.handler)?.at ?? Infinity))
      this.#postponed.set(timer.handler, timerId(timer));
  }

  of(handler: string): OverdueTimerStatus | null {
    return this.#mostOverdue(handler) ?? this.#leftAhead(handler);
  }

  #mostOverdue(handler: string): OverdueTimerStatus | null {
    const { host } = this.#store.deps;
    const first = this.#sample(handler, null, SAMPLE_MAX);
    const timers = [...first, this.#oldestPostponed(handler)].filter((timer) => timer !== null);
    const [oldest] = timers.sort((a, b) => a.at - b.at);
    if (oldest === undefined) return null;
    const lateMs = Math.round(host.now() - oldest.at);
    return lateMs < LATE_MS_MIN ? null : { log: oldest.log, target: oldest.output.log, lateMs };
  }

  /**
   * Suppose that an hourly series is set while the clock is a day ahead. It has skipped no tick to go back
   * to, so it waits for a day. In the index, such series come right after the time that this clock reached.
   */
  #leftAhead(handler: string): OverdueTimerStatus | null {
    const { host } = this.#store.deps;
    const reached = latestTime(this.#store);
    if (!isFarAhead(reached, host.now())) return null;
    for (const timer of this.#sample(handler, dueKey("timers", reached), AHEAD_SAMPLE_MAX)) {
      const expected = expectedAt(timer, host.now());
      if (isFarAhead(timer.at, expected))
        return { log: timer.log, target: timer.output.log, lateMs: Math.round(timer.at - expected) };
    }
    return null;
  }

  /** The handler's timers among the next `limit` in the index. */
  #sample(handler: string, after: string | null, limit: number): readonly Timer[] {
    return this.#store.deps.logs
      .due({ prefix: dueQueues.timers, after, limit })
      .map(({ key }) => parseLogKey(key))
      .flatMap((parsed) => (parsed?.handler === handler ? (this.#read(handler, parsed.id) ?? []) : []));
  }

  #oldestPostponed(handler: string): Timer | null {
    const id = this.#postponed.get(handler);
    return id === undefined ? null : this.#read(handler, id);
  }

  /** Null if the timer has fired or was erased, or if a split has moved it. */
  #read(handler: string, id: string): Timer | null {
    const timer = this.#store.get(handlerKeys.timers(handler).at(id));
    return timer !== null && this.#store.owns(timer.log) ? timer : null;
  }
}

/** By when a timer should fire next. A schedule that is no longer valid gets a dead letter at its time. */
function expectedAt({ at, repeat }: Timer, now: number): number {
  try {
    return repeat ? firstTick(repeat.schedule, now) : at;
  } catch {
    return at;
  }
}
