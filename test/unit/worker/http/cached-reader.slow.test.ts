import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { SignJWT } from "jose";
import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { pack } from "../../../../src/base/packed.ts";
import { Timberline } from "../../../../src/client/timberline.ts";
import { defaultSettings } from "../../../../src/log/state.ts";
import { FanOut } from "../../../../src/node/reading/fan-out.ts";
import type { LogSubscriber } from "../../../../src/node/reading/replica.ts";
import { CROWDED_READERS_MIN } from "../../../../src/node/serving/serve-query.ts";
import { formatOffset } from "../../../../src/protocol/http/stream-offset.ts";
import type { PageResult } from "../../../../src/protocol/transport/requests.ts";
import { toIndex } from "../../../../src/raft/types.ts";
import { SimulatedCache } from "../../../../src/tools/strict/cache.ts";
import { limits } from "../../../../src/tools/strict/rules.ts";
import { CachedReader } from "../../../../src/worker/reading/cached-reader.ts";
import { FRESH_S, IMMUTABLE_S } from "../../../../src/worker/reading/page-cache.ts";
import { readsOfCrowd, withCache } from "../../../support/routing/crowd.ts";
import { namesIn } from "../../../support/routing/running-nodes.ts";
import { type Answered, Harness, problem, withoutWait } from "../../../support/worker/api/harness.ts";

const vars = {
  TIMBERLINE_ADMIN_TOKEN: "admin",
  TIMBERLINE_JWT_SECRET: "s".repeat(32),
  TIMBERLINE_PUBLIC_LOGS: "on",
};
const bearer = (token: string) => ({ Authorization: `Bearer ${token}` });
const admin = bearer("admin");
const events = { Accept: "text/event-stream" };
const signed = async (claims: object) =>
  bearer(
    await new SignJWT({ actions: ["read"], prefix: "", ...claims })
      .setProtectedHeader({ alg: "HS256" })
      .sign(new TextEncoder().encode(vars.TIMBERLINE_JWT_SECRET)),
  );

let api: Harness;
let cache: SimulatedCache;

function begin(harness: Harness): void {
  api = harness;
  const { world } = api.nodes;
  cache = new SimulatedCache(world.now);
  api.execution = withCache(world, vars, cache);
}

const get = (path: string, headers = {}) => api.send("GET", `/v1/${path}`, { headers });
const put = (log: string, body: object, headers = admin) =>
  api.sendJson("PUT", `/v1/logs/${log}`, body, headers);
const post = (path: string, body: object) => api.sendJson("POST", `/v1/${path}`, body, admin);
const append = (log: string, ...texts: string[]) =>
  post(`logs/${log}/records`, { records: texts.map((data) => ({ data })) });
const saveSnapshot = (before: number) =>
  api.sendJson("PUT", `/v1/logs/a/snapshot?before=${before}&trim=true`, before, admin);
const remove = (log: string) => api.send("DELETE", `/v1/logs/${log}`, { headers: admin });
const cached = (query: string, log = "a", headers: object = admin) =>
  get(`logs/${log}/records?consistency=cached&${query}`, headers);
const dataOf = ({ json }: Answered): unknown =>
  json.records?.map(({ data }: { data: string }) => data) ?? json;
/** The ids and the names of events, in their order. */
const namesOfEvents = (text: string): string =>
  text
    .replace(/^retry: \d+\nid: .+\nevent: connected\ndata: \{\}\n\n/, "")
    .match(/(?<=^id: )\d+(?=@\d+$)|(?<=^event: ).*/gm)
    ?.join(" ") ?? "";

function pass(seconds = FRESH_S): void {
  api.cluster.pass(seconds * 1_000);
}

/** Where the pages begin that the nodes are asked for meanwhile. */
async function readsDuring(work: () => Promise<unknown>): Promise<readonly unknown[]> {
  api.nodes.asked.length = 0;
  await work();
  return api.nodes.asked.flatMap(({ request }) =>
    request.kind === "query" && request.query.kind === "page"
      ? [Object.values(request.query.from).at(-1)]
      : [],
  );
}

