// How the readers and producers of one client share sessions, in simulated time.

import { beforeEach, expect, it, onTestFinished, vi } from "vitest";
import { type TailOptions, Timberline } from "../../../src/client/index.ts";
import { List } from "../../../src/client/react/views.ts";
import { slotOf } from "../../../src/log/slot.ts";
import type { Said } from "../../support/conversation.ts";
import { range } from "../../support/range.ts";
import { eventsOf, FakeServer, problem } from "./fake-server.ts";
import { type FakeSocket, welcome } from "./fake-socket.ts";

/** Serves sessions by itself, with a node's rules for credit. All logs have the same records. */
class SessionServer extends FakeServer {
  slotsPerShard = 65_536;
  blocksSockets = false;
  pushedRecords = 0;
  following: object = {};
  readonly #readers = new Map<FakeSocket, Map<number, Said>>();

  override accept(socket: FakeSocket): void {
    super.accept(socket);
    const name = socket.url.searchParams.get("log") ?? "";
    const isBlocked = this.blocksSockets || name === "unreachable";
    const slot = slotOf(name);
    const from = slot - (slot % this.slotsPerShard);
    const slots = { from, until: from + this.slotsPerShard };
    const readers = new Map<number, Said>();
    this.#readers.set(socket, readers);
    setTimeout(() => (isBlocked ? socket.lose() : socket.say({ ...welcome, slots })));
    socket.onMessage = (message) => {
      const { kind, id, reader, log, bytes } = message;
      if (log === "secret")
        return socket.say({ kind: "error", id, reader, problem: { type: "/problems/forbidden" } });
      if (kind === "append") socket.say({ kind: "appended", id, start: 0, end: 1, index: 1 });
      if (kind === "unfollow" && readers.delete(reader)) socket.say({ kind: "unfollowed", reader });
      if (kind === "credit") readers.get(reader).credit += bytes;
      if (kind === "follow") {
        readers.set(reader, message);
        socket.say({ kind: "following", reader, log_tail: this.tail, ...this.following });
      }
      this.append(0);
    };
  }

  /** A page has up to 100 records of 1,000 bytes. */
  append(count: number): void {
    this.tail += count;
    for (const [socket, readers] of this.#readers) {
      const total = () => [...readers.values()].reduce((sum, { credit }) => sum + credit, 0);
      if (total() > welcome.credit_max) socket.lose();
      for (const [reader, one] of readers)
        while (!socket.isClosed && one.from < this.tail && one.credit > 0 && total() > 0) {
          const length = Math.min(100, this.tail - one.from);
          socket.sayRecords(one.from, one.from + length, {
            reader,
            bytes: 1_000 * length,
            log_tail: this.tail,
          });
          one.from += length;
          one.credit -= 1_000 * length;
          this.pushedRecords += length;
        }
    }
  }
}

let server: SessionServer;
let client: Timberline;
let stop: AbortController;

beforeEach(() => {
  vi.useFakeTimers();
  server = new SessionServer();
  client = new Timberline(server.options);
  stop = new AbortController();
  onTestFinished(() => {
    stop.abort();
    vi.useRealTimers();
    vi.unstubAllGlobals();
  });
});

const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);

/** Starts a loop, which waits for `resumed` after each record. */
function read(log: string, options: TailOptions = {}, resumed?: Promise<void>) {
  const reader = { seen: [] as number[], status: "connecting" };
  const onStatus = (status: string) => Object.assign(reader, { status });
  const loop = async (): Promise<void> => {
    for await (const { seq } of client
      .log(log)
      .tail({ from: 0, signal: stop.signal, onStatus, ...options })) {
      reader.seen.push(seq);
      await resumed;
    }
  };
  loop().catch((error) => onStatus(error.problem?.kind));
  return reader;
}

const readMany = (count: number) => range(0, count).map((at) => read(`log-${at}~${at}`));

async function expectLive(readers: readonly object[], appended = 1): Promise<void> {
  server.append(appended);
  await pass(10);
  expect(readers).toEqual(readers.map(() => ({ seen: range(0, server.tail), status: "live" })));
}

it.each([1, 4])(
  "readers and producers share one socket for each of %i shards, until the last one ends",
  async (shards) => {
    server.slotsPerShard /= shards;
    const readers = readMany(30);
    const appended = client.log("orders").producer({ signal: stop.signal }).append({ json: 1 });
    await pass(100);
    await expectLive(readers, 300);
    expect(await appended).toMatchObject({ seq: 0 });
    const shardsAt = ({ sent }: FakeSocket) =>
      new Set(sent.flatMap(({ log }) => (log ? Math.floor(slotOf(log) / server.slotsPerShard) : []))).size;
    expect(server.sockets.filter(({ isClosed }) => !isClosed).map(shardsAt)).toEqual(Array(shards).fill(1));
    stop.abort();
    await pass(0);
    expect([server.sockets.every(({ isClosed }) => isClosed), vi.getTimerCount()]).toEqual([true, 0]);
  },
);

it("the sessions of all shards notice within three seconds that their region hangs", async () => {
  server.slotsPerShard /= 4;
  readMany(30);
  await pass(100);
  const hung = server.sockets.filter(({ isClosed }) => !isClosed);
  for (const socket of hung) socket.pongMs = null;
  await pass(3_000);
  expect(hung.map(({ isClosed }) => isClosed)).toEqual([true, true, true, true]);
});

