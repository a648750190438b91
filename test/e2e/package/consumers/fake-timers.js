// An application's tests under Cloudflare's Vitest plugin. The first ones share a cluster, in order.
import { reset } from "cloudflare:test";
import { exports } from "cloudflare:workers";
import { client } from "timberline";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { losesNext, reminders } from "./worker.js";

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

const DAY_MS = 86_400_000;

/** A fake date stands still. It decides timestamps and timers, and the cluster must not wait for it. */
describe.for([-400, 0, 400])("with a date that is %i days off", (days) => {
  const name = "reminders/e";
  const last = async () => (await reminders.state(name)).state.last;

  beforeEach(async () => {
    losesNext.clear();
    await reset();
    vi.setSystemTime(Date.now() + days * DAY_MS);
    await reminders.call(name, { json: "set" });
  });

  test("a busy shard fires a timer at its time, and no sooner", async () => {
    for (let json = 1; json <= 12; json += 1) await client.log(name).append({ json });
    vi.setSystemTime(Date.now() + 599_999);
    await client.handlersIdle();
    expect(await last()).toBe(12);
    vi.setSystemTime(Date.now() + 1);
    await client.handlersIdle();
    expect(await last()).toBe("due");
    expect((await client.log(name).page()).records.at(-1).timestamp).toBe(Date.now());
  });

  test("a long poll ends", async () => {
    const response = await exports.default.fetch(
      `http://localhost/v1/logs/${encodeURIComponent(name)}/records?from=1&wait=50`,
    );
    expect((await response.json()).records).toEqual([]);
  });

  test("a crashed leader is replaced", async () => {
    const response = await exports.default.fetch("http://localhost/v1/local/nodes/leader/abort", {
      method: "POST",
    });
    expect(await response.json()).toHaveProperty("leader");
    await reminders.call(name, { json: "again" });
    expect(await last()).toBe("again");
  });

  test("the date can jump while messages are in flight", async () => {
    for (let json = 0; json < 6; json += 1) {
      const appending = client.log(name).append({ json });
      await scheduler.wait(2 * json);
      vi.setSystemTime(Date.now() + 60_000);
      await appending;
      await client.handlersIdle();
      expect(await last()).toBe(json);
    }
  });

  test("a read ends though both followers have lost its heartbeat", async () => {
    await client.handlersIdle();
    losesNext.add("main/2").add("main/3");
    expect(await last()).toBe("set");
    expect(losesNext.size, "followers that the leader has not asked").toBeLessThan(2);
  });
});
