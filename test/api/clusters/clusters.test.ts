import { beforeEach, describe, expect, test, vi } from "vitest";
import { newestFormat } from "../../../src/raft/format.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { regionsWithin } from "../../../src/routing/regions.ts";
import { ELECTION_TIMEOUT_MS } from "../../../src/transport/time.ts";
import { TransportError } from "../../../src/transport/transport-error.ts";
import { namesIn } from "../../routing/fleet-nodes.ts";
import { withDeliverers } from "../../streams/subscriptions/deliverers.ts";
import { Harness, problem } from "../harness.ts";

let api: Harness;
beforeEach(() => {
  api = new Harness();
});

const put = (name: string, regions?: readonly string[]) =>
  regions === undefined
    ? api.send("PUT", `/v1/clusters/${name}`)
    : api.send("PUT", `/v1/clusters/${name}`, {
        body: JSON.stringify({ regions }),
        headers: { "Content-Type": "application/json" },
      });

const of = (name: string) => [...api.nodes.touched].filter(([node]) => node.startsWith(`${name}/`));

describe("bootstrap", () => {
  test("makes every node a member, in its region", async () => {
    const regions = ["weur", "weur", "apac-ne", "me", "afr"];
    expect(await put("one", regions)).toMatchObject({ status: 201, json: { name: "one", regions } });
    expect(of("one")).toEqual(regions.map((region, at) => [`one/${at + 1}`, region]));
    expect((await api.send("GET", "/v1/clusters")).json.clusters).toEqual([
      { name: "main", regions: ["wnam", "enam", "weur"] },
      { name: "one", regions },
    ]);
  });

  test("twice changes nothing, in any isolate", async () => {
    await put("one", ["oc"]);
    for (const isolate of [api, api.sibling()]) {
      const again = await isolate.send("PUT", "/v1/clusters/one");
      expect(again).toMatchObject({ status: 200, json: { regions: ["oc"] } });
    }
    expect((await api.send("GET", "/v1/clusters")).json.clusters).toHaveLength(2);
  });

  test("with other regions is refused", async () => {
    await put("one", ["oc"]);
    const refused = problem(409, "cluster-exists", { regions: ["oc"] });
    expect(await put("one", ["me"])).toMatchObject(refused);
    api = Object.assign(api.sibling());
    expect(await put("one", ["oc", "oc", "oc"])).toMatchObject(refused);
    expect(await put("main", ["oc"])).toMatchObject(problem(409, "cluster-exists"));
    expect(await put("main")).toMatchObject({ status: 200 });
  });

  test("that fails on the way goes on where it stopped", async () => {
    await put("main");
    api.nodes.down.add("one/3");
    const refused = await put("one");
    expect(refused).toMatchObject(problem(503, "cluster-incomplete"));
    expect(refused.headers.get("Retry-After")).toBe("1");
    expect((await api.send("GET", "/v1/clusters")).json.clusters).toHaveLength(1);
    expect(await api.send("GET", "/v1/clusters/one/logs")).toMatchObject(problem(404, "cluster-not-found"));
    api.nodes.down.clear();
    expect(await put("one")).toMatchObject({ status: 201 });
    expect(await api.send("GET", "/v1/clusters/one/logs")).toMatchObject({ status: 200 });
  });

  test("finds no node lost that another caller set up meanwhile", async () => {
    await put("one");
    const status = api.nodes.status.bind(api.nodes);
    const late = vi.spyOn(api.nodes, "status").mockImplementation(status);
    late.mockResolvedValueOnce(null);
    expect((await put("one")).status).toBeOneOf([200, 201]);
    expect(late).toHaveBeenCalledTimes(4);
  });

  test("prepares no node again, because that node may have voted and lost its storage meanwhile", async () => {
    const start = api.nodes.start.bind(api.nodes);
    const some = vi.spyOn(api.nodes, "start").mockImplementation(async (to) => to.id === 3 || start(to));
    await put("main");
    some.mockRestore();
    const prepare = vi.spyOn(api.nodes, "prepare");
    expect(await put("main")).toMatchObject({ status: 201 });
    expect(prepare).not.toHaveBeenCalled();
  });

  test("of a cluster that runs sets no lost node up again", async () => {
    await put("one");
    api.nodes.loseStorage("one/2");
    expect(await put("one")).toMatchObject(problem(503, "node-lost", { nodes: [2] }));
    expect((await api.send("GET", "/v1/clusters/one")).json.members[1]).toMatchObject({ state: "absent" });
  });

  test("that is listed by another isolate first is listed once", async () => {
    await put("main");
    api.nodes.faults.set("main/1", ["lost-after"]);
    const [a, b] = await Promise.all([put("one"), api.sibling().send("PUT", "/v1/clusters/one")]);
    expect([a.status, b.status].every((status) => status === 200 || status === 201)).toBe(true);
    const { clusters } = (await api.sibling().send("GET", "/v1/clusters")).json;
    expect(clusters.map(({ name }: { name: string }) => name)).toEqual(["main", "one"]);
  });

  test.each([
    "{",
    "[]",
    '{"regions":[]}',
    '{"regions":["oc","oc"]}',
    '{"regions":["mars"]}',
    '{"regions":"oc"}',
    '{"nodes":3}',
  ])("refuses %s", async (body) => {
    const headers = { "Content-Type": "application/json" };
    expect(await api.send("PUT", "/v1/clusters/one", { body, headers })).toMatchObject(
      problem(400, "invalid-body"),
    );
    expect(of("one")).toEqual([]);
  });

  test("refuses other bodies", async () => {
    const text = { body: "regions: oc", headers: { "Content-Type": "text/plain" } };
    expect(await api.send("PUT", "/v1/clusters/one", text)).toMatchObject(
      problem(415, "unsupported-media-type"),
    );
    const huge = { body: "x".repeat(4_097), headers: { "Content-Type": "application/json" } };
    expect(await api.send("PUT", "/v1/clusters/one", huge)).toMatchObject(problem(413, "too-large"));
  });

  test.each(["_one", "One", "-one", "a_b", "x".repeat(64), "a%2Fb", "%00"])(
    "refuses the name %s",
    async (name) => {
      expect(await put(name)).toMatchObject(problem(400, "invalid-request"));
    },
  );
});

