import {
  defineHandler,
  type HandlerContext,
  type HandlerDefinition,
  type HandlerRecord,
} from "../../../../src/handlers/runner/definition.ts";
import { NonRetryableError, RetryAfterError } from "../../../../src/handlers/runner/errors.ts";
import type { Deployments } from "../../cluster/deployments.ts";
import type { Oracle } from "../../cluster/oracle.ts";
import type { ClusterWorld } from "../../cluster/world.ts";
import { bytesOf } from "../log/checker.ts";
import { type Attempt, Journal } from "./journal.ts";

/** Outputs have higher numbers than the records of clients. */
const firstOutput = 1_000_000;

const headers = { padding: "-".repeat(5_000) };

/** What can be wrong with every record of a log. */
export const ailments = ["hangs", "hangs", "fails", "is garbage"] as const;

export const matches = (pattern: string, log: string): boolean =>
  new RegExp(`^${pattern.replaceAll("*", "[^/]+")}$`).test(log);

export type Chain = readonly [Stage, Stage];

/** A chain of two handlers, one of each form. The first gets `logs`, which clients write, trim and delete. */
export function drawChain(world: ClusterWorld, oracle: Oracle, logs: string, hasManyLogs = false): Chain {
  const forms = ["record", "batch"] as const;
  const [first, second] = world.random.chance(0.5) ? forms : [forms[1], forms[0]];
  const stage = (role: Role) => new Stage(world, oracle, role, hasManyLogs);
  return [
    stage({ name: "first", form: first, logs, writes: "log-middle/" }),
    stage({ name: "second", form: second, logs: "log-middle/*", writes: "log-last/" }),
  ];
}

interface Role extends Pick<HandlerDefinition, "name" | "form"> {
  readonly logs: string;
  /** The prefix of its targets. */
  readonly writes: string;
}

/** A handler whose function is not deterministic: each attempt has its own outputs, duration and fate. */
export class Stage {
  readonly name: string;
  readonly definition: HandlerDefinition;
  journal: Journal;
  readonly targets: readonly string[];
  /** These logs stay bad even when the other faults are over. */
  readonly badLogs = new Map<string, (typeof ailments)[number]>();
  /** How many more new records may fail once, with a delay that lets their shard fall asleep. */
  rateLimitsLeft = 0;
  /** How long each call waits for I/O, even without faults. */
  waitMs = 0;
  /** The share of its outputs that have a delay. */
  timerShare = 0;
  /** The share of its outputs that are large enough to count towards the leader's memory limit. */
  largeShare = 0;
  /** Whether its timers may seem to be days late. */
  mayBeLate = false;
  /** Whether a deployment may remove it. Retention does not wait for it then. */
  mayBeRemoved = false;
  /** Those of the cluster that runs it. */
  deployments: Deployments | null = null;
  readonly #world: ClusterWorld;

  constructor(world: ClusterWorld, oracle: Oracle, { name, form, logs, writes }: Role, hasManyLogs: boolean) {
    const { random } = world;
    this.name = name;
    this.journal = new Journal(oracle);
    this.targets = Array.from(
      { length: random.between(1, 3) },
      (_, at) => `${writes}${at}-${random.below(100)}`,
    );
    this.#world = world;
    const options = {
      logs,
      maxBatchSize: hasManyLogs ? 1_000 : random.pick([3, 10, 100, 100]),
      ...(!hasManyLogs && random.chance(0.4) && { maxConcurrency: random.pick([1, 2, 8]) }),
      onFailure: random.chance(0.15) ? ("stop" as const) : ("dead-letter" as const),
      maxRetries: random.pick([1, 2, 20]),
      retryDelay: random.pick([20, 300, 3_000]),
      timeout: random.pick([1_000, 8_000]),
    };
    const run = (input: HandlerRecord | HandlerRecord[], context: HandlerContext) =>
      this.#run([input].flat(), context);
    this.definition = defineHandler(name, options, { form, run });
  }

  /** The names of all logs that it has had to handle. */
  get sources(): readonly string[] {
    const names = new Set(this.journal.oracle.ledgers.flatMap((ledger) => ledger.names));
    return [...names].filter((name) => matches(this.definition.pattern, name));
  }

  async #run(records: readonly HandlerRecord[], context: HandlerContext): Promise<void> {
    const world = this.#world;
    const { random, scheduler } = world;
    const { log, signal } = context;
    const begin = async () => records.map((record) => this.journal.begin(log, record, scheduler.now));
    const begun = begin();
    // The runner would take a finding for an ordinary failure of the handler.
    world.spawn(begun);
    const attempts = await begun;
    for (const attempt of attempts) this.#emit(attempt, context);

    if (this.waitMs > 0) await world.sleep(this.waitMs);
    const ailment = this.badLogs.get(log);
    if (ailment === "hangs") await new Promise(() => {});
    if (ailment === "fails") throw new Error("The customer's receiver is down.");
    if (ailment === "is garbage") throw new NonRetryableError("The customer sends garbage.");
    if (world.strikes("a handler takes long")) await world.sleep(random.float() * 10_000);
    else if (world.strikes("a handler waits")) await world.sleep(random.float() * 200);
    if (world.strikes("a handler fails for good")) throw new NonRetryableError("A bad record.");
    if (world.strikes("a handler fails")) throw new Error("A service is down.");
    const isNew =
      context.attempts === 1 && attempts.every(({ seq }) => this.journal.attempts(log, seq).length === 1);
    if (this.rateLimitsLeft > 0 && isNew && random.chance(0.5)) {
      this.rateLimitsLeft -= 1;
      throw new RetryAfterError("Not now.", "20s");
    }
    for (const attempt of attempts) attempt.hasSucceeded = !signal.aborted;
  }

  #emit(attempt: Attempt, { emit }: HandlerContext): void {
    const { random } = this.#world;
    const { origins } = this.journal;
    for (let left = random.pick([0, 1, 1, 1, 1, 2, 2, 4]); left > 0; left -= 1) {
      const isTimer = random.chance(this.timerShare);
      const output = { log: random.pick(this.targets), record: firstOutput + origins.size, isTimer };
      origins.set(output.record, attempt);
      attempt.outputs.push(output);
      const record = { bytes: bytesOf(output.record), ...(random.chance(this.largeShare) && { headers }) };
      emit(output.log, record, isTimer ? { delay: random.pick([1, 500, 3_000]) } : undefined);
    }
    this.#world.say(() => `${this.name} gets ${JSON.stringify(attempt)}`);
  }
}
