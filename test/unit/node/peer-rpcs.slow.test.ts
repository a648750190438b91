import { expect, test } from "vitest";
import type { PeerRpc } from "../../../src/node/host.ts";
import { nodeOptionsFrom } from "../../../src/protocol/platform/node-options.ts";
import type { NodeId } from "../../../src/raft/types.ts";
import { Random } from "../../simulation/world/random.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import { doing } from "../../support/node/splitting.ts";
import { DistantShard } from "./distant-shard.ts";

const { electionTimeoutMs, heartbeatMs } = nodeOptionsFrom({});
const ROUND_TRIP_MS = 150;

/** A shard that gets reads and appends at random, and whose network counts the open RPCs. */
class LoadedShard extends DistantShard {
  readonly #rpcs = new Set<{ readonly from: NodeId; readonly to: NodeId; readonly rpc: PeerRpc }>();
  readonly #random: Random;
  readonly #rate: number;

  constructor(rate: number) {
    super({ sleepAfterMs: 0 });
    this.#random = new Random(rate);
    this.#rate = rate;
    this.network.latencyMs = ROUND_TRIP_MS / 2;
    for (const machine of this.machines) {
      const send = machine.send.bind(machine);
      machine.send = (to, ...call) => {
        const rpc = send(to, ...call);
        this.#rpcs.add({ from: machine.id, to, rpc });
        return rpc;
      };
    }
  }

  openRpcs(from: NodeId, to: NodeId): number {
    return [...this.#rpcs].filter((one) => one.from === from && one.to === to && one.rpc.isOpen).length;
  }

  /** Keeps up the load for `ms`, or until `isDone`. Returns the time that has passed. */
  load(ms: number, isDone = (): boolean => false): number {
    const since = this.now;
    while (this.now - since < ms && !isDone()) {
      const request = this.#random.chance(0.5) ? doing(appendTo("a")) : ({ kind: "read-index" } as const);
      if (this.#random.chance(this.#rate / 100)) this.send(1, request);
      this.pass(10);
    }
    return this.now - since;
  }
}

const cuts = {
  "all RPCs": (from: string, to: string) => from !== "main/3" && to !== "main/3",
  "the RPCs to it": (_: string, to: string) => to !== "main/3",
  "its answers": (from: string) => from !== "main/3",
};

test.each(
  Object.entries(cuts).flatMap(([name, passes]) => [0, 3, 40].map((rate) => ({ name, passes, rate }))),
)(
  "at most two RPCs are open to a silent peer, if $name are lost at $rate requests a second",
  ({ passes, rate }) => {
    const shard = new LoadedShard(rate);
    shard.load(1_000);
    shard.network.passes = passes;
    shard.load(heartbeatMs + electionTimeoutMs);
    for (let ms = 0; ms < 12_000; ms += shard.load(50)) {
      expect(shard.openRpcs(1, 3)).toBeLessThanOrEqual(2);
      // The other follower only begins to probe once the leader asks for it.
      if (ms > 8_000) expect(shard.openRpcs(2, 3)).toBeLessThanOrEqual(2);
    }
    expect(shard.leader()).toBe(1);
  },
);

test.each([0, 40])("a peer that heals answers within a heartbeat, at %i requests a second", (rate) => {
  const shard = new LoadedShard(rate);
  const matchIndex = () => shard.status?.peers.find(({ id }) => id === 3)?.matchIndex ?? 0;
  for (let outageMs = 4_000; outageMs < 6_000; outageMs += 330) {
    shard.isolate(3);
    shard.send(1, doing(appendTo("a")));
    shard.load(outageMs);
    shard.heal();
    const lastIndex = shard.status?.lastIndex ?? Number.NaN;
    const tookMs = shard.load(5_000, () => matchIndex() >= lastIndex);
    expect(tookMs).toBeLessThanOrEqual(heartbeatMs + 2 * ROUND_TRIP_MS);
  }
});

test("a silent peer catches up even if its round trips now take three heartbeats", () => {
  const shard = new LoadedShard(10);
  shard.isolate(3);
  shard.network.transferMs = ([first]) => (first?.to === 3 ? 3 * heartbeatMs : 0);
  shard.load(5_000);
  shard.heal();
  const lastIndex = shard.status?.commitIndex ?? Number.NaN;
  shard.load(4 * electionTimeoutMs);
  expect(shard.serves(3, lastIndex)).toBe(true);
});

test("a request for votes does not wait for the RPCs that hang", () => {
  const shard = new LoadedShard(0);
  const campaign = (): void => {
    const { raft, enter, write, now } = shard.node(2).deps ?? expect.unreachable();
    enter(() => {
      raft.suspectLeader(now());
      write();
    });
  };
  shard.stop(1);
  shard.isolate(3);
  for (let ms = 0; ms < 5_000; ms += 100) {
    campaign();
    shard.pass(100);
  }
  expect(shard.openRpcs(2, 3)).toBe(2);
  shard.heal();
  campaign();
  shard.pass(2 * ROUND_TRIP_MS + 10);
  expect(shard.leader()).toBe(2);
});
