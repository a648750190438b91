import { isDeepStrictEqual } from "node:util";
import type { Timberline } from "../../../../src/client/timberline.ts";
import { mapKeys } from "../../../../src/handlers/map/map-keys.ts";
import { handlerKeys } from "../../../../src/handlers/rules/keys.ts";
import type { Letter } from "../../../../src/handlers/rules/letters.ts";
import { CRASHED } from "../../../../src/handlers/rules/results.ts";
import type { Output } from "../../../../src/handlers/rules/state.ts";
import type { HandlerDefinition } from "../../../../src/handlers/runner/definition.ts";
import { require } from "../../checks/finding.ts";
import { decodeBatch } from "../../clients/payload.ts";
import type { Cluster } from "../../cluster/cluster.ts";
import { foreverMs } from "../../cluster/cluster.ts";
import type { Deployments } from "../../cluster/deployments.ts";
import { WORK_MS_MAX } from "../../cluster/final-phase.ts";
import type { Ledger } from "../../cluster/ledger.ts";
import type { Machine } from "../../cluster/machine.ts";
import type { ClusterWorld } from "../../cluster/world.ts";
import { Audit } from "./audit.ts";
import { ClockLeap, isLateTimer } from "./clock-leap.ts";
import { checkDerivedKeys } from "./derived-keys.ts";
import { type OperatorTurn, operate, operators, replay, send } from "./operators.ts";
import type { Chain, Stage } from "./stage.ts";
import {
  allLetters,
  committedMap,
  handlersIn,
  openLetters,
  outboxesIn,
  stoppedLogs,
  valueIn,
} from "./stored.ts";

/**
 * A read wakes a node without an alarm. If it restarts just then, it does nothing until its next event.
 * It may still have the alarm for its daily vacuum.
 */
export const rests = (machine: Machine): boolean =>
  machine.status?.asleep ||
  (!machine.isInMemory && (machine.alarm.at ?? Infinity) > machine.clock.now() + 20 * 3_600_000);

/** The handlers of one cluster. */
export class Pipeline {
  readonly stages: Chain;
  readonly deployments: Deployments;
  readonly clockLeap: ClockLeap;
  readonly #world: ClusterWorld;
  readonly #cluster: Cluster;
  readonly #names: readonly string[];

