// A node and its own copy outvote nobody (decision 57).

import fc from "fast-check";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { stateMachine } from "../../../../src/log/state-machine/apply.ts";
import { membersOf } from "../../../../src/raft/configuration.ts";
import type { ScriptedCluster } from "../../../simulation/scripted/cluster.ts";
import { hasHadSnapshot, ids, run, storeAt } from "../../../support/node/compacting.ts";
import { filled, forceSnapshot, garbleRecords } from "../../../support/node/comparison/planted.ts";
import { appendTo } from "../../../support/node/database/fixture.ts";
import { asking } from "../../../support/node/splitting.ts";
import { searchSize } from "../../../support/suite/nightly.ts";

beforeEach(() => void vi.spyOn(console, "error").mockReturnValue());
afterEach(() => void vi.restoreAllMocks());

const divergenceAt = (cluster: ScriptedCluster, id: number) => cluster.node(id).deps?.divergence;
const membersIn = (cluster: ScriptedCluster) =>
  membersOf(cluster.node(3).configuration ?? expect.fail("no member"));

function compare(cluster: ScriptedCluster): void {
  cluster.until(() => cluster.leader() !== null);
  cluster.ask(cluster.leader() ?? 1, { kind: "compare" });
  cluster.pass(1_500);
}

/** Each way returns the node that has copied the leader's map. */
const copyings = {
  replacement(cluster: ScriptedCluster) {
    cluster.wipe(2);
    cluster.until(() => String(membersIn(cluster)) === "1,3,4");
    return 4;
  },
  snapshot(cluster: ScriptedCluster) {
    forceSnapshot(cluster, 2);
    cluster.until(() => hasHadSnapshot(cluster, 2));
    return 2;
  },
};

/** Node 1 has a wrong record, and another node copies it. Node 3 gives no hash for `silentMs` after that. */
function withWrongCopy(way: keyof typeof copyings, silentMs = 0) {
  vi.restoreAllMocks();
  vi.spyOn(console, "error").mockReturnValue();
  const cluster = filled();
  const silence = vi.spyOn(storeAt(cluster, 3), "watch").mockReturnValue();
  garbleRecords(cluster, 1);
  run(cluster, appendTo("b", { bytes: 20 }));
  vi.mocked(stateMachine.apply).mockRestore();
  cluster.pass(200);
  cluster.compact(...ids);
  const copy = copyings[way](cluster);
  cluster.pass(silentMs);
  silence.mockRestore();
  return { cluster, copy };
}

const events = {
  compare,
  restart: (cluster, id) => cluster.restart(id),
  lead: (cluster, id) => cluster.makeLeader(id),
  "miss a pass"(cluster, id) {
    cluster.stop(id);
    compare(cluster);
    cluster.restart(id);
  },
} satisfies Record<string, (cluster: ScriptedCluster, id: number) => void>;

it("the last good replica is never outvoted by a node and its copy, and goes on serving", () => {
  const event = fc.tuple(fc.constantFrom("compare", "restart", "lead", "miss a pass"), fc.nat(2));
  const ways = fc.constantFrom("replacement", "snapshot");
  fc.assert(
    fc.property(ways, fc.constantFrom(0, 5_000), fc.array(event, { maxLength: 5 }), (way, silentMs, all) => {
      const { cluster, copy } = withWrongCopy(way, silentMs);
      const members = [1, 3, copy];
      for (const [kind, at] of all) {
        events[kind](cluster, members[at] ?? 1);
        cluster.until(() => cluster.leader() !== null);
        cluster.pass(500);
      }
      for (let left = 3; left > 0; left -= 1) compare(cluster);

      for (const id of members)
        expect(cluster.node(id).status()?.differing).toContainEqual({
          id: 3,
          differsFrom: expect.arrayContaining([1, copy]),
          hasDiverged: false,
        });
      expect(cluster.ask(3, asking({ kind: "describe", name: "b" }, "local")).kind).toBe("result");
      cluster.makeLeader(3);
      run(cluster, appendTo("b"));
      expect(cluster.leader()).toBe(3);
    }),
    { numRuns: searchSize({ usual: 10, nightly: 100 }) },
  );
});

it("no snapshot overwrites a replica that may be the right one", () => {
  const { cluster } = withWrongCopy("snapshot");
  cluster.until(() => divergenceAt(cluster, 1)?.differences.some(({ high }) => high === 3) ?? false);
  forceSnapshot(cluster, 3);
  cluster.pass(20_000);
  run(cluster, appendTo("b"));
  expect(hasHadSnapshot(cluster, 3)).toBe(false);
});

it.each(["replacement", "snapshot"] as const)("a copy by %s counts once all have agreed with it", (way) => {
  const cluster = filled();
  copyings[way](cluster);
  cluster.pass(3_000);
  run(cluster, appendTo("b"));
  for (const id of membersIn(cluster)) cluster.restart(id);
  cluster.until(() => cluster.leader() !== null);
  garbleRecords(cluster, 3);
  run(cluster, appendTo("b", { bytes: 20 }));
  compare(cluster);
  expect(divergenceAt(cluster, 1)?.divergedNodes).toEqual([3]);
});
