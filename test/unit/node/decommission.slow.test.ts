import { beforeEach, describe, expect, it, vi } from "vitest";
import { defaultStoreOptions } from "../../../src/base/store-options.ts";
import type { Request } from "../../../src/protocol/transport/requests.ts";
import { bootstrapIdentity } from "../../../src/raft/configuration.ts";
import { toIndex } from "../../../src/raft/types.ts";
import type { NodeName, ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { extraByte, filledRows } from "../../support/node/database/stored.ts";
import {
  batch,
  damageAt,
  described,
  filled,
  grow,
  low,
  options,
  splitWithout,
  stepOf,
} from "../../support/node/splitting.ts";

beforeEach(() => void vi.spyOn(console, "error").mockReturnValue());

const regions = ["wnam", "enam", "weur"];
const longMs = 200 * options.electionTimeoutMs;

const rowsAt = (cluster: ScriptedCluster, node: NodeName): number =>
  filledRows(cluster.machine(node).database);

const changing = (remove: readonly number[], add: readonly number[] = []): Request => ({
  kind: "members",
  change: { add: add.map((id) => ({ id, region: "weur" })), remove, expectedIndex: null },
});

const hire = (cluster: ScriptedCluster, id: number): void =>
  cluster.machine(id).hire({ ...bootstrapIdentity("main", id, regions), region: "weur" });

/** Without any request, the node loses its rows and all work ends. */
function expectEmptied(cluster: ScriptedCluster, node: NodeName): void {
  expect(rowsAt(cluster, node)).toBeGreaterThan(0);
  cluster.pass(longMs);
  expect(rowsAt(cluster, node)).toBe(0);
  expect(cluster.machines.filter(({ hasAlarm }) => hasAlarm).map(({ name }) => name)).toEqual([]);
}

describe("no rows stay at", () => {
  it.each([
    ["a removed follower", 3],
    ["a removed leader", 1],
  ])("%s", (_, id) => {
    const cluster = filled();
    cluster.ask(1, changing([id]));
    expectEmptied(cluster, id);
    expect(cluster.ask(2, described(low))).toMatchObject({ result: { tail: 3 } });
  });

  it("a node that slept through its removal, and is reachable only under a later leader", () => {
    const cluster = filled();
    grow(cluster, "main/1", [4]);
    cluster.untilAsleep();
    cluster.isolate(3);
    cluster.ask(1, batch(low, 3));
    cluster.stop(3);
    cluster.ask(1, changing([3]));
    cluster.pass(longMs);
    cluster.makeLeader(2);
    cluster.pass(longMs);
    expect(cluster.node(2).status()).toMatchObject({ role: "leader", asleep: true });
    for (const id of [1, 2, 3, 4]) cluster.restart(id);
    cluster.heal();
    expectEmptied(cluster, 3);
  });

  it.each<[string, (cluster: ScriptedCluster) => void]>([
    ["rows", (cluster) => cluster.damageRows(3, () => true, extraByte)],
    ["directory", (cluster) => cluster.damage(3, "UPDATE wal_directory SET data = x'00'")],
    ["identity", (cluster) => cluster.damage(3, "UPDATE node SET data = x'00'")],
  ])("a node that was replaced after damage to its %s", (_, damage) => {
    const cluster = filled();
    damage(cluster);
    cluster.restart(3);
    expectEmptied(cluster, 3);
  });

  it("a node that knows none of the present members", () => {
    const cluster = filled();
    cluster.untilAsleep();
    cluster.isolate(3);
    cluster.ask(1, batch(low, 3));
    grow(cluster, "main/1", [4, 5]);
    cluster.ask(1, changing([1, 2, 3]));
    cluster.pass(longMs);
    cluster.heal();
    expectEmptied(cluster, 3);
  });

  it("a learner whose change was cancelled", () => {
    const cluster = filled();
    for (const id of [4, 5]) hire(cluster, id);
    cluster.isolate(5);
    cluster.ask(1, changing([], [4, 5]));
    cluster.pass(1_000);
    cluster.ask(1, changing([4, 5]));
    cluster.heal();
    expectEmptied(cluster, 4);
  });

  it("a learner whose change never committed", () => {
    const cluster = filled();
    hire(cluster, 4);
    const isAway = (node: string): boolean => ["main/1", "main/4"].includes(node);
    cluster.network.passes = (from, to) => isAway(from) === isAway(to);
    cluster.send(1, changing([], [4]));
    cluster.pass(10_000);
    cluster.heal();
    cluster.pass(longMs);
    expect([cluster.node(1).configuration?.nextId, rowsAt(cluster, 4)]).toEqual([4, 0]);
  });

  it("a damaged node of a cancelled split", () => {
    const cluster = filled();
    cluster.isolate("main~8/3");
    cluster.ask(1, { kind: "split" });
    cluster.until(() => rowsAt(cluster, "main~8/1") > 0);
    cluster.damage("main~8/1", "UPDATE checkpoint SET data = x'00'");
    cluster.restart("main~8/1");
    expectEmptied(cluster, "main~8/1");
    expect([stepOf(cluster), damageAt(cluster, "main~8/1")]).toEqual([undefined, expect.any(String)]);
  });

  it("a new shard's node that was removed before it was initialized", () => {
    const cluster = filled();
    splitWithout(cluster, ["main~8/3"]);
    cluster.pass(1_000);
    cluster.ask("main~8/1", changing([3]));
    cluster.until(() => stepOf(cluster) === undefined);
    cluster.heal();
    expectEmptied(cluster, "main~8/3");
  });
});

it("a removed node only points to the members, while it deletes its rows in steps and afterwards", () => {
  const cluster = filled({ ...options, store: defaultStoreOptions });
  for (let seq = 3; seq < 600; seq += 1) {
    cluster.ask(1, batch(low, seq));
    // Without a pause, the third copies would share their rows.
    cluster.pass(cluster.options.heartbeatMs);
  }
  cluster.ask(1, changing([3]));
  for (const [least, most] of [
    [1, 500],
    [0, 0],
  ] as const) {
    cluster.until(() => rowsAt(cluster, 3) <= most);
    cluster.isolate(3);
    cluster.restart(3);
    expect(rowsAt(cluster, 3)).toBeGreaterThanOrEqual(least);
    const node = cluster.node(3);
    expect(node.prepare(bootstrapIdentity("main", 3, regions))).toBe(false);
    expect(node.membersAfter(toIndex(0))?.members.map(({ id }) => id)).toEqual([1, 2]);
    const reply = vi.fn();
    const log = { lastIndex: toIndex(9_999), lastTerm: 8, configurationIndex: toIndex(0) };
    node.receive([{ type: "RequestVote", from: 2, to: 3, term: 9, isTransfer: true, ...log }], reply);
    node.request(described(low), 1_000, true, reply);
    expect(reply.mock.calls).toMatchObject([[[]], [{ reason: "not-leader" }]]);
  }
});

it("a node keeps its rows while its removal is not committed", () => {
  const cluster = filled({ ...options, checkQuorum: false });
  cluster.send(1, changing([3]));
  cluster.until(() => cluster.node(1).configuration?.regions[3] === undefined);
  cluster.isolate(2);
  cluster.pass(longMs);
  expect(rowsAt(cluster, 3)).toBeGreaterThan(0);
  expect(cluster.node(3).status()?.isRemoved).toBeUndefined();
});

it("a leader that restarts in its sleep does not call an emptied node again", () => {
  const cluster = filled();
  cluster.ask(1, changing([3]));
  cluster.pass(longMs);
  cluster.restart(1);
  const ask = vi.spyOn(cluster.machine(1), "ask");
  cluster.ask(1, batch(low, 3));
  cluster.pass(longMs);
  expect(ask).not.toHaveBeenCalled();
});
