import { handlerLayer } from "../../../src/handlers/leader/layer.ts";
import type { ObjectStore, PeerRpc } from "../../../src/node/host.ts";
import type { Node } from "../../../src/node/node.ts";
import type { Answer, NodeAddress, Reply, Request } from "../../../src/protocol/transport/requests.ts";
import type { Status } from "../../../src/protocol/transport/status.ts";
import type { Message } from "../../../src/raft/messages.ts";
import type { Index, NodeId } from "../../../src/raft/types.ts";
import { isFault } from "../../../src/store/errors.ts";
import type { UnsyncedDatabase } from "../../support/node/database/unsynced-database.ts";
import { noHandlers } from "../../support/node/no-handlers.ts";
import { require } from "../checks/finding.ts";
import { BaseDisk } from "../world/base-disk.ts";
import { BaseMachine, type Input, type OpenCall } from "../world/base-machine.ts";
import { DiskFault } from "../world/instance-storage.ts";
import type { ScriptedWorld } from "./world.ts";

/** The terms of a call. Only a Worker says which members it knows. */
export interface Terms {
  readonly timeoutMs: number;
  readonly mayForward: boolean;
  readonly knownIndex?: Index;
}

type OnReply = (reply: Reply | null) => void;

/** How a machine reaches the others. */
interface Wire {
  send(
    from: ScriptedMachine,
    to: NodeId,
    messages: readonly Message[],
    call: OpenCall,
    timeoutMs: number,
  ): void;
  call(from: ScriptedMachine, to: NodeAddress, request: Request, terms: Terms, done: OnReply): void;
}

class UnwatchedDisk extends BaseDisk {
  protected wrote(): void {}
}

/** The simulator's Durable Object, with what a test needs to look inside it. */
export class ScriptedMachine extends BaseMachine {
  readonly shard: string;
  readonly id: NodeId;
  handlers = noHandlers;
  override layer = handlerLayer(noHandlers);
  /** The nodes that it has added to the bootstrap record. */
  readonly recordedIds: NodeId[] = [];
  /** How to fail each call that the current instance has not answered yet. */
  readonly openCalls = new Set<() => void>();
  /** What lives in memory beside the node. `stepped` runs at the end of each step, `ended` after a crash. */
  listener: { stepped(node: Node): void; ended(): void } | null = null;
  /** The status after its last step. Null if it has no identity. */
  status: Status | null = null;
  /** Whether it has ever lost its storage, or had a row damaged. The damage may be unnoticed, or gone. */
  hasDecayed = false;
  readonly #wire: Wire;
  /** What it has done in this step that only a started node may do. */
  #memberAction: string | null = null;

  constructor(shard: string, id: NodeId, world: ScriptedWorld, wire: Wire) {
    super(`${shard}/${id}`, world, (setup) => new UnwatchedDisk(setup));
    this.shard = shard;
    this.id = id;
    this.#wire = wire;
  }

  get database(): UnsyncedDatabase {
    return this.disk.database;
  }

  /** How many of the node's timers have yet to run. Each keeps a Durable Object in memory. */
  get pendingTimers(): number {
    return this.timers.size;
  }

  /** The node in memory, loaded from storage if necessary. */
  load(): Node {
    if (this.node === null) this.step(() => {});
    if (this.node === null) throw new Error(`${this.name} is not running`);
    return this.node;
  }

  /** Sets the wall clock forward or back. The alarm goes by that clock, but timers don't. */
  jumpClock(ms: number): void {
    this.clock.jump(ms);
    if (this.alarm.at !== null) this.alarm.set(this.alarm.at);
  }

  /** Frees the rows that only the simulator keeps in the heap, for tests that measure memory. */
  dropCaches(): void {
    this.database.forgetReads();
  }

  /** Gives it an archive. Each answer is an event of the instance that made the call. */
  useArchive(bucket: ObjectStore): void {
    const asEvent = <Result extends unknown[]>(done: (...result: Result) => void) => {
      const back = this.wayBack();
      return (...result: Result): void => back(() => done(...result));
    };
    this.archive = {
      put: (name, bytes, done) => bucket.put(name, bytes, asEvent(done)),
      get: (name, offset, length, done) => bucket.get(name, offset, length, asEvent(done)),
      list: (after, done) => bucket.list(after, asEvent(done)),
      remove: (names, done) => bucket.remove(names, asEvent(done)),
    };
  }