/** Others use up the account's purges, so all later ones are lost. */
async function losePurges(): Promise<void> {
  for (let purge = 0; purge < limits.purgeBurst; purge += 1) await cache.purge({ tags: ["other"] });
}

beforeEach(async () => {
  begin(new Harness(vars));
  await put("a", {});
  await append("a", "0", "1", "2");
});

test.each(["native", "streams"] as const)(
  "a crowd of %s live readers costs the nodes what one does",
  async (protocol) => {
    const crowd = { protocol, readers: 50, records: 5 };
    expect(await readsOfCrowd({ ...crowd, isCached: false })).toBe(500);
    expect(await readsOfCrowd({ ...crowd, isCached: true })).toBe(10);
  },
);

describe("a page at the tail", () => {
  test("is kept for two seconds, but never for a reader who asks for a fresh one", async () => {
    await cached("from=1");
    await append("a", "3");
    expect(await readsDuring(async () => expect(dataOf(await cached("from=1"))).toEqual(["1", "2"]))).toEqual(
      [],
    );
    for (const fresh of ["", "&consistency=local", "&consistency=cached&min_index=1"])
      expect(dataOf(await get(`logs/a/records?from=1${fresh}`, admin))).toEqual(["1", "2", "3"]);
    pass();
    expect(dataOf(await cached("from=1"))).toEqual(["1", "2", "3"]);
  });

  test("is fresh in a catch-up of Durable Streams, also with a cursor", async () => {
    const cursor = (await get("stream/a", admin)).headers.get("Stream-Cursor");
    const path = `stream/a?offset=${formatOffset(1)}&cursor=${cursor}`;
    await get(path, admin);
    await append("a", "3");
    expect((await get(path, admin)).text).toBe("123");
    await post("logs/a/close", {});
    pass();
    await get(path, admin);
    expect(await readsDuring(() => get(path, admin))).toEqual([]);
  });

  test("is not served after its time if the nodes fail, and their problem is not kept", async () => {
    await cached("from=1");
    pass();
    for (const id of [1, 2, 3]) api.nodes.faults.set(`main/${id}`, ["archive-unavailable"]);
    expect((await cached("from=1")).status).toBe(503);
    expect((await cached("from=1")).status).toBe(200);
    expect(await cached("from=4")).toMatchObject(problem(416, "beyond-tail", { tail: 3 }));
    await append("a", "3", "4");
    expect(dataOf(await cached("from=4"))).toEqual(["4"]);
  });

  test("is not kept if only reads keep its log alive for a short time", async () => {
    await put("brief", { ttl_s: 5 });
    await cached("", "brief");
    expect(await readsDuring(() => cached("", "brief"))).toEqual(["earliest"]);
  });

  test("that is empty too early makes its reader pause, and never beyond its wait", async () => {
    const ask = api.nodes.ask.bind(api.nodes);
    api.nodes.ask = (to, request, options) => ask(to, withoutWait(request), options);
    await cached("from=3&wait=30000");
    await cached("from=3&wait=300");
    expect(api.slept).toEqual([FRESH_S * 1_000, 300]);
  });
});

