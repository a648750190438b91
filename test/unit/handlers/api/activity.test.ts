import { afterEach, expect, test } from "vitest";
import { declarations } from "../../../../src/handlers/isolate/declarations.ts";
import {
  defineHandler,
  type HandlerContext,
  type HandlerRecord,
} from "../../../../src/handlers/runner/definition.ts";
import { ScriptedNodes } from "../../../simulation/scripted/nodes.ts";
import { nameIn } from "../../../support/handlers/leader/handler-app.ts";
import { calling, Ledger } from "../../../support/handlers/leader/ledger.ts";
import { range } from "../../../support/range.ts";
import { Harness, problem } from "../../../support/worker/api/harness.ts";

afterEach(() => {
  declarations().length = 0;
});

/** The handler returns a text of the length that it is given. It fails below 0, and sets a timer at 1. */
async function setUp(prefix = "") {
  const app = new Ledger();
  const bill = defineHandler(
    "bill",
    { logs: "in/*", maxRetries: 0 },
    {
      form: "record",
      run: ({ json }: HandlerRecord, { emit, log }: HandlerContext) => {
        if (Number(json) < 0) throw new Error(`bad ${json}`);
        if (json === 1) emit(log, { json: 0 }, { delay: 0 });
        return "x".repeat(Number(json));
      },
    },
  );
  declarations().push(bill);
  await app.deployAll([bill]);
  const harness = new Harness({ TIMBERLINE_ADMIN_TOKEN: "secret" }, new ScriptedNodes(app.cluster));
  const api = harness.within("", {
    authorize: () => ({ subject: null, actions: ["read", "append", "admin"], prefix }),
  });
  const get = (query: string) => api.send("GET", `/v1/handlers-activity?${query}`);
  const page = async (from = 0, log = "in/a") => (await get(`log=${log}&from=${from}`)).json;
  return { app, api, get, page };
}

test("each call has its result or error, and each emitted record its handler", async () => {
  const { app, page } = await setUp();
  for (const amount of [-1, -2, 1]) await app.call(amount, `${amount}`);
  await app.pass(1_000);
  await app.add(5);
  app.operate({ kind: "pause", at: app.now });
  app.ask(calling("in/a", 2, "late", 0));
  await app.pass(1_000);
  const records = [
    { seq: 0, handler: "bill", status: "failed", detail: expect.stringContaining("bad -1") },
    { seq: 1, handler: "bill", status: "failed", detail: expect.stringContaining("bad -2") },
    { seq: 2, handler: "bill", status: "returned", detail: '"x"' },
    { seq: 3, handler: "bill", status: "emitted", detail: null },
    { seq: 5, handler: "bill", status: "pending", detail: "The handler is paused." },
  ];
  expect(await page()).toEqual({ records, next: 6 });
  expect(await page(3)).toEqual({ records: records.slice(3), next: 6 });
});

test("a result is gone after a day, in a fork outside the pattern, and with its handler", async () => {
  const { app, api, page } = await setUp();
  await app.call(2, "old");
  app.cluster.jumpClocks(26 * 3_600_000);
  await app.call(2, "new");
  await api.sendJson("PUT", "/v1/logs/copy", { fork: { source: "in/a" } });
  await app.pass(1_000);
  expect((await page()).records).toMatchObject([{ status: "gone" }, { status: "returned" }]);
  expect((await page(1, "copy")).records).toMatchObject([{ status: "gone" }]);
  declarations().length = 0;
  await app.deployAll([]);
  app.operate({ kind: "delete" });
  expect((await page(1)).records).toMatchObject([{ status: "gone" }]);
});

test("pages are bounded in records and in bytes, and skip what is trimmed", async () => {
  const { app, page } = await setUp();
  await app.add(...range(0, 300).map(() => 0));
  for (const at of range(0, 7)) await app.call(60_000, `${at}`);
  await app.pass(1_000);
  const extent = async (from: number) => page(from).then(({ records, next }) => [records.length, next]);
  expect(await extent(0)).toEqual([0, 250]);
  expect(await extent(250)).toEqual([5, 305]);
  expect(await extent(305)).toEqual([2, 307]);
  for (const end of [307, 999]) expect(await extent(end)).toEqual([0, end]);
  app.trim(306);
  await app.pass(1_000);
  expect((await page()).next).toBeGreaterThanOrEqual(306);
});

test("results are found after a split has moved their log", async () => {
  const { app, page } = await setUp();
  const log = nameIn("main~8", "in/");
  await app.call(2, "x", log);
  app.split();
  await app.untilIdle();
  expect((await page(0, log)).records).toMatchObject([{ status: "returned", detail: '"xx"' }]);
});

test("a token for the log alone is not enough", async () => {
  const { get } = await setUp("in/");
  expect(await get("log=in/a")).toMatchObject(problem(403, "forbidden"));
});

test("bad input is refused", async () => {
  const { get } = await setUp();
  expect(await get("log=in/none")).toMatchObject(problem(404, "log-not-found"));
  for (const query of ["from=1", "log=_handlers", "log=in/a&from=-1"])
    expect(await get(query)).toMatchObject(problem(400, "invalid-request"));
});
