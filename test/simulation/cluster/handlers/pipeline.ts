import { isDeepStrictEqual } from "node:util";
import type { Timberline } from "../../../../src/client/timberline.ts";
import { handlerKeys } from "../../../../src/handlers/rules/keys.ts";
import type { Letter } from "../../../../src/handlers/rules/letters.ts";
import { CRASHED } from "../../../../src/handlers/rules/results.ts";
import type { Definition } from "../../../../src/handlers/runner/definition.ts";
import { require } from "../../checks/finding.ts";
import type { Ledger } from "../../splits/ledger.ts";
import type { Machine } from "../../splits/machine.ts";
import type { SplitWorld } from "../../splits/world.ts";
import type { ClusterNetwork } from "../network.ts";
import { Audit } from "./audit.ts";
import { ClockLeap, isLateTimer } from "./clock-leap.ts";
import { Deployments } from "./deployments.ts";
import { checkDerivedKeys } from "./derived-keys.ts";
import { SimulatedHandlerHost } from "./host.ts";
import { HandlerNemesis } from "./nemesis.ts";
import { type OperatorTurn, operate, operators, replay, send } from "./operators.ts";
import type { Chain, Stage } from "./stage.ts";
import { allLetters, openLetters, progressIn, stoppedLogs, valueIn } from "./stored.ts";

/** How long the remaining work may take without faults. It is more than the longest backoff. */
const timeoutMs = 400_000;

/** Longer than any run. */
export const foreverMs = 1e9;

/** Longer than a request can be late at the Worker, be tried there, and hang on its way to the leader. */
export const drainMs = 45_000;

/**
 * A read wakes a node without an alarm. If it restarts just then, it does nothing until its next event.
 * It may still have the alarm for its daily vacuum.
 */
export const rests = (machine: Machine): boolean =>
  machine.status?.asleep ||
  (!machine.isInMemory && (machine.alarm.at ?? Infinity) > machine.now() + 20 * 3_600_000);

/** The handlers of one cluster. Create it before the first machine. */
export class Pipeline {
  readonly stages: Chain;
  readonly deployments: Deployments;
  readonly clockLeap: ClockLeap;
  readonly #world: SplitWorld;
  readonly #network: ClusterNetwork;
  readonly #names: readonly string[];

  /** The `others` run beside the stages, and have checks of their own. */
  constructor(world: SplitWorld, network: ClusterNetwork, stages: Chain, others: readonly Definition[] = []) {
    const code = [...stages.map(({ definition }) => definition), ...others];
    const nemesis = new HandlerNemesis(world, network);
    const deployments = new Deployments(world, code);
    for (const stage of stages) stage.deployments = deployments;
    this.stages = stages;
    this.deployments = deployments;
    this.clockLeap = new ClockLeap(world);
    this.#world = world;
    this.#network = network;
    this.#names = code.map(({ name }) => name);
    network.handlers = {
      hostOf: (machine) => {
        this.clockLeap.add(machine);
        return new SimulatedHandlerHost(machine, { world, network, nemesis, deployments });
      },
      stepped: (machine, before) => nemesis.stepped(machine, before),
    };
  }

