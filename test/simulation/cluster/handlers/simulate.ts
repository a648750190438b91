/**
 * Runs one seed of `npm run sim -- --handlers`: a chain of handlers over customers' logs, and a bank. See
 * "How handlers are simulated" in docs/development/internals.md.
 */

import { Timberline } from "../../../../src/client/timberline.ts";
import { declarations } from "../../../../src/isolate/declarations.ts";
import { endFaults } from "../../splits/final-phase.ts";
import { bootstrap, judged } from "../../splits/simulate.ts";
import { SplitWorld } from "../../splits/world.ts";
import type { Run } from "../../summary.ts";
import { Edge } from "../edge.ts";
import { simulateGlobals } from "../globals.ts";
import { ClusterNetwork } from "../network.ts";
import { regions } from "../plan.ts";
import { runToEnd, startFaults } from "../simulate.ts";
import { Backup } from "./backups.ts";
import { Bank, statelessBank } from "./bank.ts";
import { Customers, patterns } from "./customers.ts";
import { Erasures } from "./erasures.ts";
import { Pipeline } from "./pipeline.ts";
import { drawHandlerPlan, type HandlerPlan, MANY_LOGS } from "./plan.ts";
import { drawChain } from "./stage.ts";

/** Runs both workloads under faults for about `events` events. Then it ends the faults, and judges. */
export async function simulateHandlers(seed: number, events: number, readable = false): Promise<Run> {
  const plan = drawHandlerPlan(seed);
  const world = new SplitWorld(seed, readable, plan);
  const network = new ClusterNetwork(world);
  const edge = new Edge(world, network, world.random.pick(regions));
  await edge.load();
  const run = new HandlerRun(world, plan, network, edge);
  const restoreGlobals = simulateGlobals(world);
  return judged(seed, world, network, () => run.play(events)).finally(restoreGlobals);
}

class HandlerRun {
  readonly #world: SplitWorld;
  readonly #plan: HandlerPlan;
  readonly #network: ClusterNetwork;
  readonly #edge: Edge;
  readonly #client: Timberline;
  readonly #bank: Bank;
  readonly #pipeline: Pipeline;
  readonly #customers: Customers;
  readonly #erasures: Erasures;
  /** The callers and operators. Each stops once the faults are over. */
  readonly #actors: Promise<unknown>[] = [];
  #backup: Backup | null = null;