describe("an immutable page", () => {
  const immutable = "from=0&limit=2";
  beforeEach(() => cached(immutable));

  test("is read once an hour, and shows the log's present tail", async () => {
    await append("a", "3");
    pass(IMMUTABLE_S - 1);
    const reads = await readsDuring(async () => {
      expect((await cached(immutable)).json).toMatchObject({ next: 2, tail: 4, complete: false });
      expect(dataOf(await cached(`${immutable}&until=3`))).toEqual(["0", "1"]);
    });
    expect(reads).toEqual(["tail"]);
  });

  test("is purged by a trim, also a snapshot's, and by a deletion in either API", async () => {
    await post("logs/a/trim", { before: 1 });
    expect(await cached(immutable)).toMatchObject(problem(410, "trimmed"));
    await cached("from=1&limit=1");
    await saveSnapshot(2);
    expect(await cached("from=1&limit=1")).toMatchObject(problem(410, "trimmed"));
    for (const path of ["logs/a", "stream/a"]) {
      await put("a", {});
      await cached("");
      await api.send("DELETE", `/v1/${path}`, { headers: admin });
      expect(await cached("")).toMatchObject(problem(404, "log-not-found"));
    }
  });

  test("outlives its records by at most two seconds if purges are lost", async () => {
    await losePurges();
    await post("logs/a/trim", { before: 1 });
    expect(dataOf(await cached(immutable))).toEqual(["0", "1"]);
    pass();
    expect(await cached(immutable)).toMatchObject(problem(410, "trimmed", { earliest: 1 }));
    await remove("a");
    pass();
    expect(await cached(immutable)).toMatchObject(problem(404, "log-not-found"));
  });

  test("ends with its log's time", async () => {
    await put("timed", { expires_at: api.cluster.now + 60_000 });
    await append("timed", "0", "1", "2");
    await cached(immutable, "timed");
    api.cluster.pass(60_000);
    pass();
    expect(await cached(immutable, "timed")).toMatchObject(problem(404, "log-not-found"));
  });

  test("is not served for a new incarnation of its name, whose own page is then kept", async () => {
    await put("b", {});
    await append("b", "x", "y", "z");
    await losePurges();
    await remove("a");
    await put("a", { fork: { source: "b" } });
    pass();
    expect(dataOf(await cached(immutable))).toEqual(["x", "y"]);
    expect(await readsDuring(() => cached(immutable))).toEqual([]);
  });

  test("reaches no token for other logs", async () => {
    expect((await cached(immutable, "a", await signed({ prefix: "b" }))).status).toBe(403);
    expect((await cached(immutable, "a", await signed({ actions: ["append"] }))).status).toBe(403);
    expect((await cached(immutable, "a", bearer("wrong"))).status).toBe(401);
    expect((await get(`logs/a/records?${immutable}`)).status).toBe(401);
  });

  test("is not served under another name of the cluster", async () => {
    const renamed = { ...vars, TIMBERLINE_CLUSTER: "second" };
    api = api.deployed(renamed);
    api.execution = withCache(api.nodes.world, renamed, cache);
    expect(await cached(immutable)).toMatchObject(problem(404, "log-not-found"));
  });

  test("is paid by the tenant that asks for it", async () => {
    await readsDuring(async () => cached(immutable, "a", await signed({ prefix: "a" })));
    expect(api.nodes.asked.map(({ request }) => request.tenant)).toEqual(["a", "a"]);
  });
});

const streamReads = ["", "&live=long-poll", "&live=sse"].map(
  (live) => `stream/a?offset=${formatOffset(0)}&cursor=1${live}`,
);

test("with a jurisdiction, no read reaches the cache", async () => {
  begin(new Harness({ ...vars, TIMBERLINE_JURISDICTION: "eu", TIMBERLINE_REGIONS: "weur,eeur,weur" }));
  const asked = vi.spyOn(cache, "fetch");
  await put("a", { public: true });
  await append("a", "0", "1");
  await post("logs/a/close", {});
  for (const token of [admin, {}]) {
    for (const path of streamReads) expect((await get(path, token)).status).toBe(200);
    for (const from of ["0", "snapshot"])
      for (const Accept of ["application/json", events.Accept])
        expect((await cached(`from=${from}`, "a", { ...token, Accept })).status).toBe(200);
  }
  expect(asked).not.toHaveBeenCalled();
});

test("a token in the query gets into no key of the cache, and no cache may keep its answers", async () => {
  const asked = vi.spyOn(cache, "fetch");
  const token = (await signed({ exp: Math.floor(Date.now() / 1_000) + 600 })).Authorization.slice(7);
  await post("logs/a/close", {});
  for (const path of streamReads) {
    const { status, headers } = await get(`${path}&access_token=${token}`);
    expect([status, headers.get("Cache-Control")]).toEqual([200, "no-store"]);
  }
  const { status, headers } = await cached(`access_token=${token}`, "a", events);
  expect([status, headers.get("Cache-Control")]).toEqual([200, "no-store"]);
  expect(asked).toHaveBeenCalled();
  for (const [{ url, headers }] of asked.mock.calls) expect([url, ...headers].join()).not.toContain(token);
});

