import type { Identity } from "../../../src/core/raft/configuration.ts";
import type { Message } from "../../../src/core/raft/messages.ts";
import { describeEvent, type RaftEvent, type RaftTrace } from "../../../src/core/raft/trace.ts";
import type { NodeId } from "../../../src/core/raft/types.ts";
import type { Host, ObjectStore } from "../../../src/node/host.ts";
import { Node } from "../../../src/node/node.ts";
import { Alarm as NodeAlarm } from "../../../src/protocol/platform/alarm.ts";
import type { Answer, NodeAddress, Request } from "../../../src/protocol/transport/requests.ts";
import type { Status } from "../../../src/protocol/transport/status.ts";
import { Clocks } from "../../../src/protocol/transport/time.ts";
import { Finding } from "../checks/finding.ts";
import { Watch } from "../checks/watch.ts";
import { Alarm } from "./alarm.ts";
import type { Bucket } from "./bucket.ts";
import { Disk, DiskFault } from "./disk.ts";
import { DiskFaults } from "./disk-faults.ts";
import { Haunting } from "./haunting.ts";
import { OutputGate } from "./output-gate.ts";
import { WallClock } from "./wall-clock.ts";
import type { World } from "./world.ts";

/** How a machine reaches the others. */
export interface Wire {
  send(from: Machine, to: NodeId, messages: readonly Message[]): void;
  forward(
    from: Machine,
    to: NodeId,
    request: Request,
    timeoutMs: number,
    answer: (answer: Answer | null) => void,
  ): void;
}

/**
 * One Durable Object: its storage, its alarm and its output gate outlive the node in its memory. The first
 * event after that was lost makes it anew from storage.
 */
export class Machine implements Host {
  readonly ballast = null;
  readonly id: NodeId;
  readonly storage: Disk;
  readonly archive: ObjectStore | null;
  readonly clock: WallClock;
  /** Those of the other machines, as far as it knows them. */
  readonly clocks = new Clocks();
  readonly trace: RaftTrace | null;
  /** Counts the instances of the object in memory. */
  instance = 0;
  readonly #world: World;
  readonly #wire: Wire;
  readonly #gate: OutputGate;
  readonly #faults: DiskFaults;
  readonly #haunting: Haunting;
  #node: Node | null = null;
  /** The status after the last step, because checks ask for it often. Null during a step. */
  #status: Status | null = null;
  #nodeAlarm: NodeAlarm;
  #downUntil = 0;
  readonly #alarm: Alarm;
  /** Judges its steps. */
  readonly watch: Watch;

  constructor(id: NodeId, world: World, wire: Wire, bucket: Bucket) {
    this.id = id;
    this.#world = world;
    this.#wire = wire;
    const { trace, scheduler } = world;
    const say = (event: RaftEvent): void => trace.say(scheduler.now, () => `n${id} ${describeEvent(event)}`);
    this.trace = trace.lines === null ? null : say;
    this.clock = new WallClock(world);
    this.#faults = new DiskFaults(world);
    this.#haunting = new Haunting(world);
    this.#alarm = new Alarm(world, this.clock, () => this.#fire());
    this.#nodeAlarm = this.#loadAlarm();
    const disk = new Disk(world.oracle.observer(id), world.plan.disk.bytesMax, () => this.#faults.draw());
    this.storage = this.#haunting.guarding(disk);
    this.archive = world.plan.archive.isThere ? bucket.from(() => this.#wayOut()) : null;
    world.oracle.attach(id, disk, () => this.now());
    this.watch = new Watch(id, disk, world);
    this.#gate = new OutputGate(disk, world, (done) => this.#step(done));
  }

  get isUp(): boolean {
    return this.#world.scheduler.now >= this.#downUntil;
  }

  /** The status of the node in memory; null while there is none. */
  get status(): Status | null {
    return this.#status ?? this.#node?.status() ?? null;
  }

  /** Whether the node in memory leads, as far as it knows. */
  get leads(): boolean {
    return this.status?.role === "leader";
  }

  /** Whether the present step is that of an old instance that still reads its storage. */
  get isStale(): boolean {
    return this.#haunting.isActive && this.#haunting.staleTerm !== null;
  }

  /** Whether the present step is that of an old instance that is about to write new entries. */
  get hasUnwritten(): boolean {
    return this.#haunting.hasUnwritten;
  }

  /** Makes the node a member, durably, before the run begins. */
  bootstrap(identity: Identity): void {
    this.#step((node) => {
      node.prepare(identity);
      node.start();
      while (this.storage.durableUnit < this.storage.unit) this.storage.markNextDurable();
    });
  }

