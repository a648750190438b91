import { isProblem, TimberlineError } from "../../../../src/client/errors.ts";
import type { Timberline } from "../../../../src/client/timberline.ts";
import { SLOTS, slotOf } from "../../../../src/core/log/slot.ts";
import {
  type Definition,
  define,
  type HandlerContext,
  type HandlerRecord,
} from "../../../../src/runner/definition.ts";
import { type BankCall, type BankHistory, checkBank, historyBefore } from "../../../bank/checker.ts";
import { drawCommand } from "../../../bank/commands.ts";
import {
  type Account,
  applyCommand,
  bankOptions,
  type Command,
  type Receipt,
} from "../../../bank/handler.ts";
import { require } from "../../checks/finding.ts";
import type { SplitWorld } from "../../splits/world.ts";
import { asProblem } from "../checker.ts";
import type { ClusterNetwork } from "../network.ts";
import { send } from "./operators.ts";

const NAME = "bank";
const logs = "log-accounts/*";

/** The bank's handler as it was before it had state. It must get no record after a rollback. */
export const statelessBank = define(NAME, { logs }, { form: "record", run: () => {} });

/** Runs the bank of `test/bank/` through the real client, and notes what its callers see. */
export class Bank {
  readonly definition: Definition;
  readonly #world: SplitWorld;
  readonly #accounts: readonly string[];
  #history: BankHistory = { calls: [], reads: [] };
  #lastId = 0;

  constructor(world: SplitWorld, hasLargeStates: boolean) {
    const { random } = world;
    this.#world = world;
    this.#accounts = Array.from({ length: random.between(2, 3) }, (_, at) => this.#drawAccount(at));
    const failures = random.pick([0, 0.1]);
    const waits = random.pick([0, 0.3]);
    // Large results leave the entry of the state, and get pages of their own.
    const padding = " ".repeat(random.pick([0, 1_500]));
    const run = async (record: HandlerRecord, context: HandlerContext<unknown, string, Account>) => {
      const receipt = applyCommand(record, context);
      if (world.strikes(waits, "the bank waits")) await world.sleep(random.float() * 600);
      if (world.strikes(failures, "the bank fails")) throw new Error("A service is down.");
      return { receipt, padding };
    };
    const options = {
      ...bankOptions,
      state: { ...bankOptions.state, padding: " ".repeat(hasLargeStates ? 5_000 : 0) },
      logs,
      maxBatchSize: random.pick([2, 100]),
      retryDelay: 50,
      timeout: 500,
    };
    this.definition = define(NAME, options, { form: "record", run });
  }

