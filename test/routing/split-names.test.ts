import { beforeEach, describe, expect, test } from "vitest";
import { ALIASES_LOG } from "../../src/log/limits.ts";
import { pack } from "../../src/log/packed.ts";
import { slotOf } from "../../src/log/slot.ts";
import { createCommand } from "../../src/log/state.ts";
import type { SplitStatus, Status } from "../../src/transport/status.ts";
import { type Harness, problem } from "../api/harness.ts";
import { described, isBorn, newNodes } from "../node/splitting.ts";
import { isCommand, isQuery, namesIn } from "./fleet-nodes.ts";
import {
  api,
  beginScene,
  body,
  dataOf,
  fork,
  high,
  low,
  middle,
  nodes,
  otherHigh,
  otherLow,
  producer,
  put,
  recover,
  upper,
  useIsolate,
} from "./split-scene.ts";

const restore = (name: string, ...steps: readonly object[]) => {
  const body = new Uint8Array(pack(steps.map((step) => ({ kind: "restore", name, from: "file", step }))));
  return api.send("POST", "/v1/clusters/main/restore", { body });
};
const beginRestore = (name: string) =>
  restore(name, { kind: "begin", start: 0, beyond: 0, createdAt: 1, contentType: null, fork: null });

beforeEach(beginScene);

describe("a fork", () => {
  const isAlias = isCommand("document");

  test.each([
    ["its name moves before the alias is written", middle, high, "main", isAlias],
    ["its source moves before the alias is written", otherLow, high, "main~8", isAlias],
    ["its source moves before it is looked up", upper, low, "main", isQuery("describe")],
  ])("is made if %s", async (_, name, source, group, matches) => {
    nodes.split();
    nodes.events.push({ when: "before", matches, happen: () => nodes.split(group) });
    expect((await fork(name, source)).status).toBe(201);
    expect([nodes.events, await dataOf(name)]).toEqual([[], [source]]);
  });

  test("is found, and its name is not called taken, if another request made it just before a split", async () => {
    nodes.split();
    const source = `${middle}~new`;
    const command = createCommand(otherLow, {
      fork: { sourceName: source, anchor: null, subOffset: 0, at: null },
    });
    const happen = (): void => {
      for (const one of [createCommand(source), command])
        nodes.fleet.ask("main/1", { kind: "command", command: one });
      nodes.split();
    };
    nodes.events.push({ when: "after", matches: isCommand("create"), happen });
    expect((await fork(otherLow, source)).status).toBe(200);
  });

  test("is refused if its name was used in the other half, or if its source is missing", async () => {
    await api.send("DELETE", `/v1/logs/${low}`);
    nodes.split();
    expect(await fork(low, high)).toMatchObject(problem(409, "name-taken"));
    expect((await fork(otherLow, otherHigh)).json.type).toBe("/problems/source-not-found");
  });
});

