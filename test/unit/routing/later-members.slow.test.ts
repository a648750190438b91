import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { createApi } from "../../../src/routing/context.ts";
import { shardInRegions } from "../../../src/routing/shard.ts";
import type { Nodes, RequestScope } from "../../../src/routing/world.ts";
import { loseMajority, newIsolate, splitShard } from "../../support/routing/running-nodes.ts";
import { api, beginScene, change, high, low, members, nodes } from "./split-scene.ts";

beforeEach(beginScene);

// A leader's next call would tell a former member what it has missed. These tests are about the time before.
beforeEach(() => {
  const { network } = nodes.cluster;
  const call = network.call.bind(network);
  vi.spyOn(network, "call").mockImplementation((from, to, request, terms, done) => {
    if (request.kind !== "decommission") call(from, to, request, terms, done);
  });
});

/** Sends a request while the status of a silent node never comes. From the first such call on, `ms` pass. */
async function whileHanging<T>(ms: number, send: () => Promise<T>): Promise<T> {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const hangs = Promise.withResolvers<void>();
  const status = nodes.status.bind(nodes);
  vi.spyOn(nodes, "status").mockImplementation((to) =>
    status(to).catch(() => new Promise(() => hangs.resolve())),
  );
  const answer = send();
  await hangs.promise;
  for (let passed = 0; passed < ms; passed += 500) {
    nodes.cluster.pass(500);
    await vi.advanceTimersByTimeAsync(500);
  }
  return answer;
}

describe.each([
  { shard: "main", query: "?shard=0", log: low },
  { shard: "main~8", query: "?shard=8", log: high },
])("in $shard", ({ shard, query, log }) => {
  beforeEach(() => splitShard(nodes));

  /** Only these nodes of the shard are silent from now on. */
  function silence(...ids: readonly number[]): void {
    nodes.down.clear();
    for (const id of ids) nodes.down.add(`${shard}/${id}`);
  }

  async function replace(...remove: readonly number[]): Promise<void> {
    const add = remove.map(() => ({ region: "eeur" }));
    expect((await api.sendJson("POST", members + query, { add, remove })).status).toBe(202);
    nodes.cluster.pass(5_000);
  }

  /** Node 1 falls asleep as the leader, and hears nothing while these nodes are replaced. */
  async function sleepThroughRemoval(...ids: readonly number[]): Promise<void> {
    await api.read(log);
    nodes.cluster.pass(15_000);
    silence(1);
    await api.read(log);
    await replace(...ids);
  }

  async function shownMembers(): Promise<readonly number[]> {
    const { json } = await newIsolate(nodes).send("GET", `/v1/cluster${query}`);
    return json.members.map(({ id }: { id: number }) => id);
  }

  test("the status shows the member that is left, although a node that has missed its removal answers", async () => {
    silence(3);
    await replace(3);
    silence(1, 2);
    nodes.cluster.ask(`${shard}/3`, { kind: "read-index" });
    nodes.cluster.pass(3_000);
    expect(await shownMembers()).toEqual([1, 2, 4]);
  });

  test("the status shows the member that is left, although a leader that has slept through its removal answers", async () => {
    await sleepThroughRemoval(1);
    silence(2, 3);
    expect(nodes.cluster.node(`${shard}/1`).status()).toMatchObject({ role: "leader", asleep: true });
    expect(await shownMembers()).toEqual([2, 3, 4]);
  });

  test.each(["read", "append"])(
    "each %s is served again, although all first nodes are silent",
    async (kind) => {
      await replace(1, 2, 3);
      const isolate = newIsolate(nodes);
      // The first nodes of `main` have named the other shard before they fell silent.
      if (shard !== "main") await isolate.read(low);
      silence(1, 2, 3);
      const send = () => (kind === "read" ? isolate.read(log) : isolate.appendRecords(log, { data: "b" }));
      const statuses = [];
      for (let second = 0; second < 12; second += 1) {
        statuses.push((await send()).status);
        nodes.cluster.pass(1_000);
      }
      expect(statuses[0]).toBeGreaterThan(500);
      expect(statuses.slice(-2)).toEqual([200, 200]);
    },
  );

  test("the status shows the member that is left, although the node that it replaced is empty and the others hang", async () => {
    await replace(3);
    nodes.cluster.wipe(`${shard}/3`);
    silence(1, 2);
    expect(await whileHanging(11_000, shownMembers)).toEqual([1, 2, 4]);
  });

  test("reads are served again, although the only first node that answers has missed its removal", async () => {
    silence(3);
    await replace(3);
    await replace(1, 2);
    silence(1, 2);
    const isolate = newIsolate(nodes);
    const statuses = [];
    for (let reads = 0; reads < 4; reads += 1) {
      statuses.push((await isolate.read(log)).status);
      // That node can serve these.
      expect((await isolate.read(log, "?consistency=local")).status).toBe(200);
    }
    expect([statuses[0], statuses[3]]).toEqual([503, 200]);
  });

  test("local reads are served again, although they need a newer index than a removed node has", async () => {
    silence(3);
    await replace(3);
    await replace(1, 2);
    const query = `?consistency=local&min_index=${(await api.appendRecords(log, { data: "b" })).json.index}`;
    silence(1, 2);
    const isolate = newIsolate(nodes);
    const statuses = [];
    for (let reads = 0; reads < 4; reads += 1) statuses.push((await isolate.read(log, query)).status);
    expect([statuses[0], statuses[3]]).toEqual([503, 200]);
  });

  test("the status shows the present members, although a sleeping former leader and its removed followers answer", async () => {
    await sleepThroughRemoval(1, 2, 3);
    await replace(4, 5, 6);
    silence(4, 5, 6);
    expect(await shownMembers()).toEqual([7, 8, 9]);
  });

  test("silent members are not said to have lost their storage, although a former node names only empty ones", async () => {
    await replace(1, 2, 3);
    await replace(4, 5, 6);
    for (const id of [4, 5, 6]) nodes.cluster.wipe(`${shard}/${id}`);
    const isLost = async () => (await newIsolate(nodes).send("GET", `/v1/cluster${query}`)).json.storage_lost;
    silence(7, 8, 9);
    expect(await isLost()).toBeUndefined();
    silence();
    for (const id of [7, 8, 9]) nodes.cluster.wipe(`${shard}/${id}`);
    expect(await isLost()).toBe(true);
  });
});

