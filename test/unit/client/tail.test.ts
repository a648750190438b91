import { beforeEach, describe, expect, it, vi } from "vitest";
import { z } from "zod";
import type { TailOptions } from "../../../src/client/live-reader.ts";
import type { Log } from "../../../src/client/log.ts";
import { Timberline } from "../../../src/client/timberline.ts";
import { range } from "../../support/range.ts";
import { FakeServer, problem } from "./fake-server.ts";

// No pause between attempts.
beforeEach(() => {
  vi.spyOn(Math, "random").mockReturnValue(0);
  return () => vi.restoreAllMocks();
});

const logOf = (server: FakeServer): Log => new Timberline(server.options).log("orders");

/** The values of a live reader that ends. */
async function valuesOf(server: FakeServer, options: TailOptions = {}): Promise<readonly unknown[]> {
  const records = await Array.fromAsync(logOf(server).tail({ from: "earliest", ...options }));
  return records.map(({ json }) => json);
}

/** Ends the reader on the socket number `at`, and returns where it began. */
async function endWith(kind: string, server: FakeServer, at: number): Promise<number> {
  const socket = await server.socket(at);
  const from = await socket.begin();
  socket.say({ reader: 1, kind });
  return from;
}

describe("a live reader", () => {
  it("goes on where it was through lost connections, and ends when the log is closed", async () => {
    const server = new FakeServer();
    server.tail = 2;
    const values = valuesOf(server);
    const first = await server.socket(0);
    expect(await first.begin()).toBe(2);
    first.sayRecords(2, 4);
    first.lose();
    const second = await server.socket(1);
    expect(await second.begin()).toBe(4);
    second.sayRecords(4, 7);
    second.say({ reader: 1, kind: "closed" });
    expect(await values).toEqual(range(0, 7));
    expect(server.sockets.map(({ isClosed }) => isClosed)).toEqual([true, true]);
    expect(server.requests).toHaveLength(1);
  });

  it("that waits for the first new record goes on from where it began", async () => {
    const server = new FakeServer();
    server.tail = 5;
    const values = valuesOf(server, { from: "tail" });
    const first = await server.socket(0);
    server.tail = 7;
    first.lose();
    expect(await endWith("closed", server, 1)).toBe(5);
    await values;
  });

  it("shares no subscription with a reader from another epoch", async () => {
    const server = new FakeServer();
    const log = logOf(server);
    const stop = new AbortController();
    for (const epoch of ["7", "8"]) {
      const headers = { "Timberline-Epoch": epoch };
      server.answers.push(Response.json({ records: [], next: 3, tail: 3 }, { headers }));
      void Array.fromAsync(log.tail({ signal: stop.signal })).catch(() => {});
    }
    const socket = await server.socket(0);
    await socket.begin();
    await expect
      .poll(() => socket.sent.map(({ from }) => from))
      .toEqual([
        { seq: 3, epoch: 7 },
        { seq: 3, epoch: 8 },
      ]);
    stop.abort();
  });

  it("goes on after it was dropped, or a replica could not read the log", async () => {
    const server = new FakeServer();
    const values = valuesOf(server);
    for (const [at, kind] of ["dropped", "unreadable", "closed"].entries()) await endWith(kind, server, at);
    expect(await values).toEqual([]);
    expect(server.sockets.every(({ isClosed }) => isClosed)).toBe(true);
  });

  it("ends with the problem if its next records are trimmed, or the log is deleted", async () => {
    const trimmed = new FakeServer();
    const next = valuesOf(trimmed, { from: 0 });
    const socket = await trimmed.socket(0);
    trimmed.answers.push(problem("trimmed", 410, { earliest: 7, tail: 9 }));
    await socket.begin();
    socket.say({ reader: 1, kind: "trimmed", next: 0, earliest: 7 });
    await expect(next).rejects.toMatchObject({ problem: { kind: "trimmed", earliest: 7 } });

    const deleted = new FakeServer();
    const never = valuesOf(deleted);
    await endWith("deleted", deleted, 0);
    await expect(never).rejects.toMatchObject({ problem: { kind: "log-not-found" } });
    // The name may be that of another log by now.
    expect(deleted.requests).toHaveLength(1);
  });

  it.each([0, 1])("from the earliest record floats only until it has one: %i", async (tail) => {
    const server = new FakeServer();
    server.tail = tail;
    const values = valuesOf(server);
    await server.socket(0);
    server.answers.push(problem("trimmed", 410, { earliest: 7, tail: 9 }));
    await endWith("trimmed", server, 0);
    if (tail > 0) return expect(values).rejects.toMatchObject({ problem: { kind: "trimmed" } });
    await endWith("closed", server, 1);
    expect(await values).toEqual([]);
  });

  it("waits for a server that is away or badly deployed, but not after a refusal", async () => {
    const server = new FakeServer({ retryForMs: 0 });
    const values = valuesOf(server);
    await server.socket(0);
    const away = [
      new TypeError("offline"),
      problem("no-leader", 503),
      problem("misconfigured", 500),
      new Response("Log in!", { status: 403 }),
    ];
    server.answers.push(...away, problem("forbidden", 403));
    await endWith("dropped", server, 0);
    await expect(values).rejects.toMatchObject({ problem: { kind: "forbidden" } });
    expect(server.requests).toHaveLength(6);
  });

  it("asks for another token when one has expired", async () => {
    const tokens: string[] = [];
    const token = (refused?: string): string => `token-${tokens.push(refused ?? "")}`;
    const server = new FakeServer({ token });
    const values = valuesOf(server);
    const socket = await server.socket(0);
    expect(socket.protocols).toEqual(["timberline.v1", "timberline.bearer.dG9rZW4tMQ"]);
    server.answers.push(problem("unauthorized", 401));
    socket.lose();
    await endWith("closed", server, 1);
    expect(await values).toEqual([]);
    expect(tokens).toEqual(["", "token-1"]);
  });

  it("tries again if no new token can be had, but not before it has begun", async () => {
    let isOnline = false;
    const token = async (): Promise<string> => {
      if (isOnline) return "token";
      throw new TypeError("no network");
    };
    const server = new FakeServer({ token });
    await expect(valuesOf(server)).rejects.toThrow("no network");
    isOnline = true;
    const values = valuesOf(server);
    const socket = await server.socket(0);
    isOnline = false;
    server.answers.push(problem("unauthorized", 401));
    socket.lose();
    const attempts = vi.mocked(Math.random).mock.calls;
    await expect.poll(() => attempts.length).toBeGreaterThan(3);
    isOnline = true;
    await endWith("closed", server, 1);
    expect(await values).toEqual([]);
  });

  it("asks the leader if a local replica does not know what was read elsewhere", async () => {
    const server = new FakeServer();
    const values = valuesOf(server, { consistency: "local" });
    const socket = await server.socket(0);
    await socket.begin();
    socket.sayRecords(0, 3);
    server.answers.push(problem("beyond-tail", 416, { tail: 1 }));
    server.tail = 4;
    server.isClosed = true;
    socket.say({ reader: 1, kind: "dropped" });
    expect(await values).toEqual(range(0, 4));
    const asked = server.requests.map(({ url }) => url.searchParams.get("consistency"));
    expect(asked).toEqual(["local", "local", null]);
  });
});

