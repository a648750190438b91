import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { z } from "zod";
import { OutcomeUnknownError, TimberlineError } from "../../../src/client/errors.ts";
import type { Producer } from "../../../src/client/producer.ts";
import { fakeWebSocket, welcome } from "./fake-socket.ts";
import { inTime } from "./in-time.ts";
import { type Luck, UnluckyServer } from "./unlucky-server.ts";

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

/** Each record is a batch of its own. */
const single = { name: "importer", batchRecords: 1 };

/** A server with this luck, and its log. */
function scene(...luck: readonly Luck[]) {
  const server = new UnluckyServer();
  server.luck = [...luck];
  return { server, log: server.connect().log("orders") };
}

/** What a promise rejects with, or null if it does not. */
function failureOf(promise: Promise<unknown>): Promise<unknown> {
  return inTime(
    promise.then(
      () => null,
      (error: unknown) => error,
    ),
  );
}

/** Appends values at once. Returns the position of each, or why it has none. */
function append(producer: Producer, ...values: readonly unknown[]): Promise<readonly unknown[]> {
  const one = (json: unknown) => producer.append({ json }).then(({ seq }) => seq, String);
  return inTime(Promise.all(values.map(one)));
}

const unknown = expect.stringContaining("OutcomeUnknownError");
const stale = expect.stringContaining("TimberlineError: stale-producer-epoch");

