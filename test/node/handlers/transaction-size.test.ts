/** A transaction travels in one message, so it must stay small however many logs finish together. */
import { expect, it, vi } from "vitest";
import { NonRetryableError } from "../../../src/runner/errors.ts";
import { range } from "../../core/handlers/records.ts";
import { newNodes } from "../splitting.ts";
import { appending, HandlerApp, nameIn } from "./handler-app.ts";

const BYTES_MAX = 2_000_000;
const logs = range(0, 24).map((at) => `${nameIn("main", "in/")}~${at}`);

/** Appends to all logs at once, and returns the size of the largest write at a follower. */
async function largestWrite(app: HandlerApp, ms: number): Promise<number> {
  const write = vi.spyOn(app.cluster.machine("main/2").storage, "write");
  app.ask({ kind: "commands", commands: logs.map((log) => appending(log, [0])) });
  await app.pass(ms);
  const sizes = write.mock.calls.map(([{ append }]) =>
    append.reduce((sum, { data }) => sum + data.length, 0),
  );
  return Math.max(...sizes);
}

it("large outboxes that fail together are stored a few at a time", async () => {
  const far = nameIn("main~8", "out-");
  const app = await new HandlerApp().deploy(
    {},
    (_, { emit }) => emit(far, { data: "x".repeat(200_000) }),
    null,
  );
  app.split();
  await app.untilIdle();
  for (const node of newNodes) app.down.add(node);
  expect(await largestWrite(app, 12_000)).toBeLessThan(BYTES_MAX);
  expect(app.status()?.failingLogs).toBe(logs.length);
});

it("small dead letters that join large pages are stored a few at a time", async () => {
  const app = await new HandlerApp().deploy({}, () => Promise.reject(new NonRetryableError("invalid")));
  for (const log of logs) app.append(log, ...Array(25).fill("x".repeat(8_000)));
  await app.untilIdle();
  expect(await largestWrite(app, 1_000)).toBeLessThan(BYTES_MAX);
  expect(app.status()?.openLetters).toBe(26 * logs.length);
});
