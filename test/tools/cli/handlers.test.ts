import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { startTimberline } from "../../../src/tools/testing.ts";
import { Program } from "./program.ts";

const directory = mkdtempSync(join(tmpdir(), "timberline-handlers-"));
const worker = join(import.meta.dirname, "../../library/worker/worker-shop.ts");
const patience = { timeout: 30_000 };

async function startShop(SHARDS: string) {
  const cluster = await startTimberline({
    worker,
    path: "/log",
    token: "t",
    vars: { CURRENCY: "EUR", SHARDS },
  });
  const client = new Timberline({ url: cluster.url, token: "t" });
  const program = new Program(directory, { TIMBERLINE_URL: cluster.url, TIMBERLINE_TOKEN: "t" });
  return {
    ...cluster,
    client,
    values: async (log: string) => (await client.log(log).page()).records.map(({ json }) => json),
    async run(...args: string[]) {
      const { code, stdout, stderr } = await program.run(...args);
      expect(code, stderr).toBe(0);
      return stdout;
    },
    caughtUp: () => expect.poll(() => client.handlers(), patience).toMatchObject([{ lag: 0 }]),
  };
}

const shop = await startShop("2");
afterAll(async () => {
  await shop.stop();
  rmSync(directory, { recursive: true });
});

test("a Worker's handler writes each invoice once: through a crash, a restore and a replay", async () => {
  expect(await shop.run("handlers", "ls")).toContain("no log matches yet");
  const orders = shop.client.log("orders/eu");
  await orders.append([{ json: { price: 1 } }, { json: "broken" }, { json: { price: 2 } }]);
  await shop.crash();
  await expect.poll(() => shop.values("invoices"), patience).toEqual(["1 EUR", "2 EUR"]);
  await shop.caughtUp();
  expect(await shop.values("dead-letters/invoicing")).toMatchObject([{ seq: 1, record: { json: "broken" } }]);
  expect(await orders.consumers().next()).toMatchObject({ done: true });
  await shop.run("handlers", "pause", "invoicing");
  await orders.append({ json: { price: 3 } });
  expect(await shop.run("handlers", "ls")).toMatch(/invoicing\s+\S+\s+paused.+1.+1.+does not fit the schema/);
  expect(await shop.run("handlers", "get", "invoicing")).toMatch(/orders\/eu.+active.+3.+1/);
  await shop.run("backup", join(directory, "shop.backup"));

  await using copy = await startShop("1");
  await copy.client.handler("invoicing").pause();
  await copy.run("restore", join(directory, "shop.backup"));
  await copy.run("handlers", "resume", "invoicing");
  await copy.caughtUp();
  const before = (await shop.values("calls")).length;
  const called = async () => new Set((await copy.values("calls")).slice(before));
  expect(await called()).toEqual(new Set([3]));
  await copy.run("handlers", "replay", "invoicing", "--yes");
  await copy.caughtUp();
  expect(await called()).toEqual(new Set([1, 2, 3]));
  expect(await copy.values("invoices")).toEqual(["1 EUR", "2 EUR", "3 EUR"]);
  expect(await copy.client.handlers({ log: "orders/eu" })).toMatchObject([{ deadLetters: 1 }]);
});

test("a tenant can't see or change a handler, and nobody can use it as a consumer", async () => {
  const tenant = new Timberline({ url: shop.url });
  const refused = (asked: Promise<unknown>, kind: string) =>
    expect(asked).rejects.toMatchObject({ problem: { kind } });
  await refused(tenant.handlers({ log: "orders/eu" }), "forbidden");
  await refused(tenant.handler("invoicing").pause(), "forbidden");
  await refused(tenant.log("orders/eu").consumer("#invoicing").move(0), "invalid-request");
  await refused(shop.client.handler("other").pause(), "handler-not-found");
  await refused(shop.client.handler("invoicing").replay({ from: 1 }), "invalid-request");
});

test.each([
  ["invoicing", {}, "declared twice"],
  ["a b", {}, "a name has"],
  ["a", { logs: "orders*" }, "logs must be"],
  ["a", { from: "end" }, "from must be"],
  ["a", { timeout: "1h" }, "timeout in ms must be"],
])("the declaration of %s with %j throws", async (name, options, message) => {
  const body = JSON.stringify({ logs: "a", ...options });
  const response = await fetch(new URL(`/declare/${name}`, shop.url), { method: "POST", body });
  expect(await response.text()).toContain(message);
});
