import { beforeEach, describe, expect, test, vi } from "vitest";
import { createApi } from "../../src/routing/visit.ts";
import { GroupReader } from "../../src/streams/subscriptions/group-reader.ts";
import { backingOf } from "../../src/streams/subscriptions/store.ts";
import { StreamLookup } from "../../src/streams/subscriptions/stream-lookup.ts";
import { TransportError } from "../../src/transport/transport-error.ts";
import { type Harness, problem } from "../api/harness.ts";
import { damage, grow, newNodes } from "../node/splitting.ts";
import { FleetNodes, isCommand, isQuery } from "./fleet-nodes.ts";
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
  otherLow,
  producer,
  recover,
  useIsolate,
} from "./split-scene.ts";

/** The first group splits, and another request of the same isolate learns of it. */
async function splitInSight(): Promise<void> {
  nodes.split();
  await api.read(low);
}

beforeEach(beginScene);

describe("a request that meets a split", () => {
  test("finds its log and a fork of it through a chain of groups", async () => {
    await fork(otherLow, high);
    nodes.split();
    nodes.split("main~8");
    expect((await api.appendRecords(otherLow, { data: "own" })).status).toBe(200);
    expect([await dataOf(high), await dataOf(otherLow)]).toEqual([[high], [high, "own"]]);
  });

  test("lists each log once", async () => {
    nodes.events.push({ when: "after", matches: isQuery("logs"), happen: splitInSight });
    const names = [low, high].sort().map((name) => ({ name }));
    for (const isolate of [api, nodes.isolate()])
      expect((await isolate.send("GET", "/v1/logs")).json.logs).toMatchObject(names);
  });

  describe("after its answer was lost", () => {
    beforeEach(() => {
      const happen = (): void => {
        nodes.split();
        throw new TransportError("lost");
      };
      nodes.events.push({ when: "after", matches: isCommand("append"), happen });
    });

    test("learns from the new group that its batch is stored", async () => {
      expect(await api.append(high, body, producer)).toMatchObject({ json: { duplicate: true, start: 1 } });
      expect(await dataOf(high)).toEqual([high, "once"]);
    });

    test("is not sent again without a producer", async () => {
      expect((await api.append(high, body)).json.type).toBe("/problems/outcome-unknown");
      expect(await dataOf(high)).toEqual([high, "once"]);
    });

    test("is not told that nothing happened if the new group has no leader", async () => {
      nodes.leaderless.add("main~8");
      expect((await api.append(high, body, producer)).json.type).toBe("/problems/outcome-unknown");
    });
  });
});

test("after a split, the leader of each group follows its own writers", async () => {
  nodes.split();
  const writers = [
    [low, { latitude: "39", longitude: "-77.5" }],
    [high, { latitude: "50.1", longitude: "4.4" }],
  ] as const;
  const leaders = async () =>
    (await api.send("GET", "/v1/clusters/main")).json.groups.map(({ leader }: { leader: number }) => leader);
  expect(await leaders()).toEqual([1, 1]);
  for (let ms = 0; ms < 8_000; ms += 100) {
    for (const [log, cf] of writers) await api.send("POST", `/v1/logs/${log}/records`, { body: "x", cf });
    nodes.fleet.pass(100);
  }
  expect(await leaders()).toEqual([2, 3]);
});

describe("while a split is in doubt, and the Worker knows only one group", () => {
  beforeEach(async () => {
    await fork(otherLow, high);
    nodes.beginSplit();
    for (const node of ["main/3", ...newNodes]) nodes.down.add(node);
    nodes.fleet.pass(100);
    nodes.down.add("main/1").add("main/2").delete("main/3");
    nodes.loseMajority();
    useIsolate();
    await recover();
    expect(nodes.stepAt("main/3")).toBe("in-doubt");
  });

  test("the forks of a closed log wait, and its source is not called missing", async () => {
    expect(await api.read(otherLow)).toMatchObject(problem(503, "no-leader"));
    expect(await fork(middle, high)).toMatchObject(problem(503, "no-leader"));
    expect((await api.appendRecords(low, { data: "x" })).status).toBe(200);
  });

  test("no limits are accepted, because the new group would never get them", async () => {
    const limited = await api.sendJson("PUT", "/v1/clusters/main/tenants/log-/limits", { logs: 1 });
    expect(limited).toMatchObject(problem(503, "no-leader"));
  });
});

