import { TimberlineError } from "../../../../src/client/errors.ts";
import { Timberline } from "../../../../src/client/timberline.ts";
import { SLOTS, slotOf } from "../../../../src/log/slot.ts";
import { require } from "../../checks/finding.ts";
import type { ClusterWorld } from "../../cluster/world.ts";
import { send } from "../handlers/operators.ts";
import { openLetters } from "../handlers/stored.ts";
import type { Auction } from "./auction.ts";
import { lotLogs } from "./lot-code.ts";
import type { Feature, StatePlan } from "./plan.ts";
import { HANDLER, type Lot, lotOf } from "./shapes.ts";
import { storedTimers } from "./stored-timers.ts";

export interface Act {
  /** The longest pause before each time. */
  readonly thinkMsMax: number;
  run(log: string): Promise<unknown>;
}

/** The logs of a run, and all that writers and operators do to them. */
export class Lots {
  readonly logs: readonly string[];
  readonly #world: ClusterWorld;
  readonly #features: StatePlan["features"];
  readonly #auction: Auction;
  readonly #client: Timberline;

  constructor(world: ClusterWorld, { features }: StatePlan, auction: Auction) {
    this.#world = world;
    this.#features = features;
    this.#auction = auction;
    this.#client = new Timberline({ ...auction.edges.operator.clientOptions, WebSocket: null });
    this.logs = Array.from({ length: world.random.between(1, 2) }, (_, at) => this.#drawName(at));
  }

  /** The first split moves the first log, and leaves the second. */
  #drawName(at: number): string {
    const name = lotLogs.replace("*", `${at}-${this.#world.random.below(100)}`);
    return Math.floor((2 * slotOf(name)) / SLOTS) === 1 - at ? name : this.#drawName(at);
  }

  get acts(): readonly Act[] {
    const optional: readonly (readonly [Feature, Act])[] = [
      ["repairs", { thinkMsMax: 3_000, run: (log) => this.#repair(log) }],
      ["erasures", { thinkMsMax: 9_000, run: (log) => this.#erase(log) }],
      ["deletions", { thinkMsMax: 9_000, run: (log) => this.#delete(log) }],
      ["retried letters", { thinkMsMax: 2_000, run: (log) => this.#retryLetters(log) }],
      ["deployments", { thinkMsMax: 9_000, run: async () => this.#auction.deploy() }],
    ];
    return [
      { thinkMsMax: 1_200, run: (log) => this.#append(log) },
      { thinkMsMax: 2_000, run: (log) => this.#call(log) },
      ...optional.filter(([feature]) => this.#features.has(feature)).map(([, act]) => act),
    ];
  }

  #drawCommand(isCall: boolean) {
    const isQuiet = this.#features.has("quiet commands") && this.#world.random.chance(0.4);
    return this.#auction.code.recordFor({ isQuiet, isCall });
  }

  async #append(name: string): Promise<void> {
    const world = this.#world;
    const log = this.#client.log(name);
    if (this.#auction.oracle.find(name)?.deleted) await send(world, "new lot", log.create());
    const records = Array.from({ length: world.random.pick([1, 1, 3]) }, () => this.#drawCommand(false));
    await send(world, "append to a lot", log.append(records));
  }

  async #call(log: string): Promise<void> {
    await send(
      this.#world,
      "call of a lot",
      this.#client.handler(HANDLER).call(log, this.#drawCommand(true)),
    );
  }

  /** The new state has the timers of the old one. */
  async #repair(log: string): Promise<void> {
    const { shape, code } = this.#auction;
    const handler = this.#client.handler(HANDLER);
    const listed = await send(this.#world, "list of lots", handler.states({ log }).next());
    // After a deployment during the list, the operator can't know which shape the revision is for.
    if (listed instanceof TimberlineError || listed.done || shape !== this.#auction.shape) return;
    const { state, revision } = listed.value;
    const stamp = code.model.stamp(code.model.momentOf((state as Lot).stamp));
    await send(this.#world, "repair of a lot", handler.setState(log, lotOf(stamp, shape), { revision }));
  }

  async #erase(log: string): Promise<void> {
    const world = this.#world;
    const { oracle } = this.#auction;
    const before = storedTimers(oracle, log);
    while ((await send(world, "erase", this.#client.erase({ log }))) instanceof TimberlineError)
      await world.sleep(500);
    const left = storedTimers(oracle, log).filter((record) => before.includes(record));
    require(left.length === 0, "an erasure leaves no timer", () => `${log} still has [${left}]`);
    if (before.length > 0) world.coverage.count("timers: erased");
  }

  async #delete(log: string): Promise<void> {
    await send(this.#world, "deletion of a lot", this.#client.log(log).delete());
  }

  async #retryLetters(log: string): Promise<void> {
    if (!openLetters(this.#auction.oracle, HANDLER).some((letter) => letter.log === log)) return;
    await send(this.#world, "retry in a lot", this.#client.handler(HANDLER).retryDeadLetters({ log }));
  }
}
