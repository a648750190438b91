/** A shard whose data takes many ranges, and bugs that each change one of its replicas. */

import { vi } from "vitest";
import type { MapChange } from "../../../../src/base/map-change.ts";
import { defaultStoreOptions } from "../../../../src/base/store-options.ts";
import { stateMachine } from "../../../../src/log/state-machine/apply.ts";
import type { NodeOptions } from "../../../../src/protocol/platform/node-options.ts";
import { PageTable } from "../../../../src/store/page-table.ts";
import type { ScriptedCluster } from "../../../simulation/scripted/cluster.ts";
import { ids, run, shardWith, times } from "../compacting.ts";
import { appendTo } from "../database/fixture.ts";
import { damageRows, storedRows, withKey } from "../database/stored.ts";

export const store = { ...defaultStoreOptions, pageBytes: 600, chunkBytes: 1_000 };

export function filled(options: Partial<NodeOptions> = {}): ScriptedCluster {
  const cluster = shardWith({ store, ...options });
  run(cluster, ...times(20, appendTo("a", { bytes: 400 })));
  cluster.pass(200);
  cluster.compact(...ids);
  return cluster;
}

/** From now on, each change that a node applies goes through `bug`. */
function misapply(
  cluster: ScriptedCluster,
  bug: (change: MapChange, id: number) => MapChange | readonly MapChange[],
): void {
  const { apply } = stateMachine;
  vi.spyOn(stateMachine, "apply").mockImplementation((entry) => {
    const id = cluster.machines.find(({ isInStep }) => isInStep)?.id ?? 0;
    return apply(entry).flatMap((change) => bug(change, id));
  });
}

/** From now on, each of these nodes stores a batch's last byte in its own wrong way. */
export function garbleRecords(cluster: ScriptedCluster, ...nodes: readonly number[]): void {
  misapply(cluster, (change, id) =>
    change.kind === "put" && change.key.includes("/b/") && nodes.includes(id)
      ? { ...change, value: change.value.with(-1, id) }
      : change,
  );
}

/** Leaves a node so far behind that it needs a snapshot, and starts it again. */
export function forceSnapshot(cluster: ScriptedCluster, id: number): void {
  cluster.stop(id);
  cluster.until(() => cluster.leader() !== null);
  run(cluster, appendTo("b"));
  cluster.pass(200);
  cluster.compact(...ids.filter((other) => other !== id));
  cluster.restart(id);
}

export const bugs = {
  "an entry is applied with a wrong byte"(cluster, id) {
    garbleRecords(cluster, id);
    run(cluster, appendTo("b", { bytes: 20 }));
  },

  "a trim frees nothing"(cluster, victim) {
    misapply(cluster, (change, id) => (id === victim && change.kind === "delete-range" ? [] : change));
    run(cluster, { kind: "trim", name: "a", before: 3 });
  },

  "a snapshot loses a key"(cluster, id) {
    const { append } = PageTable.prototype;
    vi.spyOn(PageTable.prototype, "append").mockImplementation(function (this: PageTable, items, ...rest) {
      append.call(
        this,
        items.filter(([key]) => key !== "e/a"),
        ...rest,
      );
    });
    forceSnapshot(cluster, id);
  },

  /** It has the tail of "b". The newer version stays in the node's cache. */
  "a page goes back to an older version"(cluster, id) {
    const { database } = cluster.machine(id);
    const [old] = storedRows(database, withKey("l/13/h"));
    run(cluster, appendTo("b"));
    cluster.pass(200);
    cluster.compact(...ids);
    damageRows(database, withKey("l/13/h"), () => old?.data ?? null);
  },
} satisfies Record<string, (cluster: ScriptedCluster, id: number) => void>;