describe("if a new group is given up between two steps", () => {
  function loseNewGroup(): void {
    nodes.beginSplit();
    for (const node of newNodes) nodes.fleet.wipe(node);
    nodes.fleet.until(() => nodes.stepAt("main/1") === "in-doubt");
  }

  function giveUp(): void {
    nodes.fleet.ask("main/1", { kind: "split", cancel: { at: 0x8000, acceptsLoss: true } });
    nodes.fleet.pass(500);
  }

  test("a list has all logs", async () => {
    for (let at = 0; at < 260; at += 1) await api.send("PUT", `/v1/logs/more-${at}`);
    loseNewGroup();
    nodes.events.push({ when: "after", matches: isQuery("logs"), happen: giveUp });
    expect((await nodes.isolate().send("GET", "/v1/logs?limit=1000")).json.logs).toHaveLength(262);
  });

  test("the subscriptions take no stream for deleted", async () => {
    const { world } = nodes;
    const begin = () =>
      ({ env: {}, nodes, deadline: world.now() + 3_000, beganAt: null, place: null }) as never;
    const backing = backingOf(createApi(world), "main", begin);
    const look = () => backing.query({ kind: "ends", names: [] });
    await look();
    loseNewGroup();
    const happen = () => {
      giveUp();
      return look();
    };
    nodes.events.push({ when: "before", matches: (_, group) => group === "main~8", happen });
    const lookup = new StreamLookup(new GroupReader(backing), { charge() {} } as never, {} as never);
    expect([...(await lookup.ends("", [low, high])).keys()]).toEqual([low, high]);
  });
});

test("the status calls a new node absent once it has given up, because waiting for it does not help", async () => {
  nodes.beginSplit();
  nodes.down.add("main~8/2").add("main~8/3");
  nodes.fleet.pass(500);
  nodes.loseMajority();
  await recover();
  nodes.down.clear();
  nodes.fleet.pass(3_000);
  const { json } = await api.send("GET", "/v1/clusters/main?group=8");
  expect(json.members).toMatchObject(["started", "absent", "absent"].map((state) => ({ state })));
});

describe("after a committed split is cancelled", () => {
  let stale: Harness;

  beforeEach(async () => {
    nodes.beginSplit();
    for (const node of newNodes) nodes.down.add(node);
    nodes.fleet.pass(500);
    stale = nodes.isolate();
    await stale.read(low);
    nodes.loseMajority();
    await recover();
    nodes.fleet.ask("main/3", { kind: "split", cancel: { at: 0x8000, acceptsLoss: true } });
  });

  test("an isolate that still asks the new group finds back with its next request", async () => {
    expect(await stale.read(high)).toMatchObject(problem(503, "no-leader"));
    expect((await stale.read(high)).status).toBe(200);
  });

  test("an isolate that only appends finds back too", async () => {
    expect(await stale.appendRecords(high, { data: "x" })).toMatchObject({
      json: { type: "/problems/outcome-unknown" },
    });
    expect((await stale.appendRecords(high, { data: "x" })).status).toBe(200);
  });

  test("a node that still says `moved` is passed over", async () => {
    await api.read(low);
    const answer = nodes.query("main/2", { kind: "describe", name: high });
    expect(answer).toMatchObject({ reason: "moved" });
    const reply = { answer, members: null, groups: undefined };
    vi.spyOn(nodes, "ask").mockResolvedValueOnce(reply);
    expect((await api.read(high)).status).toBe(200);
  });

  test("a list from a node that has not heard of that is passed over", async () => {
    await api.read(low);
    const result = { kind: "logs", logs: [], next: null } as const;
    const { cuts } = nodes.query("main/2", { kind: "describe", name: high });
    const answer = { kind: "result", result, index: 1, cuts } as never;
    vi.spyOn(nodes, "ask").mockResolvedValueOnce({ answer, members: null });
    expect((await api.send("GET", "/v1/logs")).json.logs).toHaveLength(2);
  });

  test("a node that knows of its removal sends no new isolate to the new group", async () => {
    nodes.down.delete("main/1");
    nodes.fleet.ask("main/1", { kind: "read-index" });
    nodes.fleet.pass(5_000);
    expect((await nodes.isolate().read(high)).status).toBe(200);
  });
});

