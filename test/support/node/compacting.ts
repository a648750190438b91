/** What the tests of compaction, vacuum and back pressure share. */

import { expect } from "vitest";
import { createCommand } from "../../../src/log/state.ts";
import type { Command } from "../../../src/log/types.ts";
import type { NodeOptions } from "../../../src/protocol/platform/node-options.ts";
import type { RaftStore } from "../../../src/store/raft-store.ts";
import { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { doing } from "./splitting.ts";

export const ids = [1, 2, 3];

/** A shard with the logs "a" and "b". */
export function shardWith(options: Partial<NodeOptions> = {}): ScriptedCluster {
  const cluster = new ScriptedCluster({ options });
  run(cluster, createCommand("a"), createCommand("b"));
  return cluster;
}

export function run(cluster: ScriptedCluster, ...commands: readonly Command[]): void {
  for (const command of commands)
    expect(cluster.ask(cluster.leader() ?? 1, doing(command))).toMatchObject({ kind: "outcome" });
}

export const times = (count: number, command: Command): Command[] =>
  Array.from({ length: count }, () => command);

export const storeAt = (cluster: ScriptedCluster, id: number): RaftStore => cluster.machine(id).storage.store;

export const sizeAt = (cluster: ScriptedCluster, id: number): number => cluster.machine(id).storage.size();

export const hasHadSnapshot = (cluster: ScriptedCluster, id: number): boolean =>
  storeAt(cluster, id).stored.snapshot.consistentIndex > 0;
