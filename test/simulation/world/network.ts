/**
 * The simulated network of one shard. A call can be delayed, lost or damaged, and its sender can see a
 * failure although the call was delivered. The plan sets the probabilities.
 */

import type { Answer, Request } from "../../../src/protocol/transport/requests.ts";
import type { Message } from "../../../src/raft/messages.ts";
import type { NodeId } from "../../../src/raft/types.ts";
import { BaseNetwork } from "./base-network.ts";
import { damage, hasEntries } from "./damage.ts";
import type { Machine, Wire } from "./machine.ts";
import type { Timer } from "./scheduler.ts";
import { sickCall } from "./sickness.ts";
import type { World } from "./world.ts";

/** The clients' end of a link: nothing cuts them off, but their calls get lost. */
export const outside: NodeId = 0;

/** How many calls are remembered. */
const pastMax = 16;

/** Sees messages before they travel. Returns a delay to add, in milliseconds. */
export type Eavesdropper = (from: Machine, messages: readonly Message[]) => number;

/** Calls between the machines of one shard. The oracle and the adversary see every message. */
export class Network extends BaseNetwork<NodeId> implements Wire {
  readonly #world: World;
  readonly #machines: readonly Machine[];
  readonly #cuts = new Set<number>();
  /** Some calls of the past, any of which may come once more. */
  readonly #past: { readonly from: Machine; readonly to: NodeId; readonly messages: readonly Message[] }[] =
    [];
  eavesdrop: Eavesdropper = () => 0;
  /** Sees each request that a node forwards. */
  onForward: (request: Request) => void = () => {};

  constructor(world: World, machines: readonly Machine[]) {
    super(world, outside);
    this.#world = world;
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

  send(
    from: Machine,
    to: NodeId,
    messages: readonly Message[],
    failed: () => void,
    answered: () => boolean,
  ): void {
    const call = new Call(this, this.#world, from, to, answered, failed);
    const delay = this.inspect(from, messages);
    this.sendOnceOrTwice(() => call.deliver(messages, delay));
    if (this.#world.healed) return;
    this.#past[this.#world.random.below(pastMax)] = { from, to, messages };
    this.maybeReplay(20, () => new Call(this, this.#world, from, to).deliver(messages, 0));
  }

  /** Past calls arrive again, or for the first time. */
  replayPast(): void {
    for (const { from, to, messages } of Object.values(this.#past)) {
      new Call(this, this.#world, from, to).deliver(messages, 0);
    }
  }

  /** All messages pass here when they leave, answers too. */
  inspect(from: Machine, messages: readonly Message[]): number {
    for (const message of messages) this.#world.oracle.left(message, from);
    this.#world.trace.say(this.#world.scheduler.now, () => messages.map(describe).join("; "));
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
    const settle = this.firstReply(timeoutMs, answer);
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

  /** Public here, because the clients of this simulation make their own calls. */
  override travel(from: NodeId, to: NodeId, arrive: () => void, delayMs = 0): void {
    super.travel(from, to, arrive, delayMs);
  }

  protected isCut(from: NodeId, to: NodeId): boolean {
    return this.#cuts.has(linkOf(from, to));
  }

  protected drawLatencyMs(): number {
    const { random, plan, healed } = this.#world;
    const { latencyMsMin, latencyMsMax, slow, extraDelayMsMax } = plan.network;
    const usual = latencyMsMin + random.float() * (latencyMsMax - latencyMsMin);
    return !healed && random.chance(slow) ? usual + random.float() * extraDelayMsMax : usual;
  }
}

/** One call and its response. Its sender may hear that it failed, even after it was delivered. */
class Call {
  readonly #network: Network;
  readonly #world: World;
  readonly #from: Machine;
  readonly #to: NodeId;
  readonly #answered: () => boolean;
  #timeout: Timer | null = null;

  constructor(
    network: Network,
    world: World,
    from: Machine,
    to: NodeId,
    answered = (): boolean => true,
    failed?: () => void,
  ) {
    this.#answered = answered;
    this.#network = network;
    this.#world = world;
    this.#from = from;
    this.#to = to;
    const { instance } = from;
    const { random, plan, healed, scheduler } = world;
    if (!healed && random.chance(plan.network.silentLoss)) return;
    this.#timeout = scheduler.after(plan.network.timeoutMs, failed ?? (() => from.unreachable(to, instance)));
  }

  deliver(messages: readonly Message[], delayMs: number): void {
    const { random, plan, healed, coverage } = this.#world;
    const target = this.#network.machine(this.#to);
    // Here the sender learns of a failure by its timeout.
    const { there, back } = sickCall(this.#world, this.#from, target, () => {});
    const respond = (answers: readonly Message[]): void => {
      const delay = this.#network.inspect(target, answers);
      if (!healed && random.chance(plan.network.lostResponse))
        coverage.count("fault: call failed after delivery");
      else back(() => this.#network.travel(this.#to, this.#from.id, () => this.#settle(answers), delay));
    };
    const arriving = this.#damaged(messages);
    there(() =>
      this.#network.travel(this.#from.id, this.#to, () => target.receive(arriving, respond), delayMs),
    );
  }

  #damaged(messages: readonly Message[]): readonly Message[] {
    const { random, plan, healed, coverage } = this.#world;
    if (healed || !messages.some(hasEntries) || !random.chance(plan.network.damage)) return messages;
    coverage.count("fault: entry damaged on its way");
    return messages.map((message) => (hasEntries(message) ? damage(message, random) : message));
  }

  #settle(answers: readonly Message[]): void {
    this.#timeout?.cancel();
    if (this.#answered() && answers.length > 0)
      this.#from.receive(answers, (more) => this.#network.inspect(this.#from, more));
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
