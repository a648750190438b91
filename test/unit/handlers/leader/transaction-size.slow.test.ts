/**
 * A transaction travels in one message, so it must stay small however many logs finish together. So must the
 * leader's memory.
 */
import { afterEach, describe, expect, it, vi } from "vitest";
import { Cursors } from "../../../../src/handlers/leader/cursors/cursors.ts";
import { cursorOutputBytes } from "../../../../src/handlers/leader/cursors/loaded-cursor.ts";
import { NonRetryableError } from "../../../../src/handlers/runner/errors.ts";
import { appending, deployed, HandlerApp, nameIn } from "../../../support/handlers/leader/handler-app.ts";
import { newNodes } from "../../../support/node/splitting.ts";
import { range } from "../../../support/range.ts";

const BYTES_MAX = 2_000_000;
const logs = range(0, 24).map((at) => `${nameIn("main", "in/")}~${at}`);

afterEach(() => void vi.restoreAllMocks());

function appendToAll(app: HandlerApp): void {
  app.ask({ kind: "commands", commands: logs.map((log) => appending(log, [0])) });
}

/** Returns the size of the largest write at a follower, from `act` until `ms` later. */
async function largestWrite(app: HandlerApp, ms: number, act = appendToAll): Promise<number> {
  const write = vi.spyOn(app.cluster.machine("main/2").storage, "write");
  act(app);
  await app.pass(ms);
  const sizes = write.mock.calls.map(([{ append }]) =>
    append.reduce((sum, { data }) => sum + data.length, 0),
  );
  return Math.max(...sizes);
}

/** The returned list gets the bytes of all cursors in memory, each time that one is loaded. */
function watchMemory(): readonly number[] {
  const sizes: number[] = [];
  const { load } = Cursors.prototype;
  vi.spyOn(Cursors.prototype, "load").mockImplementation(function (this: Cursors, ...given) {
    sizes.push([...this.loaded.values()].reduce((sum, { cursor }) => sum + cursorOutputBytes(cursor), 0));
    return load.apply(this, given);
  });
  return sizes;
}

const littleMemory = { ...deployed.discovery, loadedBytesMax: 500_000 };

function replayAll(app: HandlerApp): void {
  app.operate({ kind: "replay", log: null, at: app.now, from: { timestamp: 0 }, emits: false });
}

describe("large outboxes", () => {
  const far = nameIn("main~8", "out-");

  /** Each log has a dead letter, and the target of its next record is down. */
  async function withTargetDown(discovery = deployed.discovery): Promise<HandlerApp> {
    const app = await new HandlerApp({ options: { discovery } }).deploy(
      {},
      ({ seq }, { emit }) => {
        if (seq === 0) throw new NonRetryableError("invalid");
        if (seq === 1) emit(far, { json: "x".repeat(160_000) });
      },
      null,
    );
    app.split();
    appendToAll(app);
    await app.untilIdle();
    for (const node of newNodes) app.down.add(node);
    return app;
  }

  it("are stored a few at a time if they fail together, and if an operator changes them", async () => {
    const app = await withTargetDown();
    expect(await largestWrite(app, 12_000)).toBeLessThan(BYTES_MAX);
    expect(app.status()?.failingLogs).toBe(logs.length);
    expect(await largestWrite(app, 1_000, replayAll)).toBeLessThan(BYTES_MAX);
    expect(await largestWrite(app, 1_000, () => app.redrive())).toBeLessThan(BYTES_MAX);
  });

  it("are loaded a few at a time by a new leader, and all arrive", async () => {
    const app = await withTargetDown(littleMemory);
    appendToAll(app);
    await app.pass(5_000);
    const sizes = watchMemory();
    app.restart();
    appendToAll(app);
    await app.pass(5_000);
    app.down.clear();
    await app.untilIdle();
    expect(Math.max(...sizes)).toBeLessThan(BYTES_MAX);
    expect(app.read(far)).toHaveLength(logs.length);
  });
});

it("dead letters with large copies are stored a few at a time", async () => {
  const app = await new HandlerApp().deploy({}, () => Promise.reject(new NonRetryableError("invalid")));
  app.operate({ kind: "pause", at: app.now });
  for (const log of logs) app.append(log, ...Array(26).fill("x".repeat(8_000)));
  const resume = () => void app.operate({ kind: "resume", at: app.now });
  expect(await largestWrite(app, 5_000, resume)).toBeLessThan(BYTES_MAX);
  expect(app.status()?.openLetters).toBe(26 * logs.length);
});

it("no further job begins while large results wait for their commit", async () => {
  const data = "x".repeat(1_000_000);
  const app = await new HandlerApp().deploy({}, (_, { emit }) => emit("out", { data }), null);
  appendToAll(app);
  app.down.add("main/1");
  await app.pass(200);
  expect(app.calls.length).toBeLessThan(20);
  app.down.clear();
  await app.untilIdle();
  expect(new Set(app.calls.map(({ log }) => log)).size).toBe(logs.length);
});
