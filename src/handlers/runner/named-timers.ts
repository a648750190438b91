/** Checks and collects what a handler does with its named timers: see `../rules/named-timers.ts`. */

import { aDuration, aString, checkedOptions } from "../../client/arguments.ts";
import type { RecordInput } from "../../client/codec.ts";
import { type Duration, toMs } from "../../client/options.ts";
import type { SearchMeter } from "../../client/schema.ts";
import { recordBytes } from "../../log/records.ts";
import { schemaVersionsForLog, schemaVersionsOf } from "../rules/accepted.ts";
import type { Declaration, Job, NewTimer } from "../rules/invocation.ts";
import {
  addTimerTag,
  generationOf,
  type LiveTimer,
  TIMER_NAMES_MAX,
  TIMER_RECORD_BYTES_MAX,
  timerNamePattern,
  timersAfterHandling,
} from "../rules/named-timers.ts";
import { firstTickOfSeries, INTERVAL_MS_MIN } from "../rules/schedule.ts";
import type { HandlerDefinition } from "./definition.ts";
import { NonRetryableError } from "./errors.ts";
import { type OutputIds, repeatingTimerId } from "./ids.ts";
import {
  checkedRecord,
  InvalidOutput,
  parseDueOptions,
  TIMER_MS_MAX,
  timerRules,
  toOutput,
} from "./outputs.ts";
import type { JobRecord } from "./records.ts";
import type { EmitOptions, TimerSchedule } from "./timer-options.ts";

/** A log's named timers during a job. A run makes a new value, which only counts if that run succeeds. */
export interface JobTimers {
  readonly live: readonly LiveTimer[];
  /** Those among them that this job has set. */
  readonly added: readonly NewTimer[];
}

interface Run {
  readonly handler: HandlerDefinition;
  readonly job: Job;
  readonly host: { readonly declarations: readonly Declaration[]; now(): number };
  readonly ids: OutputIds;
  readonly meter: SearchMeter;
  /** Undefined for a batch. */
  readonly input: JobRecord | undefined;
}

/** The named timers as one run of the function sees them. Its methods throw `NonRetryableError`. */
export class RunTimers {
  readonly #run: Run;
  timers: JobTimers;

  constructor(before: JobTimers, run: Run) {
    const tag = run.input?.timer ?? null;
    this.#run = run;
    this.timers = before;
    if (tag === null) return;
    const { added } = tag.tick === null ? without(before, tag.name) : before;
    this.timers = { live: timersAfterHandling(tag, before.live), added };
  }

  set(name: string, given: RecordInput, options: TimerSchedule): void {
    this.#change("set", name, ({ record: cause }) => {
      const { handler, job, host, ids, meter } = this.#run;
      const { log } = job;
      const { live, added } = without(this.timers, name);
      if (live.length >= TIMER_NAMES_MAX) throw new Error(`a log can have ${TIMER_NAMES_MAX} named timers`);
      const timing = timingOf(options, cause.timestamp, this.#run);
      const record = checkedRecord(given, handler.schema, log, meter);
      if (recordBytes(record) > TIMER_RECORD_BYTES_MAX)
        throw new Error(`its record can have at most ${TIMER_RECORD_BYTES_MAX} bytes`);

      const timer = { name, generation: generationOf(cause), lastTick: timing.repeat ? 0 : null };
      const id = timing.repeat ? repeatingTimerId(job, name) : ids.next(`${log} ${name}`, record);
      const output = toOutput({
        envelope: { log, seq: cause.seq, due: timing.due },
        schemas: schemaVersionsForLog(log, schemaVersionsOf(host.declarations)),
        records: [{ ...record, emittedBy: handler.name, outputId: addTimerTag(id, timer) }],
        isJson: record.format === "json",
      });
      return { live: [...live, timer], added: [...added, { name, output, ...timing }] };
    });
  }

  cancel(name: string): void {
    this.#change("cancel", name, () => without(this.timers, name));
  }

  #change(verb: string, name: string, changed: (input: JobRecord) => JobTimers): void {
    const { handler, input } = this.#run;
    try {
      if (input === undefined) throw new Error("handleBatch has no named timers");
      if (!handler.hasState) throw new Error("named timers need the option state. An empty object will do");
      if (typeof name !== "string" || !timerNamePattern.test(name))
        throw new Error("a name must consist of up to 64 letters, digits and ._:~-");
      this.timers = changed(input);
    } catch (error) {
      const rule = error instanceof InvalidOutput ? error.rule : (error as Error).message.replace(/\.$/, "");
      throw new NonRetryableError(`Can't ${verb} the timer "${String(name).slice(0, 80)}": ${rule}.`);
    }
  }
}

/** Returns the same value if the name is not set, so that nothing is written. */
function without(timers: JobTimers, name: string): JobTimers {
  const isOther = (timer: LiveTimer | NewTimer): boolean => timer.name !== name;
  const { live, added } = timers;
  return live.every(isOther) ? timers : { live: live.filter(isOther), added: added.filter(isOther) };
}

const scheduleRules = { ...timerRules, every: aDuration, cron: aString };

function timingOf(
  options: TimerSchedule,
  timestamp: number,
  { job, host }: Run,
): Pick<NewTimer, "due" | "repeat"> {
  const { every, cron } = checkedOptions(options, scheduleRules);
  if (Object.values(options).filter((value) => value !== undefined).length !== 1)
    throw new Error("it needs exactly one of delay, at, every and cron");
  if (every === undefined && cron === undefined)
    return { due: parseDueOptions(options as EmitOptions, host.now()) };

  const schedule = cron === undefined ? { everyMs: intervalMs(every) } : { cron };
  try {
    const tick = firstTickOfSeries(schedule, timestamp, job.ticksAfter);
    if (cron !== undefined) checkWeekdays(cron);
    return { due: { at: tick }, repeat: { schedule, tick } };
  } catch (error) {
    throw new Error(`"${cron}" is not a valid cron pattern: ${(error as Error).message}`);
  }
}

/**
 * `2-6` is Tuesday to Saturday in a crontab, but Monday to Friday in a Cloudflare trigger. The step after a
 * slash means the same in both. Leaders don't check this, so that a stored series keeps ticking.
 */
function checkWeekdays(cron: string): void {
  const weekdays = cron.slice(cron.lastIndexOf(" ")).replace(/\/\d+/g, "");
  if (/\d/.test(weekdays))
    throw new Error("numbers for weekdays differ between systems. Use SUN, MON, TUE, WED, THU, FRI, SAT");
}

function intervalMs(every: Duration): number {
  const ms = Math.ceil(toMs(every));
  if (ms >= INTERVAL_MS_MIN && ms <= TIMER_MS_MAX) return ms;
  throw new Error("every must be at least a second, and at most a year");
}
