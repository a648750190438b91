import { beforeEach, describe, expect, test, vi } from "vitest";
import type { Env } from "../../src/http/env.ts";
import { createCommand } from "../../src/log/state.ts";
import { Deletable } from "../../src/node/object/deletable.ts";
import { archivePrefix } from "../../src/node/object/object-host.ts";
import { bootstrapIdentity } from "../../src/raft/configuration.ts";
import { toIndex } from "../../src/raft/types.ts";
import { bootstrap } from "../../src/routing/bootstrap.ts";
import { type Cluster, clusterOf, groupsOf } from "../../src/routing/cluster.ts";
import { deleteCluster, truthOf, undeleteCluster } from "../../src/routing/deletion.ts";
import { unlisted } from "../../src/routing/directory.ts";
import { askGroup, createApi, newest } from "../../src/routing/visit.ts";
import type { Call } from "../../src/routing/world.ts";
import type { Deletion } from "../../src/transport/calls.ts";
import { delivererPaths } from "../../src/transport/deliverer.ts";
import { TransportError } from "../../src/transport/transport-error.ts";
import { FakeNodes } from "../api/fake-nodes.ts";
import { Fleet } from "../node/fleet.ts";
import { options } from "../node/leader.ts";

const stub = { fetch: async () => new Response(null, { status: 204 }) };
const DELIVERERS = { idFromName: (name: string) => name, get: () => stub };
const env = { DELIVERERS, ERASE_AFTER_MS: "1000" } as unknown as Env;

let now: number;
let nodes: FakeNodes;

/** What an isolate, or a node, knows for itself. */
function isolate(vars: Partial<Env> = {}) {
  const api = createApi({
    nodes: () => nodes,
    now: () => now,
    random: () => 0,
    sleep: async () => undefined,
  });
  const call = (): Call => ({
    env: { ...env, ...vars },
    nodes,
    deadline: now + 10_000,
    beganAt: now,
    place: null,
  });
  return {
    api,
    delete: () => deleteCluster(api, call(), "eu"),
    undelete: () => undeleteCluster(api, call(), "eu"),
    truth: () => truthOf(api, call(), "eu"),
    call,
  };
}

beforeEach(async () => {
  now = 0;
  nodes = new FakeNodes();
  const { api, call } = isolate();
  const cluster = clusterOf("eu", ["weur", "weur", "weur"]);
  await bootstrap(nodes, cluster, 1_000);
  await api.directory.put(call(), { ...unlisted, cluster });
});

test("an undelete that was not written asks for the same request again", async () => {
  await isolate().delete();
  vi.spyOn(stub, "fetch").mockRejectedValueOnce(new Error("down"));
  await expect(isolate().undelete()).rejects.toThrow("nothing was changed. Send the same request again.");
  expect(await isolate().truth()).toMatchObject({ eraseAt: 1_000 });
});

describe("a deletion whose time ends while its record is on the way", () => {
  let arrive: () => Promise<unknown>;
  let failure: unknown;

  beforeEach(async () => {
    const ask = nodes.ask.bind(nodes);
    const spy = vi.spyOn(nodes, "ask").mockImplementation(async (...call) => {
      const [, request] = call;
      if (request.kind !== "command" || request.command.kind !== "append") return ask(...call);
      arrive = () => ask(...call);
      now += 10_000;
      throw new TransportError("no answer");
    });
    failure = await isolate()
      .delete()
      .catch((error: unknown) => error);
    spy.mockRestore();
  });

  test("says that its outcome is unknown", async () => {
    await arrive();
    expect(await isolate().truth()).toMatchObject({ eraseAt: 1_000 });
    expect(failure).toMatchObject({ kind: "outcome-unknown" });
  });

  test("deletes nothing after an undelete", async () => {
    await isolate().undelete();
    await arrive();
    expect(await isolate().truth()).toMatchObject({ eraseAt: null });
  });

  test("is undone by an undelete that is under way when the record arrives", async () => {
    vi.spyOn(stub, "fetch").mockImplementationOnce(async () => {
      await arrive();
      return new Response(null);
    });
    await isolate().undelete();
    expect(await isolate().truth()).toMatchObject({ eraseAt: null });
  });
});

