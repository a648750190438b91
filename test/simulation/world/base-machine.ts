/**
 * The simulator's stand-in for the Durable Object runtime. It hosts a production `Node`, and is shared by all
 * the simulations.
 */

import { Alarm as NodeAlarm } from "../../../src/isolate/timers.ts";
import type { NodeTables } from "../../../src/node/database/node-tables.ts";
import { NodeHistory } from "../../../src/node/history.ts";
import type { Host, ObjectStore, PeerCall } from "../../../src/node/host.ts";
import { Node } from "../../../src/node/node.ts";
import type { NodeOptions } from "../../../src/protocol/platform/node-options.ts";
import type { Identity } from "../../../src/raft/configuration.ts";
import { describeEvent, type RaftTrace } from "../../../src/raft/trace.ts";
import type { NodeId } from "../../../src/raft/types.ts";
import { noLayer } from "../../node/no-layer.ts";
import { Finding } from "../checks/finding.ts";
import { Alarm } from "./alarm.ts";
import type { BaseDisk } from "./base-disk.ts";
import type { Bucket } from "./bucket.ts";
import { DiskFaults } from "./disk-faults.ts";
import { OutputGate } from "./output-gate.ts";
import type { Symptoms } from "./sickness.ts";
import { SupersededInstance } from "./superseded-instance.ts";
import type { Thread } from "./thread.ts";
import { WallClock } from "./wall-clock.ts";
import type { Surroundings } from "./world.ts";

/** One event for a node. */
export type Input = (node: Node) => void;

/**
 * One Durable Object: its storage, its alarm and its output gate outlive the node in its memory. The first
 * event after the node was lost makes a new one from storage. Each simulator adds its calls and its checks.
 */
export abstract class BaseMachine<Disk extends BaseDisk = BaseDisk> implements Host {
  layer = noLayer;
  /** It belongs to the isolate, so a deployment replaces it. */
  history = new NodeHistory();
  ballast: Host["ballast"] = null;
  /** Null if work takes no time. */
  thread: Thread | null = null;
  readonly name: string;
  readonly disk: Disk;
  readonly faults: DiskFaults;
  archive: ObjectStore | null;
  readonly clock: WallClock;
  readonly alarm: Alarm;
  readonly gate: OutputGate;
  readonly trace: RaftTrace | null;
  /** Counts the instances of the object in memory. */
  instance = 0;
  /** Whether the node is handling an event. */
  isInStep = false;
  protected node: Node | null = null;
  protected readonly oldInstance: SupersededInstance;
  readonly #world: Surroundings;
  #nodeAlarm: NodeAlarm;
  #downUntil = 0;
  #restarts = false;
  #symptoms: Symptoms | null = null;

