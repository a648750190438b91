import { isProblem } from "../../../../src/client/errors.ts";
import type { Timberline } from "../../../../src/client/timberline.ts";
import { sourceKeys } from "../../../../src/handlers/rules/keys.ts";
import { createCommand } from "../../../../src/log/state.ts";
import { drawSimpleCommand } from "../../bank/commands.ts";
import { type Account, bankOptions } from "../../bank/handler.ts";
import { require } from "../../checks/finding.ts";
import type { Cluster } from "../../cluster/cluster.ts";
import type { ClusterWorld } from "../../cluster/world.ts";
import { asProblem } from "../log/checker.ts";
import { accountIn, accountLogs, BANK } from "./bank-code.ts";
import { Teller } from "./teller.ts";

/** Accounts that expire amid their calls. Each is right until then, and its state ends with it. */
export class GiftCards {
  readonly #world: ClusterWorld;
  readonly #cluster: Cluster;
  readonly #teller: Teller;
  readonly #cards: string[] = [];

  constructor(world: ClusterWorld, cluster: Cluster, client: Timberline) {
    this.#world = world;
    this.#cluster = cluster;
    this.#teller = new Teller(world, client);
  }

  /** Uses the newest card, or a new one if that is gone. */
  async use(): Promise<void> {
    const teller = this.#teller;
    const { oracle } = this.#cluster;
    const newest = this.#cards.at(-1);
    const account = newest && oracle.find(newest)?.deleted === false ? newest : await this.#issue();
    // A call would create a log that never expires.
    if (oracle.find(account) === null) return;
    await teller.call({ account, command: drawSimpleCommand(this.#world.random, teller.nextId(), 0) });
    await teller.read(account).catch(asProblem);
  }

  /** The command goes straight to a leader, once. A late copy of a request could start the card again. */
  async #issue(): Promise<string> {
    const world = this.#world;
    const name = accountLogs.replace("*", `card-${this.#cards.length}`);
    this.#cards.push(name);
    const [leader] = this.#cluster.leadersOf(name);
    const plain = createCommand(name);
    const expiresAt = (leader?.clock.now() ?? 0) + world.random.pick([600, 3_000]);
    const command = { ...plain, settings: { ...plain.settings, expiresAt } };
    leader?.request({ kind: "command", command }, world.timeoutMs, false, () => {});
    await world.sleep(300);
    return name;
  }

  /** No request may still be on its way. Throws `Finding`. */
  async check(): Promise<void> {
    this.#teller.check(new Map(this.#cards.map((card) => [card, this.#lastStateOf(card)])));
    const used = this.#cards.findLast((card) => this.#lastStateOf(card).statement.length > 0);
    if (used !== undefined) await this.#startAgain(used);
  }

  /** No client can read the state of an expired log, so this one comes from the committed entries. */
  #lastStateOf(card: string): Account {
    const versions = this.#cluster.oracle.history(card);
    const key = sourceKeys.state(BANK, card);
    const last = versions.flatMap(({ metadata }) => metadata.get(key.key) ?? []).at(-1);
    return last ? accountIn(JSON.parse(key.decode(last.value).state.json)) : bankOptions.state;
  }

  /** A new teller knows none of the old commands, so its check fails if anything is left of them. */
  async #startAgain(account: string): Promise<void> {
    const world = this.#world;
    const teller = new Teller(world, this.#teller.client);
    const hasExpired = isProblem(await this.#teller.read(account).catch(asProblem), "log-not-found");
    require(hasExpired || !world.plan.clock.isExact, "a state ends with its log", () => account);
    if (!hasExpired) return;
    await teller.client.log(account).create();
    const error = await teller.call({ account, command: { kind: "deposit", id: "again", amount: 1 } });
    require(error === null, "calls are answered", () => `${account}: ${error}`);
    teller.check(new Map([[account, await teller.read(account)]]));
    world.coverage.count("bank: an account expired, and started again");
  }
}
