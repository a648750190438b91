import { expect, test, vi } from "vitest";
import { nodeOptionsFrom } from "../../../../src/protocol/platform/node-options.ts";
import { locations, type Region } from "../../../../src/protocol/platform/regions.ts";
import { closeCodes } from "../../../../src/protocol/sessions/protocol.ts";
import { sicken } from "../../../simulation/world/sickness.ts";
import { ClientSocket } from "../../../support/node/sessions/client-socket.ts";
import { Harness, newNodes } from "../../../support/worker/api/harness.ts";

const upgrade = { Upgrade: "websocket", Connection: "Upgrade" };

/** Node 1 leads in wnam. Leadership follows the writers within seconds. */
async function setUp() {
  const writers = {
    ...nodeOptionsFrom({}).writers,
    windowMs: 2_000,
    windows: 2,
    appendsMin: 1,
    coolDownMs: 4_000,
  };
  const api = new Harness(
    { TIMBERLINE_LOCAL: "on", TIMBERLINE_REGIONS: "wnam,enam,weur" },
    newNodes({ writers }),
  );
  const { cluster } = api;
  await api.send("PUT", "/v1/logs/a");
  const append = async (from: Region): Promise<void> => {
    const { status } = await api.send("POST", "/v1/logs/a/records", { body: "x", cf: locations[from] });
    expect(status).toBeLessThan(300);
  };
  /** Appends near node 1. Returns the leaders that it has seen. */
  const load = async (ms: number, pauseMs = 700) => {
    const leaders = new Set<number | null>();
    for (const end = cluster.now + ms; cluster.now < end; await cluster.wait(pauseMs)) {
      await append("wnam");
      leaders.add(cluster.leader());
    }
    return [...leaders];
  };
  const slowDown = (id: number) => sicken(cluster.world, cluster.machine(id), { writeMs: 300 });
  const read = (from: Region) => api.send("GET", "/v1/logs/a/records?from=-1", { cf: locations[from] });
  return { api, cluster, append, load, slowDown, read };
}

test("a sick leader hands over, and follows its writers back only once it is well", async () => {
  const { cluster, load, slowDown } = await setUp();
  slowDown(1);
  expect(await load(20_000)).toEqual([1, 2]);
  expect(cluster.node(1).status()?.lastTransfer).toMatchObject({ to: 2, cause: "sickness" });
  const term = cluster.node(2).status()?.currentTerm;
  expect(await load(60_000)).toEqual([2]);
  expect(cluster.node(2).status()?.currentTerm).toBe(term);

  cluster.machine(1).symptoms = null;
  expect(await load(40_000)).toEqual([2, 1]);
});

test("appends, reads and new sockets avoid a sick follower until it is well", async () => {
  const { api, cluster, append, load, slowDown, read } = await setUp();
  const usesNode2 = async () => {
    await append("enam");
    const { asked: calls, sockets } = api.nodes;
    calls.length = 0;
    await append("enam");
    await read("enam");
    await api.request("GET", "/v1/sessions", { headers: upgrade, cf: locations.enam });
    const isUsedBy = (kind: string) => calls.some(({ node, request }) => node === 2 && request.kind === kind);
    return [isUsedBy("command"), isUsedBy("query"), sockets.at(-1)?.node === 2];
  };
  slowDown(2);
  await load(20_000);
  expect(await usesNode2()).toEqual([false, false, false]);

  cluster.machine(2).symptoms = null;
  await load(30_000);
  expect(await usesNode2()).toEqual([true, true, true]);
});

test("a fresh read does not wait for a sick voter, even on the free plan", async () => {
  const { cluster, append, load, slowDown, read } = await setUp();
  slowDown(3);
  await load(20_000);
  await append("wnam");
  const since = cluster.now;
  expect((await read("wnam")).status).toBe(200);
  expect(cluster.now - since).toBeLessThan(50);
});

test("a sick follower closes its sessions once, and keeps those that come anyway", async () => {
  const { cluster, load, slowDown } = await setUp();
  const [atSick, atWell] = ["main/2", "main/3"].map((node) => new ClientSocket(cluster, node).wire);
  slowDown(2);
  await load(20_000);
  const { wire: later } = new ClientSocket(cluster, "main/2");
  await load(20_000);
  expect([atSick?.closed?.code, atWell?.closed, later.closed]).toEqual([closeCodes.moved, null, null]);
});

test("a shard with a sick node still sleeps for free", async () => {
  const { cluster, load, slowDown } = await setUp();
  slowDown(2);
  await load(20_000);
  expect(cluster.node(2).isSickFollower).toBe(true);
  await cluster.wait(10_000);
  const counters = () => [1, 2, 3].map((id) => cluster.node(id).status()?.counters);
  const before = counters();
  await cluster.wait(600_000);
  expect(counters()).toEqual(before);
});

test("evictions of a sleeping node cause neither a diagnosis nor a probe", async () => {
  const { cluster, load } = await setUp();
  const sent = vi.spyOn(cluster.network, "send");
  for (let round = 0; round < 6; round++) {
    await load(1, 8_000);
    cluster.restart(2);
    cluster.node(1).linkBroke(2);
  }
  expect(cluster.node(1).deps?.sickness.sickNodes).toEqual([]);
  expect(new Set(sent.mock.calls.map(([from]) => from.id))).toEqual(new Set([1]));
});
