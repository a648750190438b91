/**
 * Runs one seed of `npm run sim -- --handlers`: a chain of handlers over customers' logs, and a bank. See
 * "How handlers are simulated" in docs/development/internals.md.
 */

import { Timberline } from "../../../../src/client/timberline.ts";
import { endFaults } from "../../splits/final-phase.ts";
import { bootstrap, judged } from "../../splits/simulate.ts";
import { SplitWorld } from "../../splits/world.ts";
import type { Run } from "../../summary.ts";
import { Edge } from "../edge.ts";
import { simulateGlobals } from "../globals.ts";
import { ClusterNetwork } from "../network.ts";
import { regions } from "../plan.ts";
import { runToEnd, startFaults } from "../simulate.ts";
import { checkVerdicts, type DrillName, drillOf } from "../verdicts/drill.ts";
import type { RunEnd } from "../verdicts/site.ts";
import { Backup } from "./backups.ts";
import { Bank } from "./bank.ts";
import { BankCode } from "./bank-code.ts";
import { Customers, patterns } from "./customers.ts";
import { drawVariant } from "./deployments.ts";
import { Erasures } from "./erasures.ts";
import { GiftCards } from "./gift-cards.ts";
import { Pipeline } from "./pipeline.ts";
import { changesBankCode, drawHandlerPlan, type HandlerPlan, MANY_LOGS } from "./plan.ts";
import { drawChain } from "./stage.ts";

/** Runs both workloads under faults for about `events` events. Then it ends the faults, and judges. */
export async function simulateHandlers(seed: number, events: number, readable = false): Promise<Run> {
  const plan = drawHandlerPlan(seed);
  const world = new SplitWorld(seed, readable, plan);
  const network = new ClusterNetwork(world);
  const edge = new Edge(world, network, world.random.pick(regions));
  const run = new HandlerRun(world, plan, network, edge);
  const restoreGlobals = simulateGlobals(world);
  return judged(seed, world, network, () => run.play(events, drillOf("handlers", seed))).finally(
    restoreGlobals,
  );
}

class HandlerRun {
  readonly #world: SplitWorld;
  readonly #plan: HandlerPlan;
  readonly #network: ClusterNetwork;
  readonly #edge: Edge;
  readonly #client: Timberline;
  readonly #bankCode: BankCode;
  readonly #bank: Bank;
  readonly #giftCards: GiftCards;
  readonly #pipeline: Pipeline;
  readonly #customers: Customers;
  readonly #erasures: Erasures;
  /** The callers and operators. Each stops once the faults are over. */
  readonly #actors: Promise<unknown>[] = [];
  #backup: Backup | null = null;
  #restored: RunEnd | null = null;

  constructor(world: SplitWorld, plan: HandlerPlan, network: ClusterNetwork, edge: Edge) {
    const stages = drawChain(world, network.oracle, patterns.all, plan.logs >= MANY_LOGS);
    this.#world = world;
    this.#plan = plan;
    this.#network = network;
    this.#edge = edge;
    this.#client = new Timberline({ ...edge.clientOptions, WebSocket: null });
    this.#bankCode = new BankCode(world, plan.features);
    this.#bank = new Bank(world, plan.features, this.#client, this.#bankCode);
    this.#giftCards = new GiftCards(world, network, this.#client);
    this.#pipeline = new Pipeline(world, network, stages, [this.#bankCode.inWorker]);
    this.#customers = new Customers(world, plan, network, this.#pipeline);
    this.#erasures = new Erasures(world, network.oracle, stages);
    for (const stage of stages) {
      if (plan.features.includes("timers")) stage.timerShare = 0.3;
      if (plan.features.includes("large values")) stage.largeShare = 0.3;
      stage.mayBeLate = plan.features.includes("clock leaps");
      stage.mayBeRemoved = plan.features.includes("deployments");
    }
  }

