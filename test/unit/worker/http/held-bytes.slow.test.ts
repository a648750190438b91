import { SignJWT } from "jose";
import { describe, expect, test } from "vitest";
import { ProblemError } from "../../../../src/protocol/http/problem.ts";
import { WorkingSet } from "../../../../src/worker/http/account.ts";
import { HeldBytes } from "../../../../src/worker/http/held-bytes.ts";
import { Harness, problem } from "../../../support/worker/api/harness.ts";

type Headers = Record<string, string>;

const MiB = 1_048_576;
const vars = { TIMBERLINE_ADMIN_TOKEN: "admin", TIMBERLINE_JWT_SECRET: "secret" };
const admin = { Authorization: "Bearer admin" };
const text = { "Content-Type": "text/plain" };
const recordBytes = 600_000;
const record = "x".repeat(recordBytes);

async function tenant(prefix: string): Promise<Headers> {
  const token = new SignJWT({ actions: ["read", "append"], prefix }).setProtectedHeader({ alg: "HS256" });
  return {
    Authorization: `Bearer ${await token.sign(new TextEncoder().encode(vars.TIMBERLINE_JWT_SECRET))}`,
  };
}

const [a, b] = [await tenant("a"), await tenant("b")];

/**
 * A Worker with the text streams `a` and `b`. Each has two records, which are one page each. The stream `a`
 * is closed.
 */
async function withStreams(TIMBERLINE_TENANT_QUOTA = "1"): Promise<Harness> {
  const api = new Harness({ ...vars, TIMBERLINE_TENANT_QUOTA });
  for (const log of ["a", "b"]) {
    const init = { headers: { ...admin, ...text }, body: record };
    await api.send("PUT", `/v1/stream/${log}`, init);
    await api.send("POST", `/v1/stream/${log}`, init);
  }
  await api.send("POST", "/v1/stream/a", { headers: { ...admin, "Stream-Closed": "true" } });
  return api;
}

/** Begins bodies for the log `a` that stop after these lengths. Returns what cuts them off. */
async function stall(api: Harness, lengths: readonly number[], token = a): Promise<() => Promise<unknown>> {
  const cuts: (() => Promise<unknown>)[] = [];
  for (const length of lengths) {
    const pulled = Promise.withResolvers<ReadableStreamDefaultController>();
    const body = new ReadableStream(
      { start: (sent) => sent.enqueue(new Uint8Array(length)), pull: pulled.resolve },
      { highWaterMark: 0 },
    );
    const answer = api.append("a", body, { ...token, "Content-Length": `${8 * MiB}` });
    const controller = await pulled.promise;
    cuts.push(() => {
      controller.close();
      return answer;
    });
  }
  return () => Promise.all(cuts.map((cut) => cut()));
}

const wholeQuota = [8 * MiB, 8 * MiB, 8 * MiB, 8 * MiB];
const allButOnePage = [8 * MiB, 8 * MiB, 8 * MiB, 7 * MiB];
const refused = problem(429, "too-many-requests");
const page = "/v1/logs/a/records?limit=1";
const longRead = "/v1/logs/a/records?limit=20000";
const liveEvents = "/v1/stream/a?offset=-1&live=sse";

const reads: readonly (readonly [string, string, Headers])[] = [
  ["a page of JSON", page, {}],
  ["a page of NDJSON", page, { Accept: "application/x-ndjson" }],
  ["a raw record", page, { Accept: "application/octet-stream" }],
  ["a long read", longRead, {}],
  ["an export", "/v1/logs/a/export", {}],
  ["a read of a stream", "/v1/stream/a", {}],
  ["a long poll of a stream", "/v1/stream/a?offset=-1&live=long-poll", {}],
  ["live=sse", liveEvents, {}],
];

describe.each(reads)("%s", (_, path, accept) => {
  const read = (api: Harness, token: Headers) => api.send("GET", path, { headers: { ...token, ...accept } });

  test("is the same for a tenant as for the admin, but only the tenant pays for its bytes", async () => {
    const api = await withStreams("0.005");
    const whole = await read(api, admin);
    expect([whole.status, (await read(api, admin)).status, api.slept]).toEqual([200, 200, []]);
    const withoutCursor = (answer: string) => answer.replaceAll(/"streamCursor":"\d+"/g, "");
    expect(withoutCursor((await read(api, a)).text) === withoutCursor(whole.text)).toBe(true);
    await api.send("GET", "/v1/logs/a", { headers: a });
    expect(api.slept.at(-1)).toBeGreaterThan(500);
  });

  test("holds a permit until its reader takes it or hangs up", async () => {
    const api = await withStreams();
    const cut = await stall(api, allButOnePage);
    const unread = await api.request("GET", path, { headers: { ...a, ...accept } });
    const second = await read(api, a);
    expect([second.status, second.headers.get("Retry-After")]).toEqual([429, "1"]);
    await unread.body?.cancel();
    expect([(await read(api, a)).status, (await read(api, a)).status]).toEqual([200, 200]);
    await cut();
  });
});

