/** Readers follow the states of a handler that uses named timers. See docs/development/internals.md. */

import { Timberline } from "../../../../src/client/timberline.ts";
import { WORK_MS_MAX } from "../../cluster/final-phase.ts";
import type { ClusterWorld } from "../../cluster/world.ts";
import { checkDerivedKeys } from "../handlers/derived-keys.ts";
import { rests } from "../handlers/pipeline.ts";
import type { Setting, Workload } from "../workloads.ts";
import { Auction, type Role } from "./auction.ts";
import { Lots } from "./lots.ts";
import { drawStatePlan, type StatePlan } from "./plan.ts";
import { Reader } from "./reader.ts";
import { HANDLER } from "./shapes.ts";
import { beganWithTimers, checkOneTimerEach, unfinishedTimers } from "./stored-timers.ts";

/** How long a reader may then take to catch up. It may first have to notice that its connection is dead. */
const CATCH_UP_MS_MAX = 90_000;

/** How long readers go on polling once the faults are over. */
const POLLING_MS_MAX = 300_000;

const READERS = 4;

export class StateWorkload implements Workload {
  readonly #world: ClusterWorld;
  readonly #features: StatePlan["features"];
  readonly #auction: Auction;
  readonly #lots: Lots;
  /** Most readers share the sockets of these clients. */
  readonly #clients: Readonly<Record<Role, Timberline>>;
  #readers: Reader[] = [];

  constructor(setting: Setting) {
    const { world } = setting.cluster;
    const plan = drawStatePlan(world.plan);
    const auction = new Auction(setting);
    this.#world = world;
    this.#features = plan.features;
    this.#auction = auction;
    this.#lots = new Lots(world, plan, auction);
    this.#clients = { user: this.#newClient("user"), operator: this.#newClient("operator") };
  }

  run(): Promise<unknown> {
    const world = this.#world;
    const { acts, logs } = this.#lots;
    this.#addReaders();
    return Promise.all([
      ...acts.map(({ thinkMsMax, run }) => world.loop(thinkMsMax, () => run(world.random.pick(logs)))),
      world.loop(3_000, () => this.#replaceReader()),
    ]);
  }

  #newClient(role: Role): Timberline {
    return new Timberline(this.#auction.edges[role].clientOptions);
  }

  #addReaders(): void {
    const { random, healed } = this.#world;
    this.#readers = this.#readers.filter(({ isOver }) => !isOver);
    while (this.#readers.length < READERS) {
      const role = random.pick(["user", "user", "operator"] as const);
      const via = random.pick([undefined, undefined, "websocket", "events"] as const);
      const reader = new Reader(this.#world, this.#auction, {
        role,
        client: random.chance(0.7) ? this.#clients[role] : this.#newClient(role),
        log: random.pick(this.#lots.logs),
        via: !healed && random.chance(0.05) ? "poll" : via,
        busyMsMax: random.pick([0, 0, 0, 2_000]),
      });
      this.#readers.push(reader);
    }
  }

  /** The older readers stay, so that they live through many faults. */
  #replaceReader(): void {
    this.#world.random.pick(this.#readers.slice(-2)).stop();
    this.#addReaders();
  }

  async recover(): Promise<void> {
    for (const ledger of this.#auction.oracle.ledgers) checkOneTimerEach(ledger, this.#auction.code.model);
    // At a slow pace, a client's last pause takes so long that polls would use up the run's events.
    this.#world.after(POLLING_MS_MAX, () => this.#stopPolling());
  }

  async settle(): Promise<void> {
    await this.#settle();
    this.#stopPolling();
    this.#addReaders();
  }

  #stopPolling(): void {
    for (const reader of this.#readers) if (reader.options.via === "poll") reader.stop();
  }

  async check(): Promise<void> {
    if (this.#world.plan.restores) return this.#checkLedgers();
    await this.#changeQuietState();
    this.#finish();
  }

  async checkRestored(): Promise<void> {
    await this.#settle();
    this.#finish();
  }

  #finish(): void {
    this.#checkLedgers();
    for (const reader of this.#readers) reader.stop();
  }

  /** Amid the faults, the next change or a new connection would make up for a message that was never sent. */
  async #changeQuietState(): Promise<void> {
    const { random } = this.#world;
    const auction = this.#auction;
    await this.#settle();
    await this.#until("a quiet state keeps nothing awake", WORK_MS_MAX, () =>
      auction.voters.filter((voter) => voter.isStarted && !rests(voter)).map(({ name }) => name),
    );
    if (this.#features.has("hibernation")) for (const voter of auction.voters) voter.evict();
    await random.pick(this.#lots.acts).run(random.pick(this.#lots.logs));
    await this.#settle();
  }

  async #settle(): Promise<void> {
    const { oracle, code } = this.#auction;
    await this.#until("timers fire, or are removed", WORK_MS_MAX, () =>
      this.#lots.logs.flatMap((log) => unfinishedTimers(oracle, code.model, log) ?? []),
    );
    await this.#until("readers get the last state or the end", CATCH_UP_MS_MAX, () =>
      this.#readers.flatMap(({ lag }) => lag ?? []),
    );
  }

  #until(property: string, timeoutMs: number, obstacles: () => readonly string[]): Promise<void> {
    return this.#world.eventually(property, timeoutMs, () => obstacles().join("; "));
  }

  #checkLedgers(): void {
    const { oracle, code } = this.#auction;
    for (const ledger of oracle.ledgers) {
      checkOneTimerEach(ledger, code.model);
      checkDerivedKeys(ledger, [HANDLER]);
      if (beganWithTimers(ledger)) this.#world.coverage.count("timers: moved by a split");
    }
  }
}
