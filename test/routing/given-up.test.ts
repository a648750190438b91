import { beforeEach, describe, expect, test } from "vitest";
import { createCommand } from "../../src/log/state.ts";
import { toIndex } from "../../src/raft/types.ts";
import type { Request } from "../../src/transport/protocol.ts";
import { TransportError } from "../../src/transport/transport-error.ts";
import { options } from "../node/leader.ts";
import { MemoryBucket } from "../node/memory-bucket.ts";
import { described, newNodes } from "../node/splitting.ts";
import { appendTo } from "../storage/fixture.ts";
import { FleetNodes } from "./fleet-nodes.ts";
import {
  api,
  beginScene,
  change,
  dataOf,
  high,
  low,
  members,
  nodes,
  recover,
  recoverAt,
  useIsolate,
} from "./split-scene.ts";

const hasStopped = (id: number): boolean => nodes.fleet.node(`main/${id}`).status()?.isRemoved === true;

/** The network heals while no request wakes the recovered group. Then old and new isolates must use the same group. */
async function expectOneGroup(givenUp: readonly number[], silent: readonly number[] = []): Promise<void> {
  nodes.down.clear();
  for (const id of silent) nodes.down.add(`main/${id}`);
  nodes.fleet.until(() => givenUp.every(hasStopped));
  for (const id of givenUp) nodes.fleet.restart(`main/${id}`);
  expect((await nodes.isolate().send("GET", "/v1/clusters/main")).json.leader).not.toBeNull();
  await nodes.isolate().appendRecords(low, { data: "new" });
  await api.appendRecords(low, { data: "old" });
  expect(await dataOf(low)).toEqual([low, "new", "old"]);
}

beforeEach(beginScene);

describe("nodes that were given up, and never call the recovered group, stop and name its members", () => {
  test("if the survivor is lost since", async () => {
    await change(1, [1]);
    await recoverAt(4, [2, 3]);
    await change(2);
    await api.read(low);
    nodes.down.add("main/4");
    nodes.fleet.ask("main/5", { kind: "read-index" });
    nodes.fleet.pass(3_000);
    await change(1, [4]);
    await expectOneGroup([1, 2, 3], [4]);
  });

  test("if they have removed the survivor among themselves", async () => {
    const { passes } = nodes.fleet;
    nodes.fleet.passes = (_, to) => to !== "main/4";
    await change(1, [3]);
    nodes.fleet.passes = passes;
    await recoverAt(3, [1, 2, 4]);
    await change(2);
    const isOld = (node: string): boolean => /[124]$/.test(node);
    nodes.fleet.passes = (from, to) => isOld(from) === isOld(to);
    nodes.fleet.until(() => nodes.fleet.node("main/1").configuration?.regions[3] === undefined);
    nodes.fleet.passes = passes;
    await expectOneGroup([1, 2, 4]);
  });

  test("if an earlier recovery made one of them a group with members that the last survivor never knew", async () => {
    await recoverAt(3, [1, 2]);
    await change(2);
    nodes.down.add("main/4").add("main/5");
    useIsolate();
    await recoverAt(2, [1, 3]);
    await expectOneGroup([1, 3, 4, 5]);
  });
});

test.each([
  ["before", () => {}],
  ["after", () => nodes.fleet.until(() => hasStopped(3))],
])("a recovery that arrives late, %s its node was dismissed, does not stop a later one", async (_, wait) => {
  const happen = (): never => {
    throw new TransportError("slow");
  };
  nodes.loseMajority();
  nodes.events.push({ when: "before", matches: ({ kind }) => kind === "recover", happen });
  expect(await recover()).toMatchObject({ json: { type: "/problems/outcome-unknown" } });
  const late = nodes.asked.findLast(({ kind }) => kind === "recover") as Request;
  await recoverAt(2, [1, 3]);
  await api.appendRecords(low, { data: "kept" });
  nodes.down.delete("main/3");
  wait();
  nodes.fleet.ask("main/3", late);
  nodes.fleet.pass(5_000);
  expect([hasStopped(2), hasStopped(3), await dataOf(low)]).toEqual([false, true, [low, "kept"]]);
});

test("no Worker learns of a group that the nodes which were given up have split off", async () => {
  await recoverAt(1, [2, 3]);
  await change(2);
  nodes.split();
  nodes.down.add("main/4").add("main/5");
  useIsolate();
  await recoverAt(2, [1, 3]);
  nodes.down.clear();
  nodes.fleet.until(() => [1, 4, 5].every(hasStopped));
  await api.appendRecords(high, { data: "kept" });
  const fresh = nodes.isolate();
  await fresh.send("GET", "/v1/clusters/main");
  expect((await fresh.read(high)).json.records).toMatchObject([{ data: high }, { data: "kept" }]);
});