test("a deletion that an undelete has overtaken does not say that the cluster is deleted", async () => {
  vi.spyOn(stub, "fetch").mockImplementationOnce(async () => {
    await isolate().undelete();
    return new Response(null);
  });
  await expect(isolate().delete()).rejects.toMatchObject({ kind: "overtaken" });
  expect(await isolate().truth()).toMatchObject({ eraseAt: null });
});

test("nodes erase a cluster only once the catalogue says that it can't be taken back any more", async () => {
  const { eraseAt } = await isolate().delete();
  expect(await isolate().truth()).toMatchObject({ eraseAt, isErased: false });
  now = 1_000;
  expect(await isolate().truth()).toMatchObject({ eraseAt, isErased: true });
  await expect(isolate().undelete()).rejects.toMatchObject({ kind: "cluster-deleted" });
  expect(await isolate().truth()).toMatchObject({ isErased: true });
});

test("a cluster that is taken back just in time is not erased, whatever its nodes were told before", async () => {
  await isolate().delete();
  now = 2_000;
  nodes.down.add("eu/3");
  await expect(isolate().undelete()).rejects.toMatchObject({ kind: "cluster-incomplete" });
  expect(nodes.deletions.get("eu/3")).toMatchObject({ eraseAt: 1_000 });
  expect(await isolate().truth()).toMatchObject({ eraseAt: null, isErased: false });
});

test("of a node that erases and an operator that takes back at once, one wins for all", async () => {
  await isolate().delete();
  now = 1_000;
  const both = await Promise.allSettled([isolate().truth(), isolate().undelete()]);
  const truth = await isolate().truth();
  expect(both[1].status).toBe(truth?.isErased === true ? "rejected" : "fulfilled");
  expect(both[0]).toMatchObject({ value: { isErased: truth?.isErased } });
});

test.each(["", " "])("with %j as the time, a cluster can be taken back for a week", async (text) => {
  expect((await isolate({ ERASE_AFTER_MS: text }).delete()).eraseAt).toBe(604_800_000);
});

test("a time that makes no sense deletes nothing", async () => {
  const { delete: remove, api, call } = isolate({ ERASE_AFTER_MS: "a week" });
  await expect(remove()).rejects.toMatchObject({ kind: "misconfigured" });
  expect((await api.directory.find(call(), "eu"))?.eraseAt).toBeNull();
});

test("one node that was not told yet that its cluster is back does not refuse for the others", async () => {
  const { api, call, ...eu } = isolate();
  await eu.delete();
  await eu.undelete();
  nodes.deletions.set("eu/1", { cluster: "eu", version: 2, eraseAt: 1_000, isErased: false });
  nodes.leaders.set("eu", 2);
  const { cluster } = (await api.directory.find(call(), "eu")) ?? {};
  if (cluster === undefined) throw new Error("eu is not listed");
  expect(await api.router.command(call(), cluster, createCommand("a"))).toMatchObject({ kind: "created" });
});

const told: Deletion = { cluster: "a", version: 1, eraseAt: 0, isErased: false };
const erased: Deletion = { ...told, isErased: true };

/** The objects of a deployment. */
const nodesOf = (deployment: string): DurableObjectNamespace =>
  ({ idFromName: (name: string) => `${deployment}:${name}` }) as unknown as DurableObjectNamespace;

/** The names of volumes, a page of one name at a time. */
function bucketOf(names: Set<string>): R2Bucket {
  const list = async ({ prefix = "" }) => {
    const found = [...names].filter((name) => name.startsWith(prefix));
    return { objects: found.slice(0, 1).map((key) => ({ key })) };
  };
  const remove = async (keys: readonly string[]) => {
    for (const key of keys) names.delete(key);
  };
  return { list, delete: remove } as unknown as R2Bucket;
}

/** The node of cluster "a" that was told of its deletion, and whose alarm rings when its time has come. */
async function ringing(truth: Deletion, volumes = new Set<string>(), known = told) {
  const deeds: string[] = [];
  const storage = {
    kv: new Map<string, unknown>([["deletion", known]]),
    sync: async () => {},
    setAlarm: async () => void deeds.push("alarm set"),
    deleteAlarm: async () => void deeds.push("alarm deleted"),
    deleteAll: async () => void deeds.push("all deleted"),
  };
  Object.assign(storage.kv, { put: (key: string, value: unknown) => storage.kv.set(key, value) });
  const deletable = new Deletable({
    storage: storage as unknown as DurableObjectStorage,
    bucket: bucketOf(volumes),
    archivePrefix: (cluster) => archivePrefix(nodesOf("here"), cluster),
    askCatalogue: async () => truth,
  });
  expect(deletable.isDeleted).toBe(true);
  return { startsAgain: await deletable.rang(), deeds, deletable };
}

