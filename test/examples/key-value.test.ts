import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { Store } from "../../examples/projects/key-value/store.ts";
import { Timberline } from "../../src/client/index.ts";
import { useCluster } from "../cluster/local-cluster.ts";
import { crashLeaderOf } from "./crash.ts";

const entryPoint = fileURLToPath(new URL("../../examples/projects/key-value/worker.ts", import.meta.url));
/** With two shards, the commands and the snapshots of most of these stores have different leaders. */
const shards = 2;
const cluster = useCluster({ entryPoint, vars: { TIMBERLINE_SHARDS: String(shards) } });

const crashLeader = (store: string) => crashLeaderOf(cluster.url, `${store}/commands`, shards);

/** An instance with a memory of its own, as another process or isolate has. */
const instance = (name: string) => new Store(new Timberline({ url: cluster.url }), name);

/** By key, because a snapshot keeps no order of the keys. */
const contents = async (store: Store) =>
  new Map((await store.list()).entries.map((entry) => [entry.key, entry]));

test("two instances agree, though the leader crashes while both write", async () => {
  const stores = [instance("agree"), instance("agree")];
  const writes = stores.flatMap((store, i) =>
    Array.from({ length: 20 }, (_, n) => store.set(`key-${n % 10}`, `${i}-${n}`)),
  );
  await Promise.all([crashLeader("agree"), ...writes]);
  const [one, other] = await Promise.all(stores.map((store) => store.list()));
  expect(one?.revision).toBe(40);
  expect(one?.entries).toHaveLength(10);
  expect(other).toEqual(one);
});

test("a read has every write that another instance has answered", async () => {
  const [writer, reader] = [instance("fresh"), instance("fresh")];
  for (let i = 0; i < 20; i += 1) {
    const revision = await writer.set("count", String(i));
    expect(await reader.get("count")).toEqual({ key: "count", value: String(i), revision });
  }
  await writer.set("count", undefined);
  expect(await reader.get("count")).toBeUndefined();
});

test("of many instances that change the same revision of a key, one wins, though the leader crashes", async () => {
  const before = (await instance("race").set("owner", "nobody")) ?? 0;
  const stores = Array.from({ length: 8 }, () => instance("race"));
  const racing = stores.map((store, i) => store.set("owner", String(i), before));
  const [, ...revisions] = await Promise.all([crashLeader("race"), ...racing]);
  const winners = revisions.flatMap((revision, i) =>
    revision === null ? [] : [{ key: "owner", value: String(i), revision }],
  );
  expect(winners).toEqual([await instance("race").get("owner")]);
});

test("of concurrent calls on one instance that change the same revision, one wins", async () => {
  const store = instance("shared");
  const before = (await store.set("owner", "nobody")) ?? 0;
  const revisions = await Promise.all(["a", "b", "c", "d"].map((name) => store.set("owner", name, before)));
  expect(revisions.filter((revision) => revision !== null)).toEqual([before + 1]);
  expect(await store.list()).toEqual(await instance("shared").list());
});

test("a watch misses nothing and doubles nothing while the leader crashes", async () => {
  const store = instance("watch");
  await store.set("n", "0");
  const seen: (string | undefined)[] = [];
  const watching = (async () => {
    for await (const { value } of instance("watch").watch(0)) if (seen.push(value) === 41) return;
  })();
  for (let i = 1; i <= 40; i += 1) {
    if (i === 20) await crashLeader("watch");
    await store.set("n", String(i));
  }
  await watching;
  expect(seen).toEqual(Array.from({ length: 41 }, (_, i) => String(i)));
});

/** Appends commands up to this revision, after which there is a snapshot. */
async function growTo(revision: number, name: string): Promise<void> {
  const store = instance(name);
  await store.set("first", "1");
  const log = new Timberline({ url: cluster.url }).log(`${name}/commands`);
  const producer = log.producer();
  const { tail } = await log.describe();
  for (let i = tail; i < revision - 1; i += 1)
    producer.append({ json: { key: `key-${i % 100}`, value: String(i) } });
  await producer.close();
  expect(await store.set("last", "1")).toBe(revision);
  expect(await log.describe()).toMatchObject({ earliest: revision, tail: revision });
}

test("a new instance and one that lags begin with the snapshot, and know the last changes", async () => {
  const lagging = instance("long");
  await lagging.set("before", "1");
  await growTo(1_000, "long");
  await growTo(2_000, "long");
  const fresh = instance("long");
  const all = await contents(fresh);
  expect(all.size).toBe(103);
  expect(await contents(lagging)).toEqual(all);
  expect((await fresh.changes(1_100))?.changes).toHaveLength(900);
  expect(await fresh.changes(900)).toBeNull();
});

test("an instance begins also if a newer snapshot passes it while it reads the commands after its own", async () => {
  await growTo(1_000, "large");
  const log = new Timberline({ url: cluster.url }).log("large/commands");
  // More than one page.
  for (const key of ["a", "b"]) await log.append({ json: { key, value: "x".repeat(600_000) } });
  const starts: (string | null)[] = [];
  const slow = new Timberline({
    url: cluster.url,
    fetch: async (url, init) => {
      if (starts.push(new URL(url).searchParams.get("from")) === 2) await growTo(2_000, "large");
      return fetch(url, init);
    },
  });
  expect((await new Store(slow, "large").list()).revision).toBe(2_000);
  expect(starts).toEqual(["snapshot", "1001", "snapshot"]);
});

test("the Worker serves the store over HTTP", async () => {
  const url = `${cluster.url}/store`;
  const put = (value: string, headers: Record<string, string> = {}) =>
    fetch(`${url}/colors/sky`, { method: "PUT", body: value, headers });
  const created = await put("blue", { "If-None-Match": "*" });
  expect([created.status, created.headers.get("ETag")]).toEqual([204, '"1"']);
  expect((await put("red", { "If-None-Match": "*" })).status).toBe(412);
  const changed = await put("grey", { "If-Match": '"1"' });
  expect(changed.status).toBe(204);
  const read = await fetch(`${url}/colors/sky`);
  expect([await read.text(), read.headers.get("ETag")]).toEqual(["grey", changed.headers.get("ETag")]);
  expect((await put("\0".repeat(128 * 1024 + 1))).status).toBe(413);
  expect((await fetch(`${url}?after=yesterday`)).status).toBe(400);
  const waiting = fetch(`${url}?after=3`);
  expect((await fetch(`${url}/colors/sky`, { method: "DELETE" })).status).toBe(204);
  expect(await (await waiting).json()).toEqual({
    revision: 4,
    changes: [{ key: "colors/sky", revision: 4 }],
  });
  expect((await fetch(`${url}/colors/sky`)).status).toBe(404);
  expect(await (await fetch(url)).json()).toEqual({ revision: 4, entries: [] });
  expect((await put("\0".repeat(128 * 1024))).status).toBe(204);
});
