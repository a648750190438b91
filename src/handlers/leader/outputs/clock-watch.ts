/**
 * Notices that the clock has gone back, and makes each series due for the ticks that it had skipped: see
 * `handlers/rules/series.ts`. That takes one pass over the waiting timers, in small steps.
 */

import { LAYER_LOG } from "../../../log/limits.ts";
import { dueKey, dueQueues } from "../../rules/due.ts";
import { handlerKeys, parseLogKey } from "../../rules/keys.ts";
import { isFarAhead } from "../../rules/schedule.ts";
import { dueAfterClockLeap } from "../../rules/series.ts";
import type { Timer } from "../../rules/state.ts";
import type { HandlerStore } from "../metadata/store.ts";
import { rescheduleTimer } from "../metadata/timers.ts";

/** The most timers and bytes that one step reads. */
const STEP_MAX = 100;
const STEP_BYTES_MAX = 1_048_576;

/** How far any leader's clock has got. Timestamps never go back, so the layer's log shows that. */
export function latestTime({ deps: { logs } }: HandlerStore): number {
  const layerLog = logs.incarnation(LAYER_LOG);
  return layerLog === null ? 0 : logs.tail(layerLog.id).timestamp;
}

export class ClockWatch {
  readonly #store: HandlerStore;
  /** The latest time since the last pass began. Undefined until this leader has had a timer. */
  #latest: number | undefined;
  /** Where the pass goes on in the index by due time, or null if none is running. */
  #after: string | null = null;
  /** The last entry of the previous step. The next one waits for its commit. */
  #proposed = 0;

  constructor(store: HandlerStore) {
    this.#store = store;
  }

  get isScanning(): boolean {
    return this.#after !== null;
  }

  /** Returns whether more can be done immediately. */
  run(): boolean {
    const { timers, deps } = this.#store;
    if (this.#latest === undefined && timers.head === null) return false;
    const now = deps.host.now();
    this.#latest = Math.max(this.#latest ?? latestTime(this.#store), now);
    if (isFarAhead(this.#latest, now)) {
      this.#latest = now;
      this.#after = dueKey("timers", now);
    }
    return this.isScanning && this.#proposed <= deps.indexes.committed && this.#step(now);
  }

  #step(now: number): boolean {
    const store = this.#store;
    const moved: Timer[] = [];
    let last: string | null = null;
    let bytes = 0;
    for (const { key, due } of store.deps.logs.due({
      prefix: dueQueues.timers,
      after: this.#after,
      limit: STEP_MAX,
    })) {
      last = due;
      const parsed = parseLogKey(key);
      const timer = parsed && store.get(handlerKeys.timers(parsed.handler).at(parsed.id));
      if (timer === null) continue;
      const at = (timer.repeat && dueAfterClockLeap(timer.repeat, now)) ?? timer.at;
      if (at < timer.at && store.owns(timer.log)) moved.push({ ...timer, at });
      bytes += timer.output.records.length;
      if (bytes >= STEP_BYTES_MAX) break;
    }
    if (moved.length > 0 && !this.#reschedule(moved)) return false;
    this.#after = last;
    return true;
  }

  #reschedule(timers: readonly Timer[]): boolean {
    const store = this.#store;
    const isProposed = store.transaction(() => {
      for (const timer of timers) rescheduleTimer(store.cursorsOf(timer.handler), timer, timer.at);
      return new Set(timers.map(({ handler }) => store.cursorsOf(handler)));
    });
    this.#proposed = store.deps.indexes.last;
    return isProposed;
  }
}
