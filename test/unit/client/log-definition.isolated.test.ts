import fc from "fast-check";
import { describe, expect, expectTypeOf, it, onTestFinished, vi } from "vitest";
import { z } from "zod";
import { decodeId } from "../../../src/client/id-spelling.ts";
import { defineLog, encodeId, type Log, Timberline } from "../../../src/client/index.ts";
import { slotOf } from "../../../src/log/slot.ts";
import { isLogName } from "../../../src/protocol/http/log-name.ts";
import { FakeServer } from "./fake-server.ts";

const Order = z.object({ price: z.number() });
type Order = z.infer<typeof Order>;
const orders = defineLog("orders", Order);
const feed = defineLog("users/:id/feed", z.int().max(1).transform(String));
const unfit = { problem: { kind: "invalid-value" } };

describe("a definition", () => {
  it("types and checks what is appended, before anything is sent", async () => {
    const server = new FakeServer();
    const log = new Timberline(server.options).log(orders);
    // @ts-expect-error The field is misspelled.
    await expect(log.append({ json: { prize: 1 } })).rejects.toMatchObject(unfit);
    // @ts-expect-error It takes only JSON.
    await expect(log.append({ data: "1" })).rejects.toMatchObject(unfit);
    // @ts-expect-error The field is misspelled.
    await expect(async () => log.producer().append({ json: { prize: 1 } })).rejects.toMatchObject(unfit);
    expect([server.requests, server.sockets]).toEqual([[], []]);
  });

  it("types and checks what is read", async () => {
    const server = new FakeServer();
    const log = new Timberline(server.options).log(feed.of({ id: 7 }));
    expectTypeOf(log).toEqualTypeOf<Log<number, string>>();
    server.tail = 2;
    expect(await Array.fromAsync(log.read(), ({ json }) => json)).toEqual(["0", "1"]);
    expect(server.requests[0]?.url.pathname).toBe("/v1/logs/users%2F7%2Ffeed/records");
    server.tail = 3;
    await expect(Array.fromAsync(log.tail({ from: 0 }))).rejects.toMatchObject(unfit);
  });

  it.each(["", "orders/*", "a//b", "a/:", "a/:id.json", ":id/:id"])("refuses the name %j", (name) => {
    expect(() => defineLog(name, Order)).toThrow(TypeError);
  });
});

it("a plain name takes any value, unless it is given a type", () => {
  const client = new Timberline({ url: "https://log.test" });
  expectTypeOf(client.log("orders")).toEqualTypeOf<Log>();
  expectTypeOf(client.log<Order>("orders")).toEqualTypeOf<Log<Order>>();
});

describe("a family", () => {
  it("is not a log until it has all its parameters", () => {
    // @ts-expect-error It needs `of`.
    expect(() => new Timberline({ url: "https://log.test" }).log(feed)).toThrow("Choose one with of()");
    // @ts-expect-error The parameter is misspelled.
    expect(() => feed.of({ user: "ada" })).toThrow(":id must be a whole");
    expect(defineLog(":a/x:y/:b", Order).of({ a: "p:b", b: 0 }).name).toBe("p:3Ab/x:y/0");
  });

  const unit = fc.constantFrom(..."aE07/.:*_~-%|@+= \né🌲", "__ds", "0:");
  const ids = fc.string({ unit, minLength: 1, maxLength: 5 });

  it("gives every id a log of its own, below its own prefix", () => {
    const property = fc.property(ids, (id) => {
      const { name } = feed.of({ id });
      expect(isLogName(name)).toBe(true);
      expect(name.split("/")).toEqual(["users", encodeId(id), "feed"]);
      expect(decodeId(encodeId(id), 1, "default")).toBe(id);
      const { name: first } = defineLog(":id", Order).of({ id });
      expect([isLogName(first), decodeId(first, 0, "default")]).toEqual([true, id]);
    });
    fc.assert(property, { numRuns: 1_000, examples: [["a/b"], [".."], ["0:_"], ["0@"], ["a:40"]] });
    const pinned = { "..": "0:..", __ds: "0:__ds", "a|b:c": "a|b:3Ac", "~": "0::7E", "@é": "@:C3:A9" };
    expect(Object.keys(pinned).map(encodeId)).toEqual(Object.values(pinned));
    for (const part of ["ad:61", "a:", "a:7Cb", "0:_a", "0:-a", "0:.a"])
      expect(decodeId(part, 1, "default")).toBeNull();
  });

  it("keeps an id that is valid in its part of the name, unless it has : or ~", () => {
    const property = fc.property(ids, fc.constantFrom("", "users/"), (id, before) => {
      const { name } = defineLog(`${before}:id`, Order).of({ id });
      expect(name === before + id).toBe(isLogName(before + id) && !/[:~/]/.test(id));
    });
    fc.assert(property, { numRuns: 1_000 });
  });

  it.each(["auth0|", "+49170", "_", "a~", "é"])("spreads ids that begin with %s over the shards", (start) => {
    const names = Array.from({ length: 24 }, (_, at) => feed.of({ id: `${start}${at}` }).name);
    expect(new Set(names.map((name) => slotOf(name) >> 14)).size).toBe(4);
  });

  it("refuses what is not an id", () => {
    for (const id of ["", "\ud800", null, Number.NaN, 2 ** 53, ["a"]])
      expect(() => feed.of({ id } as never)).toThrow(TypeError);
  });
});

describe("a client whose address is a path", () => {
  it.each([
    ["/api/log/", "/api/log"],
    ["./log", "/app/log"],
    ["/", ""],
  ])("takes %s as relative to its page", async (url, root) => {
    vi.stubGlobal("location", new URL("https://ada:secret@site.test/app/page?a#b"));
    const server = new FakeServer({ url });
    const reader = new Timberline(server.options).log("a").tail().stream().getReader();
    vi.unstubAllGlobals();
    onTestFinished(() => reader.cancel());
    void reader.read();
    expect((await server.socket(0)).url.href).toBe(`wss://site.test${root}/v1/sessions?log=a`);
  });

  it("can be made without a page, as in server rendering, and fails when it is used", async () => {
    const log = new Timberline({ url: "/api/log" }).log("a");
    await expect(log.append({ json: 1 })).rejects.toThrow("Outside a browser");
    await expect(log.producer().append({ json: 1 })).rejects.toThrow("Outside a browser");
  });
});

it("a value that its readers would reject is not sent, and a definition needs a schema", async () => {
  const client = new Timberline({ url: "https://log.example", fetch: () => expect.unreachable() });
  const dates = client.log(defineLog("dates", z.date()));
  await expect(dates.append({ json: new Date() })).rejects.toThrow("does not fit the schema");
  expect(() => defineLog("dates", undefined as never)).toThrow("Standard Schema");
});
