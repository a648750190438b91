import type { Identity } from "../../../src/core/raft/configuration.ts";
import type { Message } from "../../../src/core/raft/messages.ts";
import { describeEvent, type RaftTrace } from "../../../src/core/raft/trace.ts";
import type { Index, NodeId } from "../../../src/core/raft/types.ts";
import type { Host, ObjectStore } from "../../../src/node/host.ts";
import { Node } from "../../../src/node/node.ts";
import { isFault, type Storage } from "../../../src/node/storage/contract.ts";
import { Alarm as NodeAlarm } from "../../../src/protocol/platform/alarm.ts";
import type { Answer, NodeAddress, Reply, Request } from "../../../src/protocol/transport/requests.ts";
import type { Status } from "../../../src/protocol/transport/status.ts";
import { Finding, require } from "../checks/finding.ts";
import { Alarm } from "../world/alarm.ts";
import type { Bucket } from "../world/bucket.ts";
import { DiskFault } from "../world/disk.ts";
import { DiskFaults } from "../world/disk-faults.ts";
import { Haunting } from "../world/haunting.ts";
import { OutputGate } from "../world/output-gate.ts";
import { WallClock } from "../world/wall-clock.ts";
import { Disk } from "./disk.ts";
import type { SplitWorld } from "./world.ts";

/** The terms of a call. Only a Worker says which members it knows. */
export interface Terms {
  readonly timeoutMs: number;
  readonly mayForward: boolean;
  readonly knownIndex?: Index;
}

/** How a machine reaches the others, and who watches it. */
export interface Wire {
  readonly bucket: Bucket;
  readonly oracle: {
    asked(machine: Machine, request: Request): (answer: Answer, readable: number | null) => void;
    committed(machine: Machine, index: number): void;
    left(machine: Machine, answer: Answer): void;
  };
  stepped(machine: Machine, node: Node, before: Status | null): void;
  send(from: Machine, to: NodeId, messages: readonly Message[], failed: () => void): void;
  call(
    from: Machine,
    to: NodeAddress,
    request: Request,
    terms: Terms,
    done: (reply: Reply | null) => void,
  ): void;
}

/** One Durable Object of any shard. Its storage, its alarm and its output gate outlive the node in its memory. */
export class Machine implements Host {
  readonly ballast = null;
  readonly shard: string;
  readonly id: NodeId;
  readonly name: string;
  readonly disk: Disk;
  readonly faults: DiskFaults;
  readonly archive: ObjectStore | null;
  readonly clock: WallClock;
  readonly trace: RaftTrace | null;
  /** The status after its last step. Null: it has no identity. */
  status: Status | null = null;
  /** Whether it has ever lost its storage, or had a row damaged. The damage may be unnoticed, or gone with its row. */
  hasDecayed = false;
  readonly #world: SplitWorld;
  readonly #wire: Wire;
  readonly #gate: OutputGate;
  readonly #alarm: Alarm;
  readonly #haunting: Haunting;
  #nodeAlarm: NodeAlarm;
  #node: Node | null = null;
  #instance = 0;
  #downUntil = 0;
  #oldInstanceIsStarted = false;
  /** The checks of this step's answers. They wait until the oracle knows what the step has committed. */
  readonly #checks: (() => void)[] = [];

