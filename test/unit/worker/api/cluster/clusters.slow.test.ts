import { beforeEach, describe, expect, test, vi } from "vitest";
import { ELECTION_TIMEOUT_MS } from "../../../../../src/isolate/time.ts";
import { regionsByJurisdiction } from "../../../../../src/protocol/platform/regions.ts";
import { TransportError } from "../../../../../src/protocol/transport/transport-error.ts";
import { NEWEST_FORMAT } from "../../../../../src/raft/format.ts";
import { toIndex } from "../../../../../src/raft/types.ts";
import { namesIn } from "../../../../support/routing/running-nodes.ts";
import { report } from "../../../../support/worker/api/cluster/four-shards.ts";
import { Harness, newNodes, problem } from "../../../../support/worker/api/harness.ts";

let api: Harness;
beforeEach(() => {
  api = new Harness();
});

const refusedAs = (kind: string) => expect(api.bootstrap()).rejects.toMatchObject({ kind });

const of = (name: string) => [...api.nodes.touched].filter(([node]) => node.startsWith(`${name}/`));

describe("bootstrap", () => {
  test("makes every node a member, in its region", async () => {
    const regions = ["weur", "weur", "apac-ne", "me", "afr"];
    api = new Harness({ TIMBERLINE_LOCAL: "on", TIMBERLINE_REGIONS: regions.join() });
    expect((await api.send("GET", "/v1/logs")).status).toBe(200);
    expect(of("main")).toEqual(regions.map((region, at) => [`main/${at + 1}`, region]));
  });

  test("twice changes nothing, not even with other regions", async () => {
    await api.bootstrap();
    const prepare = vi.spyOn(api.nodes, "prepare");
    await api.bootstrap();
    api = api.deployed({ TIMBERLINE_REGIONS: "oc,oc,oc,oc,oc" });
    await api.bootstrap();
    expect(prepare).not.toHaveBeenCalled();
  });

  test("never sets up a node of a started shard, although it was empty at first, and then was not", async () => {
    await api.bootstrap();
    const status = api.nodes.status.bind(api.nodes);
    let looks = 0;
    vi.spyOn(api.nodes, "status").mockImplementation(async (node) => {
      if (node.id !== 3) return status(node);
      if (++looks === 1) return null;
      return status(node).finally(() => api.cluster.wipe("main/3"));
    });
    await refusedAs("node-lost");
    expect(api.cluster.node("main/3").identity).toBeNull();
  });

  test("finds no node lost that another caller set up meanwhile", async () => {
    await api.bootstrap();
    const status = api.nodes.status.bind(api.nodes);
    const late = vi.spyOn(api.nodes, "status").mockImplementation(status);
    late.mockResolvedValueOnce(null);
    await api.bootstrap();
    expect(late).toHaveBeenCalledTimes(4);
  });

  test("prepares no node again, because that node may have voted and lost its storage meanwhile", async () => {
    const start = api.nodes.start.bind(api.nodes);
    const some = vi.spyOn(api.nodes, "start").mockImplementation(async (to) => to.id === 3 || start(to));
    await api.bootstrap();
    some.mockRestore();
    const prepare = vi.spyOn(api.nodes, "prepare");
    await api.bootstrap();
    expect(prepare).not.toHaveBeenCalled();
    expect((await api.send("GET", "/v1/cluster")).json.members[2]).toMatchObject({ state: "started" });
  });

  test("of a cluster that runs sets no lost node up again", async () => {
    await api.bootstrap();
    api.cluster.wipe("main/2");
    await refusedAs("node-lost");
    expect((await api.send("GET", "/v1/cluster")).json.members[1]).toMatchObject({ state: "absent" });
  });
});

describe("the variable TIMBERLINE_CLUSTER", () => {
  test("names another cluster at once, also in an isolate that knows the shards and logs of the old one", async () => {
    api = new Harness({ TIMBERLINE_LOCAL: "on", TIMBERLINE_SHARDS: "2" });
    const names = [...namesIn(0), ...namesIn(3)];
    for (const name of names) await api.send("PUT", `/v1/logs/${name}`);
    api.nodes.touched.clear();
    const after = api.deployed({ TIMBERLINE_CLUSTER: "main2", TIMBERLINE_SHARDS: "1" });
    expect(await after.send("GET", "/v1/cluster")).toMatchObject(problem(404, "cluster-not-found"));
    for (const name of names) expect((await after.send("PUT", `/v1/logs/${name}`)).status).toBe(201);
    expect((await after.send("GET", "/v1/cluster")).json.name).toBe("main2");
    expect([...api.nodes.touched.keys()]).toEqual(["main2/1", "main2/2", "main2/3"]);
    expect((await api.send("GET", "/v1/logs")).json.logs).toHaveLength(names.length);
  });

  test("names the cluster that no purge erases, and neither one of its shards", async () => {
    const purge = (name: string) => api.sendJson("POST", "/v1/cluster/purge", { name });
    expect(await purge("main")).toMatchObject(problem(409, "conflict"));
    expect(await purge("main~8")).toMatchObject(problem(400, "invalid-body"));
    expect(api.nodes.touched.size).toBe(0);
  });

  test.each(["main~8", "main/1", "_one", "One", "-one", "x".repeat(64)])(
    "can't be %s",
    async (TIMBERLINE_CLUSTER) => {
      expect(await api.deployed({ TIMBERLINE_CLUSTER }).send("GET", "/v1/logs")).toMatchObject(
        problem(500, "misconfigured"),
      );
      expect(api.nodes.touched.size).toBe(0);
    },
  );
});

