import type { DatedReply } from "../../../src/protocol/transport/request-codec.ts";
import type { NodeAddress, Request } from "../../../src/protocol/transport/requests.ts";
import type { Message } from "../../../src/raft/messages.ts";
import type { NodeId } from "../../../src/raft/types.ts";
import type { OpenCall } from "../world/base-machine.ts";
import type { ScriptedMachine, Terms } from "./machine.ts";
import type { ScriptedWorld } from "./world.ts";

/** Whether a call or its answer gets from one node to another. A forwarded request has no messages. */
export type Filter = (from: string, to: string, messages: readonly Message[]) => boolean;

/** Null stands for a Worker, or for the test itself. */
type End = ScriptedMachine | null;

/** How much longer than its time limit a caller waits, so that the node's own timeout comes first. */
const graceMs = 10;

/** A network that only fails where a test says so. */
export class ScriptedNetwork {
  /** What does not pass is lost, and its caller times out. Only applies between nodes. */
  passes: Filter = () => true;
  /** Nodes that are cut off from all others, whatever `passes` says. */
  readonly down = new Set<string>();
  /** The one-way delay between nodes with different ids, which are in different regions. */
  latencyMs = 0;
  /** What a call or an answer between such nodes takes on top of that. */
  transferMs = (_: readonly Message[]): number => 0;
  /** The same, by the ids of its ends. */
  delayMs = (_from: NodeId, _to: NodeId): number => 0;
  /** Whether the answer to Raft's messages is lost once its call has timed out, as on the platform. */
  dropsLateAnswers = false;
  /**
   * In a manual cluster, the calls and answers that wait for the test. A crash of their sender loses them.
   */
  held: ((passes: Filter) => void)[] | null = null;
  /** The nodes that take time to start. `readyAt` is set when the first call arrives. */
  readonly #starting = new Map<End, { readonly ms: number; readyAt?: number }>();
  readonly #world: ScriptedWorld;
  readonly #machine: (name: string) => ScriptedMachine;

  constructor(world: ScriptedWorld, machine: (name: string) => ScriptedMachine) {
    this.#world = world;
    this.#machine = machine;
  }

  /** Holds the calls to a node until `ms` after the next one has arrived. */
  delayStart(machine: ScriptedMachine, ms: number): void {
    this.#starting.set(machine, { ms });
  }

  /** A call has arrived. Runs it once the node has started. */
  whenStarted(machine: End, run: () => void): void {
    const { scheduler } = this.#world;
    const start = this.#starting.get(machine);
    if (start !== undefined) start.readyAt ??= scheduler.now + start.ms;
    const leftMs = (start?.readyAt ?? 0) - scheduler.now;
    if (leftMs > 0) scheduler.after(leftMs, run);
    else run();
  }

  send(
    from: ScriptedMachine,
    id: NodeId,
    messages: readonly Message[],
    { failed, answered }: OpenCall,
    timeoutMs: number,
  ): void {
    const to = this.#machine(`${from.shard}/${id}`);
    const { scheduler } = this.#world;
    const timer = scheduler.after(timeoutMs, failed);
    const timeoutAt = scheduler.now + timeoutMs;
    const respond = (answers: readonly Message[]): void =>
      this.#carry(to, from, answers, () => {
        if (this.dropsLateAnswers && scheduler.now >= timeoutAt) return;
        timer.cancel();
        if (answered() && answers.length > 0) from.receive(answers, () => {});
      });
    this.#carry(from, to, messages, () => {
      if (to.isUp) return to.receive(messages, respond);
      timer.cancel();
      failed();
    });
  }

  /** Calls `done` once: with null if the node is stopped, crashes, or does not answer in time. */
  call(
    from: End,
    { shard, id }: Pick<NodeAddress, "shard" | "id">,
    request: Request,
    { timeoutMs, mayForward, knownIndex }: Terms,
    done: (reply: DatedReply | null) => void,
  ): void {
    const to = this.#machine(`${shard}/${id}`);
    const settle = this.#world.scheduler.firstReply<DatedReply>(timeoutMs + graceMs, done);
    const respond = (reply: DatedReply | null): void => {
      to.openCalls.delete(fail);
      this.#carry(to, from, [], () => settle(reply));
    };
    const fail = (): void => respond(null);
    this.#carry(from, to, [], () => {
      if (!to.isUp) return settle(null);
      const arrivedAt = to.now();
      to.openCalls.add(fail);
      to.request(request, timeoutMs, mayForward, (answer, node) => {
        const members = knownIndex === undefined ? null : node.membersAfter(knownIndex);
        respond({ answer, members, arrivedAt, shards: node.identity?.shards });
      });
    });
  }

  /** What a node had in flight to other nodes is lost when it stops. */
  #isCut(from: ScriptedMachine, to: ScriptedMachine): boolean {
    return !from.isUp || this.down.has(from.name) || this.down.has(to.name);
  }

  #carry(from: End, to: End, messages: readonly Message[], run: () => void): void {
    const arrive = (): void => this.whenStarted(to, run);
    if (from === null || to === null) {
      this.#world.scheduler.after(0, arrive);
      return;
    }
    const deliver = (passes: Filter): void => {
      if (!this.#isCut(from, to) && passes(from.name, to.name, messages)) arrive();
    };
    const { instance } = from;
    const delayMs =
      from.id === to.id ? 0 : this.latencyMs + this.transferMs(messages) + this.delayMs(from.id, to.id);
    if (this.held !== null) this.held.push((passes) => from.instance === instance && deliver(passes));
    else this.#world.scheduler.after(delayMs, () => deliver(this.passes));
  }
}