  /** Whether each shard has stored the progress of each handler. */
  get isRegistered(): boolean {
    const { ledgers } = this.#network.oracle;
    return ledgers.every((ledger) => progressIn(ledger).length === this.#names.length);
  }

  /** Shuts this cluster down, and moves to one that will be restored from a backup with these `tails`. */
  moveTo(
    network: ClusterNetwork,
    tails: ReadonlyMap<string, number>,
    others: readonly Definition[],
  ): Pipeline {
    const { machines, oracle } = this.#network;
    for (const machine of machines) machine.crash(foreverMs);
    for (const stage of this.stages)
      stage.journal = stage.journal.restored(network.oracle, allLetters(oracle, stage.name), tails);
    return new Pipeline(this.#world, network, this.stages, others);
  }

  /** A random subset of what operators do. */
  drawWorkloads(): readonly ((turn: OperatorTurn) => Promise<unknown>)[] {
    const { random } = this.#world;
    const chosen = Object.values(operators).filter(() => random.chance(0.4));
    return chosen.map((operator) => (turn) => operator(turn, random.pick(this.stages)));
  }

  /** Does what an operator must do after an outage of days: resumes, and retries the late timers. */
  async recoverFromLeap(client: Timberline): Promise<void> {
    const world = this.#world;
    const { oracle } = this.#network;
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
    await this.#until("healthy logs make progress", async () => {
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
    await world.sleep(drainMs);
    const unblock = () => Promise.all(this.stages.map((stage) => this.#unblock(stage, client)));
    for (const fate of await this.#finish(unblock)) world.coverage.count(`handlers: an input ${fate}`);
    const letters = allLetters(this.#network.oracle, this.stages[0].name);
    if (letters.some(({ output }) => output !== null)) world.coverage.count("handlers: a target refused");
  }

  #isPaused({ name }: Stage): boolean {
    const control = handlerKeys.controls().at(name);
    return this.#network.oracle.ledgers.some((ledger) => valueIn(ledger, control)?.isPaused);
  }

  #stopped({ name, definition }: Stage): ReadonlyMap<string, number> {
    return definition.onFailure === "stop" ? stoppedLogs(this.#network.oracle, name) : new Map();
  }

  /** A log that has stopped at trimmed records only goes on if an operator skips them. */
  async #unblock(stage: Stage, client: Timberline): Promise<void> {
    const world = this.#world;
    const handler = client.handler(stage.name);
    const stopped = this.#stopped(stage);
    for (const [log, position] of stopped) {
      world.coverage.count("handlers: a log stopped");
      const from = this.#network.oracle.find(log)?.state.earliest ?? 0;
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
    const { oracle, machines } = this.#network;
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
      for (const voters of oracle.ledgers.map((ledger) => this.#voters(ledger))) {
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
    const open = shown(openLetters(this.#network.oracle, stage.name));
    if (open.length === 0) return;
    const letters = [];
    for await (const letter of handler.deadLetters()) letters.push(letter);
    const listed = shown(letters);
    require(isDeepStrictEqual(listed, open), "open letters are listed", () => `${listed}, not ${open}`);
    await operate({ world: this.#world }, stage, { kind: "retry" }, () => handler.retryDeadLetters());
  }

  /** Waits until all work is done, and the shards sleep with nothing due. Returns the fates of the inputs. */
  async #finish(unblock?: () => Promise<unknown>) {
    const { oracle } = this.#network;
    let audits: readonly Audit[] = [];
    await this.#until("handlers finish without a request", async () => {
      await unblock?.();
      audits = this.stages.map((stage) => new Audit(stage));
      const [work] = audits.flatMap((audit) => audit.unfinished([]) ?? []);
      const restless = oracle.ledgers.find((ledger) => !this.#isIdle(ledger));
      return work ?? (restless ? `${restless.shard} is not idle` : null);
    });
    for (const ledger of oracle.ledgers) checkDerivedKeys(ledger, this.#names);
    return audits.flatMap((audit) => audit.finish());
  }

  async #until(property: string, obstacle: () => Promise<string | null>): Promise<void> {
    const world = this.#world;
    const deadline = world.scheduler.now + timeoutMs;
    for (let waitMs = 1_000; ; waitMs *= 1.5) {
      const left = await obstacle();
      if (left === null) return;
      require(world.scheduler.now <= deadline, property, () => left);
      await world.sleep(waitMs);
    }
  }

  #isIdle(ledger: Ledger): boolean {
    const running = this.#voters(ledger).filter(({ isUp, isStarted }) => isUp && isStarted);
    const counts = progressIn(ledger).map((progress) => progress.counts);
    const hasWork =
      valueIn(ledger, handlerKeys.due()) !== null || counts.some((one) => one.waiting + one.timers > 0);
    return running.every(rests) && !hasWork;
  }

  #voters({ shard, configuration }: Ledger): readonly Machine[] {
    return configuration.voters.map((id) => this.#network.machine(shard, id));
  }
}
