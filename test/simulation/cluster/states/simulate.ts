/**
 * Runs one seed of `npm run sim -- --states`: readers follow the states of a handler that uses named timers.
 * See "How state readers and named timers are simulated" in docs/development/internals.md.
 */

import { Timberline } from "../../../../src/client/timberline.ts";
import { require } from "../../checks/finding.ts";
import { endFaults } from "../../splits/final-phase.ts";
import { bootstrap, judged } from "../../splits/simulate.ts";
import { SplitWorld } from "../../splits/world.ts";
import type { Run } from "../../summary.ts";
import { simulateGlobals } from "../globals.ts";
import { Backup } from "../handlers/backups.ts";
import { checkDerivedKeys } from "../handlers/derived-keys.ts";
import { rests } from "../handlers/pipeline.ts";
import { progressIn } from "../handlers/stored.ts";
import { runToEnd, startFaults } from "../simulate.ts";
import { type Act, Lots } from "./lots.ts";
import { drawStatePlan, type StatePlan } from "./plan.ts";
import { Reader } from "./reader.ts";
import { HANDLER } from "./shapes.ts";
import { type Role, Site } from "./site.ts";
import { beganWithTimers, checkOneTimerEach, unfinishedTimers } from "./stored-timers.ts";

/** How long the remaining work may take without faults. It is more than the longest backoff. */
const WORK_MS_MAX = 400_000;

/** How long a reader may then take to catch up. It may first have to notice that its connection is dead. */
const CATCH_UP_MS_MAX = 90_000;

const READERS = 4;

/** Runs under faults for about `events` events. Then it ends the faults, and waits for timers and readers. */
export async function simulateStates(seed: number, events: number, readable = false): Promise<Run> {
  const plan = drawStatePlan(seed);
  const world = new SplitWorld(seed, readable, plan);
  const site = new Site(world, plan);
  const restoreGlobals = simulateGlobals(world);
  const play = () => new StateRun(world, plan, site).play(events);
  return judged(seed, world, site.network, play).finally(restoreGlobals);
}

class StateRun {
  readonly #world: SplitWorld;
  readonly #features: StatePlan["features"];
  readonly #site: Site;
  readonly #lots: Lots;
  /** Most readers share the sockets of these clients. */
  readonly #clients: Readonly<Record<Role, Timberline>>;
  #readers: Reader[] = [];
  #backup: Backup | null = null;

  constructor(world: SplitWorld, plan: StatePlan, site: Site) {
    this.#world = world;
    this.#features = plan.features;
    this.#site = site;
    this.#lots = new Lots(world, plan, site);
    this.#clients = { user: this.#newClient("user"), operator: this.#newClient("operator") };
  }

  async play(events: number): Promise<void> {
    const world = this.#world;
    const { network, edges } = this.#site;
    bootstrap(world, network);
    // Retries during the first election would use up a good part of the events.
    await world.runUntil(() => network.oracle.ledgers.every(({ last }) => last > 0));
    startFaults(world, network, Object.values(edges));
    this.#addReaders();
    const turnover = { thinkMsMax: 3_000, run: async () => this.#replaceReader() };
    const loops = [...this.#lots.acts, turnover].map((act) => this.#repeat(act));
    const actors = Promise.all([...loops, this.#backUp()]);
    world.spawn(actors);
    await world.runUntil(() => world.scheduler.events >= events);
    await runToEnd(world, this.#end(actors));
    if (this.#backup === null) return;
    await runToEnd(world, this.#restore(this.#backup));
    for (const { disk } of this.#site.network.machines) disk.recycle();
  }

  async #repeat({ thinkMsMax, run }: Act): Promise<void> {
    const world = this.#world;
    const { random, scheduler } = world;
    for (;;) {
      await world.sleep(Math.max(0, world.quietUntil - scheduler.now) + random.float() * thinkMsMax);
      if (world.healed) return;
      await run(random.pick(this.#lots.logs));
    }
  }

  #newClient(role: Role): Timberline {
    return new Timberline(this.#site.edges[role].clientOptions);
  }

  #addReaders(): void {
    const { random, healed } = this.#world;
    this.#readers = this.#readers.filter(({ isOver }) => !isOver);
    while (this.#readers.length < READERS) {
      const role = random.pick(["user", "user", "operator"] as const);
      const via = random.pick([undefined, undefined, "websocket", "events"] as const);
      const reader = new Reader(this.#world, this.#site, {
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

  async #backUp(): Promise<void> {
    const world = this.#world;
    const { oracle, edges } = this.#site;
    if (!this.#features.has("restore")) return;
    // The ids of records depend on a secret, which the backup lacks until the shard knows the handler.
    while (oracle.ledgers.some((ledger) => progressIn(ledger).length === 0)) await world.sleep(1_000);
    await world.sleep(1_000 + world.random.float() * 4_000);
    this.#backup = await Backup.take(world, edges.operator);
  }

  async #end(actors: Promise<unknown>): Promise<void> {
    endFaults(this.#world, this.#site.network);
    await actors;
    for (const ledger of this.#site.oracle.ledgers) checkOneTimerEach(ledger, this.#site.code.model);
    await this.#settle();
    // The old cluster has just fired its last ticks. A prompt restore fires the same ones again.
    if (this.#backup === null) await this.#changeQuietState();
    this.#checkLedgers();
  }

  async #restore(backup: Backup): Promise<void> {
    const world = this.#world;
    const { random } = world;
    this.#addReaders();
    await world.sleep(1_000);
    const restored = this.#site.restore(backup);
    if (random.chance(0.3))
      world.after(random.float() * 5_000, () => random.pick(this.#site.voters).crash(0));
    await restored;
    await this.#settle();
    this.#checkLedgers();
  }

  /** Amid the faults, the next change or a new connection would make up for a message that was never sent. */
  async #changeQuietState(): Promise<void> {
    const { random } = this.#world;
    const site = this.#site;
    for (const reader of this.#readers) if (reader.options.via === "poll") reader.stop();
    this.#addReaders();
    await this.#settle();
    await this.#until("a quiet state keeps nothing awake", WORK_MS_MAX, () =>
      site.voters.filter((voter) => voter.isStarted && !rests(voter)).map(({ name }) => name),
    );
    if (this.#features.has("hibernation")) site.network.hibernate();
    await random.pick(this.#lots.acts).run(random.pick(this.#lots.logs));
    await this.#settle();
  }

  async #settle(): Promise<void> {
    const { oracle, code } = this.#site;
    await this.#until("timers fire, or are removed", WORK_MS_MAX, () =>
      this.#lots.logs.flatMap((log) => unfinishedTimers(oracle, code.model, log) ?? []),
    );
    await this.#until("readers get the last state or the end", CATCH_UP_MS_MAX, () =>
      this.#readers.flatMap(({ lag }) => lag ?? []),
    );
  }

  async #until(property: string, timeoutMs: number, obstacles: () => readonly string[]): Promise<void> {
    const world = this.#world;
    const deadline = world.scheduler.now + timeoutMs;
    for (let left = obstacles(); left.length > 0; left = obstacles()) {
      require(world.scheduler.now < deadline, property, () => left.join("; "));
      await world.sleep(1_000);
    }
  }

  #checkLedgers(): void {
    const { oracle, code } = this.#site;
    for (const ledger of oracle.ledgers) {
      checkOneTimerEach(ledger, code.model);
      checkDerivedKeys(ledger, [HANDLER]);
      if (beganWithTimers(ledger)) this.#world.coverage.count("timers: moved by a split");
    }
  }
}
