/** The machines of a run, and the network between them. */

import { decodeMessages, encodeMessages } from "../../../src/protocol/transport/message-codec.ts";
import { initialConfiguration, membersOf } from "../../../src/raft/configuration.ts";
import type { InstallSnapshot, Message } from "../../../src/raft/messages.ts";
import type { IndexedConfiguration } from "../../../src/raft/state.ts";
import { type NodeId, toIndex } from "../../../src/raft/types.ts";
import { BaseNetwork } from "../world/base-network.ts";
import { strikes } from "../world/world.ts";
import { SnapshotMachine } from "./machine.ts";
import { SnapshotOracle } from "./oracle.ts";
import { type SnapshotWorld, TIMEOUT_MS } from "./plan.ts";

export class SnapshotCluster extends BaseNetwork<SnapshotWorld> {
  readonly oracle: SnapshotOracle;
  /** By `id - 1`. Removed ones stay. */
  readonly machines: SnapshotMachine[] = [];
  readonly cuts = new Set<(from: NodeId, to: NodeId) => boolean>();
  /** Called when a chunk has arrived, and its write is not durable yet. */
  afterChunk = (_: InstallSnapshot): void => {};

  constructor(world: SnapshotWorld) {
    super(world);
    const configuration = initialConfiguration(Array.from({ length: world.plan.nodes }, () => "weur"));
    this.oracle = new SnapshotOracle(configuration);
    while (this.machines.length < world.plan.nodes) this.hire({ configuration, index: toIndex(0) });
  }

  hire(base: IndexedConfiguration): void {
    this.machines.push(new SnapshotMachine(this.machines.length + 1, base, this));
  }

  /** The members of the newest committed configuration. */
  get members(): readonly SnapshotMachine[] {
    return membersOf(this.oracle.configuration).flatMap((id) => this.machines[id - 1] ?? []);
  }

  /** All nodes that think that they lead. */
  get leaders(): readonly SnapshotMachine[] {
    return this.machines.filter(({ running }) => running?.raft.state.role.name === "leader");
  }

  /** The messages to a peer mostly share a call, as between real nodes. Safety must not depend on that. */
  send(messages: readonly Message[]): void {
    for (const together of Map.groupBy(messages, ({ to }) => to).values()) {
      const isTorn = together.length > 1 && strikes(this.world, 0.25, "burst torn apart");
      for (const call of isTorn ? together.map((message) => [message]) : [together]) this.#call(call);
    }
  }

  #call(messages: readonly Message[]): void {
    if (messages[0] === undefined) return;
    const { from, to, type } = messages[0];
    const { plan, scheduler } = this.world;
    const carry = (): void => this.travel(from, to, () => this.#deliver(to, messages));
    this.sendOnceOrTwice(carry);
    this.maybeReplay(type === "InstallSnapshot" || type === "SnapshotProgress" ? 30 : 5, carry);
    if (strikes(this.world, plan.network.lostResponse / 4, "call seems to fail"))
      scheduler.after(TIMEOUT_MS, () => this.machines[from - 1]?.cycle(({ raft }) => raft.unreachable(to)));
  }

  #deliver(to: NodeId, messages: readonly Message[]): void {
    const { trace, scheduler, coverage } = this.world;
    trace.mix(scheduler.now * 1_000 + to);
    for (const message of messages) trace.say(scheduler.now, () => describe(message));
    const arrived = messages.flatMap((message) =>
      message.type === "InstallSnapshot"
        ? decodeMessages(encodeMessages([this.#maybeDamaged(message)]))
        : message,
    );
    this.machines[to - 1]?.receive(arrived);
    const chunks = messages.filter((message) => message.type === "InstallSnapshot");
    if (chunks.length > 1) coverage.count("reached: several chunks in one cycle");
    for (const chunk of chunks) this.afterChunk(chunk);
  }

  #maybeDamaged(message: InstallSnapshot): InstallSnapshot {
    if (!strikes(this.world, this.world.plan.network.damage, "chunk damaged")) return message;
    const { chunk } = message;
    const damage = this.world.random.pick([{ next: null }, { data: chunk.data.with(-1, 0) }]);
    return { ...message, chunk: { ...chunk, ...damage } };
  }

  protected override isCut(from: NodeId, to: NodeId): boolean {
    return this.cuts.values().some((isCut) => isCut(from, to));
  }

  protected override drawLatencyMs(): number {
    const { latencyMsMin, latencyMsMax, slow, extraDelayMsMax } = this.world.plan.network;
    const max = strikes(this.world, slow, "message late") ? extraDelayMsMax : latencyMsMax;
    return latencyMsMin + this.world.random.float() * max;
  }
}

function describe({ from, to, type, ...fields }: Message): string {
  const text = JSON.stringify(fields, (name, value) =>
    ["data", "entries"].includes(name) ? value.length : value,
  );
  return `n${from} → n${to} ${type} ${text.replaceAll('"', "")}`;
}