  constructor(name: string, world: Surroundings, bucket: Bucket, createDisk: (faults: DiskFaults) => Disk) {
    this.name = name;
    this.#world = world;
    this.trace = world.trace.lines === null ? null : (event) => this.say(() => describeEvent(event));
    this.clock = new WallClock(world);
    this.faults = new DiskFaults(world);
    this.disk = createDisk(this.faults);
    this.oldInstance = new SupersededInstance(world);
    this.gate = new OutputGate(this.disk, world, (done) => {
      const { instance } = this;
      this.#inTurn(() => this.stepOf(instance, done));
    });
    this.alarm = new Alarm(world, this.clock, () => this.#inTurn(() => this.#fire()));
    this.#nodeAlarm = this.#loadAlarm();
    const way = () => ({ leave: (effect: () => void) => this.leave(effect), back: this.wayBack() });
    this.archive = world.plan.archive.isThere ? bucket.from(way) : null;
  }

  abstract send(...call: Parameters<Host["send"]>): PeerCall;
  abstract forward(...call: Parameters<Host["forward"]>): void;
  abstract ask(...call: Parameters<Host["ask"]>): void;

  /** Runs one event in the current instance, and then the checks. "failed": the storage threw. */
  protected abstract runAndCheck(input: Input): "done" | "failed";

  /** That of the instance that is at work now. */
  get storage(): NodeTables {
    return this.oldInstance.storage ?? this.disk.storage;
  }

  /** Null unless the machine is sick: see `sicken`. */
  get symptoms(): Symptoms | null {
    return this.#symptoms;
  }

  set symptoms(symptoms: Symptoms | null) {
    this.#symptoms = symptoms;
    this.gate.flushMsMin = symptoms?.writeMs ?? 0;
  }

  get isUp(): boolean {
    return this.#world.scheduler.now >= this.#downUntil;
  }

  /** The instance that is at work now. It may be a superseded one. */
  get workingInstance(): number {
    return (this.oldInstance.isActive ? this.oldInstance.instance : null) ?? this.instance;
  }

  get isInMemory(): boolean {
    return this.node !== null;
  }

  get hasAlarm(): boolean {
    return this.alarm.at !== null;
  }

  /** Runs one event in the node. Nothing happens while the machine is down. */
  step(input: Input): void {
    if (!this.isUp) return;
    this.isInStep = true;
    const outcome = this.runAndCheck(input);
    this.isInStep = false;
    if (this.#restarts) this.crash(0, this.disk.unsyncedUnits);
    this.#restarts = false;
    // What was sent before a failed write still leaves. Only then does the platform end the object.
    this.gate.open();
    const downMsMax = this.#world.healed ? 0 : this.#world.plan.nemesis.downMsMax;
    if (outcome === "failed") this.crash(this.random() * downMsMax);
  }

  /** Holds an effect until the writes before it are on disk. An old instance has no writes to wait for. */
  leave(effect: () => void): void {
    if (this.oldInstance.isActive) effect();
    else this.gate.leave(effect);
  }

  /** Returns a way to run later steps in the instance that is at work now, unless it is gone by then. */
  wayBack(): (input: Input) => void {
    const instance = this.workingInstance;
    return (input) => this.stepOf(instance, input);
  }

  /** Makes it a node of its shard, durably. */
  hire(identity: Identity): void {
    this.step((node) => {
      node.prepare(identity);
      node.start();
      while (this.disk.unsyncedUnits > 0) this.disk.markNextDurable();
    });
  }

  /** Loses its memory, all unsynced writes but the next `kept` units, and all that waited for them. */
  crash(downMs: number, kept = this.#world.random.below(this.disk.unsyncedUnits + 1)): void {
    this.say(() => `crashes for ${downMs.toFixed(1)} ms`);
    this.oldInstance.end();
    this.forget();
    this.disk.crash(Math.min(kept, this.disk.unsyncedUnits));
    this.#downUntil = this.#world.scheduler.now + downMs;
    this.alarm.crash(downMs);
  }

  /**
   * The platform begins another instance of the object, and the old one goes on for `overlapMs`. This only
   * happens if all writes are on disk, because the others would be lost, as in a crash. If `isStale`, the old
   * instance goes on reading a copy of the database, and only a write shows it that it is superseded.
   */
  supersede(overlapMs: number, isStale = false): void {
    if (this.node === null || this.disk.unsyncedUnits > 0) return;
    this.say(() => "begins another instance");
    const storage = this.disk.supersede(isStale);
    this.oldInstance.begin({ node: this.node, instance: this.instance, storage, isStale }, overlapMs);
    this.superseded();
    this.forget();
  }

  /** Tells the checks that the current instance is becoming the old one. */
  protected abstract superseded(): void;

  /** Runs again at once, even if it was down. */
  revive(): void {
    this.#downUntil = 0;
  }

  /** Ends all faults of this machine. Its alarm fires soon. */
  heal(): void {
    this.revive();
    this.symptoms = null;
    this.faults.heal();
    this.oldInstance.end();
    this.clock.heal();
    this.alarm.heal();
  }

  now(): number {
    return this.clock.now();
  }

  random(): number {
    return this.#world.random.float();
  }

  /** The bootstrap record misses all changes of members. See `recordedId` in `splits/isolate.ts`. */
  updateBootstrapRecord(_id: NodeId): void {}

  restart(): void {
    this.#restarts = true;
  }

  sync(done: () => void): void {
    // An old instance has no writes in flight. Its callback must not run as a step of the new instance,
    // where it could write.
    if (this.oldInstance.isActive) this.after(0, done);
    else this.gate.sync(done);
  }

  after(ms: number, run: () => void): () => void {
    const back = this.wayBack();
    let isCancelled = false;
    const fire = (): void => {
      if (!isCancelled) back(run);
    };
    const timer = this.#world.scheduler.after(ms, () => this.#inTurn(fire));
    return () => {
      isCancelled = true;
      timer.cancel();
    };
  }

  wakeAt(at: number): void {
    if (!this.oldInstance.isActive) this.#nodeAlarm.ensure(at, this.now());
  }

  /** Begins a call of `Host.send`. The network reports its end with `answered` or `failed`. */
  protected openCall(to: NodeId) {
    const instance = this.workingInstance;
    const sentAt = this.now();
    const report = (): void => this.stepOf(instance, (node) => node.unreachable(to));
    let isAborted = false;
    const call = {
      isOpen: true,
      abort: (): void => {
        call.isOpen = false;
        isAborted = true;
        this.#world.scheduler.after(0, report);
      },
      failed: (): void => {
        call.isOpen = false;
        if (!isAborted) report();
      },
      /** Returns whether the answers reach the node. */
      answered: (): boolean => {
        call.isOpen = false;
        if (!isAborted && instance === this.instance) this.node?.answered(to, this.now() - sentAt);
        return !isAborted;
      },
    };
    return call;
  }

  /** The node in memory, which is made from storage if there is none. */
  protected loadNode(options: NodeOptions): Node {
    if (this.node === null) {
      this.#nodeAlarm = this.#loadAlarm();
      this.node = new Node(this, options);
    }
    return this.node;
  }

  /** Ends the current instance. */
  protected forget(): void {
    this.instance += 1;
    this.node = null;
    this.gate.crash();
  }

  /** An event from outside may go to the old instance, if there is one. */
  arrive(input: Input, chanceOfOld = 0.5): void {
    const old = this.oldInstance.instance;
    this.stepOf(old !== null && this.#world.random.chance(chanceOfOld) ? old : this.instance, input);
  }

  /** Continues the work of an instance, unless it is gone. */
  protected stepOf(instance: number, input: Input): void {
    if (instance === this.instance) this.step(input);
    else if (instance === this.oldInstance.instance) this.stepOfOld(input);
  }

  protected stepOfOld(input: Input): void {
    this.oldInstance.step(input);
  }

  /** The finding for an exception that no injected fault explains. */
  protected findingFor(error: unknown): Finding {
    if (error instanceof Finding) return error;
    return new Finding("no exception", `${this.name} threw ${error instanceof Error ? error.stack : error}`);
  }

  protected say(describe: () => string): void {
    this.#world.trace.say(this.#world.scheduler.now, () => `${this.name} ${describe()}`);
  }

  /** Timers, alarms and the disk wait for the thread, as calls do. */
  #inTurn(event: () => void): void {
    if (this.thread === null) event();
    else this.thread.enqueue(event);
  }

  #fire(): void {
    this.step((node) => {
      this.#nodeAlarm.fired();
      node.alarm();
    });
  }

  #loadAlarm(): NodeAlarm {
    const alarm = new NodeAlarm((at) => this.alarm.set(at), this.#world.plan.clock.alarmLostAfterMs);
    alarm.loaded(this.alarm.at);
    return alarm;
  }
}