describe("a fork in a third group, whose alias only a new group has,", () => {
  const heirs = ["main~4/1", "main~4/2", "main~4/3"];
  const giveUp = () =>
    nodes.isolate().send("DELETE", "/v1/clusters/main/groups/0/splits/4?accept_data_loss=true");

  beforeEach(async () => {
    nodes.split();
    nodes.beginSplit();
    nodes.down.add("main~4/3");
    expect((await fork(middle, high)).status).toBe(201);
    await api.appendRecords(middle, { data: "own" });
    for (const node of heirs) nodes.fleet.wipe(node);
    nodes.down.clear();
    nodes.fleet.until(() => nodes.stepAt("main/1") === "in-doubt");
  });

  test("is found again after that group is given up", async () => {
    expect((await giveUp()).status).toBe(204);
    expect(await dataOf(middle)).toEqual([high, "own"]);
  });

  test("keeps its name although a writer asks for it during the search", async () => {
    const happen = () => nodes.isolate().send("PUT", `/v1/logs/${middle}?timeout_ms=200`);
    nodes.events.push({ when: "before", matches: isQuery("logs"), happen });
    expect((await giveUp()).status).toBe(204);
    expect([nodes.events, await dataOf(middle)]).toEqual([[], [high, "own"]]);
  });

  test("keeps its name although a writer asks for it as soon as the slots are back", async () => {
    const happen = async () => {
      nodes.fleet.until(() => nodes.stepAt("main/1") === undefined);
      await nodes.isolate().send("PUT", `/v1/logs/${middle}`);
    };
    nodes.events.push({ when: "after", matches: ({ kind }) => kind === "split", happen });
    expect((await giveUp()).status).toBe(204);
    expect([nodes.events, await dataOf(middle)]).toEqual([[], [high, "own"]]);
  });

  test("is found again although the cancellation waits long for a member", async () => {
    nodes.down.add("main/3");
    expect((await giveUp()).status).toBe(204);
    nodes.down.clear();
    expect(await dataOf(middle)).toEqual([high, "own"]);
  });

  test("keeps the group from being given up while its alias can't be written", async () => {
    const happen = () => nodes.leaderless.add("main");
    nodes.events.push({ when: "before", matches: ({ kind }) => kind === "commands", happen });
    expect(await giveUp()).toMatchObject(problem(503, "no-leader"));
    expect(nodes.asked.filter(({ kind }) => kind === "split")).toEqual([]);
  });
});

test("a restore goes on at an isolate that has missed that a new group was given up", async () => {
  nodes.beginSplit();
  nodes.down.add("main~8/3");
  await api.read(high);
  for (const node of newNodes) nodes.fleet.wipe(node);
  nodes.down.clear();
  nodes.fleet.until(() => nodes.stepAt("main/1") === "in-doubt");
  await nodes.isolate().send("DELETE", "/v1/clusters/main/groups/0/splits/8?accept_data_loss=true");
  expect((await beginRestore(otherHigh)).status).toBe(204);
});