describe("a name that is in no catalogue", () => {
  test.each([
    ["GET", ""],
    ["GET", "/logs"],
    ["PUT", "/logs/a"],
    ["GET", "/logs/a/records"],
    ["POST", "/logs/a/records"],
  ])("%s …%s is refused, and none of its objects is touched", async (method, path) => {
    const init = method === "POST" ? { body: "x" } : {};
    const refused = await api.send(method, `/v1/clusters/stranger${path}`, init);
    expect(refused).toMatchObject(problem(404, "cluster-not-found"));
    expect(of("stranger")).toEqual([]);
  });

  test("is found once another isolate has made it", async () => {
    const other = api.sibling();
    expect((await other.send("GET", "/v1/clusters/one/logs")).status).toBe(404);
    await put("one");
    expect((await other.send("GET", "/v1/clusters/one/logs")).status).toBe(200);
  });
});

describe("main", () => {
  test("is made on first use", async () => {
    expect(await api.send("GET", "/v1/clusters/main")).toMatchObject(problem(404, "cluster-not-found"));
    expect(await api.send("PUT", "/v1/logs/a")).toMatchObject({ status: 201 });
    expect(of("main")).toEqual([
      ["main/1", "wnam"],
      ["main/2", "enam"],
      ["main/3", "weur"],
    ]);
    expect((await api.send("GET", "/v1/clusters/main")).status).toBe(200);
  });

  test("half made is made whole", async () => {
    api.nodes.down.add("main/3");
    const half = await api.send("PUT", "/v1/logs/a?timeout_ms=500");
    expect(half.status).toBe(503);
    api.nodes.down.clear();
    expect(await api.send("PUT", "/v1/logs/a")).toMatchObject({ status: 201 });
  });

  test("serves on with a node that lost its storage, and does not set it up again", async () => {
    await api.send("PUT", "/v1/logs/a");
    api.nodes.loseStorage("main/3");
    const place = { latitude: "50", longitude: "4" };
    expect(await api.send("GET", "/v1/logs/a", { cf: place })).toMatchObject({ status: 200 });
    // Not what its leader still believes of its log.
    expect((await api.send("GET", "/v1/clusters/main")).json.members[2]).toEqual({
      ...{ id: 3, region: expect.any(String), part: "voter", state: "absent" },
    });
  });

  test.each(["", "mars", "oc,oc", "oc,oc,oc,oc,oc,oc,oc,oc,oc"])(
    "is not made of the regions %j",
    async (REGIONS) => {
      api = new Harness({ LOCAL: "on", REGIONS });
      expect(await api.send("GET", "/v1/logs")).toMatchObject(problem(500, "misconfigured"));
    },
  );
});

