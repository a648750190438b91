import { encodeRecords } from "../../../../src/log/records.ts";
import { SHARDS_MAX, SLOTS, slotOf } from "../../../../src/log/slot.ts";
import { appendCommand, createCommand } from "../../../../src/log/state.ts";
import type { Batch, Command } from "../../../../src/log/types.ts";
import { require } from "../../checks/finding.ts";
import type { Cluster } from "../../cluster/cluster.ts";
import type { Deployments } from "../../cluster/deployments.ts";
import type { Machine } from "../../cluster/machine.ts";
import type { ClusterWorld } from "../../cluster/world.ts";
import { bytesOf } from "../log/checker.ts";
import type { Pipeline } from "./pipeline.ts";
import { type Feature, type HandlerPlan, MANY_LOGS, tinyPool } from "./plan.ts";
import { ailments, type Stage } from "./stage.ts";

/** The pattern of all customers' logs, and one that covers only their first tenant. */
export const patterns = { all: "log-in/*/*", narrow: "log-in/0/*" };

/** The longest that bad logs may hold up a healthy one. */
const WAIT_MS_MAX = 3_000;

/**
 * Writes the sources of the first handler, and takes away records and targets. Only what is committed matters
 * to the audit. So each command goes straight to a leader, and nobody waits for its answer.
 */
export class Customers {
  readonly #world: ClusterWorld;
  readonly #plan: HandlerPlan;
  readonly #cluster: Cluster;
  readonly #stage: Stage;
  readonly #deployments: Deployments;
  readonly #logs: readonly string[];
  #lastRecord = 0;