  /** Nodes with lower ids campaign first. */
  override random(): number {
    return (this.id % 10) / 10;
  }

  /** By default, all writes survive. */
  override crash(downMs: number, kept = this.disk.unsyncedUnits): void {
    super.crash(downMs, kept);
  }

  override updateBootstrapRecord(id: NodeId): void {
    this.recordedIds.push(id);
  }

  /** Loses its storage, for good. */
  wipe(): void {
    this.disk.empty();
    this.crash(0);
    this.alarm.clear();
    this.status = null;
    this.hasDecayed = true;
  }

  receive(messages: readonly Message[], reply: (messages: readonly Message[]) => void): void {
    this.step((node) => node.receive(messages, (answers) => this.#letOut(answers, () => reply(answers))));
  }

  request(
    request: Request,
    timeoutMs: number,
    mayForward: boolean,
    give: (answer: Answer, node: Node) => void,
  ) {
    this.step((node) => {
      node.request(request, timeoutMs, mayForward, (answer) => {
        const isSalvage = request.kind.startsWith("salvage");
        if (!isSalvage && !["failure", "bootstrap", "joined", "decommission"].includes(answer.kind))
          this.#memberAction = "gives an answer";
        this.leave(() => {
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
    });
  }

  send(to: NodeId, messages: readonly Message[], timeoutMs: number): PeerRpc {
    const call = this.openCall(to);
    this.#letOut(messages, () => this.#wire.send(this, to, messages, call, timeoutMs));
    return call;
  }

  forward(id: NodeId, request: Request, timeoutMs: number, answer: (answer: Answer | null) => void): void {
    this.#call({ shard: this.shard, id, region: "" }, request, { timeoutMs, mayForward: false }, answer);
  }

  ask(to: NodeAddress, request: Request, timeoutMs: number, answer: (answer: Answer | null) => void): void {
    this.#call(to, request, { timeoutMs, mayForward: true }, answer);
  }

  override leave(effect: () => void): void {
    super.leave(effect);
    this.#ensureStep();
  }

  override sync(done: () => void): void {
    super.sync(done);
    this.#ensureStep();
  }

  protected override forget(): void {
    super.forget();
    this.listener?.ended();
    for (const fail of this.openCalls) fail();
  }

  protected runAndCheck(input: Input): "done" | "failed" {
    const outcome = this.#run(input);
    const action = this.#memberAction;
    this.#memberAction = null;
    const isStarted = this.status?.phase === "started" && this.status.damage === undefined;
    require(action === null || isStarted, "uninitialized", () => `${this.name} ${action}`);
    return outcome;
  }

  #run(input: Input): "done" | "failed" {
    try {
      const node = this.loadNode();
      input(node);
      this.listener?.stepped(node);
      this.status = node.status();
      require(this.hasDecayed || this.status?.damage === undefined, "sound nodes stay", () =>
        `${this.name}: ${this.status?.damage}`);
      return "done";
    } catch (error) {
      const { node } = this;
      if (node === null || !(this.#isDamage(error) || error instanceof DiskFault))
        throw this.findingFor(error);
      this.#readLastStatus(node);
      node.noteDamage(error);
      this.history.crashed(error, this.now());
      return "failed";
    }
  }

  /** A failed step is judged by the node's status before it notes the damage. That may read a row too. */
  #readLastStatus(node: Node): void {
    try {
      this.status = node.status();
    } catch (error) {
      if (!this.#isDamage(error)) throw error;
    }
  }

  #isDamage(error: unknown): boolean {
    return this.hasDecayed && isFault(error, "damaged");
  }

  #call(to: NodeAddress, request: Request, terms: Terms, answer: (answer: Answer | null) => void): void {
    const back = this.wayBack();
    const done: OnReply = (reply) => back(() => answer(reply?.answer ?? null));
    this.leave(() => this.#wire.call(this, to, request, terms, done));
  }

  #letOut(messages: readonly Message[], effect: () => void): void {
    if (messages.some(({ type }) => type !== "Faulty")) this.#memberAction = "sends a message";
    this.leave(effect);
  }

  /** The output gate opens at the end of a step. If a test has called the node directly, one must follow. */
  #ensureStep(): void {
    const { instance } = this;
    if (!this.isInStep) this.world.scheduler.after(0, () => this.stepOf(instance, () => {}));
  }
}
