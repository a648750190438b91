import { initialConfiguration } from "../../src/raft/configuration.ts";
import type { Message } from "../../src/raft/messages.ts";
import type { Raft } from "../../src/raft/raft.ts";
import type { RaftTrace } from "../../src/raft/trace.ts";
import type { NodeId, Options } from "../../src/raft/types.ts";
import { Disk } from "../../test/support/raft/disk.ts";
import { serveAppend, Waiting } from "./appends.ts";
import { type Agenda, type AppendRequest, CLIENT, type Mail } from "./network.ts";

/** How long a write takes to become durable. */
const DISK_MS = 20;

interface ServerSetup {
  readonly id: NodeId;
  /** How many nodes there are. */
  readonly size: number;
  readonly options: Options;
  readonly agenda: Agenda;
  readonly random: () => number;
  readonly send: (to: NodeId, mail: Mail) => void;
  readonly trace: RaftTrace;
}

/**
 * A node: the core that runs in production, with a simulated disk, clock and network. It is driven as
 * `src/node/loop/` drives it: consensus decides, the disk writes, and only then do messages and answers
 * leave.
 */
export class Server {
  readonly clock: LocalClock;
  readonly disk = new Disk();
  readonly #setup: ServerSetup;
  /** The core of the running process. A crash cancels everything that an earlier core has planned. */
  #raft: Raft | null = null;
  #waiting = new Waiting();
  /** Mail that waits until all earlier writes are durable. */
  #unsent: [to: NodeId, mail: Mail][] = [];
  #syncs = 0;
  #cancelAlarm = (): void => {};

  constructor(setup: ServerSetup) {
    this.#setup = setup;
    this.clock = new LocalClock(() => setup.agenda.now);
    this.start();
  }

  get id(): NodeId {
    return this.#setup.id;
  }

  /** The state of consensus; null while the node is down. */
  get state(): Raft["state"] | null {
    return this.#raft?.state ?? null;
  }

  /** Starts or restarts the node with what is on the disk. */
  start(): void {
    this.crash();
    const configuration = initialConfiguration(Array.from({ length: this.#setup.size }, () => ""));
    this.#raft = this.disk.boot({ ...this.#setup, configuration }, this.clock.now());
    // The visitor reads at every node, and sees each commit at once.
    this.#raft.expectCommits(true);
    this.#armAlarm();
  }

  /**
   * Crashes the node. It loses its memory, the writes that were not durable, and the mail that was not sent.
   */
  crash(): void {
    this.#raft = null;
    this.#waiting = new Waiting();
    this.#unsent = [];
    this.#syncs = 0;
    this.#cancelAlarm();
    this.disk.crash();
  }

  /** The node's clock runs at another rate from now on. */
  skew(rate: number): void {
    this.clock.rate = rate;
    this.#armAlarm();
  }

  receive(mail: Message | AppendRequest): void {
    this.#input((raft) => {
      if (mail.type === "Append") this.#serve(raft, mail);
      else raft.step(mail, this.clock.now());
    });
  }

  #serve(raft: Raft, request: AppendRequest): void {
    const { attempt } = request;
    raft.wake(this.clock.now());
    serveAppend(
      { raft, log: this.disk.log, waiting: this.#waiting, now: this.#setup.agenda.now },
      request,
      (reply) => this.#unsent.push([CLIENT, { type: "Reply", attempt, reply }]),
    );
  }

  /** Runs one input, writes what it asks for, and lets its messages leave as soon as that is durable. */
  #input(run: (raft: Raft) => void): void {
    const raft = this.#raft;
    if (raft === null) return;
    run(raft);
    const { writes, messages, reads } = this.disk.endCycle(raft, this.clock.now());
    for (const message of messages) this.#unsent.push([message.to, message]);
    this.#waiting.settle(raft.state, reads);
    if (writes.length > 0) this.#awaitDisk(raft);
    else if (this.#syncs === 0) this.#release();
    this.#armAlarm();
  }

  /**
   * Waits for the disk in two events, because a node can die between them: first the data is durable, then
   * its messages leave.
   */
  #awaitDisk(raft: Raft): void {
    const { written } = this.disk;
    const position = raft.writePosition();
    this.#syncs += 1;
    this.#plan(raft, DISK_MS, () => {
      this.disk.durable = written;
      this.#plan(raft, 0, () => {
        this.#syncs -= 1;
        if (this.#syncs === 0) this.#release();
        this.#input(() => raft.durable(position, this.clock.now()));
      });
    });
  }

  #release(): void {
    for (const [to, mail] of this.#unsent.splice(0)) this.#setup.send(to, mail);
  }

  #armAlarm(): void {
    this.#cancelAlarm();
    const raft = this.#raft;
    const at = raft?.wakeAt() ?? null;
    if (raft === null || at === null) return;
    const fire = (): void => this.#input(() => raft.tick(this.clock.now()));
    this.#cancelAlarm = this.#plan(raft, this.clock.msUntil(at), fire);
  }

  /** Lets something happen later, unless the node crashes first. */
  #plan(raft: Raft, ms: number, run: () => void): () => void {
    return this.#setup.agenda.after(ms, () => {
      if (this.#raft === raft) run();
    });
  }
}

/** A node's own clock. It may run too fast or too slow, and never goes back. */
class LocalClock {
  readonly #worldNow: () => number;
  #rate = 1;
  #since = 0;
  #elapsed = 0;

  constructor(worldNow: () => number) {
    this.#worldNow = worldNow;
  }

  now(): number {
    return this.#elapsed + (this.#worldNow() - this.#since) * this.#rate;
  }

  /** How many of its ms pass in one ms of the world. */
  get rate(): number {
    return this.#rate;
  }

  set rate(rate: number) {
    this.#elapsed = this.now();
    this.#since = this.#worldNow();
    this.#rate = rate;
  }

  /**
   * How long the world has to wait until this clock shows `time`: whole ms, so that it is certainly reached.
   */
  msUntil(time: number): number {
    return Math.max(0, Math.ceil((time - this.now()) / this.#rate));
  }
}
