/**
 * A fast, synchronous `Host` for a production `Node`, in the simulation of the core and in `ScriptedCluster`.
 * The deployed classes run on `../platform/` instead.
 */

import { Alarm as NodeAlarm } from "../../../src/isolate/timers.ts";
import type { NodeTables } from "../../../src/node/database/node-tables.ts";
import { NodeHistory } from "../../../src/node/history.ts";
import type { Host, ObjectStore, PeerRpc } from "../../../src/node/host.ts";
import { Node } from "../../../src/node/node.ts";
import type { Identity } from "../../../src/raft/configuration.ts";
import { describeEvent, type RaftTrace } from "../../../src/raft/trace.ts";
import type { NodeId } from "../../../src/raft/types.ts";
import { noLayer } from "../../support/node/no-layer.ts";
import { Finding } from "../checks/finding.ts";
import { Alarm } from "./alarm.ts";
import type { BaseDisk } from "./base-disk.ts";
import { DiskFaults } from "./disk-faults.ts";
import type { StorageSetup } from "./instance-storage.ts";
import { OutputGate } from "./output-gate.ts";
import type { Plan } from "./plan.ts";
import type { Timer } from "./scheduler.ts";
import type { Symptoms } from "./sickness.ts";
import { SupersededInstance } from "./superseded-instance.ts";
import { WallClock } from "./wall-clock.ts";
import type { Surroundings } from "./world.ts";

/** One event for a node. */
export type Input = (node: Node) => void;

/** How the network reports the end of a call of `Host.send`. */
export interface OpenCall {
  failed(): void;
  /** Returns whether the answers reach the node. */
  answered(): boolean;
}

/**
 * One Durable Object: its storage, its alarm and its output gate outlive the node in its memory. The first
 * event after the node was lost makes a new one from storage. Each simulator adds its calls and its checks.
 */
export abstract class BaseMachine<Disk extends BaseDisk = BaseDisk> implements Host {
  layer = noLayer;
  /** It belongs to the isolate, so a deployment replaces it. */
  history = new NodeHistory();
  ballast: Host["ballast"] = null;
  readonly name: string;
  readonly disk: Disk;
  readonly faults: DiskFaults;
  archive: ObjectStore | null = null;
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
  /** The timers of the node that have yet to run. */
  protected readonly timers = new Set<Timer>();
  protected readonly world: Surroundings<Plan>;
  #nodeAlarm: NodeAlarm;
  #downUntil = 0;
  #restarts = false;
  #symptoms: Symptoms | null = null;

  constructor(name: string, world: Surroundings<Plan>, createDisk: (setup: StorageSetup) => Disk) {
    this.name = name;
    this.world = world;
    this.trace = world.trace.lines === null ? null : (event) => this.say(() => describeEvent(event));
    this.clock = new WallClock(world);
    this.faults = new DiskFaults(world);
    const { options, memory } = world.plan;
    this.disk = createDisk({ options: options.store, memory, drawFault: () => this.faults.draw() });
    this.oldInstance = new SupersededInstance(world);
    this.gate = new OutputGate(this.disk, world, (done) => this.step(done));
    this.alarm = new Alarm(world, this.clock, () => this.#fire());
    this.#nodeAlarm = this.#loadAlarm();
  }

  abstract send(...call: Parameters<Host["send"]>): PeerRpc;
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
    return this.world.scheduler.now >= this.#downUntil;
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
    const downMsMax = this.world.healed ? 0 : this.world.plan.nemesis.downMsMax;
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
  crash(downMs: number, kept = this.world.random.below(this.disk.unsyncedUnits + 1)): void {
    this.say(() => `crashes for ${downMs.toFixed(1)} ms`);
    this.oldInstance.end();
    this.forget();
    this.disk.crash(Math.min(kept, this.disk.unsyncedUnits));
    this.#downUntil = this.world.scheduler.now + downMs;
    this.alarm.crash(downMs);
  }

  /** Ends all faults of this machine. Its alarm fires soon. */
  heal(): void {
    this.#downUntil = 0;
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
    return this.world.random.float();
  }

  /** The bootstrap record misses all changes of members. */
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
    const timer = this.world.scheduler.after(ms, () => {
      this.timers.delete(timer);
      back(run);
    });
    this.timers.add(timer);
    return () => {
      this.timers.delete(timer);
      timer.cancel();
    };
  }

  wakeAt(at: number): void {
    if (!this.oldInstance.isActive) this.#nodeAlarm.ensure(at, this.now());
  }

  /** Begins a call of `Host.send`. */
  protected openCall(to: NodeId): PeerRpc & OpenCall {
    const instance = this.workingInstance;
    const sentAt = this.now();
    const report = (): void => this.stepOf(instance, (node) => node.unreachable(to));
    let isAborted = false;
    const call = {
      isOpen: true,
      abort: (): void => {
        call.isOpen = false;
        isAborted = true;
        this.world.scheduler.after(0, report);
      },
      failed: (): void => {
        call.isOpen = false;
        if (!isAborted) report();
      },
      answered: (): boolean => {
        call.isOpen = false;
        if (!isAborted && instance === this.instance) this.node?.answered(to, this.now() - sentAt);
        return !isAborted;
      },
    };
    return call;
  }

  /** The node in memory, which is made from storage if there is none. */
  protected loadNode(): Node {
    if (this.node === null) {
      this.#nodeAlarm = this.#loadAlarm();
      this.node = new Node(this, this.world.plan.options);
    }
    return this.node;
  }

  /** Ends the current instance. */
  protected forget(): void {
    this.instance += 1;
    this.node = null;
    this.gate.crash();
    this.timers.clear();
  }

  /** Continues the work of an instance, unless it is gone. */
  protected stepOf(instance: number, input: Input): void {
    if (instance === this.instance) this.step(input);
    else if (instance === this.oldInstance.instance) this.oldInstance.step(input);
  }

  /** The finding for an exception that no injected fault explains. */
  protected findingFor(error: unknown): Finding {
    if (error instanceof Finding) return error;
    return new Finding("no exception", `${this.name} threw ${error instanceof Error ? error.stack : error}`);
  }

  protected say(describe: () => string): void {
    this.world.say(() => `${this.name} ${describe()}`);
  }

  #fire(): void {
    this.step((node) => {
      this.#nodeAlarm.fired();
      node.alarm();
    });
  }

  #loadAlarm(): NodeAlarm {
    const alarm = new NodeAlarm((at) => this.alarm.set(at), this.world.plan.clock.alarmLostAfterMs);
    alarm.loaded(this.alarm.at);
    return alarm;
  }
}