test("a node does not remove its alarm before its data, to which only the alarm comes back", async () => {
  expect(await ringing(erased)).toMatchObject({
    startsAgain: false,
    deeds: ["all deleted"],
  });
});

test("a node that missed that its cluster was taken back erases nothing, and serves again", async () => {
  const volumes = new Set([`${archivePrefix(nodesOf("here"), "a")}volume`]);
  const { startsAgain, deeds, deletable } = await ringing({ ...told, version: 2, eraseAt: null }, volumes);
  expect([startsAgain, deletable.isDeleted, volumes.size]).toEqual([true, false, 1]);
  expect(new Set(deeds)).toEqual(new Set(["alarm set"]));
});

test("a node that can't ask whether its cluster was taken back erases nothing, and asks again", async () => {
  const logged = vi.spyOn(console, "error").mockReturnValue();
  const truth = Promise.reject(new Error("no answer"));
  expect(await ringing(truth as unknown as Deletion)).toMatchObject({
    startsAgain: false,
    deeds: ["alarm set"],
  });
  expect(logged).toHaveBeenCalledOnce();
  logged.mockRestore();
});

test("a deleted cluster takes its own volumes along, and none of another cluster or deployment", async () => {
  const volumesOf = (deployment: string, cluster: string): readonly string[] =>
    [1, 2].map((volume) => `${archivePrefix(nodesOf(deployment), cluster)}${volume}`);
  const others = [...volumesOf("here", "ab"), ...volumesOf("here", "a-b"), ...volumesOf("there", "a")];
  const volumes = new Set([...volumesOf("here", "a"), ...others]);
  await ringing(erased, volumes);
  expect([...volumes]).toEqual(others);
});

test("a cluster with groups is refused, taken back and erased in all of them", async () => {
  const { api, call } = isolate();
  const cluster = clusterOf("a", ["weur", "weur", "weur"], 4);
  const groups = groupsOf(cluster);
  await bootstrap(nodes, cluster, 1_000);
  await api.directory.put(call(), { ...unlisted, cluster });
  const ends = { kind: "ends", names: [] } as const;
  const ask = (group: Cluster) => askGroup({ api, call: call(), cluster: group }, ends, newest);
  const answers = () => Promise.all(groups.map((group) => ask(group).catch((problem: unknown) => problem)));
  await deleteCluster(api, call(), "a");
  expect(await answers()).toMatchObject(Array(4).fill({ kind: "cluster-deleted" }));
  await undeleteCluster(api, call(), "a");
  expect(await answers()).toMatchObject(Array(4).fill({ kind: "result" }));
  await deleteCluster(api, call(), "a");
  now = 1_000;
  const volumes = new Set(groups.map(({ name }) => `${archivePrefix(nodesOf("here"), name)}volume`));
  for (const { name } of groups) {
    const deletion = nodes.deletions.get(`${name}/3`);
    const truth = await truthOf(api, call(), deletion?.cluster ?? "");
    if (deletion === undefined || truth === null) throw new Error(`${name} was not told`);
    expect((await ringing(truth, volumes, deletion)).deeds).toEqual(["all deleted"]);
    expect(volumes.size).toBe(0);
  }
});