describe("a producer", () => {
  it("gathers records into batches, and tells the position of each", async () => {
    const { server, log } = scene();
    const producer = log.producer({ batchRecords: 3 });
    expect(await append(producer, 1, 2, 3, 4)).toEqual([0, 1, 2, 3]);
    expect(server.arrived.map(({ records }) => records.length)).toEqual([3, 1]);
    await inTime(producer.close());
    expect(vi.getTimerCount()).toBe(0);
  });

  it("starts slowly after an overloaded server has refused a batch", async () => {
    const { server, log } = scene(...Array<Luck[]>(10).fill(["too-many-requests", "lost", "fine"]).flat());
    const values = [...Array(30).keys()];
    expect(await append(log.producer(single), ...values)).toEqual(values);
    // The first session sends eight batches in vain, and each of the next nine only two.
    expect(server.arrived).toHaveLength(values.length + 8 + 9 * 2);
  });

  it("counts a batch's bytes, and sends a long record alone, over HTTP if no session takes it", async () => {
    const { server, log } = scene();
    const producer = log.producer({ batchBytes: 100 });
    await append(producer, "é".repeat(30), "a", "b".repeat(200), "c", "d".repeat(200_000), "e");
    expect(server.arrived.map(({ records, way }) => [records.length, way])).toEqual([
      [2, "session"],
      [1, "session"],
      [1, "session"],
      [1, "http"],
      [1, "session"],
    ]);
  });

  it("has as many batches in flight as the session allows", async () => {
    const { server, log } = scene();
    await append(log.producer(single), ...Array(20).keys());
    expect([server.inFlightMax, server.arrived.length]).toEqual([8, 20]);
  });

  it("appends over HTTP, in larger batches, where there are no WebSockets", async () => {
    const { server } = scene();
    const producer = server.connect({ WebSocket: null }).log("orders").producer();
    const first = append(producer, 1);
    await vi.advanceTimersByTimeAsync(5);
    const positions = await Promise.all([first, append(producer, 2), append(producer, 3)]);
    expect(positions).toEqual([[0], [1], [2]]);
    expect(server.arrived.map(({ records }) => records.length)).toEqual([1, 2]);
  });

  it("makes its caller wait while too much has no outcome", async () => {
    const { log } = scene();
    const producer = log.producer();
    const positions: Promise<unknown>[] = [];
    let isOver = false;
    const writing = (async () => {
      for (let i = 0; i < 100; i++) {
        positions.push(producer.append({ json: "x".repeat(90_000) }));
        await producer.ready();
      }
      isOver = true;
    })();
    await vi.advanceTimersByTimeAsync(0);
    expect(positions.length).toBeLessThan(80);
    expect(isOver).toBe(false);
    await inTime(writing);
    await inTime(producer.close());
  });

  it("sends all batches without an answer again, in order, when the connection is lost", async () => {
    const { server, log } = scene("fine", "unanswered", "fine", "lost");
    expect(await append(log.producer(single), ...Array(10).keys())).toEqual([...Array(10).keys()]);
    expect(server.log.values).toEqual([...Array(10).keys()]);
  });

  it("goes on over HTTP when a session does not answer, or does not begin", async () => {
    const { server, log } = scene("fine", "silent");
    expect(await append(log.producer(single), 1, 2, 3)).toEqual([0, 1, 2]);
    const deaf = server
      .connect({ WebSocket: fakeWebSocket(() => {}) })
      .log("orders")
      .producer();
    const before = server.arrived.length;
    expect(await append(deaf, 4)).toEqual([3]);
    expect(server.arrived.slice(before).map(({ way }) => way)).toEqual(["http"]);
  });

  it("leaves a session within three seconds if its node answers neither a batch nor a ping", async () => {
    const { server } = scene();
    const hung = fakeWebSocket((socket) => {
      socket.pongMs = null;
      setTimeout(() => socket.say(welcome));
    });
    const log = server.connect({ WebSocket: hung }).log("orders");
    void log.producer(single).append({ json: 1 });
    await vi.advanceTimersByTimeAsync(2_000);
    expect(server.log.values).toEqual([]);
    await vi.advanceTimersByTimeAsync(1_000);
    // The append over HTTP takes a moment.
    await vi.advanceTimersByTimeAsync(1);
    expect(server.log.values).toEqual([1]);
  });

  it("opens a new session if its log is in another shard, and stores each batch once", async () => {
    const { server, log } = scene("moved", "moved", "moved", "unanswered");
    expect(await append(log.producer(single), 1, 2, 3)).toEqual([0, 1, 2]);
    expect(server.log.values).toEqual([1, 2, 3]);
    expect(server.opened).toEqual(Array(2).fill("wss://log.test/v1/sessions?log=orders"));
  });

  it("goes on with a batch that was refused for now, and with those after it", async () => {
    const { server, log } = scene("fine", "too-many-requests", "fine", "fine", "no-leader");
    expect(await append(log.producer(single), 1, 2, 3, 4)).toEqual([0, 1, 2, 3]);
    expect(server.log.values).toEqual([1, 2, 3, 4]);
  });

  it("reports a batch that the log never takes, and stores the later ones", async () => {
    const { server, log } = scene();
    const producer = log.producer(single);
    const bad = producer.append({ data: "no JSON" });
    expect(await append(producer, 1, 2)).toEqual([0, 1]);
    await expect(bad).rejects.toMatchObject({ problem: { kind: "content-type-mismatch" } });
    expect(await append(producer, 3)).toEqual([2]);
    expect(server.log.values).toEqual([1, 2, 3]);
    expect(await failureOf(producer.flush())).toMatchObject({ problem: { kind: "content-type-mismatch" } });
    expect(await failureOf(producer.close())).toBe(null);
  });

  it("ends with any other refusal: later records are not stored", async () => {
    const { server, log } = scene("fine", "forbidden", "fine", "forbidden");
    const producer = log.producer(single);
    const forbidden = expect.stringContaining("TimberlineError: forbidden");
    expect(await append(producer, 1, 2, 3)).toEqual([0, forbidden, forbidden]);
    expect(await append(producer, 4)).toEqual([forbidden]);
    expect(await failureOf(producer.ready())).toMatchObject({ problem: { kind: "forbidden" } });
    expect(server.log.values).toEqual([1]);
  });

  it("does not know the outcome of what had no answer for too long, and ends", async () => {
    const { server, log } = scene("fine", "unanswered", ...Array<Luck>(100).fill("lost"));
    const producer = log.producer({ ...single, batchRecords: 2 });
    const positions = append(producer, 1, 2, 3, 4);
    expect(await positions).toEqual([0, 1, unknown, unknown]);
    expect(await append(producer, 5)).toEqual([expect.stringContaining("TimberlineError: unreachable")]);
    expect(server.log.values).toEqual([1, 2, 3, 4]);
  });

  it("counts a batch as stored whose records were trimmed before its retry", async () => {
    const { log } = scene("unanswered", "batch-trimmed");
    const producer = log.producer(single);
    expect(await failureOf(producer.append({ json: 1 }))).toMatchObject({
      problem: { kind: "batch-trimmed" },
    });
    expect(await append(producer, 2)).toEqual([1]);
    expect(await failureOf(producer.close())).toBe(null);
  });

  it("begins anew if the log has forgotten it", async () => {
    const { server, log } = scene();
    const producer = log.producer(single);
    await append(producer, 1);
    server.log.run({ kind: "delete", name: "orders" });
    server.log.create();
    expect(await append(producer, 2, 3)).toEqual([1, 2]);
  });

  it("stops at once when it is aborted, and says what it does not know", async () => {
    const { log } = scene();
    const controller = new AbortController();
    const producer = log.producer({ ...single, signal: controller.signal });
    await append(producer, 0);
    const positions = append(producer, ...Array(10).keys());
    controller.abort(new Error("enough"));
    const enough = "Error: enough";
    expect(await positions).toEqual([...Array(8).fill(unknown), enough, enough]);
    expect(await append(producer, 1)).toEqual([enough]);
    expect(await failureOf(producer.close())).toBeInstanceOf(OutcomeUnknownError);
    expect(vi.getTimerCount()).toBe(0);
  });

  it("does not take the reason of its signal for an answer", async () => {
    const { server } = scene();
    const controller = new AbortController();
    const { signal } = controller;
    const producer = server.connect({ WebSocket: null }).log("orders").producer({ signal });
    const position = producer.append({ json: 1 });
    await vi.advanceTimersByTimeAsync(5);
    const detail = "of another request";
    controller.abort(new TimberlineError({ kind: "log-closed", status: 409, detail, tail: 0 }));
    expect(await failureOf(position)).toBeInstanceOf(OutcomeUnknownError);
  });

  it("leaves no timer behind when it is aborted, however long its records wait for others", async () => {
    const { log } = scene();
    const controller = new AbortController();
    const producer = log.producer({ lingerMs: 60_000, signal: controller.signal });
    const position = producer.append({ json: 1 });
    controller.abort(new Error("enough"));
    await expect(position).rejects.toThrow("enough");
    expect(vi.getTimerCount()).toBe(0);
  });

  it("takes no records while it closes, and stores all before", async () => {
    const { server, log } = scene();
    const producer = log.producer();
    const position = producer.append({ json: 1 });
    const closed = producer.close();
    expect(() => producer.append({ json: 2 })).toThrow("closed");
    await inTime(closed);
    expect([(await position).seq, server.log.values]).toEqual([0, [1]]);
  });

  it.each<Luck>(["fine", "unanswered", "lost"])(
    "closes the log with its last record, whose first attempt is %s",
    async (luck) => {
      const { server, log } = scene("fine", luck);
      const producer = log.producer({ batchRecords: 2, lingerMs: 600_000 });
      for (const json of [1, 2]) producer.append({ json });
      const last = producer.append({ json: 3 }, { close: true });
      expect(() => producer.append({ json: 4 })).toThrow("closed");
      await vi.advanceTimersByTimeAsync(1_000);
      expect(await last).toMatchObject({ seq: 2 });
      await inTime(producer.close());
      expect(await failureOf(log.append({ json: 5 }))).toMatchObject({ problem: { kind: "log-closed" } });
      expect(server.log.values).toEqual([1, 2, 3]);
    },
  );

  it("does not close the log of its successor", async () => {
    const { log } = scene();
    const old = log.producer(single);
    await vi.advanceTimersByTimeAsync(1);
    const successor = log.producer(single);
    await append(successor, 1);
    await vi.advanceTimersByTimeAsync(1);
    expect(String(await failureOf(old.append({ json: 2 }, { close: true })))).toEqual(stale);
    expect(await append(successor, 3)).toEqual([1]);
  });

  it("checks values by the log's schema, which may not be asynchronous", async () => {
    const { server } = scene();
    const client = server.connect();
    const producer = client.log("orders", { schema: z.int() }).producer();
    const bad = producer.append({ json: 1.5 });
    expect(await inTime(producer.append({ json: 2 }))).toMatchObject({ seq: 0 });
    await expect(bad).rejects.toMatchObject({ problem: { kind: "invalid-value" } });
    const slow = client.log("orders", { schema: z.int().refine(async () => true) }).producer();
    await expect(slow.append({ json: 1 })).rejects.toBeInstanceOf(TypeError);
  });

  it("reports a value that can't be sent, and nothing else fails", async () => {
    const { log } = scene();
    const producer = log.producer();
    const bad = producer.append({ json: 1n });
    expect(await append(producer, 2)).toEqual([0]);
    await expect(bad).rejects.toBeInstanceOf(TypeError);
    expect(await failureOf(producer.close())).toBeInstanceOf(TypeError);
  });
});

