import fc from "fast-check";
import { expect, test } from "vitest";
import { z } from "zod";
import { defineLog, Timberline } from "../../../../../src/client/index.ts";
import { narrowAnswer } from "../../../../../src/protocol/transport/answers.ts";
import type { ErasurePosition, ErasureStep } from "../../../../../src/protocol/transport/erasure.ts";
import { anyId, anySpelling, releasedEncodeId } from "../../../../support/id-spellings.ts";
import { searchSize } from "../../../../support/suite/nightly.ts";
import { fourShards } from "../../../../support/worker/api/cluster/four-shards.ts";
import { problem } from "../../../../support/worker/api/harness.ts";

test.each([{}, { log: "a", prefix: "a/" }, { prefix: "" }, { prefix: "_" }, { prefix: "users/1" }])(
  "refuses to erase %j",
  async (body) => {
    const api = await fourShards();
    expect(await api.sendJson("POST", "/v1/erase", body)).toMatchObject(problem(400, "invalid-body"));
    expect(api.nodes.asked).toEqual([]);
  },
);

/** Four shards that answer as `stepOf` says. `passes` gets the pass of each call. */
async function answering(stepOf: (position: ErasurePosition, shard: string) => Partial<ErasureStep>) {
  const api = await fourShards();
  const passes: string[] = [];
  const ask = api.nodes.ask.bind(api.nodes);
  api.nodes.ask = async (address, request, options) => {
    if (request.kind !== "erase") return ask(address, request, options);
    passes.push(request.position.pass);
    const step = {
      logs: 0,
      keptOutputs: 0,
      forks: [],
      next: null,
      ...stepOf(request.position, address.shard),
    };
    const answer = { kind: "erase", end: { slot: 0, index: 1 }, ...step } as const;
    return { answer: narrowAnswer(request, answer), members: null, shards: 4 };
  };
  return { api, passes };
}

test("begins a pass only when the slowest shard is done with the one before", async () => {
  const { api, passes } = await answering((position, shard) => {
    if (position.pass !== "logs") return {};
    const hasMore = shard === "main~8" && position.after.length < 20;
    const next = hasMore ? { ...position, after: `${position.after}a` } : null;
    return { logs: 1, keptOutputs: 2, forks: ["copy"], next };
  });
  const url = "http://timberline.localhost";
  const client = new Timberline({
    url,
    fetch: (to, init) => api.request("POST", to.slice(url.length), init),
  });
  expect(await client.erase({ prefix: "a/" })).toEqual({
    logs: 24,
    keptOutputs: 48,
    forks: ["copy"],
    escaped: [],
  });
  expect(passes).toEqual([...Array(24).fill("logs"), ...Array(4).fill("copies"), ...Array(8).fill("check")]);
});

test("fails if each of five rounds ends with a new log", async () => {
  const { api, passes } = await answering(({ pass }) => (pass === "check" ? { obstacle: "log" } : {}));
  const { cursor } = (await api.sendJson("POST", "/v1/erase", { log: "a" })).json;
  const { json } = await api.sendJson("POST", "/v1/erase", { log: "a", cursor });
  expect(json.detail).toContain("Stop their writers");
  expect(passes.filter((pass) => pass === "logs")).toHaveLength(5 * 4);
});

/** Follows the cursor, and returns all that is named under `escaped`. Returns null if it is refused. */
async function eraseToEnd(api: Awaited<ReturnType<typeof fourShards>>, selection: object) {
  const escaped = new Set<string>();
  let cursor: string | undefined;
  do {
    const { status, json } = await api.sendJson("POST", "/v1/erase", { ...selection, cursor });
    if (status === 400) return null;
    for (const spelling of json.escaped) escaped.add(spelling);
    cursor = json.cursor ?? undefined;
  } while (cursor !== undefined);
  return [...escaped].sort();
}

