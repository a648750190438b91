/**
 * Knows which named timers each state has, from the calls of `setTimer` and `cancelTimer` alone.
 *
 * Timers commit with the state. So the stamp of the state that a run gets tells which earlier runs count,
 * whether or not they are committed yet. The exception is a quiet command, which only changes timers. Such a
 * command never fails, so it counts if it is in the log.
 */

import type { HandlerRecord } from "../../../../src/handlers/runner/definition.ts";
import { Finding, require } from "../../checks/finding.ts";
import type { Version } from "../../cluster/ledger.ts";
import type { ClusterWorld } from "../../cluster/world.ts";
import { stampIn } from "./shapes.ts";

/** One call of `setTimer`. Times are in ms. */
export interface Setting {
  readonly name: string;
  /** The number in its record. No other setting or command has it. */
  readonly record: number;
  readonly schedule: { delay: number } | { at: number } | { every: number } | { cron: string };
  /** When it is first due. A delay counts from the commit, so it may be due later. */
  readonly dueAt: number;
  readonly periodMs: number | null;
}

/** Null cancels the timer. */
export type Change = readonly [name: string, setting: Setting | null];

/** What the runs that led to a state have left. */
export interface Moment {
  /** The position after the last of their records. */
  readonly next: number;
  readonly timers: ReadonlyMap<string, Setting>;
  readonly ticks: readonly { readonly setting: Setting; readonly scheduledAt: number }[];
}

/** A record as the function gets it, with its number and its log. */
export interface Input extends Pick<HandlerRecord, "id" | "seq" | "timestamp"> {
  readonly scheduledAt: number | null;
  readonly record: number;
  readonly log: Version;
}

/** A restore can put another record at the same position. */
const placeOf = ({ seq, record }: Pick<Input, "seq" | "record">): string => `${record} at ${seq}`;

export class TimerModel {
  /** By the numbers of their records. */
  readonly settings = new Map<number, Setting>();
  readonly #world: ClusterWorld;
  /** By stamp. */
  readonly #moments: Moment[] = [{ next: 0, timers: new Map(), ticks: [] }];
  readonly #quiet = new Map<string, readonly Change[]>();
  /** The records that may have a dead letter. */
  readonly #failed = new Set<string>();
  readonly #firstByFiring = new Map<string, Input>();
  readonly #ownersOfIds = new Map<string, string>();

  constructor(world: ClusterWorld) {
    this.#world = world;
  }

  momentOf(stamp: number): Moment {
    const moment = this.#moments[stamp];
    require(moment !== undefined, "states are committed", () => `nobody has made the state ${stamp}`);
    return moment;
  }

  /** Returns the stamp of a new state. */
  stamp(moment: Moment, changes: readonly Change[] = []): number {
    return this.#moments.push({ ...moment, timers: changed(moment.timers, changes) }) - 1;
  }

  /** Each run of a quiet command must do the same. */
  quietChanges(input: Input, draw: () => readonly Change[]): readonly Change[] {
    const changes = this.#quiet.get(placeOf(input)) ?? draw();
    this.#quiet.set(placeOf(input), changes);
    return changes;
  }

  fail(input: Input): void {
    this.#failed.add(placeOf(input));
  }