describe.each([
  ["a token", admin],
  ["an anonymous reader", {}],
])("a cached read from the snapshot, by %s,", (_, token) => {
  const eventsAfter = async (id: string) =>
    namesOfEvents((await cached("from=snapshot", "a", { ...token, ...events, "Last-Event-ID": id })).text);
  beforeEach(async () => {
    await put("a", { public: true });
    await post("logs/a/close", {});
  });

  test("shares its page with the other readers", async () => {
    await saveSnapshot(2);
    const expected = { snapshot: { before: 2, json: 2 }, records: [{ seq: 2 }], next: 3 };
    const reads = await readsDuring(async () => {
      for (const _ of [1, 2]) {
        const { json, headers } = await cached("from=snapshot&wait=9000", "a", token);
        expect(json).toMatchObject(expected);
        expect(headers.get("Cache-Control")).toBe("no-store");
      }
    });
    expect(reads).toEqual(["snapshot"]);
  });

  test("has the same events as a fresh read", async () => {
    expect(await eventsAfter("")).toBe("1 record 2 record 3 record caught-up 3 closed");
    await saveSnapshot(2);
    expect(await eventsAfter("")).toBe("2 snapshot 3 record caught-up 3 closed");
    expect(await eventsAfter("2")).toBe("3 record caught-up 3 closed");
    await saveSnapshot(3);
    expect(await eventsAfter("")).toBe("3 snapshot caught-up 3 closed");
  });

  test("goes on after a trim with the snapshot that covers it, not with a cached one from before", async () => {
    await losePurges();
    await eventsAfter("");
    await saveSnapshot(2);
    expect(await eventsAfter("1")).toBe("2 snapshot 3 record caught-up 3 closed");
    await saveSnapshot(3);
    expect(await eventsAfter("1")).toBe("3 snapshot caught-up 3 closed");
  });
});

test("cached events have caught up only after all pages that the log had at their start", async () => {
  await saveSnapshot(1);
  for (const _ of [1, 2]) await append("a", "x".repeat(600_000));
  const answer = await api.request("GET", "/v1/logs/a/records?from=snapshot&consistency=cached", {
    headers: { ...admin, ...events },
  });
  await append("a", "x".repeat(600_000));
  await post("logs/a/close", {});
  expect(namesOfEvents(await answer.text())).toBe(
    "1 snapshot 2 record 3 record 4 record 5 record caught-up 6 record 6 closed",
  );
});

test("cached events keep no page that they have sent, because no tenant's quota counts that memory", async () => {
  await put("a", { public: true });
  const pages: WeakRef<PageResult>[] = [];
  const { page } = CachedReader.prototype;
  // A spy would keep the pages.
  CachedReader.prototype.page = async function (...asked) {
    const found = await page.apply(this, asked);
    pages.push(new WeakRef(found.page));
    return found;
  };
  onTestFinished(() => {
    CachedReader.prototype.page = page;
  });
  const reader = (await api.request("GET", "/v1/logs/a/records", { headers: events })).body?.getReader();
  while (pages.length < 2) await reader?.read();
  await setImmediate();
  setFlagsFromString("--expose-gc");
  runInNewContext("gc")();
  expect(pages.map((one) => one.deref())).toEqual([undefined, undefined]);
  await reader?.cancel();
});