test.each(["stopped nodes", "signs"])(
  "a new group hears through %s that it was given up, although the survivor is lost",
  async (former) => {
    nodes.beginSplit();
    nodes.fleet.passes = (from, to) => !from.startsWith("main/") || !to.startsWith("main~8/3");
    nodes.fleet.pass(500);
    nodes.fleet.passes = (from, to) => !nodes.down.has(from) && !nodes.down.has(to);
    for (const node of newNodes) nodes.down.add(node);
    await recoverAt(3, [1, 2]);
    for (const node of former === "signs" ? ["main/1", "main/2"] : []) {
      nodes.fleet.wipe(node);
      nodes.down.delete(node);
    }
    await api.send("DELETE", "/v1/clusters/main/groups/0/splits/8?accept_data_loss=true");
    await change(3, [3]);
    nodes.fleet.wipe("main/3");
    for (const id of [1, 2]) nodes.down.delete(`main/${id}`);
    nodes.fleet.until(() => [1, 2].every(hasStopped));
    nodes.down.clear();
    nodes.fleet.ask("main~8/1", { kind: "read-index" });
    nodes.fleet.pass(5_000);
    expect(nodes.fleet.ask("main~8/1", described(high))).toMatchObject({ reason: "moved" });
  },
);

test("a stopped node tells a new group of no cancellation, because the later recovery may have kept that group", async () => {
  nodes.beginSplit();
  for (const node of newNodes) nodes.down.add(node);
  nodes.fleet.pass(500);
  await recoverAt(2, [1, 3]);
  await api.send("DELETE", "/v1/clusters/main/groups/0/splits/8?accept_data_loss=true");
  nodes.fleet.pass(500);
  const pull = { kind: "pull", at: 0x8000, after: toIndex(1), bytesMax: 0 } as const;
  expect(nodes.query("main/2", pull).cuts).toMatchObject([{ isCancelled: true }]);
  useIsolate();
  await recoverAt(3, [1, 2]);
  nodes.down.delete("main/2");
  nodes.fleet.until(() => hasStopped(2));
  const voters = [{ id: 3, region: "weur" }];
  expect(nodes.query("main/2", pull)).toEqual({
    kind: "failure",
    reason: "not-leader",
    leader: null,
    voters,
  });
});

test("a survivor gets new members although the next number belongs to a silent node that it never knew", async () => {
  nodes.down.add("main/3");
  await change(1, [2]);
  nodes.down.add("main/4");
  useIsolate();
  await recoverAt(3, [1, 2]);
  await change(2);
  expect(nodes.fleet.node("main/3").configuration?.voters).toEqual([3, 5, 6]);
});

test("a recovered group calls silent nodes once a minute in the end, and costs nothing once all have answered", async () => {
  await recoverAt(3, [1, 2]);
  const host = nodes.fleet.host("main/3");
  const alarms = (): number => host.node.status()?.counters.alarms ?? 0;
  // In pieces, because the fleet takes one minute for a test that hangs.
  const passMinutes = (minutes: number): void => {
    for (let left = minutes; left > 0; left -= 1) nodes.fleet.pass(60_000);
  };
  for (const id of [1, 2]) nodes.fleet.host(`main/${id}`).alarmAt = null;
  passMinutes(17);
  const before = alarms();
  passMinutes(2);
  expect(alarms() - before).toBe(2);
  nodes.down.clear();
  nodes.fleet.wipe("main/1");
  passMinutes(3);
  expect([hasStopped(2), host.alarmAt]).toEqual([true, null]);
  nodes.fleet.restart("main/3");
  host.node.keepAlarm();
  expect(host.alarmAt).toBeNull();
});

test("a late dismissal does not stop a node that was recovered since, or one of its members", async () => {
  await recoverAt(3, [1, 2]);
  await change(2);
  const recoveryTerm = nodes.fleet.node("main/3").configuration?.recoveryTerm ?? 0;
  for (const age of [0, 1])
    for (const id of [3, 4]) {
      const successors = { members: [], configurationIndex: toIndex(99), recoveryTerm: recoveryTerm - age };
      expect(nodes.fleet.ask(`main/${id}`, { kind: "dismiss", successors })).toEqual({
        kind: "dismissed",
        nextId: 6,
      });
    }
  expect([[3, 4].some(hasStopped), await dataOf(low)]).toEqual([false, [low]]);
});

test("a silent survivor that returns removes none of the old nodes' volumes, so a later recovery there loses nothing", async () => {
  const rule = { afterBytes: 0, afterAgeMs: null };
  const bucket = new MemoryBucket();
  const own = new FleetNodes(
    { archive: { ...options.archive, rule, patrolMs: 500 }, tailEntries: 1 },
    bucket,
  );
  const send = (path: string, body: object) => own.isolate().sendJson("POST", members + path, body);
  own.loseMajority();
  await send("/3/recover", { lost: [1, 2], accept_data_loss: true });
  own.down.clear();
  own.down.add("main/3");
  own.fleet.pass(3_000);
  await send("", { add: [{ region: "eeur" }], remove: [3] });
  const writer = own.isolate();
  await writer.send("PUT", `/v1/logs/${low}`);
  for (let at = 0; at < 6; at += 1) await writer.appendRecords(low, { data: "x".repeat(60) });
  own.fleet.pass(3_000);
  const volumes = [...bucket.objects.keys()];
  expect(volumes).not.toEqual([]);
  own.down.clear();
  for (let at = 0; at < 20; at += 1) {
    own.fleet.ask("main/3", { kind: "command", command: at === 0 ? createCommand(high) : appendTo(high) });
    own.fleet.pass(500);
  }
  expect([...bucket.objects.keys()]).toEqual(expect.arrayContaining(volumes));
  const body = { lost: [2, 4], accept_data_loss: true, accept_unknown_splits: true };
  expect((await send("/1/recover", body)).status).toBe(200);
  own.fleet.pass(3_000);
  expect((await own.isolate().read(low)).json.records).toHaveLength(6);
});
