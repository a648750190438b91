import type { PeerCall } from "../../../src/node/host.ts";
import type { Node } from "../../../src/node/node.ts";
import type { Answer, NodeAddress, Reply, Request } from "../../../src/protocol/transport/requests.ts";
import type { Status } from "../../../src/protocol/transport/status.ts";
import type { Message } from "../../../src/raft/messages.ts";
import type { Index, NodeId } from "../../../src/raft/types.ts";
import { isFault } from "../../../src/store/errors.ts";
import { require } from "../checks/finding.ts";
import { BaseMachine, type Input } from "../world/base-machine.ts";
import type { Bucket } from "../world/bucket.ts";
import type { DiskFaults } from "../world/disk-faults.ts";
import { DiskFault } from "../world/instance-storage.ts";
import { Disk } from "./disk.ts";
import type { SplitWorld } from "./world.ts";

/** The terms of a call. Only a Worker says which members it knows. */
export interface Terms {
  readonly timeoutMs: number;
  readonly mayForward: boolean;
  readonly knownIndex?: Index;
  /** The region of the calling Worker. */
  readonly region?: string;
}

/** How a machine reaches the others, and who watches it. */
export interface Wire {
  readonly bucket: Bucket;
  readonly oracle: {
    asked(machine: Machine, request: Request): (answer: Answer, readable: number | null) => void;
    committed(machine: Machine, index: number): void;
    sampleMap(machine: Machine): void;
    left(machine: Machine, answer: Answer): void;
  };
  stepped(machine: Machine, node: Node, before: Status | null): void;
  send(
    from: Machine,
    to: NodeId,
    messages: readonly Message[],
    failed: () => void,
    answered: () => boolean,
  ): void;
  call(
    from: Machine,
    to: NodeAddress,
    request: Request,
    terms: Terms,
    done: (reply: Reply | null) => void,
  ): void;
}

/** A machine of any shard. The oracle sees its steps and its answers, and its storage can decay. */
export class Machine extends BaseMachine<Disk> {
  readonly shard: string;
  readonly id: NodeId;
  /**
   * What lives in the object's memory beside the node. `stepping` and `stepped` run inside each step of the
   * current instance, before and after the event. `ended` runs when that instance is lost or superseded.
   */
  listener: { stepping?(node: Node): void; stepped(node: Node): void; ended(): void } | null = null;
  /** The status after its last step. Null if it has no identity. */
  status: Status | null = null;
  /**
   * Whether it has ever lost its storage, or had a row damaged. The damage may be unnoticed, or gone with its
   * row.
   */
  hasDecayed = false;
  readonly #world: SplitWorld;
  readonly #wire: Wire;
  #oldInstanceIsStarted = false;
  /** The checks of this step's answers. They wait until the oracle knows what the step has committed. */
  readonly #checks: (() => void)[] = [];

  constructor(shard: string, id: NodeId, world: SplitWorld, wire: Wire) {
    const createDisk = (faults: DiskFaults): Disk =>
      new Disk({
        options: world.plan.options.store,
        memory: world.plan.memory,
        drawFault: () => (world.plan.decay === null && !world.healed ? "none" : faults.draw()),
      });
    super(`${shard}/${id}`, world, wire.bucket, createDisk);
    this.shard = shard;
    this.id = id;
    this.#world = world;
    this.#wire = wire;
  }

  get isStarted(): boolean {
    return this.status?.phase === "started" && this.status.damage === undefined;
  }

  /** Whether it is a node of a new shard, and has promised never to be initialized. */
  get isAbandoned(): boolean {
    return this.status?.phase === "prepared" && this.status.isRemoved === true;
  }

  /** Whether a member never votes again. */
  get isDead(): boolean {
    return this.status === null || this.isAbandoned || this.status.damage !== undefined;
  }

  /** Loses its storage, for good. */
  wipe(): void {
    this.say(() => "loses its storage");
    this.disk.empty();
    this.crash(0);
    this.status = null;
    this.hasDecayed = true;
  }

  /** Drops as much of its log as it may, as an overdue vacuum would make it. */
  compact(): void {
    this.step(({ deps }) =>
      deps?.enter(() => {
        deps.storage.store.requestVacuum();
        deps.storage.store.log.limitVacuums(0);
      }),
    );
  }

