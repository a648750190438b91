/** A chain of handlers over customers' logs, and a bank. docs/development/internals.md describes both. */

import { Timberline } from "../../../../src/client/timberline.ts";
import type { Backup } from "../../cluster/backup.ts";
import type { Cluster } from "../../cluster/cluster.ts";
import { drawVariant } from "../../cluster/deployments.ts";
import type { ClusterWorld } from "../../cluster/world.ts";
import type { Setting, Workload } from "../workloads.ts";
import { Bank } from "./bank.ts";
import { BankCode } from "./bank-code.ts";
import { Customers, patterns } from "./customers.ts";
import { Erasures } from "./erasures.ts";
import { GiftCards } from "./gift-cards.ts";
import { Pipeline } from "./pipeline.ts";
import { drawHandlerPlan, type HandlerPlan, MANY_LOGS } from "./plan.ts";
import { drawChain } from "./stage.ts";

export class HandlerWorkload implements Workload {
  readonly #world: ClusterWorld;
  readonly #plan: HandlerPlan;
  readonly #cluster: Cluster;
  readonly #client: Timberline;
  readonly #bankCode: BankCode;
  readonly #bank: Bank;
  readonly #giftCards: GiftCards;
  #pipeline: Pipeline;
  readonly #customers: Customers;
  readonly #erasures: Erasures;

  constructor({ cluster, deployments, operator: { edge } }: Setting) {
    const { world } = cluster;
    const plan = drawHandlerPlan(world.plan);
    const stages = drawChain(world, cluster.oracle, patterns.all, plan.logs >= MANY_LOGS);
    this.#world = world;
    this.#plan = plan;
    this.#cluster = cluster;
    this.#client = new Timberline({ ...edge.clientOptions, WebSocket: null });
    this.#bankCode = new BankCode(world, plan.features);
    this.#bank = new Bank(world, plan.features, this.#client, this.#bankCode);
    this.#giftCards = new GiftCards(world, cluster, this.#client);
    this.#pipeline = new Pipeline(deployments, stages, [this.#bankCode.inWorker]);
    this.#customers = new Customers(world, plan, cluster, this.#pipeline);
    this.#erasures = new Erasures(world, cluster.oracle, stages);
    for (const stage of stages) {
      if (plan.features.includes("timers")) stage.timerShare = 0.3;
      if (plan.features.includes("large values")) stage.largeShare = 0.3;
      stage.mayBeLate = plan.features.includes("clock leaps");
      stage.mayBeRemoved = plan.features.includes("deployments");
    }
  }

  run(): Promise<unknown> {
    const world = this.#world;
    this.#customers.start();
    const rivals = world.loop(800, () => this.#bank.readFromRivals(this.#cluster));
    const callers = Array.from({ length: world.random.between(2, 4) }, () =>
      world.loop(800, () => this.#bank.transact()),
    );
    return Promise.all([rivals, ...callers, this.#change()]);
  }

  /** Waits until the shards know the handlers. Before that, they owe no letter and protect no state. */
  async #change(): Promise<void> {
    const world = this.#world;
    const pipeline = this.#pipeline;
    const client = this.#client;
    const { features } = this.#plan;
    while (!pipeline.isRegistered) {
      if (world.healed) return;
      await world.sleep(300);
    }
    this.#customers.startLosses();
    if (features.includes("clock leaps")) pipeline.clockLeap.start();
    if (features.includes("deployments")) this.#startDeployments();
    const erase = () => this.#customers.erase((log) => this.#erasures.erase(client, log));
    await Promise.all([
      ...pipeline.drawOperators().map((operator) => world.loop(4_000, () => operator({ world, client }))),
      ...this.#bank.maintenance(this.#cluster.oracle).map((act) => world.loop(2_500, act)),
      features.includes("expiry") && world.loop(1_500, () => this.#giftCards.use()),
      features.includes("erasures") && world.loop(4_000, erase),
    ]);
  }

  #startDeployments(): void {
    const { deployments, stages } = this.#pipeline;
    const [{ definition: first }, { definition: second }] = stages;
    // A leader whose clock is a minute off takes a rollout for a rollback.
    deployments.versions.isPromised = this.#world.plan.faults["clock jump"] === 0;
    this.#world.every("deployment", (random) => {
      const code = [
        ...drawVariant(random, first, { ...first, pattern: patterns.narrow }),
        ...drawVariant(random, second),
        ...this.#bankCode.deployNext(),
      ];
      deployments.deploy("handlers", code, random.pick([0, 2_000]));
    });
  }

  beforeBackup(): Promise<unknown> {
    return this.#bank.holdThroughBackup();
  }

  async recover(): Promise<void> {
    const { deployments, clockLeap, stages } = this.#pipeline;
    const { features } = this.#plan;
    const leaps = features.includes("clock leaps");
    if (features.includes("deployments")) {
      deployments.deploy("handlers", [
        ...stages.map(({ definition }) => definition),
        this.#bankCode.deployLast(),
      ]);
      // A sleeping shard only meets new code with its next request.
      await this.#client.handler(stages[0].name).deadLetters().next();
    }
    if (leaps) {
      clockLeap.end();
      await this.#pipeline.recoverFromLeap(this.#client);
    }
    await this.#bank.retryAll(leaps);
  }

  async settle(): Promise<void> {
    const pipeline = this.#pipeline;
    await pipeline.awaitHealthyLogs(this.#client);
    await this.#customers.checkIsolation();
    if (this.#plan.features.includes("forgetting")) await this.#customers.reuseNames();
    await this.#bank.deleteRenamed();
    await pipeline.settle(this.#client);
    if (pipeline.stages[0].sources.length >= MANY_LOGS)
      this.#world.coverage.count("handlers: hundreds of logs");
  }

  async check(): Promise<void> {
    const { ending } = this.#plan;
    if (ending === "replay") await this.#pipeline.checkReplays(this.#client);
    if (ending === "abandon") await this.#pipeline.abandon(this.#client, () => this.#lastRequests());
    await this.#bank.check();
    this.#bank.countTrims(this.#cluster.oracle);
    await this.#giftCards.check();
    this.#erasures.check();
  }

  async #lastRequests(): Promise<void> {
    this.#customers.append(`log-in/0/late-${this.#world.random.below(100)}`);
    await this.#bank.transact();
  }

  async moveTo(cluster: Cluster, backup: Backup): Promise<void> {
    this.#pipeline = this.#pipeline.moveTo(cluster, await backup.tails(), [this.#bankCode.inWorker]);
    this.#bank.goBackTo(backup.beganAt);
  }

  async checkRestored(): Promise<void> {
    await this.#bank.retryAll();
    await this.#bank.deleteRenamed();
    await this.#pipeline.settle(this.#client);
    await this.#bank.check();
  }
}