describe("a fork whose alias the survivor of a forced recovery lacks", () => {
  let maker: Harness;

  beforeEach(async () => {
    maker = api;
    nodes.split();
    nodes.split("main~8");
    nodes.fleet.pass(100);
    nodes.down.add("main/3");
    expect((await fork(otherLow, high)).status).toBe(201);
    await api.appendRecords(otherLow, { data: "own" });
    nodes.down.add("main/1").add("main/2").delete("main/3");
    nodes.loseMajority();
    useIsolate();
  });

  test("is found again, even if its source is deleted", async () => {
    await api.read(high);
    expect((await api.send("DELETE", `/v1/logs/${high}`)).status).toBe(204);
    useIsolate();
    expect((await recover()).status).toBe(200);
    expect(await dataOf(otherLow)).toEqual([high, "own"]);
    const aliases = { kind: "documents", name: ALIASES_LOG, prefix: "", after: null, limit: 9 } as const;
    expect(nodes.query("main/3", aliases)).toMatchObject({ result: { documents: [{ key: otherLow }] } });
  });

  test.each([
    ["log", {}],
    ["fork", { fork: { source: upper } }],
  ])(
    "keeps its name although a writer asks for a %s between the recovery and the repair",
    async (_, body) => {
      await maker.send("PUT", `/v1/logs/${upper}`);
      const happen = () => nodes.isolate().sendJson("PUT", `/v1/logs/${otherLow}?timeout_ms=500`, body);
      nodes.events.push({ when: "after", matches: ({ kind }) => kind === "recover", happen });
      expect((await recover()).status).toBe(200);
      expect([nodes.events, await dataOf(otherLow)]).toEqual([[], [high, "own"]]);
    },
  );

  test.each([
    ["makes", (name: string) => put(name)],
    ["restores", (name: string) => beginRestore(name)],
  ])(
    "is deleted, and the next log is found although an isolate that remembers the alias %s it",
    async (_, make) => {
      expect((await maker.send("DELETE", `/v1/logs/${otherLow}`)).status).toBe(204);
      expect((await recover()).status).toBe(200);
      useIsolate(maker);
      expect((await make(otherLow)).status).toBeLessThan(300);
      expect((await nodes.isolate().send("GET", `/v1/logs/${otherLow}`)).status).toBe(200);
    },
  );

  test.each([
    ["reads", () => maker.read(otherLow)],
    ["appends to", () => maker.append(otherLow, body, producer)],
  ])("is deleted, and an isolate that remembers the alias %s the next log of that name", async (_, use) => {
    expect((await maker.send("DELETE", `/v1/logs/${otherLow}`)).status).toBe(204);
    expect((await recover()).status).toBe(200);
    expect((await put(otherLow)).status).toBe(201);
    expect((await use()).status).toBe(200);
  });

  test("is deleted, and an isolate that remembers the alias goes on with a restore of that name", async () => {
    expect((await maker.send("DELETE", `/v1/logs/${otherLow}`)).status).toBe(204);
    expect((await recover()).status).toBe(200);
    expect((await beginRestore(otherLow)).status).toBe(204);
    useIsolate(maker);
    expect((await restore(otherLow, { kind: "skip", to: 5 }, { kind: "skip", to: 7 })).status).toBe(204);
    expect(nodes.query("main/3", { kind: "describe", name: otherLow })).toMatchObject({
      result: { tail: 7 },
    });
  });

  test("is no log that a restore can go on with", async () => {
    expect((await recover()).status).toBe(200);
    useIsolate(maker);
    expect(await restore(otherLow, { kind: "skip", to: 5 })).toMatchObject(problem(404, "log-not-found"));
  });

  test("is found again once its own group is recovered too", async () => {
    nodes.loseMajority("main~c");
    expect((await recover()).status).toBe(200);
    expect(console.error).toHaveBeenCalledWith(expect.stringContaining("forks in main~c"), expect.anything());
    expect(await nodes.isolate().read(otherLow)).toMatchObject(problem(404, "log-not-found"));
    expect((await recover("c")).status).toBe(200);
    expect(await dataOf(otherLow)).toEqual([high, "own"]);
  });

  test("is found again behind more forks than one answer has", async () => {
    const source = { sourceName: high, anchor: null, subOffset: 0, at: null };
    const commands = Array.from({ length: 250 }, (_, at) => createCommand(`a-${at}`, { fork: source }));
    nodes.fleet.ask("main~c/1", { kind: "commands", commands, slot: slotOf(high) });
    expect((await recover()).status).toBe(200);
    expect(await dataOf(otherLow)).toEqual([high, "own"]);
    expect(await dataOf(namesIn(0, "a-")[0] ?? "")).toEqual([high]);
  });
});

describe("if the survivor of the old group knows only the plan, a recovery", () => {
  beforeEach(async () => {
    nodes.beginSplit();
    nodes.down.add("main/3");
    nodes.fleet.until(() => newNodes.every((node) => isBorn(nodes.fleet, node)));
    expect((await fork(otherLow, high)).status).toBe(201);
    await api.appendRecords(otherLow, { data: "own" });
    nodes.fleet.pass(20);
    nodes.down.add("main/1").add("main/2").delete("main/3");
    useIsolate();
  });

  test("finds the forks in the new group", async () => {
    nodes.loseMajority();
    expect((await recover()).status).toBe(200);
    nodes.fleet.until(() => nodes.stepAt("main/3") === undefined);
    expect(await dataOf(otherLow)).toEqual([high, "own"]);
  });

  test("finds them although a removed node still reports an older split", async () => {
    nodes.loseMajority();
    const status = nodes.status.bind(nodes);
    const survivor = nodes.fleet.node("main/3").status() as Status & { split: SplitStatus };
    const { identity, split } = survivor;
    const removed = { ...survivor, identity: { ...identity, id: 1 }, split: { ...split, at: 0xc000 } };
    nodes.status = async (to) => (to.cluster === "main" && to.id === 1 ? removed : status(to));
    expect((await recover()).status).toBe(200);
    nodes.fleet.until(() => nodes.stepAt("main/3") === undefined);
    expect(await dataOf(otherLow)).toEqual([high, "own"]);
  });

  test("finds the new group, whose own survivor has started again and knows of no commit", async () => {
    nodes.fleet.restart("main~8/3");
    for (const group of ["main~8", "main"]) nodes.loseMajority(group);
    expect((await recover()).status).toBe(200);
    expect(nodes.stepAt("main/3")).toBe("in-doubt");
    useIsolate();
    expect((await recover("8")).json).toMatchObject({ configuration: { voters: [3] } });
    nodes.fleet.until(() => nodes.stepAt("main/3") === undefined);
    expect(await dataOf(otherLow)).toEqual([high, "own"]);
  });
});