  constructor(world: SplitWorld, plan: HandlerPlan, network: ClusterNetwork, edge: Edge) {
    const stages = drawChain(world, network.oracle, patterns.all, plan.logs >= MANY_LOGS);
    this.#world = world;
    this.#plan = plan;
    this.#network = network;
    this.#edge = edge;
    this.#client = new Timberline({ ...edge.clientOptions, WebSocket: null });
    this.#bank = new Bank(world, plan.features.includes("large values"));
    this.#pipeline = new Pipeline(world, network, stages, [this.#bank.definition]);
    this.#customers = new Customers(world, plan, network, this.#pipeline);
    this.#erasures = new Erasures(world, network.oracle, stages);
    for (const stage of stages) {
      if (plan.features.includes("timers")) stage.timerShare = 0.3;
      if (plan.features.includes("large values")) stage.largeShare = 0.3;
      stage.mayBeLate = plan.features.includes("clock leaps");
    }
    // The Worker looks here for the handler of a call.
    declarations.splice(0, declarations.length, this.#bank.definition);
  }

  async play(events: number): Promise<void> {
    const world = this.#world;
    const { random, scheduler } = world;
    const client = this.#client;
    bootstrap(world, this.#network);
    startFaults(world, this.#network, [this.#edge]);
    this.#customers.start();
    world.repeat(400, () => this.#bank.readFromRivals(this.#network));
    for (let left = random.between(2, 4); left > 0; left -= 1)
      this.#repeat(800, () => this.#bank.transact(client));
    this.#actors.push(this.#startChanges());
    world.spawn(Promise.all(this.#actors));
    await world.runUntil(() => scheduler.events >= events);
    await runToEnd(world, this.#end());
  }

  /** Waits until the shards know the handlers. Before that, they owe no letter and protect no state. */
  async #startChanges(): Promise<void> {
    const world = this.#world;
    const { random } = world;
    const pipeline = this.#pipeline;
    const client = this.#client;
    const { ending, features } = this.#plan;
    while (!pipeline.isRegistered) {
      if (world.healed) return;
      await world.sleep(300);
    }
    this.#customers.startLosses();
    for (const operator of pipeline.drawWorkloads()) this.#repeat(4_000, () => operator({ world, client }));
    if (features.includes("replays of the bank")) this.#repeat(4_000, () => this.#bank.replay(client));
    if (features.includes("erasures"))
      this.#repeat(4_000, () => this.#customers.erase((log) => this.#erasures.erase(client, log)));
    if (features.includes("clock leaps")) pipeline.clockLeap.start();
    const narrow = { ...pipeline.stages[0].definition, pattern: patterns.narrow };
    if (features.includes("deployments")) pipeline.deployments.start([narrow, statelessBank]);
    if (ending !== "restore") return;
    await world.sleep(random.float() * 4_000);
    this.#backup = await Backup.take(world, this.#edge);
  }

  #repeat(thinkMsMax: number, act: () => Promise<unknown>): void {
    const world = this.#world;
    const loop = async (): Promise<void> => {
      const quietMs = Math.max(0, world.quietUntil - world.scheduler.now);
      await world.sleep(quietMs + world.random.float() * thinkMsMax);
      if (!world.healed) await act().then(loop);
    };
    const actor = loop();
    this.#actors.push(actor);
    world.spawn(actor);
  }

  async #end(): Promise<void> {
    const pipeline = this.#pipeline;
    const client = this.#client;
    const { ending, features } = this.#plan;
    await this.#endFaults();
    await pipeline.awaitHealthyLogs(client);
    await this.#customers.checkIsolation();
    if (features.includes("forgetting")) await this.#customers.reuseNames();
    await pipeline.settle(client);
    const { length } = pipeline.stages[0].sources;
    if (length >= MANY_LOGS) this.#world.coverage.count("handlers: hundreds of logs");
    if (ending === "replay") await pipeline.checkReplays(client);
    if (ending === "abandon") await pipeline.abandon(client, () => this.#lastRequests());
    await this.#bank.check(client);
    this.#erasures.check();
    if (this.#backup !== null) await this.#restore(this.#backup);
  }

  async #endFaults(): Promise<void> {
    const { deployments, clockLeap, stages } = this.#pipeline;
    const client = this.#client;
    const { features } = this.#plan;
    const leaps = features.includes("clock leaps");
    deployments.end();
    if (leaps) clockLeap.end();
    endFaults(this.#world, this.#network);
    // A sleeping shard only meets new code with its next request.
    if (features.includes("deployments")) await client.handler(stages[0].name).deadLetters().next();
    if (leaps) await this.#pipeline.recoverFromLeap(client);
    await Promise.all([...this.#actors, this.#bank.retryAll(client, leaps)]);
  }

  async #lastRequests(): Promise<void> {
    this.#customers.append(`log-in/0/late-${this.#world.random.below(100)}`);
    await this.#bank.transact(this.#client);
  }

  /** Restores the backup into a new cluster, which must finish the work that was in flight. */
  async #restore(backup: Backup): Promise<void> {
    const world = this.#world;
    const network = new ClusterNetwork(world);
    world.say(() => "the backup is restored");
    const pipeline = this.#pipeline.moveTo(network, await backup.tails());
    this.#bank.goBackTo(backup.beganAt);
    this.#edge.restart(network);
    bootstrap(world, network);
    await backup.restore(this.#edge);
    await this.#bank.retryAll(this.#client);
    await pipeline.settle(this.#client);
    await this.#bank.check(this.#client);
    world.coverage.count("handlers: a backup was restored");
    for (const { disk } of network.machines) disk.recycle();
  }
}