describe("the cluster", () => {
  test("is made on first use", async () => {
    expect(await api.send("GET", "/v1/cluster")).toMatchObject(problem(404, "cluster-not-found"));
    expect(await api.send("PUT", "/v1/logs/a")).toMatchObject({ status: 201 });
    expect(of("main")).toEqual([
      ["main/1", "wnam"],
      ["main/2", "enam"],
      ["main/3", "weur"],
    ]);
    expect((await api.send("GET", "/v1/cluster")).status).toBe(200);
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
    api.cluster.wipe("main/3");
    const location = { latitude: "50", longitude: "4" };
    expect(await api.send("GET", "/v1/logs/a", { cf: location })).toMatchObject({ status: 200 });
    // Not what its leader still believes of its log.
    expect((await api.send("GET", "/v1/cluster")).json.members[2]).toEqual({
      id: 3,
      region: expect.any(String),
      suffrage: "voter",
      state: "absent",
    });
  });

  test.each(["", "mars", "oc,oc", "oc,oc,oc,oc,oc,oc,oc,oc,oc"])(
    "is not made of the regions %j",
    async (TIMBERLINE_REGIONS) => {
      api = new Harness({ TIMBERLINE_LOCAL: "on", TIMBERLINE_REGIONS });
      expect(await api.send("GET", "/v1/logs")).toMatchObject(problem(500, "misconfigured"));
    },
  );
});

describe("a shard whose nodes have all lost their storage", () => {
  const wipe = (shard: string): void => {
    for (const id of [1, 2, 3]) api.cluster.wipe(`${shard}/${id}`);
  };

  test.each([
    ["main", "0"],
    ["main~8", "8"],
  ])("is not set up again: %s", async (shard, id) => {
    api = new Harness({ TIMBERLINE_LOCAL: "on", TIMBERLINE_SHARDS: "2" });
    await api.send("GET", "/v1/logs");
    wipe(shard);
    for (const isolate of [api, api.sibling()])
      expect(await isolate.send("GET", "/v1/logs")).toMatchObject(problem(503, "no-leader"));
    await refusedAs("node-lost");
    expect((await api.sibling().send("GET", `/v1/cluster?shard=${id}`)).json.storage_lost).toBe(true);
  });

  test.each(["main", "main~8"])(
    "leaves the other shard in service, also after that has replaced a lost node: %s",
    async (lost) => {
      api = new Harness({ TIMBERLINE_LOCAL: "on", TIMBERLINE_SHARDS: "2" });
      const [other, id, [name]] = lost === "main" ? ["main~8", "8", namesIn(3)] : ["main", "0", namesIn(0)];
      await api.bootstrap();
      await api.send("PUT", `/v1/logs/${name}`);
      await api.sendJson("POST", `/v1/cluster/members?shard=${id}`, { remove: [1] });
      api.cluster.wipe(`${other}/1`);
      wipe(lost);
      expect(await api.sibling().send("GET", `/v1/logs/${name}`)).toMatchObject({ status: 200 });
    },
  );

  test("is not a shard that the bootstrap has not come to", async () => {
    api = new Harness({ TIMBERLINE_LOCAL: "on", TIMBERLINE_SHARDS: "2" });
    api.nodes.down.add("main~8/3");
    await refusedAs("cluster-incomplete");
    api.nodes.down.clear();
    const { shards } = (await api.send("GET", "/v1/cluster")).json;
    expect(shards[1].members).toMatchObject(Array(3).fill({ state: "absent" }));
    expect(shards[1]).not.toHaveProperty("storage_lost");
  });

  test("is not a shard that has lost one node before the start", async () => {
    const start = vi.spyOn(api.nodes, "start").mockRejectedValue(new TransportError("lost"));
    await refusedAs("cluster-incomplete");
    start.mockRestore();
    api.cluster.wipe("main/3");
    expect(await api.send("PUT", "/v1/logs/a")).toMatchObject({ status: 201 });
  });

  test("is not set up again, and not called new, while its bootstrap record can't be reached", async () => {
    await api.bootstrap();
    wipe("main");
    api.nodes.down.add("main/0");
    expect(await api.send("PUT", "/v1/logs/a")).toMatchObject(problem(503, "no-leader"));
    await refusedAs("cluster-incomplete");
    expect(await api.nodes.status({ shard: "main", id: 1, region: "" })).toBeNull();
    expect(await api.send("GET", "/v1/cluster")).toMatchObject({ status: 200, json: { leader: null } });
  });

  test.each(
    Object.values(regionsByJurisdiction).flatMap(([a, b]) => [
      [a, b],
      [b, a],
    ]),
  )(
    "has its bootstrap record outside of %s, in the same jurisdiction",
    async (TIMBERLINE_REGIONS, region) => {
      api = new Harness({ TIMBERLINE_LOCAL: "on", TIMBERLINE_REGIONS });
      const bootstrapRecord = vi.spyOn(api.nodes, "bootstrapRecord");
      await api.bootstrap();
      expect(bootstrapRecord.mock.calls.map(([address]) => address.region)).toEqual([region, region]);
    },
  );

  test("is not set up again after its bootstrap record was lost, if the members have changed since", async () => {
    await api.bootstrap();
    api.nodes.bootstrapRecords.clear();
    await api.sendJson("POST", "/v1/cluster/members", { remove: [3] });
    wipe("main");
    await refusedAs("node-lost");
  });

  test("has a bootstrap record before any node starts", async () => {
    const start = vi.spyOn(api.nodes, "start");
    vi.spyOn(api.nodes, "bootstrapRecord")
      .mockResolvedValueOnce(null)
      .mockRejectedValueOnce(new TransportError("lost"));
    await refusedAs("cluster-incomplete");
    expect(start).not.toHaveBeenCalled();
    expect((await api.send("GET", "/v1/logs")).status).toBe(200);
  });

  test("is not one that another caller has set up during the look at its status", async () => {
    await api.bootstrap();
    vi.spyOn(api.nodes, "status")
      .mockResolvedValueOnce(null)
      .mockResolvedValueOnce(null)
      .mockResolvedValueOnce(null);
    expect(await api.send("GET", "/v1/cluster")).toMatchObject({ status: 200, json: { leader: 1 } });
  });
});

