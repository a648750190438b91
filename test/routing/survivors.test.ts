import { beforeEach, expect, test } from "vitest";
import { answersOf } from "../node/fake-host.ts";
import { newNodes } from "../node/splitting.ts";
import {
  api,
  beginScene,
  change,
  dataOf,
  high,
  low,
  members,
  nodes,
  recoverAt,
  useIsolate,
} from "./split-scene.ts";

beforeEach(beginScene);

/** Only these nodes are away from now on. A request wakes the node `awake`, and time passes. */
function only(away: readonly (number | string)[], awake: number, ms = 3_000): void {
  nodes.down.clear();
  for (const node of away) nodes.down.add(typeof node === "number" ? `main/${node}` : node);
  answersOf(nodes.fleet.node(`main/${awake}`), { kind: "read-index" });
  nodes.fleet.pass(ms);
}

test("a stopped node that knows a split still keeps a node that has missed it from being recovered", async () => {
  await change(1, [1]);
  nodes.fleet.until(() => nodes.fleet.ask("main/2", { kind: "split" }).kind === "split");
  nodes.fleet.pass(5_000);
  await recoverAt(4, [2, 3]);
  nodes.down.clear();
  nodes.fleet.pass(5_000);
  nodes.fleet.wipe("main/4");
  const body = { lost: [2, 3, 4], accept_data_loss: true, accept_unknown_splits: true };
  const answer = await nodes.isolate().sendJson("POST", `${members}/1/recover`, body);
  expect(answer.json.type).toBe("/problems/recovery-misses-split");
});

test("a node is no survivor if another one knows that both were given up", async () => {
  await recoverAt(3, [1, 2]);
  nodes.down.delete("main/2");
  nodes.fleet.until(() => nodes.fleet.node("main/2").status()?.successors !== undefined);
  nodes.down.add("main/3").delete("main/1");
  const body = { lost: [2, 3], accept_data_loss: true };
  const answer = await nodes.isolate().sendJson("POST", `${members}/1/recover`, body);
  expect(answer.json.type).toBe("/problems/recovery-not-member");
});

test("a former survivor is no survivor again if a stopped node knows that it was replaced", async () => {
  await recoverAt(3, [1, 2]);
  await change(2);
  nodes.down.clear();
  nodes.down.add("main/3");
  nodes.fleet.ask("main/4", { kind: "read-index" });
  nodes.fleet.pass(3_000);
  useIsolate();
  await api.send("GET", "/v1/clusters/main");
  await change(1, [3]);
  nodes.down.add("main/4").add("main/5").add("main/6").delete("main/3");
  const body = { lost: [4, 5], accept_data_loss: true };
  const answer = await nodes.isolate().sendJson("POST", `${members}/3/recover`, body);
  expect(answer.json.type).toBe("/problems/recovery-not-member");
});

test("a node with a cancellation that was never committed is no survivor once the new group serves", async () => {
  const { fleet } = nodes;
  for (const node of newNodes) nodes.down.add(node);
  fleet.ask("main/1", { kind: "split" });
  fleet.pass(100);
  nodes.down.add("main/1");
  answersOf(fleet.node("main/1"), { kind: "split", cancel: { at: 0x8000, acceptsLoss: false } });
  fleet.pass(3_000);
  useIsolate();
  await api.read(low);
  for (const node of newNodes) nodes.down.delete(node);
  await change(1, [1]);
  fleet.until(() => nodes.stepAt("main/2") === undefined);
  expect((await api.appendRecords(high, { data: "kept" })).status).toBe(200);
  fleet.passes = () => false;
  nodes.down.add("main/2").add("main/4").delete("main/1");
  const body = { lost: [2, 3], accept_data_loss: true, accept_unknown_splits: true };
  expect((await api.sendJson("POST", `${members}/1/recover`, body)).json.type).toBe(
    "/problems/recovery-misses-split",
  );
});

test("a survivor whose plan was never committed leaves the slots to the group of the real plan", async () => {
  nodes.down.add("main/1");
  answersOf(nodes.fleet.node("main/1"), { kind: "split" });
  only([1], 2, 4_000);
  await api.appendRecords(low, { data: "moves the real plan to another index" });
  await change(1, [1]);
  await api.send("POST", "/v1/clusters/main/groups/0/splits");
  nodes.fleet.pass(6_000);
  await api.appendRecords(high, { data: "kept" });
  nodes.down.add("main/4");
  await recoverAt(1, [2, 3]);
  nodes.fleet.until(() => nodes.stepAt("main/1") === undefined);
  expect(await dataOf(high)).toEqual([high, "kept"]);
});