  async play(events: number, drill: DrillName | null): Promise<void> {
    const world = this.#world;
    const { random, scheduler } = world;
    bootstrap(world, this.#network);
    startFaults(world, this.#network, [this.#edge]);
    this.#customers.start();
    world.repeat(400, () => this.#bank.readFromRivals(this.#network));
    for (let left = random.between(2, 4); left > 0; left -= 1) this.#repeat(800, () => this.#bank.transact());
    this.#actors.push(this.#startChanges());
    world.spawn(Promise.all(this.#actors));
    // A rollback takes two deployments, with some calls after each.
    const lastEvent = changesBankCode(this.#plan.features) ? 2 * events : events;
    await world.runUntil(() => scheduler.events >= lastEvent);
    await runToEnd(world, this.#end());
    const end = this.#restored ?? { world, network: this.#network, deployments: this.#pipeline.deployments };
    await runToEnd(world, checkVerdicts(end, this.#edge, drill));
    for (const { disk } of this.#restored?.network.machines ?? []) disk.recycle();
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
    for (const act of this.#bank.maintenance(this.#network.oracle)) this.#repeat(2_500, act);
    if (features.includes("expiry")) this.#repeat(1_500, () => this.#giftCards.use());
    if (features.includes("erasures"))
      this.#repeat(4_000, () => this.#customers.erase((log) => this.#erasures.erase(client, log)));
    if (features.includes("clock leaps")) pipeline.clockLeap.start();
    if (features.includes("deployments")) this.#startDeployments();
    if (ending !== "restore") return;
    const hold = this.#bank.holdThroughBackup();
    await world.sleep(random.float() * 4_000);
    this.#backup = await Backup.take(world, this.#edge);
    await hold;
  }

  #startDeployments(): void {
    const { random } = this.#world;
    const [{ definition: first }, { definition: second }] = this.#pipeline.stages;
    this.#pipeline.deployments.start(() => [
      ...drawVariant(random, first, { ...first, pattern: patterns.narrow }),
      ...drawVariant(random, second),
      ...this.#bankCode.deployNext(),
    ]);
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
    await this.#bank.deleteRenamed();
    await pipeline.settle(client);
    const { length } = pipeline.stages[0].sources;
    if (length >= MANY_LOGS) this.#world.coverage.count("handlers: hundreds of logs");
    if (ending === "replay") await pipeline.checkReplays(client);
    if (ending === "abandon") await pipeline.abandon(client, () => this.#lastRequests());
    await this.#bank.check();
    this.#bank.countTrims(this.#network.oracle);
    await this.#giftCards.check();
    this.#erasures.check();
    if (this.#backup !== null) await this.#restore(this.#backup);
  }

  async #endFaults(): Promise<void> {
    const { deployments, clockLeap, stages } = this.#pipeline;
    const client = this.#client;
    const { features } = this.#plan;
    const leaps = features.includes("clock leaps");
    if (features.includes("deployments"))
      deployments.end([...stages.map(({ definition }) => definition), this.#bankCode.deployLast()]);
    if (leaps) clockLeap.end();
    endFaults(this.#world, this.#network);
    // A sleeping shard only meets new code with its next request.
    if (features.includes("deployments")) await client.handler(stages[0].name).deadLetters().next();
    if (leaps) await this.#pipeline.recoverFromLeap(client);
    await Promise.all([...this.#actors, this.#bank.retryAll(leaps)]);
  }

  async #lastRequests(): Promise<void> {
    this.#customers.append(`log-in/0/late-${this.#world.random.below(100)}`);
    await this.#bank.transact();
  }

  /** Restores the backup into a new cluster, which must finish the work that was in flight. */
  async #restore(backup: Backup): Promise<void> {
    const world = this.#world;
    const network = new ClusterNetwork(world);
    world.say(() => "the backup is restored");
    const pipeline = this.#pipeline.moveTo(network, await backup.tails(), [this.#bankCode.inWorker]);
    this.#bank.goBackTo(backup.beganAt);
    this.#edge.restart(network);
    bootstrap(world, network);
    await backup.restore(this.#edge);
    await this.#bank.retryAll();
    await this.#bank.deleteRenamed();
    await pipeline.settle(this.#client);
    await this.#bank.check();
    world.coverage.count("handlers: a backup was restored");
    this.#restored = { world, network, deployments: pipeline.deployments };
  }
}