/** The first group splits, and only node 3 survives. It knows the plan, but not what `missed` has done before the step `split`. */
async function recoverWithout(missed: () => Promise<void>): Promise<void> {
  for (const node of newNodes) nodes.down.add(node);
  nodes.fleet.ask("main/1", { kind: "split" });
  nodes.fleet.pass(200);
  nodes.down.add("main/3");
  await missed();
  nodes.down.clear();
  nodes.fleet.passes = (from, to) => from !== "main/3" && to !== "main/3";
  nodes.fleet.until(() => nodes.stepAt("main/1") === "clearing");
  nodes.fleet.passes = (from, to) => !nodes.down.has(from) && !nodes.down.has(to);
  nodes.loseMajority();
  await recover();
  nodes.fleet.until(() => nodes.stepAt("main/3") === undefined);
}

describe("a name that gets its next log between the plan and the step `split`", () => {
  const remove = (name: string) => api.send("DELETE", `/v1/logs/${name}`);
  /** How many of the two groups have a log of this name, as a session finds it. */
  const holdersOf = (name: string): number =>
    Object.entries({ "main/3": 0, "main~8/1": 0x8000 }).filter(([node, slot]) => {
      const answer = nodes.fleet.ask(node, { ...described(name), slot });
      return answer.kind === "result" && answer.result.kind === "description";
    }).length;

  test("is refused for a fork in the other half, whose records a recovery of the old group would hide", async () => {
    await recoverWithout(async () => {
      await remove(low);
      expect(await fork(low, high)).toMatchObject(problem(409, "name-taken"));
      await remove(high);
      await put(otherHigh);
      expect((await fork(high, otherHigh)).status).toBe(201);
    });
    expect([holdersOf(low), holdersOf(high)]).toEqual([1, 1]);
  });

  test.each([
    ["made", (name: string) => put(name)],
    ["restored", (name: string) => beginRestore(name)],
  ])(
    "stays in its half if it is %s, so that no recovery leaves a log of it in each group",
    async (_, make) => {
      await fork(otherHigh, low);
      await recoverWithout(async () => {
        await remove(otherHigh);
        expect((await make(otherHigh)).status).toBeLessThan(300);
      });
      expect(await dataOf(otherHigh)).toEqual([low]);
      expect(holdersOf(otherHigh)).toBe(1);
    },
  );
});

test("a name whose first log a recovery has lost leads in a circle once a fork in the new group asks for it", async () => {
  await recoverWithout(async () => expect((await put(otherLow)).status).toBe(201));
  expect(await fork(otherLow, high)).toMatchObject(problem(409, "name-taken"));
  expect(await api.read(otherLow)).toMatchObject(problem(404, "log-not-found"));
  expect(await api.appendRecords(otherLow, { data: "x" })).toMatchObject(problem(404, "log-not-found"));
  expect(await put(otherLow)).toMatchObject(problem(409, "name-taken"));
  expect(await beginRestore(otherLow)).toMatchObject(problem(409, "name-taken"));
});