  constructor(shard: string, id: NodeId, world: SplitWorld, wire: Wire) {
    this.shard = shard;
    this.id = id;
    this.name = `${shard}/${id}`;
    this.#world = world;
    this.#wire = wire;
    this.trace = world.trace.lines && ((event) => world.say(() => `${this.name} ${describeEvent(event)}`));
    this.clock = new WallClock(world);
    this.faults = new DiskFaults(world);
    this.disk = new Disk(() => (world.plan.decay === null ? "none" : this.faults.draw()));
    this.#haunting = new Haunting(world);
    this.#gate = new OutputGate(this.disk, world, (done) => this.step(done));
    this.#alarm = new Alarm(world, this.clock, () =>
      this.step((node) => {
        this.#nodeAlarm.fired();
        node.alarm();
      }),
    );
    this.#nodeAlarm = this.#loadAlarm();
    const way = () => ({ leave: (effect: () => void) => this.#leave(effect), back: this.#wayBack() });
    this.archive = world.plan.archive.isThere ? wire.bucket.from(way) : null;
  }

  get storage(): Storage {
    return this.#world.plan.decay === null ? this.disk.storage : this.#haunting.guarding(this.disk.storage);
  }

  get isStarted(): boolean {
    return this.status?.phase === "started" && this.status.damage === undefined;
  }

  /** Whether it is a node of a new shard, and has promised never to be initialized. */
  get isAbandoned(): boolean {
    return this.status?.phase === "prepared" && this.status.isRemoved === true;
  }

  /** Whether it keeps fewer trailing entries than its peers, as a node of another release may. */
  get compactsEarly(): boolean {
    return this.#world.plan.hasRelays && this.id % 3 === 1;
  }

  get hasAlarm(): boolean {
    return this.#alarm.at !== null;
  }

  /** Whether a member never votes again. */
  get isDead(): boolean {
    return this.status === null || this.isAbandoned || this.status.damage !== undefined;
  }

  /** Makes it a node of its shard, durably. */
  hire(identity: Identity): void {
    this.step((node) => {
      node.prepare(identity);
      node.start();
      while (this.disk.durableUnit < this.disk.unit) this.disk.markNextDurable();
    });
  }

  /** Loses its memory, some of the writes that are not on disk, and all that waited for them. */
  crash(downMs: number): void {
    const { random, scheduler } = this.#world;
    this.#world.say(() => `${this.name} crashes for ${downMs.toFixed(1)} ms`);
    this.#haunting.end();
    this.#forget();
    this.disk.crash(random.below(this.disk.unit - this.disk.durableUnit + 1));
    this.#downUntil = scheduler.now + downMs;
    this.#alarm.crash(downMs);
  }

  /** Loses its storage, for good. */
  wipe(): void {
    this.#world.say(() => `${this.name} loses its storage`);
    this.disk.empty();
    this.crash(0);
    this.status = null;
    this.hasDecayed = true;
  }

  /** Has a bit flipped in one of its rows. */
  damage(): void {
    const where = this.disk.damage(this.#world.random);
    if (where === null) return;
    this.#world.say(() => `${this.name} has a wrong ${where}`);
    this.hasDecayed = true;
  }

  /** Lets a check read the node's rows. If they are damaged, the node finds that with its next event. */
  inspect(check: () => void): void {
    try {
      check();
    } catch (error) {
      if (!(this.hasDecayed && isFault(error, "damaged"))) throw error;
    }
  }

  /** Runs again at once, even if it was down. */
  revive(): void {
    this.#downUntil = 0;
  }

  /** The platform begins another instance of the object, and the old one goes on for `overlapMs`. Only if all writes are on disk. */
  supersede(overlapMs: number): void {
    if (this.#node === null || this.disk.unit > this.disk.durableUnit) return;
    this.#world.say(() => `${this.name} begins another instance`);
    this.#oldInstanceIsStarted = this.isStarted;
    this.#haunting.begin(this.#node, this.#instance, overlapMs, null);
    this.#forget();
  }

  #forget(): void {
    this.#instance += 1;
    this.#node = null;
    this.#gate.crash();
  }

  /** Ends its faults. */
  heal(): void {
    this.#downUntil = 0;
    this.faults.heal();
    this.#haunting.end();
    this.clock.heal();
    this.#alarm.heal();
    this.step(() => {});
  }

  receive(messages: readonly Message[], reply: (messages: readonly Message[]) => void): void {
    this.#arrive((node) => node.receive(messages, (answers) => this.#letOut(answers, () => reply(answers))));
  }

  request(
    request: Request,
    timeoutMs: number,
    mayForward: boolean,
    give: (answer: Answer, node: Node) => void,
  ) {
    this.#arrive((node) => {
      const check = this.#wire.oracle.asked(this, request);
      node.request(request, timeoutMs, mayForward, (answer) => {
        const readable = node.replica?.readableIndex ?? null;
        // An old instance that leads can still hear that its entries are committed.
        if (this.#haunting.isActive) this.#wire.oracle.committed(this, readable ?? 0);
        if (!["failure", "bootstrap", "joined"].includes(answer.kind)) this.#checkStarted("gives an answer");
        this.#checks.push(() => check(answer, readable));
        this.#leave(() => {
          this.#wire.oracle.left(this, answer);
          try {
            give(answer, node);
          } catch (error) {
            // The reply names the members, and that may read a row. As in the object, the reply is lost and the node notes the damage.
            if (!isFault(error, "damaged")) throw error;
            this.after(0, () => {
              throw error;
            });
          }
        });
      });
    });
  }

  now(): number {
    return this.clock.now();
  }

  random(): number {
    return this.#world.random.float();
  }

  send(to: NodeId, messages: readonly Message[]): void {
    const back = this.#wayBack();
    const failed = (): void => back((node) => node.unreachable(to));
    this.#letOut(messages, () => this.#wire.send(this, to, messages, failed));
  }

  forward(id: NodeId, request: Request, timeoutMs: number, answer: (answer: Answer | null) => void): void {
    this.#call({ shard: this.shard, id, region: "" }, request, timeoutMs, false, answer);
  }

  ask(to: NodeAddress, request: Request, timeoutMs: number, answer: (answer: Answer | null) => void): void {
    this.#call(to, request, timeoutMs, true, answer);
  }

  /** See `recordedId` in `isolate.ts`. */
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
    const back = this.#wayBack();
    const timer = this.#world.scheduler.after(ms, () => back(run));
    return () => timer.cancel();
  }

  wakeAt(at: number): void {
    if (!this.#haunting.isActive) this.#nodeAlarm.ensure(at, this.now());
  }

  /** Runs one event in the node, which is made from storage if need be, and then the checks. Nothing happens while it is down. */
  step(input: (node: Node) => void): void {
    if (this.#world.scheduler.now < this.#downUntil) return;
    const before = this.status;
    const [node, hasFailed] = this.#run(input);
    this.#world.trace.mix(this.id + (this.status?.lastIndex ?? 0) * 16);
    // The disk may lack what a failed follower has in memory. But only a leader is the first to commit something.
    if (!hasFailed || this.status?.role === "leader") this.#wire.stepped(this, node, before);
    // A leader that commits its own removal steps down in that step.
    else if (before?.role === "leader") this.#wire.oracle.committed(this, this.status?.commitIndex ?? 0);
    for (const check of this.#checks.splice(0)) check();
    this.#gate.open();
    if (hasFailed) this.crash(this.random() * this.#world.plan.nemesis.downMsMax);
  }

  /** An event from outside may go to the old instance. */
  #arrive(input: (node: Node) => void): void {
    const old = this.#haunting.instance;
    this.#stepOf(old !== null && this.#world.random.chance(0.5) ? old : this.#instance, input);
  }

  #stepOf(instance: number, input: (node: Node) => void): void {
    if (instance === this.#instance) this.step(input);
    else if (instance === this.#haunting.instance) {
      this.inspect(() => this.#haunting.step(input));
      for (const check of this.#checks.splice(0)) check();
    }
  }

  /** An old instance has no writes in flight, so its messages leave at once. */
  #leave(effect: () => void): void {
    if (this.#haunting.isActive) effect();
    else this.#gate.leave(effect);
  }

  #run(input: (node: Node) => void): [node: Node, hasFailed: boolean] {
    try {
      if (this.#node === null) this.#nodeAlarm = this.#loadAlarm();
      const { options } = this.#world.plan;
      this.#node ??= new Node(this, this.compactsEarly ? { ...options, trailingEntries: 1 } : options);
      input(this.#node);
      this.status = this.#node.status();
      require(this.hasDecayed || this.status?.damage === undefined, "sound nodes stay", () =>
        `${this.name}: ${this.status?.damage}`);
      return [this.#node, false];
    } catch (error) {
      const node = this.#node;
      const isDamage = this.hasDecayed && isFault(error, "damaged");
      if (node !== null && (isDamage || error instanceof DiskFault)) {
        // The oracle must learn what the step has committed, so the status is still that of the member.
        this.inspect(() => {
          this.status = node.status();
        });
        if (node.noteDamage(error)) this.#world.coverage.count("reached: a node found damage");
        return [node, true];
      }
      if (error instanceof Finding) throw error;
      throw new Finding("no exception", `${this.name} threw ${error instanceof Error ? error.stack : error}`);
    }
  }

  #call(
    to: NodeAddress,
    request: Request,
    timeoutMs: number,
    mayForward: boolean,
    answer: (answer: Answer | null) => void,
  ): void {
    const back = this.#wayBack();
    const done = (reply: Reply | null): void => back(() => answer(reply?.answer ?? null));
    this.#leave(() => this.#wire.call(this, to, request, { timeoutMs, mayForward }, done));
  }

  #letOut(messages: readonly Message[], effect: () => void): void {
    if (messages.some(({ type }) => type !== "Faulty")) this.#checkStarted("sends a message");
    this.#leave(effect);
  }

  /** Each instance is judged by its own state: an old one can't know of damage that the new one has found. */
  #checkStarted(deed: string): void {
    const isOld = this.#haunting.isActive;
    this.#checks.push(() =>
      require(isOld ? this.#oldInstanceIsStarted : this.isStarted, "uninitialized", () =>
        `${this.name} ${deed}`),
    );
  }

  /** Runs a later step, unless the instance that is at work is gone by then. */
  #wayBack(): (input: (node: Node) => void) => void {
    const instance = (this.#haunting.isActive ? this.#haunting.instance : null) ?? this.#instance;
    return (input) => this.#stepOf(instance, input);
  }

  #loadAlarm(): NodeAlarm {
    const alarm = new NodeAlarm((at) => this.#alarm.set(at), this.#world.plan.clock.alarmLostAfterMs);
    alarm.loaded(this.#alarm.at);
    return alarm;
  }
}