  hasFailed({ records }: Version, { record }: Setting): boolean {
    return records.some((one, seq) => one === record && this.#failed.has(placeOf({ seq, record })));
  }

  /** Checks a record as it reaches the function. Returns the moment after it, without the run's changes. */
  begin(stamp: number, input: Input): Moment {
    const { log, seq, record, scheduledAt } = input;
    const before = this.momentOf(stamp);
    const timers = this.#timersAt(before, log, seq, (what) => this.#count(what));
    if (typeof timers === "string") throw new Finding("only stale timers are skipped", timers);
    const after = { ...before, timers, next: Math.max(before.next, seq + 1) };
    const setting = this.settings.get(record);
    if (setting === undefined) return after;

    require(timers.get(setting.name) === setting, "no stale timer is applied", () =>
      `${describe(input, setting)} was replaced, cancelled or applied before the state ${stamp}`);
    this.#checkTime(input, setting);
    this.#checkId(input, setting);
    this.#count(`the function got a timer with ${Object.keys(setting.schedule)}`);
    if (seq < before.next) this.#count("the letter of a timer was retried");
    if (scheduledAt === null) return { ...after, timers: changed(timers, [[setting.name, null]]) };
    this.#checkTick(input, setting, scheduledAt, before);
    return { ...after, ticks: [...before.ticks, { setting, scheduledAt }] };
  }

  /** The timers at the end of a log, or a description of a record that the function must still get. */
  timersAtEnd(log: Version): Moment["timers"] | string {
    return this.#timersAt(this.momentOf(stampIn(log)), log, log.records.length, () => {});
  }

  /** Goes through the records that have left a state unchanged. Each needs a reason for that. */
  #timersAt(moment: Moment, log: Version, until: number, count: (what: string) => void) {
    let { timers } = moment;
    for (let seq = Math.max(moment.next, log.state.start); seq < until; seq += 1) {
      const record = log.records[seq] ?? -1;
      const place = placeOf({ seq, record });
      const setting = this.settings.get(record);
      const quiet = this.#quiet.get(place);
      if (quiet !== undefined) timers = changed(timers, quiet);
      else if (setting !== undefined && timers.get(setting.name) !== setting)
        count(`fired, and then ${timers.has(setting.name) ? "replaced" : "cancelled"}`);
      else if (!this.#failed.has(place)) return `record ${place} of ${log.name} is not applied`;
    }
    return timers;
  }

  #checkTime(input: Input, setting: Setting): void {
    const { timestamp, scheduledAt } = input;
    const { dueAt, periodMs, schedule } = setting;
    const detail = () => describe(input, setting);
    const { isExact } = this.#world.plan.clock;
    // Only a delay depends on two clocks.
    if (isExact || !("delay" in schedule))
      require(timestamp >= (scheduledAt ?? dueAt), "no timer is early", detail);
    require((scheduledAt === null) === (periodMs === null), "ticks keep their schedule", detail);
    if (scheduledAt === null || periodMs === null) return;
    const isOnSchedule = scheduledAt >= dueAt && (scheduledAt - dueAt) % periodMs === 0;
    require(isOnSchedule, "ticks keep their schedule", detail);
    require(!isExact || timestamp < scheduledAt + periodMs, "missed ticks become one", detail);
  }

  #checkTick(input: Input, setting: Setting, scheduledAt: number, { ticks }: Moment): void {
    const earlier = ticks.filter((tick) => tick.setting === setting).map((tick) => tick.scheduledAt);
    const mayBeRetry = this.#failed.has(placeOf(input));
    const isNew = earlier.every((time) => (mayBeRetry ? time !== scheduledAt : time < scheduledAt));
    require(isNew, "each tick is applied once", () => `${describe(input, setting)} follows ${earlier}`);
    if (mayBeRetry) return;
    if (this.hasFailed(input.log, setting)) this.#count("a tick followed a failed one");
    else if (scheduledAt > setting.dueAt && !earlier.includes(scheduledAt - (setting.periodMs ?? 0)))
      this.#count("missed ticks became one");
  }

  #checkId(input: Input, setting: Setting): void {
    const { id, log, record, scheduledAt, timestamp } = input;
    const detail = () => describe(input, setting);
    // If a schedule is set again, its ticks are still those of the same timer.
    const owner = `${log.name} ${setting.name} ${scheduledAt ?? record}`;
    require((this.#ownersOfIds.get(id) ?? owner) === owner, "ids of timers are unique", detail);
    this.#ownersOfIds.set(id, owner);

    const firing = `${record} ${scheduledAt}`;
    const first = this.#firstByFiring.get(firing) ?? input;
    require(first.id === id, "ids of timers are stable", detail);
    this.#firstByFiring.set(firing, first);
    if (first.timestamp !== timestamp)
      this.#count(`a restore repeated a ${scheduledAt === null ? "timer" : "tick"}`);
  }

  #count(what: string): void {
    this.#world.coverage.count(`timers: ${what}`);
  }
}

function changed(before: Moment["timers"], changes: readonly Change[]): Moment["timers"] {
  const timers = new Map(before);
  for (const [name, setting] of changes) {
    if (setting === null) timers.delete(name);
    else timers.set(name, setting);
  }
  return timers;
}

const describe = (input: Input, setting: Setting): string =>
  JSON.stringify({ ...input, log: input.log.name, ...setting });
