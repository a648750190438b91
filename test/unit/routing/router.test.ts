import { beforeEach, describe, expect, test } from "vitest";
import type { CallFault } from "../../simulation/scripted/nodes.ts";
import { Harness, problem, withLog } from "../../support/worker/api/harness.ts";

const producer = { "Producer-Id": "p", "Producer-Epoch": "0", "Producer-Seq": "0" };
const body = '{"records":[{"data":"x"}]}';

let api: Harness;
beforeEach(async () => {
  api = await withLog();
  // This shows the isolate who leads, and its commit index.
  await api.append("other", body);
  api.nodes.asked.length = 0;
  api.nodes.probed.length = 0;
});

const route = () =>
  api.nodes.asked.map(({ node, options }) => (options.mayForward ? `${node}` : `direct ${node}`));
const tail = async () => (await api.read("a")).json.tail;
const fail = (node: number, ...faults: CallFault[]) => api.nodes.faults.set(`main/${node}`, faults);

describe("an append goes", () => {
  test("to the last known leader", async () => {
    api.cluster.makeLeader(3);
    await api.append("a", body);
    await api.append("a", body);
    expect(route()).toEqual(["direct 1", "direct 3", "direct 3"]);
    expect(api.slept).toEqual([]);
  });

  test.each<CallFault>(["not-leader", "superseded", "timeout", "upgrade-in-progress"])(
    "on to another node, as it did not happen: %s",
    async (fault) => {
      fail(1, fault);
      fail(2, fault);
      expect(await api.append("a", body)).toMatchObject({ status: 200 });
      expect(await tail()).toBe(1);
    },
  );

  test("once more to the same nodes, when an election is over", async () => {
    api.nodes.leaderless.add("main");
    api.onNextSleep(() => {
      api.nodes.leaderless.clear();
      api.cluster.makeLeader(2);
    });
    expect(await api.append("a", body)).toMatchObject({ status: 200 });
    expect(api.slept).toHaveLength(1);
  });

  test.each<CallFault>(["lost-after", "lost-before", "outcome-unknown"])(
    "on once it may have happened, and is stored once: %s",
    async (fault) => {
      fail(1, fault);
      expect(await api.append("a", body)).toMatchObject({
        status: 200,
        json: { start: 0, duplicate: false },
      });
      expect(await tail()).toBe(1);
    },
  );

  test.each<CallFault>(["lost-after", "lost-before", "outcome-unknown"])(
    "on, with a producer, even so: %s",
    async (fault) => {
      fail(1, fault);
      const { status, json } = await api.append("a", body, producer);
      expect([status, json.start, json.end]).toEqual([200, 0, 1]);
      expect(json.duplicate).toBe(fault === "lost-after");
      expect(await tail()).toBe(1);
    },
  );

  test("on, with a producer, but that a newer epoch refuses it says nothing of the lost attempt", async () => {
    await api.append("a", body, { ...producer, "Producer-Epoch": "1" });
    expect(await api.append("a", body, producer)).toMatchObject(problem(403, "stale-producer-epoch"));
    fail(1, "lost-before");
    const unknown = await api.append("a", body, producer);
    expect(unknown).toMatchObject(problem(503, "outcome-unknown"));
    expect(unknown.headers.get("Retry-After")).toBeNull();
  });

  test("without delay to the leader that a node names, and slowly in a circle", async () => {
    fail(1, "not-leader", "not-leader", "not-leader");
    fail(2, "not-leader", "not-leader", "not-leader");
    api.cluster.makeLeader(2);
    expect(await api.append("a", body)).toMatchObject({ status: 200 });
    expect(route()[1]).toBe("direct 2");
    expect(api.slept.length).toBe(route().length - 2);
  });

  test("to nodes that find out that the leader is lost", async () => {
    fail(1, "lost-before");
    expect(await api.append("a", body)).toMatchObject({ status: 200 });
    api.nodes.asked.length = 0;
    await api.append("a", body);
    expect(api.nodes.probed).toMatchObject([{ node: 2, request: { suspects: [1] } }]);
    api.cluster.pass(1_000);
    await api.append("a", body);
    await api.append("a", body);
    expect(route()).toEqual(["2", "direct 1", "direct 1"]);
  });

  test("to the lost node only once, while the others serve", async () => {
    api.cluster.makeLeader(3);
    api.nodes.down.add("main/1");
    for (let count = 1; count <= 4; count += 1)
      expect(await api.append("a", body)).toMatchObject({ status: 200 });
    expect(await tail()).toBe(4);
  });

  test("to no lost node from an isolate that knows no leader", async () => {
    const five = new Harness({ TIMBERLINE_LOCAL: "on", TIMBERLINE_REGIONS: "wnam,enam,weur,eeur,apac" });
    await five.send("PUT", "/v1/logs/a");
    const isolate = five.sibling();
    five.cluster.makeLeader(4);
    for (const node of [1, 2]) five.nodes.down.add(`main/${node}`);
    for (let count = 1; count <= 3; count += 1)
      expect(await isolate.append("a", body)).toMatchObject({ status: 200 });
  });

  test("nowhere when a node has too many requests in flight", async () => {
    fail(1, "too-many-requests");
    const full = await api.append("a", body, producer);
    expect(full).toMatchObject(problem(429, "too-many-requests"));
    expect(full.headers.get("Retry-After")).toBe("1");
    expect(await tail()).toBe(0);
  });

  test("nowhere when the leader is busy", async () => {
    fail(1, "busy");
    const busy = await api.append("a", body, producer);
    expect(busy).toMatchObject(problem(429, "too-many-requests"));
    expect(busy.headers.get("Retry-After")).toBe("1");
    fail(1, "lost-after");
    fail(2, "busy");
    expect(await api.append("a", body, producer)).toMatchObject(problem(503, "outcome-unknown"));
  });

  test("nowhere when the storage is full, and the client need not try again", async () => {
    fail(1, "storage-full");
    const full = await api.append("a", body, producer);
    expect(full).toMatchObject(problem(507, "storage-full"));
    expect(full.headers.get("Retry-After")).toBeNull();
    expect(await tail()).toBe(0);
  });
});

