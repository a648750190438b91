import { isDeepStrictEqual } from "node:util";
import type { Timberline } from "../../../../src/client/timberline.ts";
import type { Letter } from "../../../../src/core/handlers/letters.ts";
import { CRASHED } from "../../../../src/core/handlers/results.ts";
import { type Control, keys } from "../../../../src/core/handlers/state.ts";
import { require } from "../../checks/finding.ts";
import type { Ledger } from "../../splits/ledger.ts";
import type { Machine } from "../../splits/machine.ts";
import type { SplitWorld } from "../../splits/world.ts";
import type { Scene, Workload } from "../application.ts";
import { bytesOf } from "../checker.ts";
import type { ClusterNetwork } from "../network.ts";
import { Audit } from "./audit.ts";
import { SimulatedHandlerHost } from "./host.ts";
import { HandlerNemesis } from "./nemesis.ts";
import { operate, operators } from "./operators.ts";
import { drawChain, type Stage } from "./stage.ts";
import { openLetters, valuesIn } from "./stored.ts";

/** How long the remaining work may take without faults. It is more than the longest backoff. */
const timeoutMs = 400_000;

/** Longer than any run. */
const foreverMs = 1e9;

/** The handlers of a run. Create it before the first machine. */
export class Pipeline {
  readonly #world: SplitWorld;
  readonly #network: ClusterNetwork;
  readonly #stages: readonly Stage[];

  constructor(world: SplitWorld, network: ClusterNetwork) {
    this.#world = world;
    this.#network = network;
    this.#stages = drawChain(world, network.oracle);
    const nemesis = new HandlerNemesis(world, network);
    const definitions = this.#stages.map(({ definition }) => definition);
    network.handlers = {
      hostOf: (machine) => new SimulatedHandlerHost(machine, { world, network, nemesis, definitions }),
      stepped: (machine, before) => nemesis.stepped(machine, before),
    };
  }

  /** A random subset of what operators do. */
  drawWorkloads(): readonly Workload[] {
    const { random } = this.#world;
    const chosen = Object.values(operators).filter(() => random.chance(0.4));
    return chosen.map((operator) => (turn) => operator(turn, random.pick(this.#stages)));
  }

  /** Checks the handlers after the faults. No request helps them, unless an operator has left one paused. */
  async settle(client: Timberline): Promise<void> {
    const { oracle } = this.#network;
    for (const { name } of this.#stages) {
      const controls = oracle.ledgers.flatMap((ledger) => valuesIn<Control>(ledger, keys.control(name)));
      if (controls.some(({ isPaused }) => isPaused)) await client.handler(name).resume();
    }
    for (const fate of await this.#finish()) this.#world.coverage.count(`handlers: an input ${fate}`);
  }

  /**
   * Gives a sleeping cluster new records, and retries all its letters. Then all nodes restart, or each leader
   * is lost for good, or both. No request follows, so only alarms can finish the work.
   */
  async abandon({ unique }: Scene, client: Timberline): Promise<void> {
    const world = this.#world;
    const { random } = world;
    const { oracle, machines } = this.#network;
    for (const stage of this.#stages.toReversed()) await this.#retryAll(stage, client);
    for (const stage of this.#stages) stage.isRateLimited = random.chance(0.4);
    await world.sleep(random.pick([0, 10_000]));
    await client.log(`log-late-${random.below(100)}`).append([{ bytes: bytesOf(unique()) }]);
    await world.sleep(random.float() * random.pick([0, 300, 10_000]));

    const fault = random.pick(["all nodes restart", "the leaders are lost for good", "both"]);
    world.coverage.count(`handlers: after the last request, ${fault}`);
    if (fault !== "the leaders are lost for good") for (const machine of machines) machine.crash(0);
    if (fault !== "all nodes restart")
      for (const voters of oracle.ledgers.map((ledger) => this.#voters(ledger)))
        if (voters.length >= 3) voters.find(({ status }) => status?.role === "leader")?.crash(foreverMs);
    await this.#finish();
    for (const { log, seq, timestamp, error } of this.#stages.flatMap(({ name }) =>
      openLetters(oracle, name),
    ))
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
  async #finish() {
    const world = this.#world;
    const deadline = world.scheduler.now + timeoutMs;
    for (let waitMs = 2_000; ; waitMs *= 1.5) {
      const audits = this.#stages.map((stage) => new Audit(stage, this.#network.oracle));
      const [work] = audits.flatMap(({ unfinished }) => unfinished ?? []);
      const restless = this.#network.oracle.ledgers.find((ledger) => !this.#isIdle(ledger));
      if (work === undefined && restless === undefined) return audits.flatMap((audit) => audit.finish());
      if (world.scheduler.now > deadline) {
        require(work === undefined, "handlers finish without a request", () => `${work}`);
        require(restless === undefined, "idle shards sleep", () => `${restless?.shard}`);
      }
      await world.sleep(waitMs);
    }
  }

  #isIdle(ledger: Ledger): boolean {
    const running = this.#voters(ledger).filter(({ isUp, isStarted }) => isUp && isStarted);
    // A read wakes a node without an alarm. If it restarts just then, it does nothing until its next event.
    const rests = ({ status, isInMemory, hasAlarm }: Machine) => status?.asleep || (!isInMemory && !hasAlarm);
    return running.every(rests) && valuesIn(ledger, keys.due).length === 0;
  }

  #voters({ shard, configuration }: Ledger): readonly Machine[] {
    return configuration.voters.map((id) => this.#network.machine(shard, id));
  }
}
