/**
 * The simulated network of one shard. A call can be delayed, lost or damaged, and its sender can see a
 * failure although the call was delivered. The plan sets the probabilities.
 */

import type { Answer, Request } from "../../../src/protocol/transport/requests.ts";
import type { Message } from "../../../src/raft/messages.ts";
import type { NodeId } from "../../../src/raft/types.ts";
import type { OpenCall } from "./base-machine.ts";
import { BaseNetwork } from "./base-network.ts";
import { damage, hasEntries } from "./damage.ts";
import type { Machine } from "./machine.ts";
import { sickCall } from "./sickness.ts";
import type { World } from "./world.ts";

/** How many calls are remembered. */
const pastMax = 16;

/** Sees messages before they travel. Returns a delay to add, in milliseconds. */
export type Eavesdropper = (from: Machine, messages: readonly Message[]) => number;

/** Calls between the machines of one shard. The oracle and the adversary see every message. */
export class Network extends BaseNetwork<World> {
  readonly #machines: readonly Machine[];
  readonly #cuts = new Set<number>();
  /** Some calls of the past, any of which may come once more. */
  readonly #past: { readonly from: Machine; readonly to: NodeId; readonly messages: readonly Message[] }[] =
    [];
  eavesdrop: Eavesdropper = () => 0;
  /** Sees each request that a node forwards. */
  onForward: (request: Request) => void = () => {};

  constructor(world: World, machines: readonly Machine[]) {
    super(world);
    this.#machines = machines;
  }

  /** Nothing gets from one to the other until they are joined. */
  cut(from: NodeId, to: NodeId): void {
    this.#cuts.add(linkOf(from, to));
  }

  /** Cuts all links between this node and the others. */
  cutOff(node: NodeId): void {
    for (const { id } of this.#machines) {
      this.cut(node, id);
      this.cut(id, node);
    }
  }

  join(from: NodeId, to: NodeId): void {
    this.#cuts.delete(linkOf(from, to));
  }

  joinAll(): void {
    this.#cuts.clear();
  }

  send(from: Machine, to: NodeId, messages: readonly Message[], open: OpenCall): void {
    const deliver = this.#openCall(from, to, open);
    const delay = this.inspect(from, messages);
    this.sendOnceOrTwice(() => deliver(messages, delay));
    if (this.world.healed) return;
    this.#past[this.world.random.below(pastMax)] = { from, to, messages };
    this.maybeReplay(20, () => this.#replay(from, to, messages));
  }

  /** Past calls arrive again, or for the first time. */
  replayPast(): void {
    for (const { from, to, messages } of Object.values(this.#past)) {
      this.#replay(from, to, messages);
    }
  }

  /** All messages pass here when they leave, answers too. */
  inspect(from: Machine, messages: readonly Message[]): number {
    for (const message of messages) this.world.oracle.left(message, from);
    this.world.say(() => messages.map(describe).join("; "));
    return this.eavesdrop(from, messages);
  }

  forward(
    from: Machine,
    to: NodeId,
    request: Request,
    timeoutMs: number,
    answer: (answer: Answer | null) => void,
  ): void {
    const target = this.machine(to);
    const settle = this.world.scheduler.firstReply(timeoutMs, answer);
    const sentAt = from.now();
    const node = String(to);
    const beganAt = "beganAt" in request ? (request.beganAt ?? null) : null;
    const sent = beganAt === null ? request : { ...request, beganAt: from.clocks.there(node, beganAt) };
    this.onForward(sent);
    this.travel(from.id, to, () => {
      const arrivedAt = target.now();
      target.request(sent, timeoutMs, false, (result) =>
        this.travel(to, from.id, () => {
          from.clocks.heard(node, { sentAt, arrivedAt, answeredAt: from.now() });
          settle(result);
        }),
      );
    });
  }

  machine(id: NodeId): Machine {
    return this.#machines[id - 1] as Machine;
  }

  protected isCut(from: NodeId, to: NodeId): boolean {
    return this.#cuts.has(linkOf(from, to));
  }

  protected drawLatencyMs(): number {
    const { random, plan, healed } = this.world;
    const { latencyMsMin, latencyMsMax, slow, extraDelayMsMax } = plan.network;
    const usual = latencyMsMin + random.float() * (latencyMsMax - latencyMsMin);
    return !healed && random.chance(slow) ? usual + random.float() * extraDelayMsMax : usual;
  }

  #replay(from: Machine, to: NodeId, messages: readonly Message[]): void {
    const { instance } = from;
    this.#openCall(from, to, { failed: () => from.unreachable(to, instance), answered: () => true })(
      messages,
      0,
    );
  }

  /** Returns a function that delivers the call. Its sender may hear that it failed, even after that. */
  #openCall(from: Machine, to: NodeId, { failed, answered }: OpenCall) {
    const { random, plan, healed, scheduler } = this.world;
    const isSilent = !healed && random.chance(plan.network.silentLoss);
    const timeout = isSilent ? null : scheduler.after(plan.network.timeoutMs, failed);
    const settle = (answers: readonly Message[]): void => {
      timeout?.cancel();
      if (answered() && answers.length > 0) from.receive(answers, (more) => this.inspect(from, more));
    };
    return (messages: readonly Message[], delayMs: number): void => {
      const target = this.machine(to);
      // Here the sender learns of a failure by its timeout.
      const { there, back } = sickCall(this.world, from, target, () => {});
      const respond = (answers: readonly Message[]): void => {
        const delay = this.inspect(target, answers);
        if (!healed && random.chance(plan.network.lostResponse))
          this.world.coverage.count("fault: call failed after delivery");
        else back(() => this.travel(to, from.id, () => settle(answers), delay));
      };
      const arriving = this.#damaged(messages);
      there(() => this.travel(from.id, to, () => target.receive(arriving, respond), delayMs));
    };
  }

  #damaged(messages: readonly Message[]): readonly Message[] {
    const { random, plan, healed, coverage } = this.world;
    if (healed || !messages.some(hasEntries) || !random.chance(plan.network.damage)) return messages;
    coverage.count("fault: entry damaged on its way");
    return messages.map((message) => (hasEntries(message) ? damage(message, random) : message));
  }
}

const linkOf = (from: NodeId, to: NodeId): number => from * 16 + to;

function describe(message: Message): string {
  const { type, from, to, term, ...rest } = message;
  const shown = JSON.stringify(rest, (key, value: unknown) =>
    key === "entries" && Array.isArray(value) ? value.length : value,
  );
  return `n${from} → n${to} ${type} term ${term} ${shown}`;
}
