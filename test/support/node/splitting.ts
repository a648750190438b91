import { expect } from "vitest";
import { slotOf } from "../../../src/log/slot.ts";
import { createCommand } from "../../../src/log/state.ts";
import type { Command } from "../../../src/log/types.ts";
import type { Query, Request } from "../../../src/protocol/transport/requests.ts";
import { bootstrapIdentity } from "../../../src/raft/configuration.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { eagerStore } from "../../simulation/scripted/world.ts";
import { appendTo } from "./database/fixture.ts";
import { options as plain } from "./leader.ts";

export const options = {
  ...plain,
  sleepAfterMs: 200,
  appendBytesMax: 200,
  store: { ...eagerStore, chunkBytes: 200 },
};
const names = Array.from({ length: 40 }, (_, at) => `log-${at}`);
export const [low = "", otherLow = ""] = names.filter((name) => slotOf(name) < 0x4000);
export const [high = "", otherHigh = ""] = names.filter((name) => slotOf(name) > 0x8001);
export const newNodes = ["main~8/1", "main~8/2", "main~8/3"];
export const splitPoints = [{ at: 0x8000, regions: ["wnam", "enam", "weur"] }];

export const doing = (command: Command, slot?: number): Request => ({
  kind: "command",
  command,
  ...(slot && { slot }),
});
export const asking = (query: Query, consistency: "local" | "linearizable" = "linearizable"): Request => ({
  kind: "query",
  query,
  consistency,
  minIndex: toIndex(0),
});
export const described = (name: string): Request => asking({ kind: "describe", name });
export const listed = asking({ kind: "names", prefix: "log", after: null, limit: 100 });
export const batch = (name: string, seq: number): Request =>
  doing(appendTo(name, { producer: { id: "p", epoch: 0, seq } }));
export const forkOf = (name: string, sourceName: string): Command =>
  createCommand(name, { fork: { sourceName, anchor: null, subOffset: 0, at: null } });

/** A shard with a log in each half, and three batches in each. */
export function filled(own = options): ScriptedCluster {
  const cluster = new ScriptedCluster({ options: own });
  for (const name of [low, high]) {
    cluster.ask("main/1", doing(createCommand(name)));
    for (const seq of [0, 1, 2]) cluster.ask("main/1", batch(name, seq));
  }
  return cluster;
}

export const stepOf = (cluster: ScriptedCluster, node = "main/1") => cluster.node(node).status()?.split?.step;
export const isInitialized = (cluster: ScriptedCluster, node: string): boolean =>
  cluster.node(node).status()?.phase === "started";

export function split(cluster: ScriptedCluster): void {
  expect(cluster.ask("main/1", { kind: "split" })).toMatchObject({ kind: "split", at: 0x8000 });
  cluster.until(() => stepOf(cluster) === undefined);
}

/** Cuts nodes off from the moment at which the step `split` is in the leader's log. */
export function splitWithout(cluster: ScriptedCluster, nodes: readonly string[]): void {
  cluster.ask("main/1", { kind: "split" });
  cluster.until(() => stepOf(cluster) === "bootstrapping");
  cluster.isolate(...nodes);
}

/** What a node has found wrong with its storage, if anything. */
export const damageAt = (cluster: ScriptedCluster, node: string) => cluster.node(node).status()?.damage;

/** Adds nodes to the shard of a leader, and waits until `observer` sees them as voters. */
export function grow(
  cluster: ScriptedCluster,
  leader: string,
  ids: readonly number[],
  observer = leader,
): void {
  const status = cluster.node(leader).status();
  if (status === null) throw new Error(`${leader} belongs to no cluster`);
  const { identity, configuration, configurationIndex } = status;
  for (const id of ids) {
    const node = cluster.node(`${identity.shard}/${id}`);
    const own = bootstrapIdentity(identity.shard, id, identity.regions);
    node.prepare({ ...own, region: "weur", configuration, configurationIndex });
    node.start();
  }
  const add = ids.map((id) => ({ id, region: "weur" }));
  cluster.ask(leader, { kind: "members", change: { add, remove: [], expectedIndex: null } });
  cluster.until(() => ids.every((id) => cluster.node(observer).configuration?.voters.includes(id)));
  cluster.pass(100);
}