describe("a cancellation that a forced recovery has lost, and that the lost nodes still report,", () => {
  beforeEach(async () => {
    for (const node of ["main/3", ...newNodes]) nodes.down.add(node);
    nodes.fleet.ask("main/1", { kind: "split" });
    nodes.fleet.ask("main/1", { kind: "split", cancel: { at: 0x8000, acceptsLoss: false } });
    await api.read(low);
    nodes.down.clear();
    nodes.loseMajority();
    expect((await recover()).status).toBe(200);
    grow(nodes.fleet, "main/3", [4, 5]);
  });

  test("does not stop the next group of that name", async () => {
    nodes.fleet.ask("main/3", { kind: "split" });
    nodes.fleet.until(() => nodes.stepAt("main/3") === "founding");
    nodes.down.clear();
    nodes.fleet.pass(3_000);
    expect(nodes.query("main~8/1", { kind: "describe", name: high })).toMatchObject({ result: { tail: 1 } });
  });

  test("does not hide that group from an isolate, whenever it hears of the cancellation", async () => {
    nodes.fleet.ask("main/3", { kind: "split" });
    nodes.fleet.pass(3_000);
    const later = nodes.isolate();
    await later.read(high);
    nodes.down.clear();
    for (const isolate of [api, later, nodes.isolate()]) {
      await isolate.send("GET", "/v1/clusters/main");
      expect((await isolate.read(high)).json.records).toMatchObject([{ data: high }]);
    }
  });
});

test("a forced recovery at a node with a damaged step says that nothing happened", async () => {
  nodes.split();
  nodes.loseMajority();
  nodes.fleet.passes = () => false;
  damage(nodes.fleet, "main/3", "planned");
  useIsolate();
  expect(await recover()).toMatchObject(problem(503, "unreadable"));
  expect(nodes.fleet.node("main/3").configuration?.forced).toBeNull();
});

describe("a forced recovery at a node that was removed", () => {
  const recoverThird = (isolate: Harness, more = {}) => {
    const body = { lost: [1, 2], accept_data_loss: true, ...more };
    return isolate.sendJson("POST", "/v1/clusters/main/members/3/recover", body);
  };
  const anyway = { accept_unknown_splits: true };

  function removeThird(): void {
    const change = { add: [], remove: [3], expectedIndex: null };
    expect(nodes.fleet.ask("main/1", { kind: "members", change })).toMatchObject({ kind: "members" });
    nodes.fleet.pass(100);
  }

  /** Node 3 is back, and has heard no leader for long. */
  function loseOthers(): void {
    nodes.down.delete("main/3");
    nodes.loseMajority();
  }

  test("is refused if the Worker knows of a later split, whatever the operator accepts", async () => {
    nodes.down.add("main/3");
    removeThird();
    await splitInSight();
    loseOthers();
    const detail = expect.stringContaining("group 8");
    expect(await recoverThird(api, anyway)).toMatchObject(problem(409, "recovery-misses-split", { detail }));
    expect(nodes.fleet.node("main/3").configuration?.forced).toBeNull();
  });

  test.each(["beginSplit", "split"] as const)("is refused if only another node knows: %s", async (step) => {
    removeThird();
    nodes[step]();
    expect(await recoverThird(nodes.isolate(), anyway)).toMatchObject(problem(409, "recovery-misses-split"));
  });

  test("is refused if the other node has only the plan, and the new group is born", async () => {
    removeThird();
    nodes.beginSplit();
    nodes.fleet.pass(500);
    nodes.down.add("main/1");
    const status = nodes.status.bind(nodes);
    const split = { at: 0x8000, regions: ["wnam", "enam"], since: 0, step: "copying", waitsFor: [] } as const;
    vi.spyOn(nodes, "status").mockImplementation(async (to) => {
      const found = await status(to);
      return found && to.cluster === "main" && to.id === 2 ? { ...found, cuts: [], split } : found;
    });
    expect(await recoverThird(nodes.isolate(), anyway)).toMatchObject(problem(409, "recovery-misses-split"));
  });

  test("is refused if only another node knows of the removal", async () => {
    nodes.down.add("main/3");
    removeThird();
    nodes.down.delete("main/3");
    expect(await recoverThird(nodes.isolate())).toMatchObject(problem(409, "recovery-not-member"));
  });

  test.each(["its log", "a member"])("needs the operator's word if %s has told it", async (teller) => {
    if (teller === "a member") nodes.down.add("main/3");
    removeThird();
    nodes.down.delete("main/3");
    nodes.fleet.ask("main/3", { kind: "read-index" });
    nodes.fleet.pass(3_000);
    loseOthers();
    expect(await recoverThird(nodes.isolate())).toMatchObject(problem(409, "recovery-not-member"));
    expect((await recoverThird(nodes.isolate(), anyway)).status).toBe(200);
    expect(await dataOf(low)).toEqual([low]);
  });
});

