import {
  defineHandler,
  type HandlerContext,
  type HandlerDefinition,
  type HandlerRecord,
} from "../../../../src/handlers/runner/definition.ts";
import { NonRetryableError } from "../../../../src/handlers/runner/errors.ts";
import { require } from "../../checks/finding.ts";
import type { Oracle } from "../../cluster/oracle.ts";
import type { ClusterWorld } from "../../cluster/world.ts";
import { bytesOf, holds } from "../log/checker.ts";
import { exposedFields, HANDLER, type Lot, lotOf, migrationsTo, type Shape } from "./shapes.ts";
import { type Change, type Input, type Moment, type Setting, TimerModel } from "./timer-model.ts";

export const lotLogs = "log-lots/*";

/** No run lasts this long. */
export const DISTANT_MS = 86_400_000;

const MINUTE_MS = 60_000;

/** No run replaces this timer. So it waits in the backup, and then fires in both clusters. */
const LASTING = "lasting";

interface Command {
  /** Whether it changes only timers, and not the state. */
  readonly isQuiet: boolean;
  readonly isCall: boolean;
}

type Context = HandlerContext<unknown, string, Lot>;

/**
 * A handler whose runs set and cancel timers at random. After the faults, it sets only distant ones, and each
 * tick cancels its timer. So if no other timer is left in the end, then each has fired.
 */
export class LotCode {
  readonly model: TimerModel;
  readonly #world: ClusterWorld;
  readonly #oracle: () => Oracle;
  readonly #commands = new Map<number, Command>();
  readonly #names: readonly string[];
  readonly #maxBatchSize: number;
  readonly #hasBackup: boolean;
  #lastRecord = 0;

  constructor(world: ClusterWorld, oracle: () => Oracle) {
    const { random } = world;
    this.model = new TimerModel(world);
    this.#world = world;
    this.#oracle = oracle;
    this.#hasBackup = world.plan.restores;
    this.#names = ["close", "close.soon", "remind", "bill"].slice(0, random.between(1, 4));
    this.#maxBatchSize = random.pick([2, 100, 100]);
  }

  recordFor(command: Command): { readonly bytes: Uint8Array } {
    this.#commands.set(++this.#lastRecord, command);
    return { bytes: bytesOf(this.#lastRecord) };
  }

  define(shape: Shape): HandlerDefinition {
    const options = {
      logs: lotLogs,
      state: lotOf(0, shape),
      version: shape.version,
      migrations: migrationsTo(shape),
      expose: { state: exposedFields(shape) },
      maxBatchSize: this.#maxBatchSize,
      maxRetries: 100,
      retryDelay: 50,
      timeout: 2_000,
    };
    const run = async (record: HandlerRecord, context: Context): Promise<void> => {
      const applied = this.#apply(record, context, shape);
      // The runner would take a finding for an ordinary failure of the handler.
      this.#world.spawn(applied);
      await this.#waitOrFail(await applied);
    };
    return defineHandler(HANDLER, options, { form: "record", run });
  }

  async #apply(record: HandlerRecord, context: Context, shape: Shape): Promise<Input> {
    const { model } = this;
    const { log, state } = context;
    const input = this.#inputOf(log, record);
    this.#world.say(() => `${log}: the state ${state.stamp} gets record ${input.record} at ${input.seq}`);
    const moment = model.begin(state.stamp, input);
    const isQuiet = this.#commands.get(input.record)?.isQuiet;
    const draw = () => this.#drawChanges(input, moment);
    const changes = isQuiet ? model.quietChanges(input, draw) : draw();
    for (const [name, setting] of changes) {
      if (setting === null) context.cancelTimer(name);
      else context.setTimer(name, { bytes: bytesOf(setting.record) }, setting.schedule);
    }
    if (!isQuiet) Object.assign(state, lotOf(model.stamp(moment, changes), shape));
    this.#world.say(() => `${log}: that makes the state ${state.stamp}, with ${JSON.stringify(changes)}`);
    return input;
  }

  #inputOf(name: string, given: HandlerRecord): Input {
    const { id, seq, timestamp, scheduledAt = null } = given;
    const history = this.#oracle().history(name);
    const log = history.find((version) => holds(version, given));
    require(log !== undefined, "handlers get only committed records", () => `${name} ${seq}`);
    return { id, seq, timestamp, scheduledAt, log, record: log.records[seq] ?? -1 };
  }

  /** While a run waits or is retried, the timer that it replaces may fire. */
  async #waitOrFail(input: Input): Promise<void> {
    const world = this.#world;
    const command = this.#commands.get(input.record);
    if (world.strikes("a handler waits")) await world.sleep(world.random.float() * 600);
    if (!command?.isCall && world.strikes("a handler fails")) throw new Error("A service is down.");
    if (command?.isQuiet) return;
    if ((command && world.random.chance(0.75)) || !world.strikes("a handler fails for good")) return;
    this.model.fail(input);
    throw new NonRetryableError("A bad record.");
  }

  #drawChanges({ record, timestamp }: Input, { timers }: Moment): readonly Change[] {
    const { random, healed } = this.#world;
    const fired = this.model.settings.get(record);
    if (fired && healed) return fired.periodMs === null ? [] : [[fired.name, null]];
    if (this.#hasBackup && !healed && !timers.has(LASTING))
      return [this.#set(LASTING, random.chance(0.7) ? eachMinute(timestamp) : after(15_000))];
    return Array.from({ length: random.pick(fired ? [0, 0, 0, 1] : [0, 1, 1, 1, 2]) }, () => {
      const name = random.pick(this.#names);
      if (random.chance(0.2)) return [name, null];
      return this.#set(name, healed ? after(DISTANT_MS) : random.pick(timingsFrom(timestamp)));
    });
  }

  #set(name: string, timing: Timing): Change {
    const setting = { name, record: ++this.#lastRecord, ...timing };
    this.model.settings.set(setting.record, setting);
    return [name, setting];
  }
}

type Timing = Omit<Setting, "name" | "record">;

const after = (delay: number): Timing => ({ schedule: { delay }, dueAt: Date.now() + delay, periodMs: null });

function eachMinute(timestamp: number): Timing {
  const dueAt = (Math.floor(timestamp / MINUTE_MS) + 1) * MINUTE_MS;
  return { schedule: { cron: "* * * * *" }, dueAt, periodMs: MINUTE_MS };
}

const timingsFrom = (timestamp: number): readonly Timing[] => [
  ...[1, 300, 1_500, DISTANT_MS].map(after),
  ...[timestamp - 1_000, timestamp + 700].map((at) => ({ schedule: { at }, dueAt: at, periodMs: null })),
  ...[1_000, 1_100, 1_300].map((ms) => ({ schedule: { every: ms }, dueAt: timestamp + ms, periodMs: ms })),
  eachMinute(timestamp),
];