it("a full session gets a second one beside it", async () => {
  const readers = readMany(260);
  await pass(500);
  await expectLive(readers);
  expect(server.sockets).toHaveLength(2);
});

it("nothing is shared in a Worker, where a socket belongs to one request", async () => {
  vi.stubGlobal("navigator", { userAgent: "Cloudflare-Workers" });
  readMany(2);
  await pass(10);
  expect(server.sockets).toHaveLength(2);
});

it("a slow reader holds up nobody and buffers little, and shares its log's records again once it has caught up", async () => {
  const { promise, resolve } = Promise.withResolvers<void>();
  const slow = [read("a", {}, promise), read("b", {}, promise)];
  const fast = [read("a"), read("a")];
  await pass(10);
  await expectLive(fast, 3_000);
  expect(server.pushedRecords).toBeLessThan(3_000 + 700);
  resolve();
  await pass(500);
  server.pushedRecords = 0;
  await expectLive([...slow, ...fast]);
  expect([server.pushedRecords, server.sockets.length]).toEqual([2, 1]);
});

it("a refused reader or producer fails alone", async () => {
  const [allowed, refused] = [read("a"), read("secret")];
  await vi.waitUntil(() => server.requests.length === 2, { interval: 0 });
  server.answers.push(problem("forbidden", 403), problem("forbidden", 403));
  const appended = client.log("secret").producer().append({ json: 1 }).catch(String);
  await pass(500);
  expect([refused.status, await appended]).toEqual(["forbidden", expect.stringContaining("forbidden")]);
  await expectLive([allowed]);
  expect(server.sockets[0]?.isClosed).toBe(false);
});

it("a log for which no session opens does not keep the others from theirs", async () => {
  server.slotsPerShard /= 4;
  const readers = [read("unreachable"), read("a")];
  await pass(500);
  await expectLive(readers.slice(1));
  expect(server.pushedRecords).toBeGreaterThan(0);
});

it("one probe stands for all readers during an outage, and they are back within 3 s of its end", async () => {
  const readers = readMany(20);
  await pass(10);
  server.blocksSockets = true;
  server.answers.push(...Array(1_000).fill(new TypeError("offline")));
  server.sockets[0]?.lose();
  await pass(20_000);
  expect(readers.every(({ status }) => status === "connecting")).toBe(true);
  server.blocksSockets = false;
  server.answers.length = 0;
  await pass(2_900);
  await expectLive(readers);
  expect(new Set(server.requests.slice(20).map(({ url }) => url.href)).size).toBe(1);
});

// Short polls take turns across all clients, so this must run before the next test sets the clock ahead.
it("a reader that is left with short polls reads a backlog without pauses", async () => {
  // The jitter of the attempts to get a socket can move a poll out of the three seconds below.
  const random = vi.spyOn(Math, "random").mockReturnValue(0.5);
  onTestFinished(() => random.mockRestore());
  server.blocksSockets = true;
  server.limit = 10;
  const reader = read("a", { via: "websocket" });
  await pass(1_000);
  server.tail = 300;
  await pass(1_100);
  await expectLive([reader], 0);
  const { length } = server.requests;
  await pass(3_000);
  expect(server.requests).toHaveLength(length + 3);
});

it.each([
  ["http/1.1", 3],
  ["h2", 8],
])(
  "without sockets, eight readers in a page with %s hold %i requests, and return to a socket",
  async (nextHopProtocol, count) => {
    vi.stubGlobal("location", new URL("https://site.test"));
    const getEntriesByType = () => [{ name: "https://log.test/v1/logs", nextHopProtocol }];
    vi.stubGlobal("performance", { now: Date.now, getEntriesByType });
    server.blocksSockets = true;
    const events = new TextEncoder().encode(eventsOf(0, 1));
    server.events = () => new Response(new ReadableStream({ start: (stream) => stream.enqueue(events) }));
    const held = () =>
      server.requests.filter(
        ({ url, signal }) => Number(url.searchParams.get("wait")) > 0 && !signal?.aborted,
      );
    const readers = readMany(8);
    await pass(1_000);
    server.tail = 1;
    await pass(2_000);
    await expectLive(readers, 0);
    expect(held()).toHaveLength(count);
    server.blocksSockets = false;
    await pass(7_000);
    await expectLive(readers);
    expect(held()).toEqual([]);
  },
);

it("a list that has missed 20,000 records skips to the newest", async () => {
  const list = new List({ limit: 2 });
  const onRecord = vi.fn();
  list.follow(client.log("a"), { signal: stop.signal }, onRecord).catch(() => {});
  await pass(10);
  server.sockets[0]?.lose();
  server.append(20_000);
  await pass(500);
  expect(list.value().records.map(({ seq }) => seq)).toEqual([19_998, 19_999]);
  expect(Math.max(server.pushedRecords, onRecord.mock.calls.length)).toBeLessThan(1_000);
});

it.each([
  [{ ttl_s: 4 }, 4],
  [{ ttl_s: 3_155_760_000 }, 0],
  [{}, 0],
])(
  "two idle readers of a log with %j renew it %i times in 9 s, and never after their end",
  async (ttl, reads) => {
    server.following = ttl;
    const readers = [read("a"), read("a")];
    await pass(10);
    // The first renewal fails.
    server.answers.push(problem("forbidden", 403));
    await pass(9_000);
    await expectLive(readers);
    stop.abort();
    await pass(9_000);
    expect(server.requests).toHaveLength(2 + reads);
  },
);
