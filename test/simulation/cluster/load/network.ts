import type { Node } from "../../../../src/node/node.ts";
import { roundTripMs } from "../../../../src/protocol/platform/round-trips.ts";
import type { Status } from "../../../../src/protocol/transport/status.ts";
import type { NodeId } from "../../../../src/raft/types.ts";
import type { Machine } from "../../splits/machine.ts";
import type { SplitWorld } from "../../splits/world.ts";
import { Thread } from "../../world/thread.ts";
import { ClusterNetwork, usualWayMs } from "../network.ts";

/** Whether calls into and out of a lost region fail quickly, or hang until it is back. */
export type OutageMode = "fail" | "hang";

/** A steady network between nodes of a limited capacity. Regions can be lost, or become far. */
export class LoadNetwork extends ClusterNetwork {
  /** The requests that Workers have sent to nodes. */
  workerCalls = 0;
  /** The factor for the delays between nodes. */
  detour = 1;
  /** Whether a Worker is as far from a node as its region is. Otherwise all are equally far. */
  areWorkersInRegions = false;
  readonly #world: SplitWorld;
  readonly #capacity: number;
  readonly #lost = new Map<Machine | null, OutageMode>();
  readonly #hanging: (() => void)[] = [];

  constructor(world: SplitWorld, capacity: number) {
    super(world);
    this.#world = world;
    this.#capacity = capacity;
  }

  beginOutage(machines: readonly Machine[], mode: OutageMode): void {
    for (const machine of machines) this.#lost.set(machine, mode);
  }

  endOutage(): void {
    this.#lost.clear();
    this.detour = 1;
    for (const resume of this.#hanging.splice(0)) resume();
  }

  override machine(shard: string, id: NodeId): Machine {
    const machine = super.machine(shard, id);
    machine.thread ??= new Thread(this.#world.scheduler, this.#capacity);
    return machine;
  }

  override stepped(machine: Machine, node: Node, before: Status | null): void {
    super.stepped(machine, node, before);
    const { role, lastIndex = 0 } = machine.status ?? {};
    const entries = Math.max(0, lastIndex - (before?.lastIndex ?? 0));
    machine.thread?.charge(role === "leader" ? "leader's entry" : "follower's entry", entries);
  }

  override send(...[from, id, messages, failed, answered]: Parameters<ClusterNetwork["send"]>): void {
    const to = this.machine(from.shard, id);
    if (this.#outageBetween(from, to) === "fail") this.#world.after(usualWayMs(from, to), failed);
    else super.send(from, id, messages, failed, answered);
  }

  protected override exchange(...call: Parameters<ClusterNetwork["exchange"]>): void {
    const [from, address, request, terms, done] = call;
    const { shard, id } = address;
    const to = this.machine(shard, id);
    if (from === null) this.workerCalls += 1;
    if (this.#outageBetween(from, to) === "fail") this.#world.after(usualWayMs(from, to), () => done(null));
    else if (!this.areWorkersInRegions || terms.region === undefined) super.exchange(...call);
    else {
      const { after } = this.#world;
      const wayMs = roundTripMs(terms.region, address.region) / 2;
      after(wayMs, () =>
        super.exchange(from, address, request, terms, (reply) => after(wayMs, () => done(reply))),
      );
    }
  }

  protected override travel(from: Machine | null, to: Machine | null, arrive: () => void): void {
    const { scheduler, random } = this.#world;
    const workerWayMs = this.areWorkersInRegions ? 1 : usualWayMs(from, to);
    const wayMs = from && to ? usualWayMs(from, to) * this.detour : workerWayMs;
    if (this.#outageBetween(from, to) === "hang") this.#hanging.push(() => this.travel(from, to, arrive));
    else scheduler.after(wayMs + random.float(), () => deliver(to?.thread ?? null, arrive));
  }

  #outageBetween(from: Machine | null, to: Machine | null): OutageMode | undefined {
    return this.#lost.get(from) ?? this.#lost.get(to);
  }
}

function deliver(thread: Thread | null, arrive: () => void): void {
  if (thread === null) arrive();
  else
    thread.enqueue(() => {
      thread.charge("call");
      arrive();
    });
}