describe("the deadline", () => {
  test("ends the wait for nodes of an older version", async () => {
    for (const node of [1, 2, 3]) fail(node, ...Array<CallFault>(50).fill("upgrade-in-progress"));
    const old = await api.append("a", body, {}, "?timeout_ms=700");
    expect(old).toMatchObject(problem(503, "unavailable", { detail: expect.stringContaining("version") }));
    expect(old.headers.get("Retry-After")).toBe("1");
  });

  test("ends the search for a leader", async () => {
    api.nodes.leaderless.add("main");
    const none = await api.append("a", body, {}, "?timeout_ms=700");
    expect(none).toMatchObject(problem(503, "no-leader"));
    expect(none.headers.get("Retry-After")).toBe("1");
    expect(api.elapsedMs).toBe(700);
    for (const { options } of api.nodes.asked) expect(options.timeoutMs).toBeLessThanOrEqual(700);
    expect(await tailOnceLed()).toBe(0);
  });

  test("is ten seconds unless it is given, and never forgets that it may have happened", async () => {
    fail(2, "lost-after");
    api.cluster.makeLeader(2);
    api.onNextSleep(() => api.nodes.leaderless.add("main"));
    expect(await api.append("a", body, producer)).toMatchObject(problem(503, "outcome-unknown"));
    expect(api.elapsedMs).toBe(10_000);
    expect(await tailOnceLed()).toBe(1);
  });

  test("is shared by attempts that may be repeated", async () => {
    await api.send("DELETE", "/v1/logs/other?timeout_ms=4000");
    await api.append("a", body, producer, "?timeout_ms=4000");
    expect(api.nodes.asked.map(({ options }) => options.timeoutMs)).toEqual([4_000, 2_000]);
  });

  const tailOnceLed = () => {
    api.nodes.leaderless.clear();
    return tail();
  };
});

describe("another command", () => {
  const json = { "Content-Type": "application/json" };
  const post = (verb: string, value: unknown) => ({
    method: "POST",
    path: `/v1/logs/a/${verb}`,
    init: { body: JSON.stringify(value), headers: json },
  });
  const put = (value: unknown, headers: Record<string, string> = {}) => ({
    method: "PUT",
    path: "/v1/logs/a/consumers/c",
    init: { body: JSON.stringify(value), headers: { ...json, ...headers } },
  });
  const lease = { holder: "h", ttl_ms: 1_000 };

  test.each([
    { method: "PUT", path: "/v1/logs/b", init: {} },
    { method: "PUT", path: "/v1/logs/a", init: { body: '{"retention":{"records":1}}', headers: json } },
    post("trim", { before: 0 }),
    { method: "POST", path: "/v1/logs/a/close", init: {} },
    { method: "POST", path: "/v1/logs/a/close", init: { headers: producer } },
    post("fence", { token: "t" }),
    put({ lease }),
  ])("that is the same twice as once is sent again: $method $path $init", async ({ method, path, init }) => {
    for (const fault of ["lost-after", "lost-before"] as const) {
      fail(1, fault);
      const answer = await api.sibling().send(method, path, init);
      expect([answer.status, api.nodes.faults.get("main/1")]).toEqual([200, []]);
    }
  });

  test.each([
    { method: "DELETE", path: "/v1/logs/a", init: {} },
    post("fence", { token: "t", expected: null }),
    put({ position: 0 }),
    put({ position: 0, lease }),
    put({ lease }, { "If-None-Match": "*" }),
  ])("whose refusal would be wrong is not: $method $path $init", async ({ method, path, init }) => {
    for (const fault of ["lost-before", "lost-after"] as const) {
      fail(1, fault);
      api.nodes.asked.length = 0;
      const answer = await api.sibling().send(method, path, init);
      expect(answer).toMatchObject(problem(503, "outcome-unknown"));
      // The second call only wakes a follower, which then finds out whether its leader is lost.
      expect(api.nodes.asked.map(({ request }) => request.kind)).toEqual(["command", "read-index"]);
    }
    const { records } = (await api.send("GET", "/v1/logs/a/records")).json;
    expect(records ?? []).toEqual([]);
  });
});