describe("a group whose nodes have all lost their storage", () => {
  const wipe = (group: string): void => {
    for (const id of [1, 2, 3]) api.nodes.loseStorage(`${group}/${id}`);
  };

  test.each([
    ["main", "main", "0"],
    ["main", "main~8", "8"],
    ["one", "one", "0"],
    ["one", "one~8", "8"],
  ])("is not set up again in %s: %s", async (cluster, group, id) => {
    api = new Harness({ LOCAL: "on", GROUPS: "2" });
    await api.sendJson("PUT", `/v1/clusters/${cluster}`, { groups: 2 });
    wipe(group);
    for (const isolate of [api, api.sibling()]) {
      expect(await isolate.send("GET", `/v1/clusters/${cluster}/logs`)).toMatchObject(
        problem(503, "no-leader"),
      );
      expect(await isolate.send("PUT", `/v1/clusters/${cluster}`)).toMatchObject(
        problem(503, "node-lost", { nodes: [1, 2, 3] }),
      );
    }
    expect((await api.sibling().send("GET", `/v1/clusters/${cluster}?group=${id}`)).json.storage_lost).toBe(
      true,
    );
  });

  test.each(["main", "main~8"])(
    "leaves the other group in service, also after that has replaced a lost node: %s",
    async (lost) => {
      api = new Harness({ LOCAL: "on", GROUPS: "2" });
      const [other, id, [name]] = lost === "main" ? ["main~8", "8", namesIn(3)] : ["main", "0", namesIn(0)];
      await put("main");
      await api.send("PUT", `/v1/logs/${name}`);
      await api.send("DELETE", `/v1/clusters/main/members/1?group=${id}`);
      api.nodes.loseStorage(`${other}/1`);
      wipe(lost);
      expect(await api.sibling().send("GET", `/v1/logs/${name}`)).toMatchObject({ status: 200 });
    },
  );

  test("is not a group that the bootstrap has not come to", async () => {
    api = new Harness({ LOCAL: "on", GROUPS: "2" });
    api.nodes.down.add("main~8/3");
    await put("main");
    api.nodes.down.clear();
    const { groups } = (await api.send("GET", "/v1/clusters/main")).json;
    expect(groups[1].members).toMatchObject(Array(3).fill({ state: "absent" }));
    expect(groups[1]).not.toHaveProperty("storage_lost");
  });

  test("is not a group that has lost one node before the start", async () => {
    const start = vi.spyOn(api.nodes, "start").mockRejectedValue(new TransportError("lost"));
    await put("main");
    start.mockRestore();
    api.nodes.loseStorage("main/3");
    expect(await api.send("PUT", "/v1/logs/a")).toMatchObject({ status: 201 });
  });

  test("is not set up again, and not called new, while its witness is silent", async () => {
    await put("main");
    wipe("main");
    api.nodes.down.add("main/0");
    expect(await api.send("PUT", "/v1/logs/a")).toMatchObject(problem(503, "no-leader"));
    expect(await put("main")).toMatchObject(problem(503, "cluster-incomplete"));
    expect(await api.nodes.status({ cluster: "main", id: 1, region: "" })).toBeNull();
    expect(await api.send("GET", "/v1/clusters/main")).toMatchObject({ status: 200, json: { leader: null } });
  });

  test.each(
    Object.values(regionsWithin).flatMap(([a, b]) => [
      [a, b],
      [b, a],
    ]),
  )("has its witness outside of %s, in the same jurisdiction", async (REGIONS, region) => {
    api = new Harness({ LOCAL: "on", REGIONS });
    const witness = vi.spyOn(api.nodes, "witness");
    await put("main");
    expect(witness.mock.calls.map(([address]) => address.region)).toEqual([region, region]);
  });

  test("is not set up again after its witness was lost, if the members have changed since", async () => {
    await put("main");
    api.nodes.witnessed.clear();
    await api.send("DELETE", "/v1/clusters/main/members/3");
    wipe("main");
    expect(await put("main")).toMatchObject(problem(503, "node-lost"));
  });

  test("has a witness before any node starts", async () => {
    const start = vi.spyOn(api.nodes, "start");
    vi.spyOn(api.nodes, "witness")
      .mockResolvedValueOnce(null)
      .mockRejectedValueOnce(new TransportError("lost"));
    expect(await put("main")).toMatchObject(problem(503, "cluster-incomplete"));
    expect(start).not.toHaveBeenCalled();
    expect(await put("main")).toMatchObject({ status: 201 });
  });

  test("is not one that another caller has set up during the look at its status", async () => {
    await put("main");
    vi.spyOn(api.nodes, "status")
      .mockResolvedValueOnce(null)
      .mockResolvedValueOnce(null)
      .mockResolvedValueOnce(null);
    expect(await api.send("GET", "/v1/clusters/main")).toMatchObject({ status: 200, json: { leader: 1 } });
  });

  test("takes the catalogue with it, but no other cluster", async () => {
    await api.sendJson("PUT", "/v1/clusters/one", { groups: 2 });
    await api.send("PUT", "/v1/clusters/one/logs/a");
    wipe("main");
    api.nodes.loseStorage("one/1");
    api.nodes.leaders.set("one", 2);
    const fresh = api.sibling();
    expect((await fresh.send("GET", "/v1/clusters/one/logs")).json.logs).toMatchObject([{ name: "a" }]);
    expect((await fresh.send("GET", "/v1/clusters/one")).json.groups).toHaveLength(2);
    const lost = problem(503, "no-leader", { detail: expect.stringContaining("lost their storage") });
    expect(await fresh.send("GET", "/v1/clusters/two/logs")).toMatchObject(lost);
    expect(await fresh.send("PUT", "/v1/clusters/two")).toMatchObject(lost);
  });

  test("is not a `main` that only has no leader: then no object of an unknown cluster is touched", async () => {
    await put("main");
    for (const id of [1, 2]) api.nodes.loseStorage(`main/${id}`);
    api.nodes.leaders.set("main", null);
    expect(await api.send("GET", "/v1/clusters/two/logs")).toMatchObject(problem(503, "no-leader"));
    expect(of("two")).toEqual([]);
  });
});

