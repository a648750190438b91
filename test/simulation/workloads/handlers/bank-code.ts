import type { StandardSchemaV1 } from "@standard-schema/spec";
import {
  defineHandler,
  type HandlerContext,
  type HandlerDefinition,
  type HandlerRecord,
} from "../../../../src/handlers/runner/definition.ts";
import { type Account, applyCommand, bankOptions, type Command } from "../../bank/handler.ts";
import { type Code, drawVariant } from "../../cluster/deployments.ts";
import type { ClusterWorld } from "../../cluster/world.ts";
import { Payer } from "./payer.ts";
import { changesBankCode, type Feature } from "./plan.ts";

export const BANK = "bank";
export const RENAMED = "renamed";
export const accountLogs = "log-accounts/*";

/**
 * Each version stores the balance in a unit that is ten times smaller. Only readers look at `scale`. So a
 * migration that is skipped or repeated gives a wrong balance, and so does old code with a newer state.
 */
export interface StoredAccount extends Account {
  scale: number;
}

const VERSION_MAX = 2;

export function accountIn(state: unknown): Account {
  const { balance, scale, statement } = state as StoredAccount;
  return { balance: balance / scale, statement };
}

/** What can differ between two releases of the bank. The second one can already be a rollback. */
const firstTraits = { name: BANK, version: 1, isStrict: false, failsToMigrate: false };

/** The bank's handler as it was before it had state. It must get no record after a rollback. */
const statelessBank = defineHandler(BANK, { logs: accountLogs }, { form: "record", run: () => {} });

export const TOO_MUCH = "The amount is above the new limit";

/** It also rejects records that are stored already, and the handler's own credits and releases. */
const stricterSchema: StandardSchemaV1 = {
  "~standard": {
    version: 1,
    vendor: "bank",
    validate: (value) => ((value as Command).amount > 4 ? { issues: [{ message: TOO_MUCH }] } : { value }),
  },
};

/** The releases of the bank's handler. The Worker gets each at once, unless it has no state. */
export class BankCode {
  readonly payer = new Payer();
  readonly #world: ClusterWorld;
  readonly #features: readonly Feature[];
  readonly #habits: Readonly<Record<"resultBytes" | "maxBatchSize", number>>;
  readonly #stalledUntil = new Map<string, number>();
  #inWorker: HandlerDefinition;

  constructor(world: ClusterWorld, features: readonly Feature[]) {
    const { random } = world;
    this.#world = world;
    this.#features = features;
    this.#habits = {
      resultBytes: random.pick([0, 1_500]),
      maxBatchSize: random.pick([2, 100]),
    };
    this.#inWorker = this.#deploy(firstTraits);
  }

  /** Each deployment makes this a new object. */
  get inWorker(): HandlerDefinition {
    return this.#inWorker;
  }

  /** Returns the code for the nodes. Its version may be lower than the last one, which is a rollback. */
  deployNext(): Code {
    const { random } = this.#world;
    const has = (feature: Feature): boolean => this.#features.includes(feature);
    if (!changesBankCode(this.#features) || random.chance(0.2))
      return drawVariant(random, this.#inWorker, statelessBank);
    const traits = {
      name: has("renames") && random.chance(0.6) ? RENAMED : BANK,
      version: has("migrations") ? random.pick([0, 0, 1, VERSION_MAX, VERSION_MAX]) : 1,
      isStrict: has("stricter schemas") && random.chance(0.6),
      failsToMigrate: random.chance(0.25),
    };
    return [this.#deploy(traits)];
  }

  /** This code can use every state, and accepts every command. */
  deployLast(): HandlerDefinition {
    return this.#deploy({ ...firstTraits, version: this.#features.includes("migrations") ? VERSION_MAX : 1 });
  }

  /** Makes the function fail in one account for a while, so that it falls behind. */
  stall(account: string, ms: number): void {
    this.#stalledUntil.set(account, this.#world.scheduler.now + ms);
  }

  #deploy(traits: typeof firstTraits): HandlerDefinition {
    const { name, version, isStrict } = traits;
    const scale = 10 ** version;
    const padding = " ".repeat(this.#features.includes("large values") ? 5_000 : 0);
    const steps = Array.from({ length: version }, (_, from) => [from + 1, this.#step(from + 1, traits)]);
    const options = {
      ...bankOptions,
      state: { ...bankOptions.state, scale, padding },
      version,
      migrations: Object.fromEntries(steps),
      ...(isStrict && { schema: stricterSchema }),
      logs: accountLogs,
      maxBatchSize: this.#habits.maxBatchSize,
      retryDelay: 50,
      timeout: 500,
    };
    this.#world.say(() => `bank: deploys ${JSON.stringify(traits)}`);
    this.#inWorker = defineHandler(name, options, { form: "record", run: this.#function(scale) });
    return this.#inWorker;
  }

  #step(version: number, { failsToMigrate }: typeof firstTraits) {
    return (state: StoredAccount): StoredAccount => {
      state.balance *= 10;
      this.#world.coverage.count(`bank: a migration ${failsToMigrate ? "throws" : "succeeds"}`);
      if (failsToMigrate) throw new Error("The migration has a bug.");
      return { ...state, scale: 10 ** version };
    };
  }

  #function(scale: number) {
    const world = this.#world;
    const { resultBytes } = this.#habits;
    return async (record: HandlerRecord, context: HandlerContext<unknown, string, Account>) => {
      this.payer.handle(context.log, record);
      context.state.balance /= scale;
      const receipt = applyCommand(record, context);
      context.state.balance *= scale;
      if (world.strikes("a handler waits")) await world.sleep(world.random.float() * 600);
      const isStalled = world.scheduler.now < (this.#stalledUntil.get(context.log) ?? 0);
      if ((isStalled && !world.healed) || world.strikes("a handler fails"))
        throw new Error("A service is down.");
      return { receipt, padding: " ".repeat(resultBytes) };
    };
  }
}