describe("an append says near which member it entered", () => {
  test.each([
    [{ latitude: "37.77", longitude: "-122.42" }, { near: 1 }],
    [{ latitude: "50.08", longitude: "14.43" }, { near: 3 }],
    [{}, {}],
    [undefined, {}],
  ])("from %j: %j", async (cf, near) => {
    await api.send("POST", "/v1/logs/a/records", {
      body: "x",
      headers: { "Content-Type": "text/plain" },
      cf,
    });
    const [asked] = api.nodes.asked;
    expect({ ...asked?.request, id: undefined, afterIndex: undefined }).toEqual({
      kind: "command",
      beganAt: api.cluster.now,
      command: expect.anything(),
      ...near,
    });
  });
});

describe("a read goes", () => {
  test.each([
    [{ latitude: "37.77", longitude: "-122.42" }, 1],
    [{ latitude: "40.7", longitude: "-74" }, 2],
    [{ latitude: "50.08", longitude: "14.43" }, 3],
    [{ latitude: "-37.8", longitude: "145" }, 1],
    [{ latitude: "x" }, 2],
    [{}, 2],
    [undefined, 2],
  ])("from %j to node %i", async (cf, node) => {
    api.cluster.makeLeader(2);
    await api.append("a", body);
    api.nodes.asked.length = 0;
    await api.send("GET", "/v1/logs/a/records", { cf });
    expect(route()).toEqual([`${node}`]);
  });

  test.each<CallFault>([
    "lost-before",
    "lost-after",
    "not-leader",
    "timeout",
    "outcome-unknown",
    "unreadable",
    "busy",
    "too-many-requests",
    "too-many-readers",
    "too-many-calls",
  ])("on to another node after %s", async (fault) => {
    fail(1, fault);
    expect(await api.read("a")).toMatchObject({ status: 200 });
    expect(route()).toEqual(["1", "2"]);
  });

  test.each<CallFault>(["busy", "too-many-requests", "too-many-readers"])(
    "nowhere once all nodes have enough to do: %s",
    async (fault) => {
      for (const node of [1, 2, 3]) fail(node, ...Array<CallFault>(20).fill(fault));
      const full = await api.read("a");
      expect(full).toMatchObject(problem(429, "too-many-requests"));
      expect(full.headers.get("Retry-After")).toBe("1");
      expect(route()).toEqual(["1", "2", "3"]);
    },
  );

  test("to a node that did not answer only after a probe, for which no read waits", async () => {
    api.cluster.makeLeader(2);
    api.nodes.down.add("main/1");
    for (let count = 1; count <= 3; count += 1) expect(await api.read("a")).toMatchObject({ status: 200 });
    api.nodes.down.clear();
    api.cluster.pass(1_000);
    await Promise.all([api.read("a"), api.read("a")]);
    expect(api.nodes.probed).toMatchObject([{ node: 1 }]);
    await api.read("a");
    expect(route()).toEqual(["2", "2", "2", "2", "2", "1"]);
  });

  test("without doubts about the leader, once an election is over", async () => {
    for (const node of [1, 2, 3]) fail(node, "not-leader");
    await api.read("a");
    await api.read("a");
    expect(api.nodes.asked.map(({ request }) => request.suspects).slice(-2)).toEqual([[2, 3], undefined]);
  });

  test("nowhere once all copies are damaged", async () => {
    for (const node of [1, 2, 3]) fail(node, ...Array<CallFault>(20).fill("unreadable"));
    expect(await api.read("a", "?timeout_ms=400")).toMatchObject(problem(503, "unreadable"));
  });

  test("to each node once while the archive is down", async () => {
    for (const node of [1, 2, 3]) fail(node, "archive-unavailable");
    expect(await api.read("a")).toMatchObject(
      problem(503, "unavailable", { detail: expect.stringContaining("archive") }),
    );
    expect(route()).toEqual(["1", "2", "3"]);
  });

  test("to no node for ever", async () => {
    for (const node of [1, 2, 3]) api.nodes.down.add(`main/${node}`);
    expect(await api.read("a", "?timeout_ms=400")).toMatchObject(problem(503, "no-leader"));
    expect(api.elapsedMs).toBe(400);
  });
});
