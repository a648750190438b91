import type { Node } from "../../../src/node/node.ts";
import type { DatedReply } from "../../../src/protocol/transport/request-codec.ts";
import type { NodeAddress, Reply, Request } from "../../../src/protocol/transport/requests.ts";
import type { Status } from "../../../src/protocol/transport/status.ts";
import type { Message } from "../../../src/raft/messages.ts";
import type { NodeId } from "../../../src/raft/types.ts";
import { BaseNetwork } from "../world/base-network.ts";
import { Bucket } from "../world/bucket.ts";
import { sickCall } from "../world/sickness.ts";
import { Machine, type Terms, type Wire } from "./machine.ts";
import { Oracle } from "./oracle.ts";
import type { SplitWorld } from "./world.ts";

/** Whether nothing gets from one machine to another. */
export type Barrier = (from: Machine, to: Machine) => boolean;

/** The machines of all shards, and the calls between them. Null stands for a Worker. */
export class Network extends BaseNetwork<Machine | null> implements Wire {
  readonly bucket: Bucket;
  readonly oracle: Oracle;
  readonly barriers = new Set<Barrier>();
  /** The region whose calls hang, also those of Workers: all that travels into it, out of it, or both. */
  hang: { readonly region: string; readonly way: "in" | "out" | "both" } | null = null;
  /** Called when the split of a leader has come to another step, before the leader's messages leave. */
  onStep: (leader: Machine) => void = () => {};
  readonly #world: SplitWorld;
  readonly #machines = new Map<string, Machine>();

  constructor(world: SplitWorld) {
    super(world, null);
    this.#world = world;
    this.bucket = new Bucket(world);
    this.oracle = new Oracle(world, (shard, id) => this.machine(shard, id));
  }

  get machines(): readonly Machine[] {
    return [...this.#machines.values()];
  }

  /** As on the platform, an object exists from its first call on. */
  machine(shard: string, id: NodeId): Machine {
    const machine = this.#machines.get(`${shard}/${id}`) ?? new Machine(shard, id, this.#world, this);
    this.#machines.set(machine.name, machine);
    return machine;
  }

  stepped(machine: Machine, node: Node, before: Status | null): void {
    this.oracle.stepped(machine, node, before);
    const { role, split } = machine.status ?? {};
    if (role === "leader" && split !== undefined && split.step !== before?.split?.step) this.onStep(machine);
  }

  send(
    from: Machine,
    id: NodeId,
    messages: readonly Message[],
    failed: () => void,
    answered: () => boolean,
  ): void {
    const { scheduler, plan } = this.#world;
    const to = this.machine(from.shard, id);
    const timer = scheduler.after(plan.network.timeoutMs, failed);
    const timeoutAt = scheduler.now + plan.network.timeoutMs;
    const { there, back } = sickCall(this.#world, from, to, () => {
      timer.cancel();
      failed();
    });
    const respond = (answers: readonly Message[]): void =>
      this.travel(to, from, () => {
        timer.cancel();
        if (scheduler.now < timeoutAt && !answered()) return;
        if (answers.length > 0) from.receive(answers, () => {});
      });
    const arrive = (): void => to.receive(messages, (answers) => back(() => respond(answers)));
    there(() => this.#repeating(() => this.travel(from, to, arrive)));
  }

  /** Calls `done` once; with null if no answer comes in time. */
  call(
    from: Machine | null,
    to: NodeAddress,
    request: Request,
    terms: Terms,
    done: (reply: Reply | null) => void,
  ): void {
    this.exchange(from, to, request, terms, done);
  }

  /** One request, and its reply with the time of its arrival. */
  protected exchange(
    from: Machine | null,
    { shard, id }: NodeAddress,
    request: Request,
    { timeoutMs, mayForward, knownIndex }: Terms,
    done: (reply: DatedReply | null) => void,
  ): void {
    const world = this.#world;
    const to = this.machine(shard, id);
    const settle = this.firstReply<DatedReply | null>(timeoutMs + world.timeoutMs / 2, (reply) => {
      world.say(() => `${from?.name ?? "Worker"} → ${to.name} ${shown(request)}: ${shown(reply?.answer)}`);
      done(reply);
    });
    const { there, back } = sickCall(world, from, to, () => this.travel(to, from, () => settle(null)));
    const arrive = (): void => {
      const arrivedAt = to.now();
      to.request(request, timeoutMs, mayForward, (answer, node) => {
        const members = knownIndex === undefined ? null : node.membersAfter(knownIndex);
        back(() =>
          this.travel(to, from, () => settle({ answer, members, arrivedAt, shards: node.identity?.shards })),
        );
      });
    };
    const go = (): void => there(() => this.travel(from, to, arrive));
    // The platform never repeats a command. Calls between shards, and to non-members, must bear it.
    if (from !== null && (from.shard !== shard || ["join", "decommission"].includes(request.kind)))
      this.#repeating(go);
    else go();
  }

  #repeating(go: () => void): void {
    this.sendOnceOrTwice(go);
    this.maybeReplay(30, go);
  }

  protected drawLatencyMs(): number {
    const { random, plan } = this.#world;
    const { latencyMsMin, latencyMsMax, slow, extraDelayMsMax } = plan.network;
    const lateMs = this.#world.strikes(slow, "message late") ? random.float() * extraDelayMsMax : 0;
    return latencyMsMin + random.float() * latencyMsMax + lateMs;
  }

  /** No barrier stops a Worker. */
  protected isCut(from: Machine | null, to: Machine | null): boolean {
    const { region, way } = this.hang ?? {};
    const [leaves, enters] = [from, to].map(
      (one) => region !== undefined && one?.status?.identity.region === region,
    );
    if ((leaves && way !== "in") || (enters && way !== "out")) return true;
    return from !== null && to !== null && [...this.barriers].some((isCut) => isCut(from, to));
  }
}

const hidden = ["records", "data", "state", "settings", "identity", "configuration", "batches", "regions"];

function shown(value: unknown): string {
  const shorten = (key: string, field: unknown): unknown => {
    if (key === "entries" && Array.isArray(field)) return field.map(({ index }) => index);
    return hidden.includes(key) && typeof field === "object" ? undefined : field;
  };
  return JSON.stringify(value, shorten) ?? "no answer";
}