describe("a tenant", () => {
  const path = "/v1/clusters/main/tenants/log-";
  const limit = (logs: number) => api.sendJson("PUT", `${path}/limits`, { logs });
  const expectLimit = (node: string, logs: number): void =>
    expect(nodes.query(node, { kind: "quotas", tenant: "log-" })).toMatchObject({
      result: { quotas: [{ logs }] },
    });

  test.each(["before", "after"] as const)(
    "gets its limits in a group that splits off just %s they are stored",
    async (when) => {
      nodes.events.push({ when: "before", matches: isCommand("create"), happen: () => nodes.fleet.pass(50) });
      nodes.events.push({ when, matches: isCommand("document"), happen: splitInSight });
      expect((await limit(5)).status).toBe(200);
      for (const node of ["main/1", "main~8/1"]) expectLimit(node, 5);
    },
  );

  test("has each log counted once, although a split comes during the count", async () => {
    const { logs, bytes } = (await api.send("GET", path)).json;
    nodes.events.push({ when: "after", matches: isQuery("usage"), happen: splitInSight });
    expect((await api.send("GET", path)).json).toMatchObject({ logs, bytes, complete: true });
  });

  test("with endless logs is counted in a bounded number of calls, although groups turn up meanwhile", async () => {
    nodes.split();
    nodes.split("main~8");
    const ask = nodes.ask.bind(nodes);
    const endless = { kind: "usage", logs: 1, bytes: 1, rows: 1, next: "log-z" } as const;
    vi.spyOn(nodes, "ask").mockImplementation(async (to, request, asked) => {
      const reply = await ask(to, request, asked);
      return isQuery("usage")(request) ? { ...reply, answer: { ...reply.answer, result: endless } } : reply;
    });
    expect((await nodes.isolate().send("GET", path)).json).toMatchObject({ complete: false });
    expect(nodes.asked.filter(isQuery("usage")).length).toBeLessThanOrEqual(400 + 3);
  });

  test.each([
    ["main~8", "8"],
    ["main", "0"],
  ])("gets back the limits that a forced recovery of %s has lost", async (group, id) => {
    await limit(5);
    nodes.split();
    nodes.fleet.pass(100);
    nodes.down.add(`${group}/3`);
    await limit(7);
    nodes.down.add(`${group}/1`).add(`${group}/2`).delete(`${group}/3`);
    nodes.loseMajority(group);
    nodes.events.push({
      when: "before",
      matches: isQuery("describe"),
      happen: () => expectLimit(`${group}/3`, 5),
    });
    expect((await recover(id)).status).toBe(200);
    expectLimit(`${group}/3`, 7);
  });
});

test("one member of the old group leads a new isolate on, although it has started again and knows no commit", async () => {
  const empty = new FleetNodes();
  empty.split();
  await empty.isolate().send("PUT", `/v1/logs/${high}`);
  empty.loseMajority();
  empty.fleet.restart("main/3");
  expect(empty.fleet.node("main/3").status()?.commitIndex).toBe(0);
  expect((await empty.isolate().read(high)).status).toBe(200);
});