describe("a producer with a name", () => {
  it("ends the one before it, whose later records all fail", async () => {
    const { server, log } = scene();
    const old = log.producer(single);
    await append(old, 1);
    await vi.advanceTimersByTimeAsync(1);
    expect(await append(log.producer(single), 2)).toEqual([1]);
    expect(await append(old, 3, 4)).toEqual([stale, stale]);
    expect(await append(old, 5)).toEqual([stale]);
    expect(server.log.values).toEqual([1, 2]);
  });

  it("does not know whether a batch without an answer was stored, if another one began meanwhile", async () => {
    const { server, log } = scene("fine", "unanswered");
    const old = log.producer(single);
    await append(old, 1);
    const last = append(old, 2);
    await vi.waitUntil(() => server.log.values.length === 2, 30_000);
    server.log.append({
      producer: { id: "importer", epoch: Number.MAX_SAFE_INTEGER, seq: 0 },
      records: [{ json: 3 }],
    });
    expect(await last).toEqual([unknown]);
  });

  it("follows one whose clock was ahead", async () => {
    const { log } = scene();
    const old = log.producer(single);
    await append(old, 1);
    vi.setSystemTime(Date.now() - 3_600_000);
    expect(await append(log.producer(single), 2)).toEqual([1]);
    expect(await append(old, 3)).toEqual([stale]);
  });

  it("shares no position with another one that follows the same predecessor", async () => {
    const { server, log } = scene();
    await append(log.producer(single), 1);
    vi.setSystemTime(Date.now() - 3_600_000);
    const positions = await Promise.all([append(log.producer(single), 2), append(log.producer(single), 2)]);
    expect(positions.flat().sort()).toEqual([1, 2]);
    expect(server.log.values).toEqual([1, 2, 2]);
  });

  it("can be created in a Worker's global scope, without a clock or random values", async () => {
    const { log } = scene();
    await append(log.producer(single), 1);
    await vi.advanceTimersByTimeAsync(1);
    vi.spyOn(Date, "now").mockReturnValue(0);
    vi.spyOn(crypto, "getRandomValues").mockImplementation(() => {
      throw new Error("not in the global scope");
    });
    const [named, unnamed] = [log.producer(single), log.producer()];
    vi.restoreAllMocks();
    expect(await append(named, 2)).toEqual([1]);
    expect(await append(unnamed, 3)).toEqual([2]);
  });

  it("needs one that the server takes", () => {
    const { log } = scene();
    for (const name of ["", "a, b", "größe", "x".repeat(256)])
      expect(() => log.producer({ name })).toThrow(TypeError);
  });

  it("does not take over if it is the older one, though it appends for the first time", async () => {
    const { log } = scene();
    const idle = log.producer(single);
    await vi.advanceTimersByTimeAsync(1);
    const successor = log.producer(single);
    await append(successor, 1);
    await vi.advanceTimersByTimeAsync(1);
    expect(await append(idle, 2)).toEqual([stale]);
    expect(await append(successor, 3)).toEqual([1]);
  });

  it.each([
    ["equal records in a session", 1, {}],
    ["other records in a session", 2, {}],
    ["equal records over HTTP", 1, { WebSocket: null }],
    ["other records over HTTP", 2, { WebSocket: null }],
  ])("is not mistaken for one that started with it: %s", async (_, value, options) => {
    const { server } = scene();
    const log = server.connect(options).log("orders");
    vi.spyOn(Math, "random").mockReturnValue(0.5);
    const [first, second] = [log.producer(single), log.producer(single)];
    expect(await append(first, 1)).toEqual([0]);
    expect(await append(second, value, 9)).toEqual([stale, stale]);
    expect(await append(first, 3)).toEqual([1]);
    expect(server.log.values).toEqual([1, 3]);
  });

  it("begins only where it is told to, and goes on after that", async () => {
    const { server, log } = scene();
    await append(log.producer(single), 1);
    const late = log.producer({ ...single, expectedSeq: 0 });
    expect(await append(late, 2, 3)).toEqual(Array(2).fill(expect.stringContaining("sequence-mismatch")));
    expect(await append(log.producer({ ...single, expectedSeq: 1 }), 4, 5)).toEqual([1, 2]);
    expect(server.log.values).toEqual([1, 4, 5]);
  });

  it("stops when the log has another fencing token", async () => {
    const { server, log } = scene();
    const producer = log.producer({ fencingToken: "a" });
    server.log.run({ kind: "fence", name: "orders", token: "a" });
    expect(await append(producer, 1)).toEqual([0]);
    server.log.run({ kind: "fence", name: "orders", token: "b" });
    expect(await append(producer, 2)).toEqual([expect.stringContaining("fenced")]);
  });
});
