/** What a repeated call or append is told after something has changed. */
import { describe, expect, test } from "vitest";
import * as z from "zod";
import { defineLog } from "../../../../src/client/index.ts";
import { declarations } from "../../../../src/handlers/isolate/declarations.ts";
import { toSeq } from "../../../../src/log/types.ts";
import { other, path, setUp } from "../../../support/handlers/api/call-fixture.ts";
import { problem } from "../../../support/worker/api/harness.ts";

const firstResult = { seq: 0, duplicate: true, result: 100 };

describe("a repeated call", () => {
  test("gets its first result from a stricter schema, which refuses new calls", async () => {
    const { app, call, client } = await setUp();
    await call(100);
    declarations()[0] = app.definition({ schema: z.int().max(50) });
    expect((await call(100)).json).toEqual(firstResult);
    const refused = [await call(100, "y"), await call(99), await call(100, "x", `${path}b`)];
    expect(refused).toMatchObject(Array(3).fill(problem(422, "invalid-value")));
    expect((await client.logsPage()).logs).toMatchObject([{ name: "in/a", tail: 1 }]);
    expect((await call(1, "y")).json.result).toBe(101);
  });

  test("gets its first result if a new default makes its record too large", async () => {
    const { call } = await setUp(
      { logs: "none" },
      other(() => 100),
    );
    const send = (id: string) => call({}, id, path.replace("bill", "other"));
    await send("x");
    declarations()[1] = other(() => 0, {
      schema: z.object({ note: z.string().default("x".repeat(1_100_000)) }),
    });
    expect((await send("x")).json).toEqual(firstResult);
    expect(await send("y")).toMatchObject(problem(413, "too-large"));
  });

  test("gets its first result from a log that is trimmed and closed", async () => {
    const { app, call, client } = await setUp();
    await call(100);
    await client.log("in/a").trim(1);
    await client.log("in/a").close();
    await app.pass(60_000);
    expect((await call(100)).json).toEqual(firstResult);
  });

  test("is not called invalid while its log is being restored", async () => {
    const { app, call } = await setUp({ schema: z.int().max(50) });
    const start = toSeq(0);
    const step = { start, beyond: start, createdAt: 1, contentType: null, fork: null };
    app.do({ kind: "restore", name: "in/a", from: "file", step: { kind: "begin", ...step } });
    expect(await call(100)).toMatchObject(problem(409, "log-incomplete"));
  });

  test.each([
    ["handles other logs", [{ logs: "elsewhere/*" }]],
    ["is removed", []],
  ])("learns that it was stored if the handler %s", async (_, options) => {
    const { app, call } = await setUp();
    await call(100);
    declarations().splice(0, 1, ...options.map((one) => app.definition(one)));
    expect(await call(100)).toMatchObject(problem(410, "result-gone", { seq: 0 }));
    expect(await call(100, "y")).toMatchObject(problem(404, "not-found"));
    expect(app.read("in/a")).toEqual([100]);
  });
});

describe("a repeated append with an id", () => {
  const amount = z.object({ amount: z.int() });
  const required = amount.extend({ currency: z.string() });
  const withDefault = amount.extend({ currency: z.string().default("EUR") });

  async function appender() {
    const { app, client } = await setUp();
    const append = (schema: z.ZodType, id = "x") =>
      client.log(defineLog("paid", schema)).append({ json: { amount: 100 } }, { id });
    return { app, client, append };
  }

  test.each([
    ["a required field", required],
    ["a default", withDefault],
  ])("is a duplicate after its schema got %s", async (_, schema) => {
    const { app, append } = await appender();
    await append(amount);
    expect(await append(schema)).toMatchObject({ start: 0, duplicate: true });
    expect(app.read("paid")).toEqual([{ amount: 100 }]);
  });

  test("is only called invalid if its id is unused, and then writes nothing", async () => {
    const { app, client, append } = await appender();
    await expect(append(required)).rejects.toHaveProperty("problem.kind", "invalid-value");
    expect((await client.logsPage()).logs).toEqual([]);
    await append(withDefault);
    await expect(append(required)).rejects.toMatchObject({ problem: { kind: "batch-mismatch", start: 0 } });
    await expect(append(required, "y")).rejects.toHaveProperty("problem.kind", "invalid-value");
    expect(app.read("paid")).toHaveLength(1);
  });
});

// Each pair has the same MurmurHash3. A search finds such a pair for any short hash within seconds.
describe("a record that was chosen to collide with the first one is no repeat", () => {
  test("of a call", async () => {
    const { call } = await setUp();
    await call(588418755);
    expect(await call(957963067)).toMatchObject(problem(422, "batch-mismatch"));
  });

  test("of an append", async () => {
    const { client } = await setUp();
    const append = (json: number) => client.log("paid").append({ json }, { id: "x" });
    await append(918035360);
    await expect(append(260719685)).rejects.toHaveProperty("problem.kind", "batch-mismatch");
  });
});