test("an erasure by the plain ids is refused, deletes the family's log, or names its spelling", async () => {
  const id = fc.string({ unit: fc.constantFrom(..."a|@_.:~/"), minLength: 1, maxLength: 3 });
  const ids = fc.record({ id, too: id });
  const patterns = fc.constantFrom(
    ":id/orders",
    "users/:id/orders",
    "eu~1/:id/orders",
    ":id/:too/orders",
    "users/:id/:too/orders",
    "eu~1/:id/:too/orders",
    "a/:too/b/:id/orders",
    `${"a/".repeat(40)}:id/:too/orders`,
  );
  const property = fc.asyncProperty(patterns, ids, fc.boolean(), async (pattern, ids, isPrefix) => {
    const api = await fourShards();
    const erase = (log: string) => eraseToEnd(api, isPrefix ? { prefix: spelling(log) } : { log });
    const { name } = defineLog(pattern, z.int()).of(ids);
    const plain = pattern.replace(":id", ids.id).replace(":too", ids.too);
    const spelling = (log: string) => (isPrefix ? log.replace(/orders$/, "") : log);
    const path = `/v1/logs/${encodeURIComponent(name)}`;
    expect((await api.send("PUT", path)).status).toBe(201);

    const escaped = await erase(plain);
    if (escaped !== null) expect(escaped).toEqual(name === plain ? [] : [spelling(name)]);
    if (escaped?.length !== 0) expect(await erase(name)).toEqual([]);
    expect((await api.send("GET", path)).status).toBe(404);
  });
  await fc.assert(property, {
    numRuns: searchSize({ usual: 20, nightly: 200 }),
    examples: [
      ["users/:id/orders", { id: "auth0|123", too: "a" }, true],
      ["users/:id/orders", { id: "a:b/c", too: "a" }, false],
      ["users/:id/:too/orders", { id: "a:b/c", too: "urn:ada" }, false],
      ["eu~1/:id/:too/orders", { id: "urn:ada", too: "urn:bob" }, false],
      ["a/:too/b/:id/orders", { id: "https://example.com/users/ada", too: "./a" }, true],
      [`${"a/".repeat(40)}:id/:too/orders`, { id: "urn:ada", too: "a" }, false],
    ],
  });
});

test("an erasure by one released spelling of an id names the logs under the others", async () => {
  const property = fc.asyncProperty(anyId, anySpelling, fc.boolean(), async (id, used, isPrefix) => {
    const api = await fourShards();
    const parts = new Set(Object.values(releasedEncodeId).map((spell) => spell(id)));
    for (const part of parts) await api.send("PUT", `/v1/logs/${encodeURIComponent(`users/${part}/notes`)}`);

    const nameOf = (part: string) => `users/${part}/${isPrefix ? "" : "notes"}`;
    const own = releasedEncodeId[used](id);
    parts.delete(own);
    const escaped = await eraseToEnd(api, { [isPrefix ? "prefix" : "log"]: nameOf(own) });
    expect(escaped).toEqual([...parts].map(nameOf).sort());
  });
  await fc.assert(property, {
    numRuns: searchSize({ usual: 15, nightly: 200 }),
    examples: [
      ["auth0|123", "default", true],
      ["-abc", "colon", false],
      ["a@b:c/d", "default", true],
    ],
  });
});

test("an erasure names every spelling that has a log, however many there are, and no other", async () => {
  const parts = [..."abcdefg"];
  const separators = fc.array(fc.constantFrom("/", ":2F"), { minLength: 6, maxLength: 6 });
  const spelling = separators.map((between) => parts.map((part, at) => part + (between[at] ?? "")).join(""));
  const log = fc.record({ spelling, end: fc.constantFrom("", "", "/orders", "-2", "~2") });
  const logs = fc.array(log, { maxLength: 120, size: "max" });
  const property = fc.asyncProperty(logs, fc.boolean(), async (logs, isPrefix) => {
    const api = await fourShards();
    for (const { spelling, end } of logs)
      await api.send("PUT", `/v1/logs/${encodeURIComponent(spelling + end)}`);

    const plain = parts.join("/");
    const kept = logs.filter(
      ({ spelling, end }) => spelling !== plain && end === (isPrefix ? "/orders" : ""),
    );
    const expected = new Set(kept.map(({ spelling }) => (isPrefix ? `${spelling}/` : spelling)));
    const escaped = await eraseToEnd(api, isPrefix ? { prefix: `${plain}/` } : { log: plain });
    expect(escaped).toEqual([...expected].sort());
  });
  await fc.assert(property, { numRuns: searchSize({ usual: 6, nightly: 60 }) });
});

test("the search for spellings stays cheap for the name with the most parts", async () => {
  const api = await fourShards();
  const { status } = await api.sendJson("POST", "/v1/erase", { log: `${"a/".repeat(127)}a` });
  expect(status).toBe(200);
  expect(api.nodes.asked.length).toBeLessThan(200);
});