  /** The `others` run beside the stages, and have checks of their own. */
  constructor(deployments: Deployments, stages: Chain, others: readonly HandlerDefinition[] = []) {
    const code = [...stages.map(({ definition }) => definition), ...others];
    const { world, cluster } = deployments;
    deployments.deploy("handlers", code);
    for (const stage of stages) stage.deployments = deployments;
    this.stages = stages;
    this.deployments = deployments;
    this.clockLeap = new ClockLeap(cluster);
    this.#world = world;
    this.#cluster = cluster;
    this.#names = code.map(({ name }) => name);
    cluster.moments.on("elected", ({ shard }) => this.#countWork(cluster.ledgerOf(shard) as Ledger));
  }

  /** Whether each shard has stored the progress of each handler. */
  get isRegistered(): boolean {
    const { ledgers } = this.#cluster.oracle;
    return ledgers.every((ledger) => this.#names.every((name) => handlersIn(ledger).includes(name)));
  }

  /** Moves to a cluster that will be restored from a backup with these `tails`. */
  moveTo(
    cluster: Cluster,
    tails: ReadonlyMap<string, number>,
    others: readonly HandlerDefinition[],
  ): Pipeline {
    const { oracle } = this.#cluster;
    for (const stage of this.stages)
      stage.journal = stage.journal.restored(cluster.oracle, allLetters(oracle, stage.name), tails);
    return new Pipeline(this.deployments, this.stages, others);
  }

  /** A random subset of what operators do. */
  drawOperators(): readonly ((turn: OperatorTurn) => Promise<unknown>)[] {
    const { random } = this.#world;
    const chosen = Object.values(operators).filter(() => random.chance(0.4));
    return chosen.map((operator) => (turn) => operator(turn, random.pick(this.stages)));
  }

  /** Does what an operator must do after an outage of days: resumes, and retries the late timers. */
  async recoverFromLeap(client: Timberline): Promise<void> {
    const world = this.#world;
    const { oracle } = this.#cluster;
    await this.clockLeap.resume(client, oracle, this.#names);
    for (const name of this.#names) {
      const stage = this.stages.find((one) => one.name === name);
      for (const { log, seq } of openLetters(oracle, name).filter(isLateTimer)) {
        world.coverage.count("handlers: a leap made a timer late");
        const retry = () => client.handler(name).retryDeadLetters({ log, seq });
        await (stage ? operate({ world }, stage, { kind: "retry", log, seq }, retry) : retry());
      }
    }
  }

  /** After the faults, the healthy logs must catch up while the bad and the stopped ones stay as they are. */
  async awaitHealthyLogs(client: Timberline): Promise<void> {
    await this.#world.eventually("healthy logs make progress", WORK_MS_MAX, async () => {
      for (const stage of this.stages) {
        if (this.#isPaused(stage)) await send(this.#world, "resume", client.handler(stage.name).resume());
        const work = new Audit(stage).unfinished([...stage.badLogs.keys(), ...this.#stopped(stage).keys()]);
        if (work !== null) return work;
      }
      return null;
    });
  }

  /** Cures the bad logs, and checks all handlers. No request helps them, unless they wait for an operator. */
  async settle(client: Timberline): Promise<void> {
    const world = this.#world;
    for (const { badLogs } of this.stages) badLogs.clear();
    const unblock = () => Promise.all(this.stages.map((stage) => this.#unblock(stage, client)));
    for (const fate of await this.#finish(unblock)) world.coverage.count(`handlers: an input ${fate}`);
    const letters = allLetters(this.#cluster.oracle, this.stages[0].name);
    if (letters.some(({ output }) => output !== null)) world.coverage.count("handlers: a target refused");
  }

  #isPaused({ name }: Stage): boolean {
    const control = handlerKeys.controls().at(name);
    return this.#cluster.oracle.ledgers.some((ledger) => valueIn(ledger, control)?.isPaused);
  }

  #stopped({ name, definition }: Stage): ReadonlyMap<string, number> {
    return definition.onFailure === "stop" ? stoppedLogs(this.#cluster.oracle, name) : new Map();
  }

  /** A log that has stopped at trimmed records only goes on if an operator skips them. */
  async #unblock(stage: Stage, client: Timberline): Promise<void> {
    const world = this.#world;
    const handler = client.handler(stage.name);
    const stopped = this.#stopped(stage);
    for (const [log, position] of stopped) {
      world.coverage.count("handlers: a log stopped");
      const from = this.#cluster.oracle.find(log)?.state.earliest ?? 0;
      if (position < from)
        await operate({ world }, stage, { kind: "replay", log, from }, () => handler.replay({ log, from }));
    }
    if (stopped.size > 0 || this.#isPaused(stage)) await send(world, "resume", handler.resume());
  }

  /** Asks an idle cluster for replays that overlap. Each accepted one must do what its dry run said. */
  async checkReplays(client: Timberline): Promise<void> {
    const world = this.#world;
    const [stage] = this.stages;
    const before = stage.journal.attemptCount;
    let said = 0;
    stage.waitMs = world.random.pick([0, 200]);
    for (let left = 2; left > 0; left -= 1) said += (await replay({ world, client }, stage))?.records ?? 0;
    await this.#finish();
    const repeated = stage.journal.attemptCount - before;
    require(repeated === said, "a replay does what its dry run said", () =>
      `${repeated} records, not ${said}`);
    if (said > 0) world.coverage.count("handlers: a replay matched its dry run");
  }

  /**
   * Gives a sleeping cluster new records, and retries all its letters. Then all nodes restart, or each leader
   * is lost for good, or both. No request follows, so only alarms can finish the work.
   */
  async abandon(client: Timberline, append: () => Promise<unknown>): Promise<void> {
    const world = this.#world;
    const { random } = world;
    const { oracle, machines } = this.#cluster;
    for (const stage of this.stages.toReversed()) await this.#retryAll(stage, client);
    // The delays in one log add up, and their sum must stay below the timeout.
    for (const stage of this.stages) stage.rateLimitsLeft = random.chance(0.4) ? 8 : 0;
    await world.sleep(random.pick([0, 10_000]));
    await append();
    await world.sleep(random.float() * random.pick([0, 300, 10_000]));

    const fault = random.pick(["all nodes restart", "the leaders are lost for good", "both"]);
    world.coverage.count(`handlers: after the last request, ${fault}`);
    if (fault !== "the leaders are lost for good") for (const machine of machines) machine.crash(0);
    if (fault !== "all nodes restart")
      for (const voters of oracle.ledgers.map((ledger) => this.#cluster.votersOf(ledger))) {
        const leader = voters.find(({ status }) => status?.role === "leader");
        // A follower may not have noticed its damaged row yet. It does not count towards the majority.
        const others = voters.filter((voter) => voter !== leader && !voter.hasDecayed);
        if (others.length > voters.length / 2) leader?.crash(foreverMs);
      }
    await this.#finish();
    for (const { log, seq, timestamp, error } of this.stages.flatMap(({ name }) => openLetters(oracle, name)))
      require(timestamp === null || error === CRASHED, "a retry closes its letter", () =>
        `${log} ${seq}: ${error}`);
  }

  async #retryAll(stage: Stage, client: Timberline): Promise<void> {
    const handler = client.handler(stage.name);
    const shown = (letters: readonly Pick<Letter, "log" | "seq" | "count">[]) =>
      letters.map(({ log, seq, count }) => `${log} ${seq} ${count}`).sort();
    const open = shown(openLetters(this.#cluster.oracle, stage.name));
    if (open.length === 0) return;
    const letters = [];
    for await (const letter of handler.deadLetters()) letters.push(letter);
    const listed = shown(letters);
    require(isDeepStrictEqual(listed, open), "open letters are listed", () => `${listed}, not ${open}`);
    await operate({ world: this.#world }, stage, { kind: "retry" }, () => handler.retryDeadLetters());
  }

  /** Waits until all work is done, and the shards sleep with nothing due. Returns the fates of the inputs. */
  async #finish(unblock?: () => Promise<unknown>) {
    const { oracle } = this.#cluster;
    let audits: readonly Audit[] = [];
    await this.#world.eventually("handlers finish without a request", WORK_MS_MAX, async () => {
      await unblock?.();
      audits = this.stages.map((stage) => new Audit(stage));
      const [work] = audits.flatMap((audit) => audit.unfinished([]) ?? []);
      const restless = oracle.ledgers.find((ledger) => !this.#isIdle(ledger));
      return work ?? (restless ? `${restless.shard} is not idle` : null);
    });
    for (const ledger of oracle.ledgers) checkDerivedKeys(ledger, this.#names);
    return audits.flatMap((audit) => audit.finish());
  }

  /** Counts the rare states in which a new leader finds the handlers. */
  #countWork(ledger: Ledger): void {
    const { world, oracle } = this.#cluster;
    const isUndelivered = ({ log, records }: Output) =>
      !oracle.find(log)?.records.includes(decodeBatch(records)[0] ?? -1);
    for (const handler of handlersIn(ledger)) {
      const [unprocessed] = mapKeys.unprocessed(handler).ids(committedMap(ledger));
      if (unprocessed) world.coverage.count("handlers: a new leader has unprocessed logs");
      if (outboxesIn(ledger, handler).some(({ outputs }) => outputs.some(isUndelivered)))
        world.coverage.count("handlers: an election between a cursor and its outputs");
    }
  }

  #isIdle(ledger: Ledger): boolean {
    const running = this.#cluster.votersOf(ledger).filter(({ isUp, isStarted }) => isUp && isStarted);
    const busy = handlersIn(ledger).filter((name) => {
      const { waiting = 0, timers = 0 } = valueIn(ledger, handlerKeys.progress(name))?.counts ?? {};
      return waiting + timers > 0;
    });
    // Another workload's handler may have timers in the far future.
    const hasWork =
      busy.length === 0
        ? valueIn(ledger, handlerKeys.due()) !== null
        : busy.some((name) => this.#names.includes(name));
    return running.every(rests) && !hasWork;
  }
}
