import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { READER_CREDIT } from "../../../../../src/protocol/sessions/protocol.ts";
import { eventStream } from "../../../../../src/worker/api/logs/follow.ts";
import { FakeNodeSocket } from "./fake-node-socket.ts";

let socket: FakeNodeSocket;
let reader: ReadableStreamDefaultReader<Uint8Array>;
beforeEach(() => {
  vi.useFakeTimers();
  socket = new FakeNodeSocket();
  reader = eventStream(socket, { pingMs: 100, idleMs: 1_000 }).getReader();
});
afterEach(() => {
  vi.useRealTimers();
});

async function next(): Promise<string | undefined> {
  const { done, value } = await reader.read();
  return done ? undefined : new TextDecoder().decode(value);
}

describe("an event stream", () => {
  test("begins with when to come back, and passes on what a node says", async () => {
    expect(await next()).toMatch(/^retry: \d+\nid: start\nevent: connected\ndata: \{\}\n\n$/);
    socket.say("one");
    socket.say("two");
    expect([await next(), await next()]).toEqual(["one", "two"]);
    const waiting = next();
    socket.say("three");
    expect(await waiting).toBe("three");
  });

  test.each([
    [0, 250],
    [0.999, 1_249],
  ])("spreads the reconnects of its readers: %d means %i ms", async (draw, ms) => {
    const random = vi.spyOn(Math, "random").mockReturnValue(draw);
    reader = eventStream(socket, { pingMs: 100, idleMs: 1_000 }).getReader();
    random.mockRestore();
    expect(await next()).toContain(`retry: ${ms}\n`);
  });

  test("ends when its node answers no pings, so that its reader goes to another one", () => {
    vi.advanceTimersByTime(1_000);
    socket.hangs = true;
    vi.advanceTimersByTime(299);
    expect(socket.closed).toBeNull();
    vi.advanceTimersByTime(1);
    expect([socket.closed, vi.getTimerCount()]).toEqual([1000, 0]);
  });

  test("gives credit back as its reader takes what came, and no sooner", async () => {
    await next();
    socket.say("x".repeat(READER_CREDIT / 2 - 1));
    socket.say("yy");
    expect(socket.sent).toEqual([]);
    await next();
    expect(socket.sent).toEqual([{ kind: "credit", reader: 0, bytes: READER_CREDIT / 2 + 1 }]);
    await next();
    socket.say("z");
    await next();
    expect(socket.sent).toHaveLength(1);
  });

  test("gives keep-alives in silence, one at a time", async () => {
    await next();
    vi.advanceTimersByTime(1_000);
    socket.say("a");
    expect(await next()).toBe("a");
    vi.advanceTimersByTime(10_000);
    expect(await next()).toBe(": nothing yet\n");
    const waiting = next();
    vi.advanceTimersByTime(1_000);
    expect(await waiting).toBe(": nothing yet\n");
  });

  test("ends with the socket, after what that has said", async () => {
    await next();
    socket.say("last");
    socket.end();
    expect([await next(), await next()]).toEqual(["last", undefined]);
    expect(vi.getTimerCount()).toBe(0);
  });

  test("ends when its time is over, after what came until then, and closes the socket", async () => {
    reader = eventStream(socket, { pingMs: 100, idleMs: 1_000, lastsMs: 5_000 }).getReader();
    await next();
    socket.say("last");
    vi.advanceTimersByTime(4_999);
    expect(socket.closed).toBeNull();
    vi.advanceTimersByTime(1);
    socket.say("late");
    expect(socket.closed).toBe(1000);
    expect([await next(), await next()]).toEqual(["last", undefined]);
  });

  test("that its reader leaves closes the socket", async () => {
    await reader.cancel();
    expect(socket.closed).toBe(1000);
    expect(vi.getTimerCount()).toBe(0);
  });
});
