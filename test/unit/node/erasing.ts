/** Plants a secret in a shard, erases it, and looks for it in the nodes' rows. */
import { expect } from "vitest";
import type { Command } from "../../../src/log/types.ts";
import type { NodeOptions } from "../../../src/protocol/platform/node-options.ts";
import type { ErasurePosition } from "../../../src/protocol/transport/erasure.ts";
import type { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { ids, run, shardWith, storeAt, times } from "../../support/node/compacting.ts";
import { appendTo, snapshotOf } from "../../support/node/database/fixture.ts";
import { isPage, rowsContaining, storedRows } from "../../support/node/database/stored.ts";

const SECRET = "s".repeat(12);
export const dayMs = 86_400_000;

export const secretRecord = (name: string): Command =>
  appendTo(name, { fill: SECRET.charCodeAt(0), bytes: 400 });

export function plant(cluster: ScriptedCluster, name: string): void {
  const consumer = { consumer: SECRET, position: 0, expectedVersion: null, holder: null, leaseMs: null };
  run(cluster, ...times(70, secretRecord(name)), snapshotOf(name, 0, SECRET), {
    kind: "consumer",
    name,
    ...consumer,
  });
  run(cluster, appendTo(name, { producer: { id: SECRET, epoch: 0, seq: 0 } }));
}

/** The log "a" has the secret in values and keys, which are in pages and in rows of the log. */
export function planted(sleepAfterMs = 0, options: Partial<NodeOptions> = {}): ScriptedCluster {
  const cluster = shardWith({ ...options, sleepAfterMs });
  plant(cluster, "a");
  for (const id of ids) storeAt(cluster, id).requestCheckpoint();
  run(cluster, secretRecord("a"));
  cluster.pass(1_000);
  expect(holders(cluster)).toEqual(["main/1", "main/2", "main/3"]);
  return cluster;
}

export function erase(cluster: ScriptedCluster, name = "a"): void {
  for (const pass of ["logs", "copies"] as const)
    for (let position: ErasurePosition | null = { pass, after: "", nonce: null }; position !== null; ) {
      const answer = cluster.ask(cluster.leader() ?? 1, { kind: "erase", name, isPrefix: false, position });
      if (answer.kind !== "erase") throw new Error(JSON.stringify(answer));
      position = answer.next;
    }
}

export const holders = ({ machines }: ScriptedCluster): string[] =>
  machines.filter(({ database }) => rowsContaining(database, SECRET) > 0).map(({ name }) => name);

export function stayBusy(cluster: ScriptedCluster, ms: number): void {
  for (const command of times(ms / 100, appendTo("b"))) {
    run(cluster, command);
    cluster.pass(100);
  }
}

export const hasSecretInPages = (cluster: ScriptedCluster, id: number): boolean =>
  storedRows(cluster.machine(id).database, isPage).some(({ data }) => Buffer.from(data).includes(SECRET));