  constructor(world: ClusterWorld, plan: HandlerPlan, cluster: Cluster, pipeline: Pipeline) {
    const [stage] = pipeline.stages;
    const { random } = world;
    this.#world = world;
    this.#plan = plan;
    this.#cluster = cluster;
    this.#stage = stage;
    this.#deployments = pipeline.deployments;
    this.#logs = Array.from({ length: plan.logs }, (_, at) => `log-in/${at % 3}/${at}-${random.below(100)}`);
    const bad = plan.features.includes("bad logs") ? Math.min(20, Math.ceil(plan.logs / 3)) : 0;
    for (const log of this.#logs.slice(0, bad)) stage.badLogs.set(log, random.pick(ailments));
    if (plan.features.includes("early writers")) cluster.moments.once("elected", () => this.#writeEarly());
  }

  /** Each log gets its only record while the first leader puts the handlers' patterns in force. */
  #writeEarly(): void {
    for (let ms = 0; ms < 400; ms += 25) this.#world.after(ms, () => this.append(`log-in/0/early-${ms}`, 1));
  }

  start(): void {
    const world = this.#world;
    const { random } = world;
    world.loop(random.pick([800, 2_000]), () => {
      for (let left = random.pick([1, 1, 1, 4]); left > 0; left -= 1) this.append(random.pick(this.#logs));
    });
    if (this.#logs.length >= MANY_LOGS) world.repeat(500, () => this.#createAll());
  }

  startLosses(): void {
    const world = this.#world;
    const { random } = world;
    const start = (feature: Feature, loss: () => void) =>
      this.#plan.features.includes(feature) && world.loop(3_000, loss);
    start("trims", () => this.#trim(random.pick(this.#logs)));
    start("deletions", () => this.#deleteOrCreate(random.pick(this.#logs)));
    start("expiry", () => this.#createShortLived());
    // Retention could trim between a replay and its dry run.
    if (this.#plan.ending !== "replay") start("retention", () => this.#exceedRetention());
    start("refusals", () => this.#refuse(random.pick(this.#stage.targets)));
  }

  append(log: string, count = this.#world.random.pick([1, 1, 3])): void {
    this.#send(appendCommand(log, this.#batch(count), { creates: "untyped" }));
  }

  /** Erases a source or a target, and often creates it again at once. */
  async erase(erase: (log: string) => Promise<void>): Promise<void> {
    const { random } = this.#world;
    const log = random.pick(this.#mayDeleteTargets && random.chance(0.6) ? this.#stage.targets : this.#logs);
    await erase(log);
    if (random.chance(0.7)) this.#send(createCommand(log));
  }

  /** Wakes the shards of the deleted sources, so that they forget them. Then it uses those names again. */
  async reuseNames(): Promise<void> {
    const world = this.#world;
    const { oracle } = this.#cluster;
    const names = this.#stage.sources.filter((name) => oracle.find(name)?.deleted);
    await world.sleep(15_000);
    for (const name of names) this.append(name);
    await world.sleep(3_000);
    for (const name of names) {
      if (oracle.ledgers.every((ledger) => ledger.slotOfLog(name) === undefined))
        world.coverage.count("handlers: a forgotten name was used again");
      this.#send(createCommand(name, { batch: this.#batch(2) }));
    }
  }

  /** Fills a runner with more logs that hang, and then times a healthy one. The faults must be over. */
  async checkIsolation(): Promise<void> {
    const world = this.#world;
    const { pool } = world.plan.options;
    const { badLogs, definition, journal } = this.#stage;
    if (badLogs.size === 0 || definition.maxConcurrency !== null || pool.runnersMax === tinyPool.runnersMax)
      return;
    const names = Array.from({ length: 200 }, (_, at) => `log-in/0/new-${at}`);
    const [log = "", ...sameShard] = names.filter((name) => slotOf(name) < SLOTS / SHARDS_MAX);
    for (const name of sameShard.slice(0, pool.connections)) {
      badLogs.set(name, "hangs");
      this.append(name, 1);
    }
    await world.sleep(300);
    while (journal.oracle.find(log) === null) {
      this.append(log, 1);
      await world.sleep(500);
    }
    for (let waitedMs = 500; journal.attempts(log, 0).length === 0; waitedMs += 100) {
      require(waitedMs < WAIT_MS_MAX, "no log holds up another", () => `${log} waits for ${[...badLogs]}`);
      await world.sleep(100);
    }
    world.coverage.count("handlers: a healthy log was timed among bad ones");
  }

  #createAll(): void {
    for (const log of this.#logs) if (this.#cluster.oracle.find(log) === null) this.append(log, 1);
  }

  /** Often the records are gone before any handler can have got them. */
  #trim(name: string): void {
    const { random } = this.#world;
    const tail = this.#cluster.oracle.find(name)?.records.length ?? 0;
    const added = random.pick([0, 3]);
    if (added > 0) this.append(name, added);
    this.#send({ kind: "trim", name, before: random.between(tail, tail + added) });
  }

  #deleteOrCreate(name: string): void {
    const isDeleted = this.#cluster.oracle.find(name)?.deleted;
    if (!isDeleted) this.#send({ kind: "delete", name });
    if (isDeleted || this.#world.random.chance(0.5)) this.#send(createCommand(name));
  }

  /** The log is in the first tenant, so each pattern owes its records a dead letter. */
  #createShortLived(): void {
    const { random } = this.#world;
    const command = createCommand(`log-in/0/brief-${random.below(4)}`, { batch: this.#batch(2) });
    const expiresAt = (this.#leaderOf(command.name)?.clock.now() ?? 0) + random.pick([20, 300, 2_000]);
    this.#send({ ...command, settings: { ...command.settings, expiresAt } });
  }

  #exceedRetention(): void {
    const command = createCommand("log-in/0/capped", { batch: this.#batch(3) });
    const { name, settings } = command;
    if (this.#cluster.oracle.find(name)?.deleted === false) this.append(name);
    else
      this.#send({ ...command, settings: { ...settings, retention: { ...settings.retention, records: 1 } } });
  }

  /** A backup lacks the records of a deleted target, so they could not be audited after a restore. */
  get #mayDeleteTargets(): boolean {
    return this.#plan.ending !== "restore";
  }

  #refuse(name: string): void {
    const closes = !this.#mayDeleteTargets || this.#world.random.chance(0.3);
    if (closes) this.#send({ kind: "close", name, producer: null });
    else this.#deleteOrCreate(name);
  }

  #batch(count: number): Batch {
    const values = Array.from({ length: count }, () => bytesOf(++this.#lastRecord));
    return {
      count,
      records: encodeRecords(values.map((value) => ({ format: "binary", headers: [], value }))),
    };
  }

  #leaderOf(log: string): Machine | undefined {
    return this.#world.random.pick(this.#cluster.leadersOf(log));
  }

  #send(command: Command): void {
    const { newest, versions } = this.#deployments;
    const { version } = newest;
    if (command.kind === "append") versions.wrote(version, command.name, command.records);
    this.#leaderOf(command.name)?.request(
      { kind: "command", command, version },
      this.#world.timeoutMs,
      false,
      () => {},
    );
  }
}