test.each([longRead, liveEvents])("the second page of %s waits for the tenant's quota", async (path) => {
  const api = await withStreams("0.005");
  const answer = await api.request("GET", path, { headers: a });
  const ask = api.nodes.ask.bind(api.nodes);
  const askedAt: number[] = [];
  api.nodes.ask = (address, request, options) => {
    askedAt.push(api.cluster.now);
    return ask(address, request, options);
  };
  expect((await answer.text()).length).toBeGreaterThan(2 * recordBytes);
  expect(askedAt[0]).toBeGreaterThan(500);
});

test("a later page without room breaks a long read off, and ends live=sse after a whole event", async () => {
  const api = await withStreams();
  const readers: ReadableStreamDefaultReader<Uint8Array>[] = [];
  let last = "";
  for (const path of [longRead, liveEvents]) {
    const reader = (await api.request("GET", path, { headers: a })).body?.getReader();
    if (reader === undefined) throw new Error("no body");
    for (let bytes = 0; bytes < recordBytes; bytes += last.length)
      last = new TextDecoder().decode((await reader.read()).value);
    readers.push(reader);
  }
  const cut = await stall(api, wholeQuota);
  await expect(readers[0]?.read()).rejects.toThrow("too many bytes");
  expect([last.endsWith("}\n\n"), (await readers[1]?.read())?.done]).toEqual([true, true]);
  await cut();
});

test("unfinished bodies fill only their tenant's quota, refuse only its large requests, and give the room back", async () => {
  const api = await withStreams();
  const cut = await stall(api, wholeQuota);
  const append = (log: string, token: Headers, body: string, length: Headers = {}) =>
    api.append(log, body, { ...token, ...text, ...length });
  const length = { "Content-Length": `${recordBytes}` };
  await api.send("PUT", "/v1/logs/a2", { headers: admin });
  expect(await append("a2", a, record, length)).toMatchObject(refused);
  expect(await append("a2", a, record)).toMatchObject(refused);
  const served = [
    await append("a2", a, "small"),
    await api.send("GET", "/v1/logs/a2/records", { headers: a }),
    await append("b", b, record, length),
    await append("a2", admin, record, length),
  ];
  await cut();
  served.push(await append("a2", a, record, length));
  expect(served.map(({ status }) => status)).toEqual([200, 200, 200, 200, 200]);
});

test.each([
  ["/v1/logs/a2/records", 60_000],
  ["/v1/logs/a2/records", 20_000],
  ["/v1/logs/a2/ingest", 20_000],
  ["/v1/stream/a2", 20_000],
])("while a node hangs, bodies for %s of %i bytes fill only their tenant's quota", async (path, bytes) => {
  const api = await withStreams();
  await api.send("PUT", "/v1/stream/a2", { headers: { ...admin, ...text } });
  const headers = { ...a, ...text, "Content-Length": `${bytes}` };
  const post = () => api.send("POST", path, { headers, body: "x".repeat(bytes) });
  const ask = api.nodes.ask.bind(api.nodes);
  const healed = Promise.withResolvers<never>();
  let arrived = Promise.withResolvers<null>();
  api.nodes.ask = (address, request, options) => {
    if (request.tenant !== "a") return ask(address, request, options);
    arrived.resolve(null);
    return healed.promise;
  };
  const waiting: Promise<unknown>[] = [];
  do {
    // The body, its batch and its RPC are three copies.
    expect(3 * bytes * waiting.length).toBeLessThanOrEqual(36 * MiB);
    arrived = Promise.withResolvers();
    waiting.push(post());
  } while ((await Promise.race([arrived.promise, waiting.at(-1)])) === null);
  expect(await waiting.at(-1)).toMatchObject(refused);
  expect((await api.append("b", record, { ...b, ...text })).status).toBe(200);
  api.nodes.ask = ask;
  healed.reject(new ProblemError("no-leader", "The node is back."));
  await Promise.all(waiting);
  expect((await post()).status).toBeLessThan(300);
});

test("even empty bodies fill a user's share, until their permits expire", () => {
  let now = 0;
  const held = new HeldBytes(() => now);
  const holds = (subject: string) => held.permit({ tenant: "a", subject }).hold(0, true);
  for (let count = 0; holds("eve"); count += 1) expect(count).toBeLessThan(2_500);
  const holdsPage = (subject: string) => {
    const permit = held.permit({ tenant: "a", subject });
    return permit.hold(10 * MiB) && permit.hold(0);
  };
  expect([holdsPage("eve"), holdsPage("anna"), holds("anna")]).toEqual([false, true, true]);
  now += 30_000;
  expect([holds("eve"), held.total]).toEqual([true, 8_192]);
});

test("no number of tenants can keep another from holding a small body", () => {
  const held = new HeldBytes(() => 0);
  const holds = (tenant: string, bytes: number) => held.permit({ tenant }).hold(bytes, true);
  for (let tenant = 0; tenant < 25; tenant += 1)
    for (const bytes of [65_536, 0]) while (holds(`eve-${tenant}`, bytes));
  expect([holds("anna", 300), holds("anna", 300)]).toEqual([true, true]);
});

