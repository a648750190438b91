/** Calls and reads of state in a log that was deleted, was erased or has expired. */
import { describe, expect, test } from "vitest";
import * as z from "zod";
import { OutcomeUnknownError, Timberline } from "../../../../src/client/index.ts";
import { setUp } from "../../../support/handlers/api/call-fixture.ts";
import { range } from "../../../support/range.ts";

type Fixture = Awaited<ReturnType<typeof setUp>>;

const hasEnded = { problem: { kind: "log-not-found", deleted: true } };
const recreate = { ttlS: 60 };

describe.each<[string, (fixture: Fixture) => unknown]>([
  ["has just expired", ({ app }) => app.cluster.jumpClocks(100_000)],
  ["was deleted", ({ client }) => client.log("in/a").delete()],
  ["was erased", ({ client }) => client.erase({ log: "in/a" })],
  [
    "expired so long ago that its rows are gone",
    async ({ app, client }) => {
      for (const _ of range(0, 3)) {
        app.cluster.jumpClocks(30 * 86_400_000);
        await client.log("other").append({ json: 0 });
        await app.pass(120_000);
      }
    },
  ],
])("a log that %s", (_, end) => {
  async function ended(): Promise<Fixture> {
    const fixture = await setUp();
    await fixture.client.log("in/a").create({ ttlS: 30 });
    await fixture.call(100);
    await end(fixture);
    return fixture;
  }

  test("refuses a read of its state, a call and an append alike", async () => {
    const { bill, client } = await ended();
    await expect(bill.state("in/a")).rejects.toMatchObject(hasEnded);
    await expect(bill.call("in/a", { json: 1 })).rejects.toMatchObject(hasEnded);
    await expect(client.log("in/a").append({ json: 1 })).rejects.toMatchObject(hasEnded);
  });

  test("starts again once for all calls that ask for it, with their settings", async () => {
    const { app, bill, client } = await ended();
    app.cluster.network.latencyMs = 20;
    const call = (at: number) => app.io(15 * at).then(() => bill.call("in/a", { json: 1 }, { recreate }));
    const results = await Promise.all([
      bill.call("in/a", { json: 1 }, { recreate }),
      ...range(1, 8).map(call),
    ]);
    expect(results.sort()).toEqual(range(1, 9));
    expect(await bill.state("in/a")).toEqual({ state: { sum: 8 }, position: 9, start: 1 });
    expect(await client.log("in/a").describe()).toMatchObject({ ttlS: 60, contentType: "application/json" });
  });
});

describe("a call with recreate", () => {
  test("gives a new name the same settings, unless create is false", async () => {
    const { bill, client } = await setUp();
    const call = (create: boolean) => bill.call("in/a", { json: 1 }, { recreate, create });
    await expect(call(false)).rejects.toHaveProperty("problem.kind", "log-not-found");
    expect(await call(true)).toBe(1);
    expect(await client.log("in/a").describe()).toMatchObject(recreate);
    await client.log("in/a").delete();
    expect(await call(false)).toBe(1);
  });

  test("creates nothing for an invalid record or invalid settings", async () => {
    const { bill, client } = await setUp({ schema: z.int() });
    const call = (json: unknown, ttlS: number) => bill.call("in/a", { json }, { recreate: { ttlS } });
    await expect(call("one", 60)).rejects.toHaveProperty("problem.kind", "invalid-value");
    await expect(call(1, -1)).rejects.toHaveProperty("problem.kind", "invalid-body");
    expect((await client.logsPage()).logs).toEqual([]);
  });

  test("does not undo an erasure by its retry, or by a late copy", async () => {
    const { api, bill, client } = await setUp();
    await bill.call("in/a", { json: 1 });
    const copies: (() => Promise<Response>)[] = [];
    const url = "http://timberline.localhost";
    const losesAnswer = new Timberline({
      url,
      async fetch(address, init) {
        const send = () => api.request(init.method ?? "GET", address.slice(url.length), init);
        const response = await send();
        if (copies.push(send) > 1) return response;
        await client.erase({ log: "in/a" });
        throw new Error("connection reset");
      },
    });
    const call = losesAnswer.handler("bill").call("in/a", { json: 2 }, { recreate });
    await expect(call).rejects.toThrow(OutcomeUnknownError);
    for (const copy of copies) expect((await copy()).status).toBe(404);
    await expect(bill.state("in/a")).rejects.toMatchObject(hasEnded);
  });
});