describe("the status of a cluster", () => {
  const member = (id: number, region: string) => ({ id, region, suffrage: "voter", match_index: 4, lag: 0 });

  test("is that of its members, as they and their leader say", async () => {
    api = new Harness(undefined, newNodes({ sleepAfterMs: 0 }));
    await api.send("PUT", "/v1/logs/a");
    api.cluster.makeLeader(2);
    const transferredAt = api.cluster.now;
    const nearNode2 = { latitude: "40.7", longitude: "-74" };
    await api.send("POST", "/v1/logs/a/records", { body: "x", cf: nearNode2 });
    api.cluster.pass(api.cluster.options.writers.windowMs + 5);
    api.nodes.down.add("main/3");
    // Distinct numbers show that no two fields are mixed up.
    const counters = { alarms: 1, calls: 2, rows: 3 };
    report(api, "main", { counters, load: { requests: 1, readers: 2, queuedBytes: 3, uncommittedBytes: 4 } });
    const { status, json } = await api.send("GET", "/v1/cluster");
    expect(status).toBe(200);
    const awake = { corrupt_entries: 0, format: NEWEST_FORMAT, asleep: false, counters };
    const load = { requests: 1, waiting_readers: 2, queued_bytes: 3, uncommitted_bytes: 4 };
    const indexes = { commit_index: 4, last_index: 4, last_term: 2, snapshot_index: 0 };
    const started = {
      state: "started",
      cut_off: false,
      received_damage: false,
      recent_elections: 1,
      refused_writes: [],
      term: 2,
      clock: api.cluster.now,
      ...indexes,
      ...awake,
      ...load,
    };
    const follows = { silent_ms: 5, cut_off: false, mode: "replicate", append_share: 0 };
    expect(json).toEqual({
      name: "main",
      comparison: {
        pass: 6,
        fast: false,
        done_bytes: 0,
        last: { pass: 5, ended_at: expect.any(Number), missed: [] },
      },
      verdicts: [
        {
          kind: "node-down",
          level: "warning",
          must_act: false,
          shard: "0",
          nodes: [3],
          text: "Node 3 (weur) can't be reached (down).",
          advice: "If this persists, run `timberline members replace 3`.",
          runbook: "a-member-is-down",
        },
      ],
      leader: 2,
      term: 2,
      commit_index: 4,
      asleep: false,
      storage_full: false,
      rollback: { possible: true, format: 11 },
      follows_writers: true,
      last_transfer: { to: 2, cause: "request", at: transferredAt },
      configuration: {
        index: 0,
        format: 1,
        state: "stable",
        fault_tolerance: 1,
        voters: [1, 2, 3],
        outgoing: [],
        learners: [],
        leaving: [],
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
      const reported = await status(address);
      const unknown = { matchIndex: toIndex(0), lag: 1, mode: "probe" } as const;
      return (
        reported && {
          ...reported,
          peers: reported.peers.map((peer) => (peer.id === 3 ? { ...peer, ...unknown } : peer)),
        }
      );
    };
    const { json } = await api.send("GET", "/v1/cluster");
    expect(json.members.map(({ lag }: { lag?: number }) => lag)).toEqual([0, 0, undefined]);
  });

  test("wakes a follower if the leader has died in the cluster's sleep, and only then", async () => {
    const woken = async (path: string, ...dead: number[]) => {
      api = new Harness();
      await api.send("PUT", "/v1/logs/a");
      api.cluster.untilAsleep();
      for (const id of dead) api.cluster.stop(id);
      api.nodes.asked.length = 0;
      await api.send("GET", path);
      return api.nodes.asked.filter(({ request }) => request.kind === "read-index").map(({ node }) => node);
    };
    expect(await woken("/v1/cluster")).toEqual([]);
    expect(await woken("/v1/cluster", 1)).toEqual([2]);
    expect(await woken("/metrics", 1)).toEqual([2]);
    expect(await woken("/v1/cluster", 1, 3)).toEqual([]);
  });

  test("is asleep once all that answer sleep", async () => {
    await api.send("PUT", "/v1/logs/a");
    const asleep = async () => (await api.send("GET", "/v1/cluster")).json.asleep;
    api.cluster.until(() => api.cluster.machines.filter(({ status }) => status?.asleep).length === 2);
    expect(await asleep()).toBe(false);
    api.cluster.untilAsleep();
    expect(await asleep()).toBe(true);
    api.nodes.down.add("main/3");
    expect(await asleep()).toBe(true);
  });
});

describe("leadership", () => {
  const move = (body: string) =>
    api.send("POST", "/v1/cluster/leader", { body, headers: { "Content-Type": "application/json" } });

  test("goes to the member that is asked for, and appends follow it", async () => {
    await api.bootstrap();
    expect(await move('{"node":3}')).toMatchObject({ status: 200, json: { leader: 3, term: 2 } });
    expect((await api.send("GET", "/v1/cluster")).json.leader).toBe(3);
  });

  test("stays where the member can't take it", async () => {
    await api.bootstrap();
    api.nodes.down.add("main/2");
    expect(await move('{"node":2}')).toMatchObject(problem(503, "unavailable"));
    expect((await api.send("GET", "/v1/cluster")).json.leader).toBe(1);
  });

  test.each([
    ["", "invalid-body"],
    ["{", "invalid-body"],
    ['{"node":0}', "invalid-body"],
    ['{"node":"2"}', "invalid-body"],
  ])("refuses the body %j", async (body, type) => {
    await api.bootstrap();
    expect(await move(body)).toMatchObject(problem(400, type));
  });

  test("is not held up by a third member that hangs", async () => {
    await api.bootstrap();
    api.nodes.hanging.add("main/2");
    expect(await move('{"node":3}')).toMatchObject({ status: 200, json: { leader: 3 } });
  });

  test("is asked for a few times only, each time when the leader has aborted the last one", async () => {
    await api.bootstrap();
    api.nodes.asked.length = 0;
    api.cluster.network.passes = (_from, _to, messages) =>
      messages.every(({ type }) => type !== "TimeoutNow");
    expect(await move('{"node":2}')).toMatchObject(problem(503, "unavailable"));
    expect(api.nodes.asked.map(({ request }) => request.kind)).toEqual(["transfer", "transfer", "transfer"]);
    // The lost RPCs have made the member silent, so the second request is refused, and costs one heartbeat.
    expect(api.elapsedMs).toBeCloseTo(2.25 * Number(ELECTION_TIMEOUT_MS));
  });

  test("says at every place what is wrong with a body", async () => {
    const errors = [
      { in: "body", name: "node", message: expect.stringMatching(/number/) },
      { in: "body", name: "", message: expect.stringMatching(/"x"/) },
    ];
    expect(await move('{"node":"2","x":1}')).toMatchObject(problem(400, "invalid-body", { errors }));
  });

  test("goes to no non-member", async () => {
    await api.bootstrap();
    expect(await move('{"node":4}')).toMatchObject(problem(404, "not-found"));
  });
});
