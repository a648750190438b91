import { expect } from "vitest";
import { slotOf } from "../../../src/log/slot.ts";
import type { Request } from "../../../src/protocol/transport/requests.ts";
import { type ClusterSetup, ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { ScriptedNodes } from "../../simulation/scripted/nodes.ts";
import { stepOf } from "../node/splitting.ts";
import { Harness, type Vars } from "../worker/api/harness.ts";

/** A cluster that is set up already, and soon falls asleep. */
export function runningNodes({ options, ...setup }: ClusterSetup = {}): ScriptedNodes {
  return new ScriptedNodes(new ScriptedCluster({ ...setup, options: { sleepAfterMs: 200, ...options } }));
}

/** An isolate of the Worker that knows nothing about these nodes yet. */
export const newIsolate = (nodes: ScriptedNodes, vars?: Vars): Harness => new Harness(vars, nodes);

/** Splits a shard, and waits until the step `split` is in the log of its leader. No isolate hears of it. */
export function beginSplit({ cluster }: ScriptedNodes, shard = "main"): void {
  const leader = `${shard}/1`;
  // A new shard must first delete the logs of the old one.
  cluster.ask(leader, { kind: "read-index" });
  cluster.until(() => stepOf(cluster, leader) === undefined);
  expect(cluster.ask(leader, { kind: "split" })).toMatchObject({ kind: "split" });
  cluster.until(() => stepOf(cluster, leader) === "bootstrapping");
}

/** Splits a shard, and waits until it has deleted the logs of the new shard. */
export function splitShard(nodes: ScriptedNodes, shard = "main"): void {
  beginSplit(nodes, shard);
  nodes.cluster.until(() => stepOf(nodes.cluster, `${shard}/1`) === undefined);
}

/** Nodes 1 and 2 of a shard are lost for good, and node 3 notices that. */
export function loseMajority({ cluster, down }: ScriptedNodes, shard = "main"): void {
  down.add(`${shard}/1`).add(`${shard}/2`);
  cluster.ask(`${shard}/3`, { kind: "read-index" });
  cluster.pass(3_000);
}

/** The names with a prefix whose slots are in one quarter of all slots, from 0. */
export const namesIn = (quarter: number, prefix = "log-"): readonly string[] =>
  Array.from({ length: 60 }, (_, at) => prefix + at).filter((name) => slotOf(name) >> 14 === quarter);

export const isCommand =
  (kind: string) =>
  (request: Request): boolean =>
    request.kind === "command" && request.command.kind === kind;

export const isQuery =
  (kind: string) =>
  (request: Request): boolean =>
    request.kind === "query" && request.query.kind === kind;