test("the admin's bodies take no room", async () => {
  const api = await withStreams();
  const cut = await stall(api, [...wholeQuota, ...wholeQuota], admin);
  expect((await api.send("GET", page, { headers: a })).status).toBe(200);
  await cut();
});

test("the permits of requests that run no more code expire", async () => {
  const api = await withStreams();
  const cut = await stall(api, wholeQuota);
  expect(await api.send("GET", page, { headers: a })).toMatchObject(refused);
  api.cluster.pass(30_000);
  expect((await api.send("GET", page, { headers: a })).status).toBe(200);
  await cut();
});

test.each([
  ["keeps its permit while its reader makes progress", true, 429],
  ["breaks off when its reader has stopped and its room is needed", false, 200],
])("an answer %s", async (_, reads, status) => {
  const api = await withStreams();
  const reader = (await api.request("GET", page, { headers: a })).body?.getReader();
  api.cluster.pass(60_000);
  if (reads) await reader?.read();
  const cut = await stall(api, allButOnePage);
  expect((await api.send("GET", page, { headers: a })).status).toBe(status);
  const [next] = await Promise.allSettled([reader?.read()]);
  expect(next.status).toBe(reads ? "fulfilled" : "rejected");
  await cut();
});

test("an answer to HEAD holds no permit", async () => {
  const api = await withStreams();
  const cut = await stall(api, allButOnePage);
  const head = async () => (await api.request("HEAD", page, { headers: a })).status;
  expect([await head(), await head()]).toEqual([200, 200]);
  await cut();
});

test("unread events of a log hold a permit, and their stream ends before the first event without room", async () => {
  const api = await withStreams();
  const cut = await stall(api, allButOnePage);
  await api.send("PUT", "/v1/logs/a-empty", { headers: admin });
  const events = await api.request("GET", "/v1/logs/a-empty/records", {
    headers: { ...a, Accept: "text/event-stream" },
  });
  // The node would wait for credit after one large event, so the test sends them in its place.
  const socket = api.nodes.sockets.at(-1)?.socket;
  for (const event of [record, record, "later"]) socket?.receive(new TextEncoder().encode(event));
  expect(await api.send("GET", page, { headers: a })).toMatchObject(refused);
  expect(
    (await events.text())
      .replace(record, "…")
      .replace(/^retry: \d+\nid: 0\nevent: connected\ndata: \{\}\n\n/, ""),
  ).toBe('event: caught-up\ndata: {"next":0}\n\n…');
  expect((await api.send("GET", page, { headers: a })).status).toBe(200);
  await cut();
});

test("bodies that are only declared take no room and no time", async () => {
  const api = await withStreams("0.25");
  const cut = await stall(api, [1, 1, 1, 1]);
  expect([(await api.send("GET", page, { headers: a })).status, api.slept]).toEqual([200, []]);
  await cut();
});

test("a large list needs room as a page does", async () => {
  const api = await withStreams();
  for (let at = 0; at < 200; at += 1)
    await api.send("PUT", `/v1/logs/${"a".repeat(250)}${at}`, { headers: admin });
  const list = () => api.send("GET", "/v1/logs?prefix=a&limit=200", { headers: a });
  const cut = await stall(api, wholeQuota);
  expect(await list()).toMatchObject(refused);
  await cut();
  expect((await list()).json.logs).toHaveLength(200);
});

test("a client that hangs up gives back the room of its body and pages at once", () => {
  const [held, client] = [new HeldBytes(() => 0), new AbortController()];
  const request = new Request("http://log.test", { signal: client.signal });
  new WorkingSet(request, held.permit({ tenant: "a" })).add(MiB);
  expect(held.total).toBe(MiB);
  client.abort();
  expect([request.signal.aborted, held.total]).toEqual([true, 0]);
});

test.each([0, 64, MiB])(
  "answers share a copy until the last is read, unless they differ at byte %i",
  (at) => {
    const held = new HeldBytes(() => 0);
    const bytes = new Uint8Array(MiB + 1);
    const permits = ["1", "1", "2", "3"].map((address) => held.permit({ tenant: "a", address }));
    const copies = permits.map((permit, index) => permit.share(index < 3 ? bytes : bytes.with(at, 1)));
    expect([new Set(copies).size, copies[3]?.[at]]).toEqual([2, 1]);
    const left = permits.map((permit) => {
      permit.close();
      return Math.round(held.total / MiB);
    });
    expect([left, held.total]).toEqual([[2, 2, 1, 0], 0]);
  },
);

test("a user leaves half of the tenant's memory to the others, but can read the largest page", () => {
  const held = new HeldBytes(() => 0);
  const permitOf = (subject: string) => held.permit({ tenant: "a", subject });
  const largest = permitOf("eve");
  expect([largest.hold(24 * MiB), permitOf("eve").hold(MiB)]).toEqual([true, false]);
  largest.close();
  const fill = (subject: string) =>
    Array.from({ length: 40 }).filter(() => permitOf(subject).hold(MiB)).length;
  expect(["eve", "anna"].map(fill)).toEqual([16, 8]);
});