describe("a cluster that splits", () => {
  let fleet: Fleet;
  const inFleet = (name: string) => fleet.node(name.replace("eu", "main"));
  const nodesOf = (...groups: readonly string[]) =>
    groups.flatMap((group) => [0, 1, 2, 3].map((id) => `${group}/${id}`));
  const toldOf = (eraseAt: number | null) =>
    [...nodes.deletions].flatMap(([name, deletion]) => (deletion.eraseAt === eraseAt ? name : [])).sort();

  /** Plans a split, and lets it come to its end. */
  function split(group: string): void {
    fleet.until(() => fleet.ask(`${group}/1`, { kind: "split" }).kind === "split");
    fleet.until(() => fleet.node(`${group}/1`).status()?.split === undefined);
  }

  // The whole nodes of the fleet stand for those of the cluster, and answer for them.
  beforeEach(() => {
    fleet = new Fleet(options);
    const tell = nodes.tellDeletion.bind(nodes);
    nodes.tellDeletion = async (address, deletion) =>
      (await tell(address, deletion)) ?? inFleet(`${address.cluster}/${address.id}`).offspring;
  });

  test("is deleted and taken back in all groups, and in those of cancelled and open plans", async () => {
    fleet.passes = (_, to) => to !== "main~8/3";
    split("main");
    split("main");
    split("main~8001");
    fleet.ask("main/1", { kind: "split" });
    const all = nodesOf("eu", "eu~4", "eu~8", "eu~8001", "eu~c").sort();
    await isolate().delete();
    expect(toldOf(1_000)).toEqual(all);
    expect(nodesOf("eu~4").map((name) => nodes.touched.get(name))).toEqual(["enam", "wnam", "enam", "weur"]);
    await isolate().undelete();
    expect(toldOf(null)).toEqual(all);
    expect(fleet.node("main~8001/1").offspring?.splits).toMatchObject([{ at: 0xc000 }]);
  });

  test("is deleted in a group that splits off while the deletion runs, even if a node can't be reached", async () => {
    const tell = nodes.tellDeletion.bind(nodes);
    nodes.tellDeletion = (address, deletion) => {
      if (address.cluster === "eu" && address.id === 3) split("main");
      return tell(address, deletion);
    };
    nodes.down.add("eu/1");
    await expect(isolate().delete()).rejects.toMatchObject({ kind: "cluster-incomplete" });
    expect(toldOf(1_000)).toEqual(["eu/0", "eu/2", "eu/3", ...nodesOf("eu~8")]);
  });

  test("stays whole if it is taken back and splits while a call of its deletion is on the way", async () => {
    const tell = nodes.tellDeletion.bind(nodes);
    nodes.tellDeletion = async (address, deletion) => {
      if (address.cluster === "eu" && address.id === 3 && deletion.eraseAt !== null) {
        await isolate().undelete();
        split("main");
      }
      return tell(address, deletion);
    };
    const toDeliverer = vi.spyOn(stub, "fetch");
    await isolate().delete();
    expect(toldOf(null)).toEqual(nodesOf("eu", "eu~8"));
    expect(toDeliverer.mock.calls.flat().map(String).join()).not.toContain(delivererPaths.forget);
  });

  test("is deleted at the nodes that a new group has added", async () => {
    split("main");
    const change = { add: [{ id: 4, region: "apac" }], remove: [], expectedIndex: toIndex(0) };
    expect(fleet.ask("main~8/1", { kind: "members", change })).toMatchObject({ kind: "members" });
    await isolate().delete();
    expect(toldOf(1_000)).toEqual([...nodesOf("eu", "eu~8"), "eu~8/4"]);
  });

  test("lets no node erase itself before the groups that it has split off are told", async () => {
    split("main");
    nodes.down.add("eu~8/2");
    await expect(isolate().delete()).rejects.toMatchObject({ kind: "cluster-incomplete" });
    now = 1_000;
    const { api, call } = isolate();
    const truth = () => truthOf(api, call(), "eu", inFleet("eu/1").offspring);
    await expect(truth()).rejects.toThrow("down");
    nodes.down.clear();
    expect(await truth()).toMatchObject({ isErased: true });
    expect(nodes.deletions.get("eu~8/2")).toMatchObject({ cluster: "eu~8", isErased: true });
  });

  test("leaves no node at work that a late call has founded after the erasure", () => {
    const members = [1, 2, 3].map((id) => ({ id, region: "weur" }));
    const plan = { index: toIndex(3), members };
    const identity = { ...bootstrapIdentity("gone~8", 1, ["weur"]), origin: { group: "gone", ...plan } };
    const answer = fleet.ask("gone~8/1", { kind: "found", identity, isSplit: false, ...plan });
    expect(answer).toMatchObject({ state: "absent" });
    fleet.until(() => fleet.host("gone~8/1").alarmAt === null);
  });
});
