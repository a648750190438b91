import { TimberlineError } from "../../../../src/client/errors.ts";
import type { DeadLetter, Handler } from "../../../../src/client/handler.ts";
import type { ListedState } from "../../../../src/client/states.ts";
import type { LetterRequest } from "../../bank/checker.ts";
import { drawSimpleCommand } from "../../bank/commands.ts";
import { type Account, bankOptions, type Command } from "../../bank/handler.ts";
import { require } from "../../checks/finding.ts";
import type { ClusterWorld } from "../../cluster/world.ts";
import { accountIn, BANK, type BankCode, TOO_MUCH } from "./bank-code.ts";
import { isLateTimer } from "./clock-leap.ts";
import { send } from "./operators.ts";
import type { Teller } from "./teller.ts";

/** How often the last dead letters are retried after the faults. */
const ROUNDS_MAX = 10;

/** Maintains the bank's accounts. Whatever may change a balance goes into the teller's history. */
export class BankOperator {
  readonly #world: ClusterWorld;
  readonly #teller: Teller;
  readonly #handler: Handler;
  readonly #code: BankCode;
  readonly #accounts: readonly string[];
  readonly #retried = new Set<string>();

  constructor(world: ClusterWorld, teller: Teller, code: BankCode, accounts: readonly string[]) {
    this.#world = world;
    this.#teller = teller;
    this.#handler = teller.client.handler(BANK);
    this.#code = code;
    this.#accounts = accounts;
  }

  /** Asks for a replay of one account or of all. No state may change. */
  async replay(log: string): Promise<void> {
    await send(
      this.#world,
      "replay of the bank",
      this.#handler.replay(this.#world.random.pick([{}, { log }])),
    );
  }

  /** The trim is not forced, so it must not cost the state a record. */
  async trim(account: string, before: number): Promise<void> {
    await send(this.#world, "trim of an account", this.#teller.client.log(account).trim(before));
  }

  /** Gives an account a retention that keeps almost nothing. */
  async limit(account: string): Promise<void> {
    const retention = this.#world.random.pick([{ records: 1 }, { bytes: 100 }, { ageMs: 1_000 }]);
    await send(
      this.#world,
      "retention of an account",
      this.#teller.client.log(account).create({ retention, contentType: "application/json" }),
    );
  }

  /** Adds money to an account by setting its state, even one that the deployed code can't use. */
  async correct(account: string): Promise<void> {
    const { random } = this.#world;
    const code = this.#code.inWorker;
    const listed = (await this.#list()).find(({ log }) => log === account);
    // After a deployment during the list, the operator can't know which shape the revision is for.
    if (listed === undefined || code !== this.#code.inWorker) return;
    // This record's job ends just before the set arrives, or is still running then.
    if (random.chance(0.6))
      await this.#teller.append(account, [drawSimpleCommand(random, this.#teller.nextId(), 0)]);
    const command = { kind: "correction", id: this.#teller.nextId(), amount: random.between(1, 9) } as const;
    const before = accountOf(listed);
    const balance = before.balance + command.amount;
    const { scale, padding } = JSON.parse(code.stateShape?.initial.json ?? "");
    const statement = [...before.statement, [command.kind, command.id, Date.now()]];
    const state = { balance: balance * scale, statement, scale, padding };
    // Without `force`, the Worker would read the state first, and the job would be over by then.
    const answer = this.#handler.setState(account, state, { revision: listed.revision, force: true });
    const receipt = answer.then(() => ({ isAccepted: true, balance, nonce: 0 }));
    await this.#teller.note(
      listed.unmigrated ? "set of an unusable state" : "set",
      account,
      [command],
      receipt,
    );
  }

  /** A list is a read of every account. One that it leaves out must still be unused. */
  async #list(): Promise<readonly ListedState[]> {
    const invoked = this.#world.scheduler.now;
    const states = await send(this.#world, "list of states", toArray(this.#handler.states()));
    if (states instanceof TimberlineError) return [];
    for (const account of this.#accounts) {
      const [listed, repeat] = states.filter(({ log }) => log === account);
      require(repeat === undefined, "the bank", () => `${account} is listed twice`);
      this.#teller.noteRead(account, invoked, listed ? accountOf(listed) : bankOptions.state);
    }
    return states;
  }

  /** Retries or dismisses some dead letters. Sometimes both requests race. */
  async decideLetters(): Promise<void> {
    const world = this.#world;
    const letters = await send(world, "list of the bank's letters", this.#letters());
    if (letters instanceof TimberlineError) return;
    const choices = [["retry"], ["dismiss"], ["retry", "dismiss"]] as const;
    for (const letter of letters.slice(-2))
      await Promise.all(world.random.pick(choices).map((action) => this.#decide(action, letter)));
  }

  /** The faults must be over. Throws `Finding` if a letter stays open. */
  async retryAllLetters(): Promise<void> {
    for (let round = 0; ; round += 1) {
      const letters = await this.#letters();
      if (letters.length === 0) return;
      require(round < ROUNDS_MAX, "a retry closes its letter", () => JSON.stringify(letters));
      await Promise.all(letters.map((letter) => this.#decide("retry", letter)));
      await this.#world.sleep(1_000);
    }
  }

  /** Only a command's own fault may cause a letter. A gap or a state that the code can't use may not. */
  async #letters(): Promise<readonly DeadLetter[]> {
    const listed = await toArray(this.#handler.deadLetters());
    const letters = listed.filter((letter) => this.#accounts.includes(letter.log) && !isLateTimer(letter));
    for (const { log, seq, error } of letters) {
      // A retry that fails replaces the first error.
      const hasCause =
        error.includes("fraud") || error.includes(TOO_MUCH) || this.#retried.has(`${log} ${seq}`);
      require(hasCause, "a letter has a cause", () => `${log} ${seq}: ${error}`);
    }
    return letters;
  }

  async #decide(action: LetterRequest["action"], { log, seq, record }: DeadLetter): Promise<void> {
    const world = this.#world;
    require(record !== null, "the bank", () => `the letter of ${log} ${seq} has no record`);
    const { kind, id } = record.json as Command;
    const request = { action, kind, id, invoked: world.scheduler.now, returned: Infinity };
    this.#teller.history.letters.push(request);
    if (action === "retry") this.#retried.add(`${log} ${seq}`);
    world.say(() => `bank: ${JSON.stringify(request)}`);
    const answer = await send(
      world,
      `${action} in the bank`,
      this.#handler[`${action}DeadLetters`]({ log, seq }),
    );
    if (!(answer instanceof TimberlineError)) request.returned = world.scheduler.now;
  }
}

const accountOf = ({ state, unmigrated }: ListedState): Account => accountIn(unmigrated?.state ?? state);

async function toArray<T>(items: AsyncIterable<T>): Promise<readonly T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}