test("a client without a token waits for the snapshot that covers a trim, if the cache has a page from before", async () => {
  await put("a", { public: true });
  const fetch = (url: string, init: RequestInit) =>
    api.request("GET", url.slice(url.indexOf("/v1")), init as never);
  const log = new Timberline({ url: "http://log.test", fetch }).log("a");
  // The client's pause passes on the cache's clock.
  const later = setTimeout;
  const timers = vi.spyOn(globalThis, "setTimeout").mockImplementation(((run: () => void, ms: number) => {
    if (ms !== FRESH_S * 1_000) return later(run, ms);
    pass();
    return later(run);
  }) as never);
  onTestFinished(() => timers.mockRestore());
  const seen: unknown[] = [];
  for await (const item of log.tail({ from: "snapshot", onCaughtUp: () => seen.push("caught up") })) {
    if (seen.push(item.isSnapshot ? `before ${item.before}` : item.seq) > 1) continue;
    await losePurges();
    await append("a", "3", "4");
    await saveSnapshot(4);
    await post("logs/a/close", {});
  }
  expect(seen).toEqual([0, 1, 2, "caught up", "before 4", 4]);
});

describe("on a local cluster", () => {
  beforeEach(() => begin(new Harness()));

  test("an immutable page follows its log through a split", async () => {
    const [log = ""] = namesIn(3);
    await put(log, {});
    await append(log, "0", "1", "2");
    await cached("from=0&limit=2", log);
    await api.send("POST", "/v1/cluster/shards/0/splits");
    api.cluster.untilAsleep();
    expect(api.cluster.leader("main~8")).not.toBeNull();
    await losePurges();
    pass();
    expect(dataOf(await cached("from=0&limit=2", log))).toEqual(["0", "1"]);
    await losePurges();
    await post(`logs/${log}/trim`, { before: 1 });
    pass();
    expect(await cached("from=0&limit=2", log)).toMatchObject(problem(410, "trimmed"));
  });

  test("a log is crowded if many wait for it at a node, by polls or by sockets", async () => {
    const hintOf = async (log: string) =>
      (await get(`logs/${log}/records`)).headers.get("Timberline-Crowded");
    for (const log of ["a", "b"]) await put(log, {});
    const node = api.cluster.node(1);
    const range = { from: { at: "tail" }, until: null, recordsMax: 1, bytesMax: 1 } as const;
    const query = { kind: "page", name: "a", ...range, waitMs: 5_000 } as const;
    const request = { kind: "query", query, consistency: "local", minIndex: toIndex(0) } as const;
    const wait = () => api.cluster.send(1, request);
    const { result } = api.cluster.ask(1, withoutWait(request)) as { result: PageResult };
    const options = { pageRecords: 1, pageBytes: 1, roundBytes: 1, stallMs: 1 };
    const fanOut = new FanOut(() => node.replica, { now: () => 0, after: () => () => {} }, options);
    for (let at = 0; at < CROWDED_READERS_MIN / 2; at += 1)
      fanOut.join({ position: { name: "a", log: result.log } } as LogSubscriber);
    fanOut.settled();
    for (let at = 1; at < CROWDED_READERS_MIN / 2; at += 1) wait();
    expect(await hintOf("a")).toBe(null);
    wait();
    expect([await hintOf("a"), await hintOf("b")]).toEqual(["true", null]);
    api.execution = undefined;
    expect(await hintOf("a")).toBe(null);
  });
});

