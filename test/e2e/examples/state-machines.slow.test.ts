import { hash } from "node:crypto";
import { join } from "node:path";
import { expect, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";
import { crashLeaderOf } from "../../support/examples/crash.ts";

const cluster = useCluster({ entryPoint: join(import.meta.dirname, "worker/worker.ts") });

const client = () => new Timberline({ url: cluster.url });
const recordsIn = async (log: string) => (await client().log(log).page()).records;
const valuesIn = async (log: string) => (await recordsIn(log)).map(({ json }) => json);

const atOnce = <T>(length: number, work: (i: number) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length }, (_, i) => work(i)));

test("30 withdrawals take what is there and no more, though the leader crashes", async () => {
  const ledger = client().handler("ledger");
  const log = "accounts/anna";
  await ledger.call(log, { json: { amount: 100 } });
  const withdraw = (i: number) => ledger.call(log, { json: { amount: -40 } }, { id: `payment-${i}` });

  const [results] = await Promise.all([atOnce(30, withdraw), crashLeaderOf(cluster.url, log, 1)]);

  expect(results.map((result) => JSON.stringify(result)).sort()).toEqual([
    ...Array(28).fill('{"paid":false,"balance":20}'),
    '{"paid":true,"balance":20}',
    '{"paid":true,"balance":60}',
  ]);
  expect(await atOnce(30, withdraw)).toEqual(results);
  expect(await ledger.state(log)).toEqual({ state: { balance: 20 }, position: 31 });
});

test("each customer has a running total", async () => {
  const buy = (log: string, amounts: readonly number[]) =>
    client()
      .log(log)
      .append(amounts.map((cents) => ({ json: { cents } })));
  await Promise.all([buy("purchases/anna", [10, 20, 30]), buy("purchases/ben", [5])]);
  await client().handlersIdle();
  const totals = client().handler("totals");
  expect(await totals.state("purchases/anna")).toEqual({ state: { cents: 60 }, position: 3 });
  expect(await totals.state("purchases/ben")).toEqual({ state: { cents: 5 }, position: 1 });
});

test("after a day, only the unpaid order is cancelled, and can't be paid any more", async () => {
  const checkout = client().handler("checkout");
  await atOnce(2, (i) => checkout.call(`orders/${i}`, { json: "place" }));
  expect(await checkout.call("orders/0", { json: "expire" })).toBe("unpaid");
  const pay = (i: number) => checkout.call(`orders/${i}`, { json: "pay" });
  await pay(0);
  expect(await checkout.fireTimers({ within: "23h" })).toEqual({ count: 0 });
  expect(await checkout.fireTimers({ within: "1d" })).toEqual({ count: 1 });
  await client().handlersIdle();
  expect(await atOnce(2, pay)).toEqual(["paid", "cancelled"]);
  expect(await valuesIn("cancellations")).toEqual(["1"]);
});

test("30 concurrent actions form one hash chain, and each caller gets the hash of its entry", async () => {
  const audit = client().handler("audit");
  const receipts = await atOnce(30, (i) =>
    audit.call("actions", { json: { user: `${i}`, action: "login" } }),
  );
  const trail = await recordsIn("audit-trail");
  expect(trail).toHaveLength(30);
  let previous = "";
  for (const { json, jsonText = "" } of trail) {
    const own = hash("sha256", jsonText);
    expect(json).toMatchObject({ previous, user: `${receipts.indexOf(own)}` });
    previous = own;
  }
});

const store = (key: string, init?: RequestInit) => fetch(`${cluster.url}/store/${key}`, init);

async function put(key: string, body: string, headers: Record<string, string> = {}): Promise<number> {
  return (await store(key, { method: "PUT", body, headers })).status;
}

test("key-value: of the writers that change one revision, one wins, and only changes are published", async () => {
  const key = "locks/report";
  expect(await put(key, "nobody", { "If-None-Match": "*" })).toBe(204);
  expect(await put(key, "again", { "If-None-Match": "*" })).toBe(412);
  const statuses = await atOnce(8, (i) => put(key, `${i}`, { "If-Match": 'W/"1"' }));
  expect(statuses.toSorted()).toEqual([204, ...Array(7).fill(412)]);
  const winner = `${statuses.indexOf(204)}`;
  const read = await store(key);
  expect([await read.text(), read.headers.get("ETag")]).toEqual([winner, '"2"']);

  await store(key, { method: "DELETE" });
  expect((await store(key)).status).toBe(404);
  expect(await put(key, "anew", { "If-None-Match": "*" })).toBe(204);
  const changes = ["nobody", winner, null, "anew"].map((value, i) => ({ key, value, revision: i + 1 }));
  expect(await valuesIn("changes")).toEqual(changes);
});

test("key-value: the largest key and value fit, and bad input is refused", async () => {
  expect(await put("k".repeat(250), "\0".repeat(16_384))).toBe(204);
  expect(await put("k".repeat(251), "")).toBe(414);
  expect(await put("k", "x".repeat(16_385))).toBe(413);
  expect(await put("k", "", { "If-Match": "yesterday" })).toBe(412);
});

test("key-value: an erased key is missing, and can be written again under a new revision", async () => {
  await put("erased", "old");
  await client().erase({ log: "keys/erased" });
  expect((await store("erased")).status).toBe(404);
  expect(await put("erased", "new", { "If-None-Match": "*" })).toBe(204);
  expect(await put("erased", "stale", { "If-Match": '"1"' })).toBe(412);
});