describe("the status of a cluster", () => {
  const member = (id: number, region: string) => ({ id, region, part: "voter", match_index: 1, lag: 0 });

  test("names the subscriptions that have stopped, and not those that only fail", async () => {
    const { harness, deliverers } = withDeliverers({ LOCAL: "on" });
    await harness.send("PUT", "/v1/logs/a");
    deliverers.delays = JSON.stringify({
      waiting: { count: 1, longest: { late: 1 } },
      failing: { count: 1, longest: { broken: 2 } },
      stopped: { count: 2, longest: { mailer: 3, billing: 4 } },
    });
    const { json } = await harness.send("GET", "/v1/clusters/main");
    expect(json.stopped_subscriptions).toEqual(["mailer", "billing"]);
  });

  test("is that of its members, as they and their leader say", async () => {
    await api.send("PUT", "/v1/logs/a");
    api.nodes.leaders.set("main", 2);
    api.nodes.down.add("main/3");
    const { status, json } = await api.send("GET", "/v1/clusters/main");
    expect(status).toBe(200);
    const counters = { alarms: 1, calls: 2, rows: 3 };
    const awake = { corrupt_entries: 0, format: newestFormat, asleep: false, counters };
    const load = { requests: 1, waiting_readers: 2, queued_bytes: 3, uncommitted_bytes: 4 };
    const indexes = { commit_index: 1, last_index: 1, last_term: 1, snapshot_index: 0 };
    const started = { state: "started", term: 1, clock: api.nodes.clock, ...indexes, ...awake, ...load };
    const follows = { silent_ms: 5, mode: "replicate", append_share: 0 };
    expect(json).toEqual({
      ...{ name: "main", leader: 2, term: 1, commit_index: 1, asleep: false },
      ...{
        storage_full: false,
        stopped_subscriptions: [],
        follows_writers: true,
        last_transfer: { to: 2, cause: "request", at: api.nodes.clock },
      },
      configuration: {
        ...{ index: 0, state: "stable", fault_tolerance: 1 },
        ...{ voters: [1, 2, 3], outgoing: [], learners: [], leaving: [] },
      },
      members: [
        { ...member(1, "wnam"), ...started, role: "follower", ...follows },
        { ...member(2, "enam"), ...started, role: "leader", silent_ms: null, mode: null, append_share: 1 },
        { ...member(3, "weur"), state: "unreachable", error: "down", ...follows },
      ],
    });
  });

  test("has no lag for a member whose log the leader does not know", async () => {
    await api.send("PUT", "/v1/logs/a");
    const status = api.nodes.status.bind(api.nodes);
    api.nodes.status = async (address) => {
      const told = await status(address);
      const unknown = { matchIndex: toIndex(0), lag: 1, mode: "probe" } as const;
      return (
        told && { ...told, peers: told.peers.map((peer) => (peer.id === 3 ? { ...peer, ...unknown } : peer)) }
      );
    };
    const { json } = await api.send("GET", "/v1/clusters/main");
    expect(json.members.map(({ lag }: { lag?: number }) => lag)).toEqual([0, 0, undefined]);
  });

  test("wakes a follower if the leader has died in the cluster's sleep, and only then", async () => {
    await api.send("PUT", "/v1/logs/a");
    api.nodes.leaders.set("main", 1);
    api.nodes.asleep.add("main/1").add("main/2").add("main/3");
    const woken = async (path: string) => {
      api.nodes.asked.length = 0;
      await api.send("GET", path);
      return api.nodes.asked.filter(({ request }) => request.kind === "read-index").map(({ node }) => node);
    };
    expect(await woken("/v1/clusters/main")).toEqual([]);
    api.nodes.down.add("main/1");
    expect(await woken("/v1/clusters/main")).toEqual([2]);
    expect(await woken("/metrics")).toEqual([2]);
    api.nodes.down.add("main/3");
    expect(await woken("/v1/clusters/main")).toEqual([]);
  });

  test("is asleep once all that answer sleep", async () => {
    await api.send("PUT", "/v1/logs/a");
    const asleep = async () => (await api.send("GET", "/v1/clusters/main")).json.asleep;
    api.nodes.asleep.add("main/1").add("main/2");
    expect(await asleep()).toBe(false);
    api.nodes.asleep.add("main/3");
    expect(await asleep()).toBe(true);
    api.nodes.down.add("main/3");
    expect(await asleep()).toBe(true);
  });
});