describe.each(["with", "without"])("a public log, %s the cache,", (how) => {
  beforeEach(async () => {
    if (how === "without") api.execution = undefined;
    await put("a", { public: true });
  });

  test("is read without a token, or with one for other logs, in both APIs", async () => {
    await post("logs/a/close", {});
    for (const headers of [{}, await signed({ prefix: "b" })]) {
      const page = await get("logs/a/records", headers);
      expect([dataOf(page), page.headers.get("Timberline-Crowded")]).toEqual([["0", "1", "2"], "true"]);
      expect(page.headers.get("Timberline-Index")).toBe("0");
      const stream = await get("stream/a", headers);
      expect([stream.text, stream.headers.get("Content-Security-Policy")]).toEqual(["012", "sandbox"]);
      expect((await get("stream/a?offset=-1&live=long-poll", headers)).text).toBe("012");
      expect((await get("stream/a?offset=-1&live=sse", headers)).text).toContain('"streamClosed":true');
      const { text } = await get("logs/a/records?from=2", { ...headers, ...events });
      expect(namesOfEvents(text)).toBe("3 record caught-up 3 closed");
    }
    expect(new Set(api.nodes.asked.slice(-3).map(({ request }) => request.tenant))).toContain("(public)");
  });

  test("ends its events before the request has used up its calls", async () => {
    const { text } = await cached("from=tail", "a", { ...admin, ...events });
    const [quiet, caughtUp] = [": nothing yet\n", 'event: caught-up\ndata: {"next":3}\n\n'];
    expect(text.replace(/^retry: \d+\nid: 3@\d+\nevent: connected\ndata: \{\}\n\n/, "")).toBe(
      `${quiet}${caughtUp}${quiet.repeat(27)}`,
    );
  });

  const eventPaths = (native: string, offset: string) => [
    `logs/a/records?from=${native}&wait=1000`,
    `stream/a?offset=${offset}&live=sse`,
  ];

  test.each(eventPaths("tail", "now"))("ends %s after two long polls without records", async (path) => {
    await readsDuring(() => get(path, events));
    const queries = api.nodes.asked.flatMap(({ request }) => (request.kind === "query" ? [request] : []));
    expect(queries.filter(({ consistency }) => consistency === "linearizable").length).toBeLessThanOrEqual(3);
    const waits = [...api.slept, ...queries.map(({ query }) => (query.kind === "page" ? query.waitMs : 0))];
    expect(waits.filter((ms) => ms > 10_000)).toHaveLength(2);
  });

  test.each(eventPaths("0", "-1"))(
    "ends %s after at most eight calls, however long the log is",
    async (path) => {
      for (let page = 0; page < 10; page += 1) await append("a", "x".repeat(600_000));
      const calls = vi.spyOn(cache, "fetch");
      const reads = await readsDuring(() => get(path, events));
      expect(reads.length).toBeGreaterThan(2);
      expect(Math.max(reads.length, calls.mock.calls.length)).toBeLessThanOrEqual(8);
    },
  );

  test.each([
    { path: "logs/brief/records?from=0", token: {}, renewals: 1 },
    { path: "stream/brief?offset=-1&live=sse", token: {}, renewals: 1 },
    { path: "logs/brief/records?from=0&consistency=cached", token: admin, renewals: 8 },
    { path: "stream/brief?offset=-1&live=sse", token: admin, renewals: 8 },
  ])("is renewed $renewals times by a slow reader of $path", async ({ path, token, renewals }) => {
    await put("brief", { public: true, ttl_s: 3 });
    for (let page = 0; page < 12; page += 1) await append("brief", "x".repeat(530_000));
    const { body } = await api.request("GET", `/v1/${path}`, { headers: { ...token, ...events } });
    // A page takes a second, however many chunks it arrives in.
    for await (const chunk of body ?? []) pass(chunk.length / 530_000);
    const commands = api.nodes.asked.flatMap(({ request }) => ("command" in request ? request.command : []));
    expect(commands.filter((command) => command.kind === "renew" && command.touch)).toHaveLength(renewals);
  });

  test("allows nothing else without a token", async () => {
    const reads = ["consistency=linearizable", "consistency=local", "min_index=1", "limit=10001"];
    const paths = [...reads.map((query) => `/records?${query}`), "", "/export", "/consumers", "/snapshot"];
    const asked = await readsDuring(async () => {
      for (const path of paths) expect((await get(`logs/a${path}`)).status).toBe(401);
      expect((await get("sessions", { Upgrade: "websocket" })).status).toBe(401);
      expect((await get("logs/a/records", bearer("expired"))).status).toBe(401);
      expect((await api.appendRecords("a", { data: "3" })).status).toBe(401);
    });
    expect(asked).toEqual([]);
  });

  test("is private again within two seconds, and its forks are private", async () => {
    expect((await put("fork", { fork: { source: "a" } })).json.public).toBe(false);
    expect((await get("logs/fork/records")).status).toBe(401);
    await get("logs/a/records?from=0&limit=1");
    expect((await put("a", { retention: {} })).json.public).toBe(true);
    expect((await put("a", { public: false })).json.public).toBe(false);
    pass();
    expect((await get("logs/a/records?from=0&limit=1")).status).toBe(401);
  });

  test("tells an anonymous reader nothing about other logs, and lets it renew none", async () => {
    await put("secret", { ttl_s: 100 });
    await append("secret", "0", "1");
    await post("logs/secret/trim", { before: 1 });
    await put("gone", { public: true });
    await put("heir", { fork: { source: "gone" } });
    await remove("gone");
    api.nodes.asked.length = 0;
    const shown = ({ status, text, headers }: Answered) => [status, text, [...headers]];
    const usual = await new Harness({ ...vars, TIMBERLINE_PUBLIC_LOGS: "off" }).send(
      "GET",
      "/v1/logs/a/records",
    );
    for (const log of ["logs/secret", "logs/gone", "logs/none"])
      for (const query of [
        "",
        "from=0",
        "from=9",
        "from=snapshot",
        "from=2&wait=9000",
        "allow_missing=true&wait=9000",
      ])
        expect(shown(await get(`${log}/records?${query}`))).toEqual(shown(usual));
    for (const live of ["", "&live=sse", "&live=long-poll"])
      expect((await get(`stream/secret?offset=${formatOffset(9)}${live}`)).json).toEqual(usual.json);
    expect(api.nodes.asked.filter(({ request }) => request.kind !== "query")).toEqual([]);
  });
});

