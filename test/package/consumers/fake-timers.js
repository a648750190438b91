// An application's tests under Cloudflare's Vitest plugin. They run in order, and share one cluster.
import "cloudflare:test";
import { client } from "timberline";
import { afterEach, expect, test, vi } from "vitest";
import { reminders } from "./worker.js";

afterEach(() => void vi.useRealTimers());

const hint = /vi\.useFakeTimers.*vi\.setSystemTime/;
const log = client.log("notes");
const uses = [
  () => log.append({ json: 1 }),
  () => log.page(),
  () => log.tail()[Symbol.asyncIterator]().next(),
  () => reminders.call("reminders/a", { json: "set" }),
  () => client.handlersIdle(),
];

test("fake timers fail at once, with a hint", async () => {
  vi.useFakeTimers();
  for (const use of uses) await expect(use()).rejects.toThrow(hint);
});

test("the next test works", async () => {
  for (const use of uses.toSpliced(2, 1)) await use();
});

test("work that is in flight when a test fakes the timers is not lost", async () => {
  await client.log("reminders/b").append({ json: "slow" });
  vi.useFakeTimers();
  // The nodes renew their timers several times in this while.
  await scheduler.wait(500);
  expect(vi.getTimerCount(), "timers that the next line would drop").toBe(0);
  vi.useRealTimers();
  await client.handlersIdle();
  expect((await reminders.state("reminders/b")).state.last).toBe("slow");
});

test("vi.setSystemTime makes a timer due", async () => {
  await reminders.call("reminders/c", { json: "set" });
  vi.setSystemTime(Date.now() + 601_000);
  await client.handlersIdle();
  expect((await reminders.state("reminders/c")).state.last).toBe("due");
});

test("the test after that works too", async () => {
  await reminders.call("reminders/d", { json: "set" });
  await client.handlersIdle();
});