  /** Has a bit flipped in one of its rows. */
  damage(): void {
    const where = this.disk.damage(this.#world.random);
    if (where === null) return;
    this.say(() => `has a wrong ${where}`);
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

  protected superseded(): void {
    this.#oldInstanceIsStarted = this.isStarted;
  }

  protected override forget(): void {
    super.forget();
    this.listener?.ended();
  }

  /** The empty step brings `status` up to date with what a crash has left. */
  override heal(): void {
    super.heal();
    this.step(() => {});
  }

  receive(messages: readonly Message[], reply: (messages: readonly Message[]) => void): void {
    this.arrive((node) => node.receive(messages, (answers) => this.#letOut(answers, () => reply(answers))));
  }

  request(
    request: Request,
    timeoutMs: number,
    mayForward: boolean,
    give: (answer: Answer, node: Node) => void,
  ) {
    this.arrive((node) => {
      const check = this.#wire.oracle.asked(this, request);
      let isRefused = false;
      node.request(request, timeoutMs, mayForward, (answer) => {
        isRefused = answer.kind === "failure";
        const readable = node.replica?.readableIndex ?? null;
        // An old instance that leads can still hear that its entries are committed.
        if (this.oldInstance.isActive) this.#wire.oracle.committed(this, readable ?? 0);
        const isSalvage = request.kind.startsWith("salvage");
        if (!isSalvage && !["failure", "bootstrap", "joined", "decommission"].includes(answer.kind))
          this.#checkStarted("gives an answer");
        // A follower may be the first to commit a write, answer it, and then fail in a checkpoint.
        // If it lacks memory, it has not even applied that write.
        const commitIndex = node.deps?.raft.state.commitIndex ?? 0;
        if (answer.kind === "outcome")
          this.#checks.push(() => this.#wire.oracle.committed(this, commitIndex));
        this.#checks.push(() => check(answer, readable));
        this.leave(() => {
          this.#wire.oracle.left(this, answer);
          try {
            give(answer, node);
          } catch (error) {
            // The reply names the members, and that may read a row. As in the object, the reply is lost and
            // the node notes the damage.
            if (!isFault(error, "damaged")) throw error;
            this.after(0, () => {
              throw error;
            });
          }
        });
      });
      if (!isRefused) this.thread?.charge("admission");
    });
  }

  send(to: NodeId, messages: readonly Message[]): PeerCall {
    const call = this.openCall(to);
    this.#letOut(messages, () => this.#wire.send(this, to, messages, call.failed, call.answered));
    return call;
  }

  forward(id: NodeId, request: Request, timeoutMs: number, answer: (answer: Answer | null) => void): void {
    this.#call({ shard: this.shard, id, region: "" }, request, timeoutMs, false, answer);
  }

  ask(to: NodeAddress, request: Request, timeoutMs: number, answer: (answer: Answer | null) => void): void {
    this.#call(to, request, timeoutMs, true, answer);
  }

  protected runAndCheck(input: Input): "done" | "failed" {
    const before = this.status;
    const [node, hasFailed] = this.#run(input);
    this.#world.trace.mix(this.id + (this.status?.lastIndex ?? 0) * 16);
    // The disk may lack what a failed follower has in memory. So only its answers count, in `request`.
    if (!hasFailed || this.status?.role === "leader") this.#wire.stepped(this, node, before);
    // A leader that commits its own removal steps down in that step.
    else if (before?.role === "leader") this.#wire.oracle.committed(this, this.status?.commitIndex ?? 0);
    for (const check of this.#checks.splice(0)) check();
    if (!hasFailed) this.#wire.oracle.sampleMap(this);
    return hasFailed ? "failed" : "done";
  }

  protected override stepOfOld(input: Input): void {
    this.inspect(() =>
      super.stepOfOld((node) => {
        try {
          input(node);
        } finally {
          // An old leader may hear of a commit, answer nobody, and still send the record to a runner.
          if (node.deps?.raft.state.role.name === "leader")
            this.#wire.oracle.committed(this, node.deps.raft.state.commitIndex);
        }
      }),
    );
    for (const check of this.#checks.splice(0)) check();
  }

  #run(input: Input): [node: Node, hasFailed: boolean] {
    try {
      const node = this.loadNode(this.#world.plan.options);
      this.listener?.stepping?.(node);
      input(node);
      this.listener?.stepped(node);
      this.status = node.status();
      require(this.hasDecayed || this.status?.damage === undefined, "sound nodes stay", () =>
        `${this.name}: ${this.status?.damage}`);
      return [node, false];
    } catch (error) {
      const node = this.node;
      const isDamage = this.hasDecayed && isFault(error, "damaged");
      if (node !== null && (isDamage || error instanceof DiskFault)) {
        // The oracle must learn what the step has committed, so the status is still that of the member.
        this.inspect(() => {
          this.status = node.status();
        });
        if (node.noteDamage(error)) this.#world.coverage.count("reached: a node found damage");
        this.history.crashed(error, this.now());
        return [node, true];
      }
      throw this.findingFor(error);
    }
  }

  #call(
    to: NodeAddress,
    request: Request,
    timeoutMs: number,
    mayForward: boolean,
    answer: (answer: Answer | null) => void,
  ): void {
    const back = this.wayBack();
    const done = (reply: Reply | null): void => back(() => answer(reply?.answer ?? null));
    this.leave(() => this.#wire.call(this, to, request, { timeoutMs, mayForward }, done));
  }

  #letOut(messages: readonly Message[], effect: () => void): void {
    if (messages.some(({ type }) => type !== "Faulty")) this.#checkStarted("sends a message");
    this.leave(effect);
  }

  /** Each instance is judged by its own state: an old one can't know of damage that the new one has found. */
  #checkStarted(deed: string): void {
    const isOld = this.oldInstance.isActive;
    this.#checks.push(() =>
      require(isOld ? this.#oldInstanceIsStarted : this.isStarted, "uninitialized", () =>
        `${this.name} ${deed}`),
    );
  }
}