  /** False if it is down. */
  receive(messages: readonly Message[], reply: (messages: readonly Message[]) => void): boolean {
    return this.#arrive(
      (node) => node.receive(messages, (answer) => this.#leave(() => reply(answer))),
      (staleTerm) => messages.every(({ term }) => term === staleTerm),
    );
  }

  /** `answer` also learns up to which committed entry the node could read when it gave the answer. False if it is down. */
  request(
    request: Request,
    timeoutMs: number,
    mayForward: boolean,
    answer: (answer: Answer, readable: number) => void,
  ): boolean {
    return this.#arrive(
      (node) =>
        node.request(request, timeoutMs, mayForward, (result) => {
          const readable = this.#readableIn(node);
          this.#leave(() => answer(result, readable));
        }),
      () => request.kind === "query" || request.kind === "read-index",
    );
  }

  /** Half of a snapshot can't be read. */
  #readableIn(node: Node): number {
    const commitIndex = node.status()?.commitIndex ?? 0;
    const { snapshot } = (this.#haunting.isActive ? this.storage.load() : null) ?? this.storage.written;
    return commitIndex < snapshot.readableIndex ? 0 : commitIndex;
  }

  unreachable(peer: NodeId, instance: number): void {
    this.#stepOf(instance, (node) => node.unreachable(peer));
  }

  /** Loses its memory, all writes but the next `kept` units, and all messages that waited for the lost writes. */
  crash(downMs: number, kept: number): void {
    this.#world.trace.say(this.#world.scheduler.now, () => `n${this.id} crashes for ${downMs.toFixed(1)} ms`);
    this.#haunting.end();
    this.#forget();
    this.storage.crash(Math.min(kept, this.storage.unit - this.storage.durableUnit));
    this.#world.oracle.restarted(this.id);
    this.#downUntil = this.#world.scheduler.now + downMs;
    this.#alarm.crash(downMs);
  }

  /**
   * The platform begins another instance of the object while this one is at work, and finishes that within
   * `overlapMs`. Only if all writes are on disk: the others would be lost, as in a crash. `stillReads`: only a write
   * shows the old instance that it is superseded.
   */
  supersede(overlapMs: number, stillReads = false): void {
    if (!this.isUp || this.#node === null || this.storage.unit > this.storage.durableUnit) return;
    this.#haunting.begin(this.#node, this.instance, overlapMs, stillReads ? this.storage.copy() : null);
    this.#forget();
    this.#world.oracle.restarted(this.id);
  }

  /** Every write fails for this long. */
  fillDisk(ms: number): void {
    this.#faults.fill(ms);
  }

  /** Ends all faults of this machine. Its alarm fires soon. */
  heal(): void {
    this.#downUntil = 0;
    this.#faults.heal();
    this.#haunting.end();
    this.clock.heal();
    this.#alarm.heal();
  }

  now(): number {
    return this.clock.now();
  }

  random(): number {
    return this.#world.random.float();
  }

  send(to: NodeId, messages: readonly Message[]): void {
    if (!this.#sleepsWithout.includes(to)) this.watch.deeds += 1;
    this.#leave(() => this.#wire.send(this, to, messages));
  }

  forward(to: NodeId, request: Request, timeoutMs: number, answer: (answer: Answer | null) => void): void {
    this.watch.deeds += 1;
    const instance = this.#instanceAtWork;
    const step = (result: Answer | null): void => {
      this.#stepOf(instance, () => answer(result));
    };
    this.#leave(() => this.#wire.forward(this, to, request, timeoutMs, step));
  }

  /** The instance whose step this is. Its timers and the answers to its calls come back to it. */
  get #instanceAtWork(): number {
    return (this.#haunting.isActive ? this.#haunting.instance : null) ?? this.instance;
  }

  /** For calls of the present instance to the archive. */
  #wayOut() {
    const instance = this.#instanceAtWork;
    return {
      leave: (effect: () => void): void => this.#leave(effect),
      back: (answer: () => void): void => this.#stepOf(instance, answer),
    };
  }

  /** There is only one shard here. */
  ask({ shard }: NodeAddress): void {
    throw new Error(`there is no shard ${shard}`);
  }

  /** The simulated bootstrap record misses all changes of members. */
  updateBootstrapRecord(): void {}

  /** There are no subscriptions here. */
  tell(names: readonly string[] | null): void {
    throw new Error(`there is no subscription to ${names}`);
  }

  sync(done: () => void): void {
    // An old instance has no writes in flight. Its callback must not run as a step of the new instance, where it could write.
    if (this.#haunting.isActive) this.after(0, done);
    else this.#gate.sync(done);
  }

  after(ms: number, run: () => void): () => void {
    const instance = this.#instanceAtWork;
    const timer = this.#world.scheduler.after(ms, () => {
      this.watch.timers.delete(timer);
      this.#stepOf(instance, run);
    });
    this.watch.timers.add(timer);
    return () => {
      this.watch.timers.delete(timer);
      timer.cancel();
    };
  }

  wakeAt(at: number): void {
    if (this.#haunting.isActive) return;
    if (this.#sleepsWithout.length === 0) this.watch.deeds += 1;
    this.watch.hasAlarm = true;
    this.#nodeAlarm.ensure(at, this.now());
  }

  /** The members that this node may probe in its sleep. */
  get #sleepsWithout(): readonly NodeId[] {
    return this.#haunting.isActive ? [] : (this.storage.written.sleepState?.absent ?? []);
  }

  #fire(): void {
    this.#step((node) => {
      this.#nodeAlarm.fired();
      node.alarm();
    });
  }

  #loadAlarm(): NodeAlarm {
    const alarm = new NodeAlarm((at) => this.#alarm.set(at), this.#world.plan.clock.alarmLostAfterMs);
    alarm.loaded(this.#alarm.at);
    return alarm;
  }

  /** Begins another instance. */
  #forget(): void {
    this.instance += 1;
    this.#node = null;
    this.#status = null;
    this.watch.timers.clear();
    this.#gate.crash();
  }

  /** A ghost has no writes in flight, so its messages leave at once. */
  #leave(effect: () => void): void {
    if (this.#haunting.isActive) effect();
    else this.#gate.leave(effect);
  }

  /**
   * An event from outside may go to the old instance. If that instance still reads, it gets mostly the events that keep it unaware, because
   * they do the most harm. False if the machine is down.
   */
  #arrive(input: (node: Node) => void, keepsUnaware: (staleTerm: number) => boolean): boolean {
    const { instance, staleTerm } = this.#haunting;
    const chance = staleTerm === null ? 0.5 : keepsUnaware(staleTerm) ? 0.95 : 0.02;
    if (instance !== null && this.#world.random.chance(chance)) {
      this.#stepOf(instance, input);
      return true;
    }
    return this.#step(input);
  }

  /** Continues the work of an instance. */
  #stepOf(instance: number, input: (node: Node) => void): void {
    if (instance === this.instance) this.#step(input);
    else if (instance === this.#haunting.instance) this.#haunting.step(input);
  }

  /** Runs one event in the node, which is made from storage if need be, and then all checks. False if it is down. */
  #step(input: (node: Node) => void): boolean {
    if (!this.isUp) return false;
    const { instance } = this;
    const before = this.watch.stillness();
    this.#status = null;
    try {
      if (this.#node === null) {
        this.#nodeAlarm = this.#loadAlarm();
        this.#node = new Node(this, this.#world.plan.options);
      }
      input(this.#node);
    } catch (error) {
      this.#thrown(error);
      return true;
    }
    if (instance === this.instance) {
      this.watch.requireStill(before);
      this.#status = this.#node.status();
      this.watch.stepped(this.#status);
    }
    this.#gate.open();
    return true;
  }

  /** What was issued before the failed write has left already. The platform ends the object. */
  #thrown(error: unknown): void {
    if (error instanceof Finding) throw error;
    if (!(error instanceof DiskFault)) {
      const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
      throw new Finding("no exception", `node ${this.id} threw ${text}`);
    }
    const { status } = this;
    if (status !== null) this.#world.oracle.failed(this.id, status);
    this.#gate.open();
    const pending = this.storage.unit - this.storage.durableUnit;
    this.crash(
      this.#world.random.float() * this.#world.plan.nemesis.downMsMax,
      this.#world.random.below(pending + 1),
    );
  }
}