test("a new isolate is served, although the first node that it asks is empty and another one hangs", async () => {
  await change(1, [1]);
  nodes.cluster.wipe("main/1");
  nodes.down.add("main/2");
  await api.read(low);
  expect((await whileHanging(5_000, () => newIsolate(nodes).read(low))).status).toBe(200);
});

test("a local read waits for no status check while a member answers", async () => {
  loseMajority(nodes);
  await api.read(low);
  await api.read(low);
  const status = vi.spyOn(nodes, "status");
  nodes.cluster.pass(6_000);
  expect((await api.read(low, "?consistency=local")).status).toBe(200);
  expect(status).not.toHaveBeenCalled();
});

test("while all members are silent, requests read the bootstrap record once in five seconds", async () => {
  for (const id of [1, 2, 3]) nodes.down.add(`main/${id}`);
  const bootstrapRecord = vi.spyOn(nodes, "bootstrapRecord");
  const until = nodes.world.now() + 12_000;
  for (; nodes.world.now() < until; nodes.cluster.pass(100))
    await api.append(low, '{"records":[{"data":"b"}]}', {}, "?timeout_ms=100");
  expect(bootstrapRecord).toHaveBeenCalledTimes(2);
});

test("nodes that only the bootstrap record names get no more than the rest of a status check's time", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const { router } = createApi({ ...nodes.world, now: Date.now });
  nodes.bootstrapRecords.set("main", { shards: 1, lastId: 4 });
  vi.spyOn(nodes, "status").mockReturnValue(new Promise(() => {}));
  const scope = { nodes: nodes as unknown as Nodes } as RequestScope;
  const ended = vi.fn();
  void router.status(scope, shardInRegions("main", ["weur", "enam", "apac"], 1), 1_000).then(ended);
  await vi.advanceTimersByTimeAsync(1_000);
  expect([...(ended.mock.lastCall?.[0].found.keys() ?? [])]).toEqual([1, 2, 3, 4]);
});