test("a site's own login lets those it does not know read public logs", async () => {
  await put("a", { public: true });
  await put("b", {});
  const site = api.within("/log", { authorize: () => null });
  site.execution = api.execution;
  await get("logs/a/records");
  expect(
    await readsDuring(async () =>
      expect((await site.send("GET", "/log/v1/logs/a/records")).status).toBe(200),
    ),
  ).toEqual([]);
  expect((await site.send("GET", "/log/v1/logs/b/records")).status).toBe(401);
});

test("only a token that may read a log can make it public, and only if the operator allows it", async () => {
  const headers = await signed({ actions: ["admin"] });
  expect((await put("a", { public: true }, headers)).status).toBe(403);
  const { contentType: _, ...settings } = defaultSettings;
  const open = { earliest: 0, closed: false, closedBy: null, fencingToken: null, writerSeq: null };
  const state = { ...settings, ...open, public: true };
  const step = { kind: "finish", tail: 0, state, timestamp: 0, producer: null, deleted: false };
  const body = new Uint8Array(pack([{ kind: "restore", name: "a", from: "file", step }]));
  expect((await api.send("POST", "/v1/cluster/restore", { headers, body })).status).toBe(403);
  begin(new Harness({ ...vars, TIMBERLINE_PUBLIC_LOGS: "off" }));
  expect((await put("a", { public: true })).json.detail).toContain("TIMBERLINE_PUBLIC_LOGS");
  expect((await get("logs/a/records")).status).toBe(401);
  expect(api.nodes.asked).toEqual([]);
});

test("anonymous readers have one tenant's quota of the Worker, whatever names they try", async () => {
  const answers = await Promise.all(Array.from({ length: 700 }, (_, at) => get(`logs/guess-${at}/records`)));
  expect(new Set(answers.map(({ status }) => status))).toEqual(new Set([401]));
  expect(api.slept.length).toBeGreaterThan(0);
});

test("a miss counts for the user who caused it, and the tenant's other users get the same page", async () => {
  await put("lot", {});
  await append("lot", "bid");
  api.nodes.asked.length = 0;
  for (const sub of ["Ève", "anna"])
    expect(dataOf(await cached("from=0", "lot", await signed({ prefix: "lot", sub })))).toEqual(["bid"]);
  expect(api.nodes.asked.map(({ request }) => request.subject)).toEqual(["Ève"]);
});