describe("leadership", () => {
  const move = (body: string) =>
    api.send("POST", "/v1/clusters/main/leader", { body, headers: { "Content-Type": "application/json" } });

  test("goes to the member that is asked for, and appends follow it", async () => {
    await put("main");
    expect(await move('{"node":3}')).toMatchObject({ status: 200, json: { leader: 3, term: 1 } });
    expect((await api.send("GET", "/v1/clusters/main")).json.leader).toBe(3);
  });

  test("stays where the member can't take it", async () => {
    await put("main");
    api.nodes.down.add("main/2");
    expect(await move('{"node":2}')).toMatchObject(problem(503, "transfer-failed"));
    expect((await api.send("GET", "/v1/clusters/main")).json.leader).toBe(1);
  });

  test.each([
    ["", "invalid-body"],
    ["{", "invalid-body"],
    ['{"node":0}', "invalid-body"],
    ['{"node":"2"}', "invalid-body"],
  ])("refuses the body %j", async (body, type) => {
    await put("main");
    expect(await move(body)).toMatchObject(problem(400, type));
  });

  test("is not held up by a third member that hangs", async () => {
    await put("main");
    api.nodes.hanging.add("main/2");
    expect(await move('{"node":3}')).toMatchObject({ status: 200, json: { leader: 3 } });
  });

  test("is asked for a few times only, each time when the leader has given the last one up", async () => {
    await put("main");
    api.nodes.asked.length = 0;
    api.nodes.refusesTransfers = true;
    expect(await move('{"node":2}')).toMatchObject(problem(503, "transfer-failed"));
    expect(api.nodes.asked.map(({ request }) => request.kind)).toEqual(["transfer", "transfer", "transfer"]);
    expect(api.now).toBeCloseTo(3 * Number(ELECTION_TIMEOUT_MS));
  });

  test("says at every place what is wrong with a body", async () => {
    const errors = [
      { in: "body", name: "node", message: expect.stringMatching(/number/) },
      { in: "body", name: "", message: expect.stringMatching(/"x"/) },
    ];
    expect(await move('{"node":"2","x":1}')).toMatchObject(problem(400, "invalid-body", { errors }));
  });

  test("goes to no stranger", async () => {
    await put("main");
    expect(await move('{"node":4}')).toMatchObject(problem(404, "node-not-found"));
  });
});