test("a member that would give up a group which serves is no survivor", async () => {
  const { fleet } = nodes;
  nodes.beginSplit();
  fleet.until(() => newNodes.every((node) => fleet.node(node).status()?.phase === "started"));
  for (const node of newNodes) nodes.down.add(node);
  await recoverAt(3, [1, 2]);
  await change(2);
  nodes.down.add("main/4").add("main/5");
  answersOf(fleet.node("main/3"), { kind: "split", cancel: { at: 0x8000, acceptsLoss: true } });
  only([1, 2, 3], 4, 6_000);
  expect((await api.appendRecords(high, { data: "kept" })).status).toBe(200);
  only([1, 2, 4, 5], 3);
  const answer = await api.sendJson("POST", `${members}/3/recover`, { lost: [4, 5], accept_data_loss: true });
  expect(answer.json).toMatchObject({
    type: "/problems/recovery-misses-split",
    detail: expect.stringContaining("would give group 8 up"),
  });
});

test("the operator decides if a member has cancelled a split that a former leader still reports", async () => {
  const { fleet } = nodes;
  nodes.beginSplit();
  only([1, ...newNodes], 2, 4_000);
  await api.send("DELETE", "/v1/clusters/main/groups/0/splits/8");
  await change(1, [1]);
  await api.appendRecords(high, { data: "kept" });
  only([3, 4], 2);
  fleet.restart("main/2");
  only([3, 4], 2);
  const send = (accepts: boolean) =>
    nodes.isolate().sendJson("POST", `${members}/2/recover`, {
      lost: [3, 4],
      accept_data_loss: true,
      accept_unknown_splits: accepts,
    });
  expect([(await send(false)).status, (await send(true)).status]).toEqual([409, 200]);
  nodes.down.add("main/1");
  expect(await dataOf(high)).toEqual([high, "kept"]);
});

test("a node that knows only an earlier, cancelled plan for a slot is no survivor once a later plan serves", async () => {
  only([3, ...newNodes], 1, 100);
  await api.send("POST", "/v1/clusters/main/groups/0/splits");
  nodes.fleet.pass(200);
  expect((await api.send("DELETE", "/v1/clusters/main/groups/0/splits/8")).status).toBeLessThan(300);
  only([1, 2], 3);
  useIsolate();
  await recoverAt(3, [1, 2]);
  await change(2);
  nodes.fleet.until(() => nodes.fleet.ask("main/3", { kind: "split" }).kind === "split");
  nodes.fleet.until(() => nodes.stepAt("main/3") === undefined);
  expect((await api.appendRecords(high, { data: "kept" })).status).toBe(200);
  only([2, 3, 4, 5], 1);
  const answer = await api.sendJson("POST", `${members}/1/recover`, { lost: [2, 3], accept_data_loss: true });
  expect(answer.json.type).toBe("/problems/recovery-misses-split");
});

test.each([
  ["have lost their storage", "lacks"],
  ["have lost their storage", "has"],
  ["are silent", "lacks"],
  ["are silent", "has"],
])(
  "an added node of the new group saves its records if the born nodes %s, and the old survivor %s the step split",
  async (fate, step) => {
    const { fleet } = nodes;
    const lost = ["main/1", "main/2", "main~8/1", "main~8/2"];
    nodes.beginSplit();
    nodes.down.add("main~8/3");
    if (step === "has") fleet.pass(300);
    only([3, "main~8/3"], 1);
    await api.sendJson("POST", `${members}?group=8`, { add: [{ region: "eeur" }], remove: [3] });
    fleet.pass(5_000);
    expect((await api.appendRecords(high, { data: "kept" })).status).toBe(200);
    fleet.pass(1_000);
    if (fate !== "are silent") for (const node of lost) fleet.wipe(node);
    only([...lost, "main~8/3"], 3);
    useIsolate();
    await recoverAt(3, [1, 2]);
    only(fate === "are silent" ? lost : [], 3, 10_000);
    expect(nodes.stepAt("main/3")).toBe("in-doubt");
    const body = { lost: [1, 2], accept_data_loss: true };
    expect((await nodes.isolate().sendJson("POST", `${members}/4/recover?group=8`, body)).status).toBe(200);
    fleet.pass(10_000);
    expect(nodes.stepAt("main/3")).not.toBe("in-doubt");
    expect(await dataOf(high)).toEqual([high, "kept"]);
  },
);
