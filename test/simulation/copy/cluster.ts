/** The machines of a run, and the network between them. */

import { initialConfiguration, membersOf } from "../../../src/core/raft/configuration.ts";
import type { CopyChunk, Message } from "../../../src/core/raft/messages.ts";
import type { IndexedConfiguration } from "../../../src/core/raft/state.ts";
import { type NodeId, toIndex } from "../../../src/core/raft/types.ts";
import { decodeMessages, encodeMessages } from "../../../src/protocol/transport/message-codec.ts";
import { BaseNetwork } from "../world/base-network.ts";
import { strikes } from "../world/world.ts";
import { CopyMachine } from "./machine.ts";
import { CopyOracle } from "./oracle.ts";
import { type CopyWorld, TIMEOUT_MS } from "./plan.ts";

export class CopyCluster extends BaseNetwork<NodeId> {
  readonly world: CopyWorld;
  readonly oracle: CopyOracle;
  /** By `id - 1`. Removed ones stay. */
  readonly machines: CopyMachine[] = [];
  readonly cuts = new Set<(from: NodeId, to: NodeId) => boolean>();
  /** Called when a chunk has arrived, and its write is not durable yet. */
  afterChunk = (_: CopyChunk): void => {};

  constructor(world: CopyWorld) {
    super(world, 0);
    const configuration = initialConfiguration(Array.from({ length: world.plan.nodes }, () => "weur"));
    this.world = world;
    this.oracle = new CopyOracle(configuration);
    while (this.machines.length < world.plan.nodes) this.hire({ configuration, index: toIndex(0) });
  }

  hire(base: IndexedConfiguration): void {
    this.machines.push(new CopyMachine(this.machines.length + 1, base, this));
  }

  /** The members of the newest committed configuration. */
  get members(): readonly CopyMachine[] {
    return membersOf(this.oracle.configuration).flatMap((id) => this.machines[id - 1] ?? []);
  }

  /** All nodes that think that they lead. */
  get leaders(): readonly CopyMachine[] {
    return this.machines.filter(({ running }) => running?.raft.state.role.name === "leader");
  }

  send(message: Message): void {
    const { from, to, type } = message;
    const { plan, scheduler } = this.world;
    const carry = (): void => this.travel(from, to, () => this.#deliver(message));
    this.sendOnceOrTwice(carry);
    this.maybeReplay(type === "CopyChunk" || type === "CopyProgress" ? 30 : 5, carry);
    if (strikes(this.world, plan.network.lostResponse / 4, "call seems to fail"))
      scheduler.after(TIMEOUT_MS, () => this.machines[from - 1]?.cycle(({ raft }) => raft.unreachable(to)));
  }

  #deliver(message: Message): void {
    const { trace, scheduler } = this.world;
    trace.mix(scheduler.now * 1_000 + message.to);
    trace.say(scheduler.now, () => describe(message));
    const receiver = this.machines[message.to - 1];
    if (message.type !== "CopyChunk") {
      receiver?.receive(message);
      return;
    }
    for (const arrived of decodeMessages(encodeMessages([this.#maybeDamaged(message)])))
      receiver?.receive(arrived);
    this.afterChunk(message);
  }

  #maybeDamaged(message: CopyChunk): CopyChunk {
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