describe("a reader", () => {
  it("ends at the tail, even if it may read further", async () => {
    const server = new FakeServer();
    server.tail = 5;
    const records = await Array.fromAsync(logOf(server).read({ from: 2, until: 9 }));
    expect(records.map(({ json }) => json)).toEqual([2, 3, 4]);
    expect(server.requests).toHaveLength(1);
  });

  it("that stops closes the connection at once, whatever it waits for", async () => {
    const server = new FakeServer();
    const opening = logOf(server).tail()[Symbol.asyncIterator]();
    const none = opening.next();
    const socket = await server.socket(0);
    const stopped = opening.return?.();
    expect(socket.isClosed).toBe(true);
    expect(await none).toEqual({ done: true, value: undefined });
    await stopped;

    const reader = logOf(server).tail({ from: 0 }).stream().getReader();
    const read = reader.read();
    const second = await server.socket(1);
    await second.begin();
    await reader.cancel();
    expect(second.isClosed).toBe(true);
    expect(await read).toEqual({ done: true, value: undefined });
  });

  it("gets all records before one that does not fit the schema", async () => {
    const server = new FakeServer();
    server.tail = 5;
    const schema = z.number().refine((value) => value < 3);
    const records = new Timberline(server.options).log("orders", { schema }).tail({ from: 0 });
    const seen: number[] = [];
    const reading = (async () => {
      for await (const { json } of records) seen.push(json);
    })();
    await expect(reading).rejects.toMatchObject({ problem: { kind: "invalid-value", seq: 3 } });
    expect(seen).toEqual([0, 1, 2]);
  });

  it("that aborts gets the reason, even if records are there", async () => {
    const server = new FakeServer();
    server.tail = 5;
    const controller = new AbortController();
    const { signal } = controller;
    const seen: unknown[] = [];
    const reading = (async () => {
      for await (const { json } of logOf(server).tail({ from: 0, signal })) {
        seen.push(json);
        if (json === 2) controller.abort(new Error("enough"));
      }
    })();
    await expect(reading).rejects.toThrow("enough");
    expect(seen).toEqual([0, 1, 2]);
    expect(server.sockets).toEqual([]);
  });
});

describe.each(["read", "tail"] as const)("the progress of %s", (method) => {
  /** A closed log with two pages, each from its own epoch. */
  function reading(signal?: AbortSignal) {
    const server = new FakeServer({ WebSocket: null });
    for (const next of [2, 4]) {
      const page = { records: [{ seq: next - 2 }, { seq: next - 1 }], next, tail: 4, closed: next === 4 };
      server.answers.push(Response.json(page, { headers: { "Timberline-Epoch": `${next}0` } }));
    }
    const seen: unknown[] = [];
    const options = { from: 0, signal, onProgress: (position: object) => seen.push(position) };
    const log = logOf(server);
    return { seen, records: method === "read" ? log.read(options) : log.tail(options) };
  }

  it("has the epoch, and comes after the loop has handled the records", async () => {
    const { seen, records } = reading();
    for await (const { seq } of records) seen.push(seq);
    expect(seen).toEqual([0, 1, { seq: 2, epoch: 20 }, 2, 3, { seq: 4, epoch: 40 }]);
  });

  it("never passes a record that an abort has kept from the loop", async () => {
    const stop = new AbortController();
    const { seen, records } = reading(stop.signal);
    await expect(Array.fromAsync(records, () => stop.abort())).rejects.toMatchObject({ name: "AbortError" });
    expect(seen).toEqual([]);
  });
});
