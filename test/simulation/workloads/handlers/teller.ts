import { isProblem, TimberlineError } from "../../../../src/client/errors.ts";
import type { Timberline } from "../../../../src/client/timberline.ts";
import { type BankCall, checkBank, emptyHistory } from "../../bank/checker.ts";
import type { Account, Command, Receipt } from "../../bank/handler.ts";
import { require } from "../../checks/finding.ts";
import type { ClusterWorld } from "../../cluster/world.ts";
import { asProblem } from "../log/checker.ts";
import { accountIn, BANK } from "./bank-code.ts";

export type Order = Pick<BankCall, "account" | "command">;

/** Sends requests to the bank through the real client, and notes what it is told. */
export class Teller {
  history = emptyHistory();
  readonly client: Timberline;
  readonly #world: ClusterWorld;
  #lastId = 0;

  constructor(world: ClusterWorld, client: Timberline) {
    this.#world = world;
    this.client = client;
  }

  nextId(): string {
    return `c${++this.#lastId}`;
  }

  /** Returns the problem, if there is one. */
  call({ account, command }: Order, handler = BANK): Promise<TimberlineError | null> {
    const { healed, random } = this.#world;
    const options = { id: command.id, timeout: healed ? 120_000 : random.pick([1_000, 5_000]) };
    const answer = this.client.handler(handler).call(account, { json: command }, options);
    return this.note(
      handler === BANK ? "call" : "call by a new name",
      account,
      [command],
      answer.then(receiptIn),
    );
  }

  async append(account: string, commands: readonly Command[]): Promise<void> {
    const answer = this.client.log(account).append(commands.map((json) => ({ json })));
    await this.note(
      "append",
      account,
      commands,
      answer.then(() => "stored"),
    );
  }

  /** Notes a request that has just begun, and later its outcome. Returns the problem, if there is one. */
  async note(
    kind: string,
    account: string,
    commands: readonly Command[],
    request: Promise<Receipt | "stored">,
  ) {
    const world = this.#world;
    const begun = { account, invoked: world.scheduler.now, returned: Infinity, outcome: "unknown" } as const;
    const calls = commands.map((command): BankCall => ({ ...begun, command }));
    this.history.calls.push(...calls);
    const answer = await request.catch(asProblem);
    const [error, outcome] = answer instanceof TimberlineError ? [answer, outcomeOf(answer)] : [null, answer];
    for (const call of calls) Object.assign(call, { returned: world.scheduler.now, outcome });
    world.say(() => `bank: ${kind} ${JSON.stringify(calls)} ${error ?? ""}`);
    world.coverage.count(`bank: ${kind}, ${error?.problem.kind ?? "done"}`);
    return error;
  }

  async read(account: string, handler = BANK): Promise<Account> {
    const invoked = this.#world.scheduler.now;
    const state = accountIn((await this.client.handler(handler).state(account)).state);
    this.noteRead(account, invoked, state);
    return state;
  }

  noteRead(account: string, invoked: number, { balance, statement }: Account): void {
    const returned = this.#world.scheduler.now;
    this.history.reads.push({ account, invoked, returned, balance, lines: statement.length });
    this.#world.say(() => `bank: ${account} has ${balance} after ${JSON.stringify(statement)}`);
  }

  /** Throws `Finding` unless the final states follow from all that was noted. */
  check(finals: ReadonlyMap<string, Account>): void {
    const [broken] = checkBank(this.history, finals, this.#world.plan.clock.isExact ? 0 : Infinity);
    require(broken === undefined, "the bank", () => `${broken}`);
  }
}

function receiptIn(answer: unknown): Receipt {
  require(answer instanceof Object && "receipt" in answer, "the bank", () => `a call returned ${answer}`);
  return answer.receipt as Receipt;
}

function outcomeOf(error: unknown): BankCall["outcome"] {
  if (isProblem(error, "call-failed", "state-changed")) return "failed";
  const isRefusal = isProblem(error, "invalid-value", "not-found", "handler-behind", "handler-blocked");
  return isRefusal ? "refused" : "unknown";
}
