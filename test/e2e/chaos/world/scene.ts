/** The state and the timeouts that all clients and faults of one chaos run share. */

import { setTimeout } from "node:timers/promises";
import { REFUSAL_NOTICE } from "../../../../src/tools/strict/rules.ts";
import { Random } from "../../../simulation/world/random.ts";
import { Coverage, Trace } from "../../../simulation/world/trace.ts";
import {
  type Append,
  type Attempt,
  type FinalLogs,
  type Follow,
  type History,
  isStored,
  MISDATED,
  type Move,
  type Read,
} from "../history.ts";
import type { ChaosCluster } from "./chaos-cluster.ts";
import { Line } from "./line.ts";
import type { Plan } from "./plan.ts";
import { until } from "./until.ts";

/** How long writers may take, and the handlers once the faults are over. */
export const WAIT_TIMEOUT_MS = 90_000;

/**
 * How long all writers and faults together may take. On a busy machine, to start the process again takes
 * half a minute.
 */
export const workTimeoutMs = ({ faults }: Plan): number => Math.max(240_000, 20_000 * faults.length);

/** How long live readers may take to come to the end, once the faults are over. */
export const LIVE_READER_TIMEOUT_MS = 30_000;

/** What the faults need from the bank. */
export interface RunningBank {
  /** Waits until it decides new commands. Otherwise a fault could strike before any work has resumed. */
  untilServing(): Promise<void>;
  /** The bank in a backup that began at this time of the scene, and has just ended. */
  backedUpAt(time: number): RunningBank;
  /** Repeats every call in a cluster without faults, and then checks the final states. */
  check(url: string): Promise<void>;
}

/** The run of one seed: its cluster, its clients' lines, and their observations. */
export class Scene {
  readonly plan: Plan;
  readonly cluster: ChaosCluster;
  readonly trace = new Trace(true);
  readonly coverage = new Coverage();
  readonly appends: Append[] = [];
  readonly follows: Follow[] = [];
  readonly reads: Read[] = [];
  readonly moves: Move[] = [];
  /** When each fault struck, in milliseconds since the beginning of the run. */
  readonly struckMs: number[] = [];
  /** Impossible answers that clients got, and invariants or rules of the platform that were broken. */
  readonly faults: string[] = [];
  /** Null unless the cluster runs the bank. */
  bank: RunningBank | null = null;
  /** Batches that were answered or abandoned. */
  settled = 0;
  /** Whether writers pause. */
  isQuietPeriod = false;
  /** Writers pause at this number of batches, so that they have some left for the next split. */
  heldAt = Number.POSITIVE_INFINITY;
  /**
   * Whether a row was damaged. Only then are nodes asked for such rows: the production Worker has no route
   * for it.
   */
  hasDamage = false;
  /** Whether the faults are over. */
  isHealed = false;
  readonly #lines = new Map<string, Line>();
  readonly #clients: Promise<unknown>[] = [];
  readonly #over = new AbortController();
  readonly #beganAt = performance.now();
  #clockLagMsMax = 0;

  constructor(plan: Plan, cluster: ChaosCluster) {
    this.plan = plan;
    this.cluster = cluster;
    const { writers, liveReaders, faults } = plan;
    for (const one of [...writers, ...liveReaders, ...faults]) this.say(() => JSON.stringify(one));
    cluster.onLog = (message) => {
      this.say(() => `the Worker: ${message}`);
      this.noteClockLag(message);
      if (message.startsWith(REFUSAL_NOTICE)) this.faults.push(message);
      // The node restarts, and may recover before any client notices.
      const [broken] = /(InvariantError|invariant violated): .*/.exec(message) ?? [];
      if (broken !== undefined && !this.faults.includes(broken)) this.faults.push(broken);
      const [, fault] = /reports "(.+)": node \d+ replaces it/.exec(message) ?? [];
      if (fault !== undefined) this.coverage.count(`replaced by the cluster: ${fault}`);
      // The runtime starts again by itself.
      if (message.startsWith("*** Fatal")) this.coverage.count("the runtime broke");
    };
  }

  /** Aborts when the clients must end. */
  get over(): AbortSignal {
    return this.#over.signal;
  }

  /**
   * Whether a request can seem older than its log. Suppose that the clock is set back to before the log was
   * created, a request begins, and the clock is put right. The leader refuses that request as `overtaken`.
   */
  get mayMisdate(): boolean {
    return this.coverage.counts.has("shift the clock");
  }