  /** Neighboring accounts are in different halves of the slots, so any two shards part them. */
  #drawAccount(at: number): string {
    const name = logs.replace("*", `${at}-${this.#world.random.below(100)}`);
    return Math.floor((2 * slotOf(name)) / SLOTS) === at % 2 ? name : this.#drawAccount(at);
  }

  /** A call, and perhaps a read. A read right after an answer is the most likely one to be stale. */
  async transact(client: Timberline): Promise<void> {
    const { random } = this.#world;
    const { calls } = this.#history;
    const retry = calls.length > 0 && random.chance(0.2) ? random.pick(calls) : null;
    const account = retry?.account ?? random.pick(this.#accounts);
    await this.#call(client, { account, command: retry?.command ?? this.#drawCommand(account) });
    if (random.chance(0.4))
      await this.#read(client, random.pick([account, ...this.#accounts])).catch(asProblem);
  }

  /** Reads each account whose shard has two leaders from both, as two Workers might. */
  readFromRivals(network: ClusterNetwork): void {
    const invoked = this.#world.scheduler.now;
    for (const name of this.#accounts) {
      const leaders = network.leadersOf(name);
      for (const leader of leaders.length > 1 ? leaders : [])
        leader.request({ kind: "state", handler: NAME, name }, this.#world.timeoutMs, false, (answer) => {
          if (answer.kind !== "state") return;
          this.#noteRead(
            name,
            invoked,
            answer.state === null ? bankOptions.state : JSON.parse(answer.state.json),
          );
        });
    }
  }

  /** Asks for a replay of one account or of all. No state may change. */
  async replay(client: Timberline): Promise<void> {
    const world = this.#world;
    const options = world.random.pick([{}, { log: world.random.pick(this.#accounts) }]);
    await send(world, "replay of the bank", client.handler(NAME).replay(options));
  }

  /** From now on, the callers use a cluster that was restored from a backup of this time. */
  goBackTo(time: number): void {
    this.#history = historyBefore(this.#history, time);
  }

  /** Repeats each call after the faults, which shows any result that an election has undone. */
  async retryAll(client: Timberline, mayHaveExpired = false): Promise<void> {
    const { calls } = this.#history;
    const retry = async (call: BankCall): Promise<void> => {
      const answer = await this.#call(client, call);
      const hasExpired = mayHaveExpired && answer instanceof Error && isProblem(answer.cause, "result-gone");
      require(outcomeOf(answer) !== "unknown" || hasExpired, "calls are answered", () =>
        JSON.stringify(call));
    };
    await Promise.all(new Map(calls.map((call) => [call.command.id, call])).values().map(retry));
  }

  /** All outputs and timers must have arrived. Throws `Finding`. */
  async check(client: Timberline): Promise<void> {
    const { plan, coverage } = this.#world;
    const reads = this.#accounts.map(
      async (account) => [account, await this.#read(client, account)] as const,
    );
    const finals = new Map(await Promise.all(reads));
    const [broken] = checkBank(this.#history, finals, plan.clock.isExact ? 0 : Infinity);
    require(broken === undefined, "the bank", () => `${broken}`);
    for (const { statement } of finals.values())
      for (const [kind] of statement) coverage.count(`bank: a ${kind}`);
  }

  #drawCommand(account: string): Command {
    const others = this.#accounts.filter((other) => other !== account);
    const isFirst = !this.#history.calls.some((call) => call.account === account);
    return drawCommand(this.#world.random, `c${++this.#lastId}`, others, isFirst);
  }

  async #call(client: Timberline, { account, command }: Pick<BankCall, "account" | "command">) {
    const world = this.#world;
    const { scheduler, random } = world;
    const { calls } = this.#history;
    const call: BankCall = {
      account,
      command,
      invoked: scheduler.now,
      returned: Infinity,
      outcome: "unknown",
    };
    const at = calls.push(call) - 1;
    const options = { id: command.id, timeout: world.healed ? 120_000 : random.pick([1_000, 5_000]) };
    const answer = await client.handler(NAME).call(account, { json: command }, options).catch(asProblem);
    calls[at] = { ...call, returned: scheduler.now, outcome: outcomeOf(answer) };
    world.say(() => `bank: ${JSON.stringify(calls[at])} ${answer}`);
    world.coverage.count(`bank: call, ${answer instanceof TimberlineError ? answer.problem.kind : "done"}`);
    return answer;
  }

  async #read(client: Timberline, account: string): Promise<Account> {
    const invoked = this.#world.scheduler.now;
    const state = (await client.handler(NAME).state(account)).state as Account;
    this.#noteRead(account, invoked, state);
    return state;
  }

  #noteRead(account: string, invoked: number, { balance, statement }: Account): void {
    const returned = this.#world.scheduler.now;
    this.#history.reads.push({ account, invoked, returned, balance, lines: statement.length });
    this.#world.say(() => `bank: ${account} has ${balance} after ${JSON.stringify(statement)}`);
  }
}

function outcomeOf(answer: unknown): BankCall["outcome"] {
  if (isProblem(answer, "call-failed")) return "failed";
  if (answer instanceof TimberlineError) return "unknown";
  require(answer instanceof Object && "receipt" in answer, "the bank", () => `a call returned ${answer}`);
  return answer.receipt as Receipt;
}
