import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { timerListing } from "../../../src/tools/cli/commands/handler-text.ts";
import { startTimberline } from "../../../src/tools/testing.ts";
import { Program } from "../../support/cli/program.ts";

const directory = mkdtempSync(join(tmpdir(), "timberline-handlers-"));
const worker = join(import.meta.dirname, "../../support/workers/library/worker-shop.ts");

/** Starts the shop's Worker, or with `{}` one without handlers, on the same data. */
async function startShop(code: { readonly worker?: string; readonly path?: string }) {
  const vars = { TIMBERLINE_SHARDS: "2", ...(code.worker && { CURRENCY: "EUR" }) };
  const cluster = await startTimberline({ ...code, data: join(directory, "data"), token: "t", vars });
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
    async refusal(...args: string[]) {
      const { code, stderr } = await program.run(...args);
      expect(code).not.toBe(0);
      return stderr;
    },
    caughtUp: () => expect.poll(() => client.handlers()).toMatchObject([{ logs: [], complete: true }]),
  };
}

let shop = await startShop({ worker, path: "/log" });
afterAll(async () => {
  await shop.stop();
  rmSync(directory, { recursive: true });
});

test("a handler is paused and resumed, and a replay says its size and emits only on request", async () => {
  await shop.run("handlers", "pause", "invoicing");
  await shop.client.log("orders/eu").append([{ json: { price: 1 } }, { json: { price: 2 } }]);
  expect(await shop.run("handlers", "ls")).toMatch(/invoicing +orders\/\* +paused +2 +\d+ m?s +0/);
  expect(await shop.run("handlers", "get", "invoicing")).toMatch(/orders\/eu +active +0 +2/);
  await shop.run("handlers", "resume", "invoicing");
  await shop.caughtUp();

  const replay = ["handlers", "replay", "invoicing"];
  expect(await shop.refusal(...replay)).toContain(
    "will repeat 2 records of all its logs. They emit nothing.",
  );
  await shop.run(...replay, "--yes");
  await shop.caughtUp();
  await shop.run(...replay, "--log", "orders/eu", "--from", "1", "--emit", "--yes");
  await shop.caughtUp();
  expect(await shop.values("calls")).toEqual([1, 2, 1, 2, 2]);
  expect(await shop.values("invoices")).toEqual(["1 EUR", "2 EUR", "2 EUR"]);
});

test("dead letters show in the status, keep their JSON, and are retried and dismissed", async () => {
  const json = '{"user_id": 674342688083283970, "json": ["\\"},"]}';
  await fetch(`${shop.url}/v1/logs/orders%2Fus/records`, {
    method: "POST",
    headers: { Authorization: "Bearer t", "Content-Type": "application/json" },
    body: `{"records":[{"headers":{"json":"1"},"json":${json}},{"base64":"/w=="},{"data":"${"x".repeat(9_000)}"}]}`,
  });
  await shop.caughtUp();
  expect(await shop.run("status")).toMatch(/invoicing has 3 dead letters.+invoicing +\S+ +active +0 +3/s);
  const lines = (await shop.run("handlers", "dead-letters", "invoicing", "--json")).trim().split("\n");
  expect(lines.map((line) => JSON.parse(line).record)).toMatchObject([{ seq: 0 }, { base64: "/w==" }, null]);
  expect(lines[0]).toContain(`"json":${json}}`);

  const dismiss = ["handlers", "dismiss", "invoicing"];
  expect(await shop.refusal(...dismiss, "--yes")).toContain("either --log or --all");
  expect(await shop.refusal(...dismiss, "--all")).toContain("Add --yes");
  expect(await shop.run(...dismiss, "--log", "orders/us", "--seq", "1", "--yes")).toContain("1 dead letter.");
  expect(await shop.run("handlers", "retry", "invoicing", "--all")).toContain("2 dead letters");
  await shop.caughtUp();
  const listed = await shop.run("handlers", "dead-letters", "invoicing");
  expect(listed).toMatch(/error\norders\/us +0 .+ago +2 .+fit the schema.+\norders\/us +2 .+ago +2 .+\n$/);
});

test("an erasure removes dead letters, names a fork, and keeps a timer for another log", async () => {
  const orders = shop.client.log("orders/anna-1");
  await orders.append([{ json: { price: 1_000 } }, { json: "invalid" }]);
  await orders.fork("copy");
  await shop.client.handlersIdle();
  expect(await shop.refusal("erase", "orders", "--yes")).toContain("use `--prefix orders/`");
  expect(await shop.run("erase", "nobody", "--yes")).toMatch(/^Found no log /);
  expect(await shop.refusal("erase", "--prefix", "orders/a&b/", "--yes")).toContain("encodeId");
  await shop.client.log("users/a:3Ab/cart").create();
  expect(await shop.refusal("erase", "--prefix", "users/a:b/", "--yes")).toContain("users/a:3Ab/");
  const erase = ["erase", "--prefix", "orders/anna-"];
  expect(await shop.refusal(...erase)).toContain("Add --yes");
  expect(await shop.refusal(...erase, "--yes")).toContain("stay in the fork copy");
  expect(await shop.client.erase({ log: "copy" })).toEqual({
    logs: 1,
    keptOutputs: 0,
    forks: [],
    escaped: [],
  });
  expect(await shop.run(...erase, "--yes")).toContain("Kept 1 waiting output");
  expect(await shop.client.handlers()).toMatchObject([{ deadLetters: 2, timers: 1 }]);
});

test("timers are listed, and fired early", async () => {
  expect(await shop.run("handlers", "timers", "invoicing")).toMatch(/anna-1 +0 .+in 24 h\) +reviews/);
  const { output } = JSON.parse(await shop.run("handlers", "timers", "invoicing", "--json"));
  expect(output).toEqual({ log: "reviews", records: [{ headers: {}, json: 1_000 }] });
  const fire = ["handlers", "fire-timers", "invoicing", "--all", "--within", "1d", "--yes"];
  expect(await shop.run(...fire)).toContain("Fired 1 timer.");
  await shop.client.handlersIdle();
  expect(await shop.values("reviews")).toEqual([1_000]);
});

test("a named timer is listed with its schedule", () => {
  const timer = { log: "a", seq: 0, dueAt: 0, output: { log: "a", records: [] }, everyMs: null };
  const row = timerListing.row({ ...timer, name: "report", cron: "0 9 * * MON" });
  expect(row.slice(timerListing.columns.indexOf("name"))).toEqual(["report", "at 0 9 * * MON (UTC)"]);
});

test("the state of a handler is deleted once it is no longer in the code", async () => {
  expect(await shop.refusal("handlers", "rm", "invoicing", "--yes")).toContain("still declares invoicing");
  await shop.stop();
  shop = await startShop({});
  await shop.caughtUp();
  expect(await shop.refusal("handlers", "rm", "invoicing")).toContain("and 2 dead letters. Add --yes");
  await shop.run("handlers", "rm", "invoicing", "--yes");
  expect(await shop.run("handlers", "ls")).toContain("no handlers");
});