  /**
   * How far the clocks of two nodes may have differed. Suppose that a timer fires on time, and its record
   * goes to a busy shard whose clock lags. By its timestamp, that record seems early.
   */
  get clockSkewMs(): number {
    return this.mayMisdate ? Number.POSITIVE_INFINITY : this.#clockLagMsMax;
  }

  /** Takes a log line of the Worker, which may be a report from `worker/clock.ts`. */
  noteClockLag(message: string): void {
    const [, lagMs = 0] = /a clock lags by (\d+) ms/.exec(message) ?? [];
    this.#clockLagMsMax = Math.max(this.#clockLagMsMax, Number(lagMs));
  }

  /** A signal that aborts a request after `ms`. The default is longer than the cluster's own timeout. */
  requestTimeout(ms = 20_000): AbortSignal {
    return AbortSignal.any([AbortSignal.timeout(ms), this.over]);
  }

  /** The time since the run began, in milliseconds. */
  now(): number {
    return performance.now() - this.#beganAt;
  }

  /** Notes a batch that nobody has sent yet. */
  drawn(batch: Omit<Append, "attempts" | "sentMs" | "acknowledgedMs">): Append {
    const append = { ...batch, attempts: [], sentMs: null, acknowledgedMs: null };
    this.appends.push(append);
    return append;
  }

  /** Notes that a batch is sent now, perhaps once more. */
  sent(append: Append): void {
    append.sentMs ??= this.now();
  }

  answered(append: Append, attempt: Attempt): void {
    const isMisdated = attempt.kind === "refused" && attempt.why === "overtaken" && this.mayMisdate;
    append.attempts.push(isMisdated ? { kind: "refused", why: MISDATED } : attempt);
    if (isStored(attempt)) append.acknowledgedMs ??= this.now();
  }

  /** All that the clients saw, once the logs have ended. */
  historyWith(logs: FinalLogs): History {
    const { appends, follows, reads, moves, faults } = this;
    const closed = this.plan.logs.filter(({ closes }) => closes).map(({ name }) => name);
    return { logs, closed, appends, follows, reads, moves, faults };
  }

  say(describe: () => string): void {
    this.trace.say(this.now(), describe);
  }

  /**
   * Waits, before each batch of a writer, for the end of a quiet period, and for a random pause of up to
   * `ms`.
   */
  async pause(thinkMs: number): Promise<void> {
    await until(
      () => !(this.isQuietPeriod || this.settled >= this.heldAt) || this.over.aborted,
      WAIT_TIMEOUT_MS,
    );
    await setTimeout(thinkMs);
  }

  /** A random source for each client, so that none depends on the timing of others. */
  randomOf(client: string): Random {
    const texts = [...client].reduce(
      (hash, character) => Math.imul(hash ^ character.charCodeAt(0), 0x01000193),
      1,
    );
    return new Random(texts ^ this.plan.seed);
  }

  /** The line of a client, which keeps it if it goes on to another log. */
  async lineOf(client: string): Promise<Line> {
    const known = this.#lines.get(client);
    if (known !== undefined) return known;
    const onCut = (): void => {
      this.coverage.count("line cut");
      this.say(() => `${client}: its line is cut`);
    };
    const address = () => (this.cluster.isRunning ? this.cluster.url : null);
    const line = new Line(this.randomOf(`the line of ${client}`), address, onCut);
    if (!this.plan.isRough || this.isHealed) line.calm();
    this.#lines.set(client, line);
    return line.start();
  }

  cutLines(): void {
    for (const line of this.#lines.values()) line.cut();
  }

  heal(): void {
    this.isHealed = true;
    for (const line of this.#lines.values()) line.calm();
  }

  /** Keeps a client that runs until the scene is over. If it fails, `end` says so. */
  add(running: Promise<unknown>): void {
    running.catch(() => undefined);
    this.#clients.push(running);
  }

  /**
   * Ends all clients, and then their lines. Their connections are cut first, so that no client waits for the
   * cluster.
   */
  async end(): Promise<void> {
    this.#over.abort();
    this.cutLines();
    try {
      await Promise.all(this.#clients);
    } finally {
      await Promise.all([...this.#lines.values()].map((line) => line.stop()));
    }
  }
}
