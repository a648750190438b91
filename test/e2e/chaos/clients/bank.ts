import { setTimeout } from "node:timers/promises";
import { isProblem, TimberlineError } from "../../../../src/client/errors.ts";
import type { Handler } from "../../../../src/client/handler.ts";
import { Timberline } from "../../../../src/client/timberline.ts";
import { SLOTS } from "../../../../src/log/slot.ts";
import {
  type BankCall,
  type BankHistory,
  checkBank,
  emptyHistory,
  historyBefore,
} from "../../../simulation/bank/checker.ts";
import { drawCommand } from "../../../simulation/bank/commands.ts";
import type { Account, Receipt } from "../../../simulation/bank/handler.ts";
import type { Random } from "../../../simulation/world/random.ts";
import { nameAfter } from "../../../support/cluster/shards.ts";
import { type RunningBank, type Scene, WAIT_TIMEOUT_MS } from "../world/scene.ts";
import { until } from "../world/until.ts";
import { untilIdle } from "./until-idle.ts";

const ACCOUNTS = 32;
/** They are spread evenly over the slots, so each split moves some. */
const accounts = Array.from({ length: ACCOUNTS }, (_, at) =>
  nameAfter((at * SLOTS) / ACCOUNTS, `accounts/${at}`),
);
/** Half of the calls go to these, so that they overlap. */
const busyAccounts = accounts.filter((_, at) => at % 8 === 7);

const customers = 6;
const thinkMsMax = 400;
/** Now and then a customer visits all accounts at once. That takes more than one runner in a shard. */
const rushChance = 0.02;
/** How many new commands must be answered between two faults. */
const answersMin = 10;
/** With more skew between clocks, most timers could fire at once and still pass for punctual. */
const SKEW_MS_MAX = 1_000;

type Request = Pick<BankCall, "account" | "command">;

const bankAt = (url: string): Handler => new Timberline({ url, retryForMs: WAIT_TIMEOUT_MS }).handler("bank");

/** The customers of the bank in `test/simulation/bank/`. They use the real client, and note what they see. */
export class Bank implements RunningBank {
  readonly #scene: Scene;
  readonly #name: string;
  readonly #history: BankHistory;

  constructor(scene: Scene, name = "bank", history: BankHistory = emptyHistory()) {
    this.#scene = scene;
    this.#name = name;
    this.#history = history;
  }

  /** Runs until the faults are over. */
  async run(): Promise<void> {
    await Promise.all(Array.from({ length: customers }, (_, at) => this.#runCustomer(`customer${at}`)));
  }

  async untilServing(): Promise<void> {
    const { calls } = this.#history;
    const answered = () =>
      new Set(calls.filter(({ outcome }) => outcome !== "unknown").map(({ command }) => command.id)).size;
    const goal = answered() + answersMin;
    if (!(await until(() => answered() >= goal, WAIT_TIMEOUT_MS, 50))) throw new Error("the bank is stuck");
  }

  backedUpAt(time: number): Bank {
    return new Bank(this.#scene, "restored bank", historyBefore(this.#history, time));
  }

  async check(url: string): Promise<void> {
    const { faults, coverage } = this.#scene;
    const handler = bankAt(url);
    await this.#retryAll(handler);
    // A status shows each shard at another moment, so it can miss a credit that has just changed shards.
    await untilIdle(handler);
    await untilIdle(handler);
    const finals = new Map<string, Account>();
    for (const account of accounts) finals.set(account, await this.#read(handler, account));
    const { clockSkewMs } = this.#scene;
    const isConclusive = clockSkewMs <= SKEW_MS_MAX;
    const verdict = isConclusive ? "checked" : `INCONCLUSIVE, clocks differed by over ${SKEW_MS_MAX} ms`;
    coverage.count(`${this.#name}: early timers for other logs: ${verdict}`);
    const skewMs = isConclusive ? clockSkewMs : Number.POSITIVE_INFINITY;
    for (const finding of checkBank(this.#history, finals, skewMs)) faults.push(`${this.#name}: ${finding}`);
    for (const [account, final] of finals) {
      this.#scene.say(() => `${this.#name}: ${account} ends as ${JSON.stringify(final)}`);
      for (const [kind] of final.statement) coverage.count(`${this.#name}: a ${kind}`);
    }
  }

  async #runCustomer(name: string): Promise<void> {
    const scene = this.#scene;
    const random = scene.randomOf(name);
    const handler = bankAt((await scene.lineOf(name)).url);
    while (!scene.isHealed && !scene.over.aborted) {
      const visited = random.chance(rushChance)
        ? accounts
        : [random.pick(random.pick([accounts, busyAccounts]))];
      if (!scene.isQuietPeriod)
        await Promise.all(visited.map((account) => this.#visit(handler, account, random)));
      await setTimeout(random.below(thinkMsMax));
    }
  }

  /** A read right after an answer is the most likely one to be stale. */
  async #visit(handler: Handler, account: string, random: Random): Promise<void> {
    const { calls } = this.#history;
    const earlier = calls.filter((call) => call.account === account);
    const others = accounts.filter((other) => other !== account);
    const command =
      earlier.length > 0 && random.chance(0.2)
        ? random.pick(earlier.slice(-5)).command
        : drawCommand(random, `c${calls.length}`, others, earlier.length === 0);
    await this.#call(handler, { account, command }, random.pick([1_000, 5_000]));
    if (random.chance(0.4)) await this.#read(handler, account).catch(asProblem);
  }

  /** This shows any result that a fault has undone, and settles the calls whose outcome is unknown. */
  async #retryAll(handler: Handler): Promise<void> {
    const left = new Map(this.#history.calls.map((call) => [call.command.id, call])).values();
    const retry = async (): Promise<void> => {
      for (const call of left)
        if ((await this.#call(handler, call, WAIT_TIMEOUT_MS)) === "unknown")
          throw new Error(`the ${this.#name} does not answer ${call.command.id}`);
    };
    await Promise.all(Array.from({ length: 16 }, retry));
  }

  async #call(
    handler: Handler,
    { account, command }: Request,
    timeout: number,
  ): Promise<BankCall["outcome"]> {
    const scene = this.#scene;
    const { calls } = this.#history;
    const call: BankCall = { account, command, invoked: scene.now(), returned: Infinity, outcome: "unknown" };
    const at = calls.push(call) - 1;
    const answer = await handler
      .call(account, { json: command }, { id: command.id, timeout })
      .catch(asProblem);
    const outcome = outcomeOf(answer);
    const ending = answer instanceof TimberlineError ? answer.problem.kind : "done";
    calls[at] = { ...call, returned: scene.now(), outcome };
    scene.say(() => `${this.#name}: ${ending} ${JSON.stringify(calls[at])}`);
    scene.coverage.count(`${this.#name}: call, ${ending}`);
    return outcome;
  }

  async #read(handler: Handler, account: string): Promise<Account> {
    const scene = this.#scene;
    const invoked = scene.now();
    const state = (await handler.state(account)).state as Account;
    const read = {
      account,
      invoked,
      returned: scene.now(),
      balance: state.balance,
      lines: state.statement.length,
    };
    this.#history.reads.push(read);
    scene.say(() => `${this.#name}: read ${JSON.stringify(read)}`);
    return state;
  }
}

function asProblem(error: unknown): TimberlineError {
  if (error instanceof TimberlineError) return error;
  throw error;
}

function outcomeOf(answer: unknown): BankCall["outcome"] {
  if (isProblem(answer, "call-failed")) return "failed";
  return answer instanceof TimberlineError ? "unknown" : (answer as Receipt);
}
