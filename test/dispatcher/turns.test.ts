import { beforeEach, describe, expect, it, vi } from "vitest";
import { KeyedMutex } from "../../src/dispatcher/registry.ts";
import type { Operation } from "../../src/protocol/subscriptions/operation.ts";
import { RateLimiter } from "../../src/protocol/transport/rate-limiter.ts";
import { Stage } from "./stage.ts";

const pullOf = (id: string) => ({ type: "pull-wake", pattern: `${id}/*`, wake_stream: `wake/${id}` });
const link: Operation = { kind: "link", id: "a", paths: ["more"] };
const claim: Operation = { kind: "claim", id: "a", worker: "w" };

let stage: Stage;

beforeEach(async () => {
  stage = new Stage();
  for (const id of ["a", "b"]) {
    await stage.create(`wake/${id}`);
    await stage.put(id, { ...pullOf(id), streams: ["first"] });
  }
  await stage.pass(60_000);
});

/** Takes the turn of the subscription `a` with a write that hangs. Returns what ends it. */
async function takeTurn(): Promise<() => Promise<void>> {
  const [sent, arrival] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  stage.backend.mishaps.push(() => {
    sent.resolve();
    return arrival.promise;
  });
  const unlinking = stage.operate({ kind: "unlink", id: "a", path: "first" });
  await sent.promise;
  return async () => {
    arrival.resolve();
    await unlinking;
  };
}

const untilWoken = (id: string) =>
  stage.until(async () => expect(await stage.records(`wake/${id}`)).toHaveLength(1));

describe("operations that wait for one subscription", () => {
  it.each([link, claim])(
    "are refused beyond a hundred, until the line is shorter: $kind",
    async (operation) => {
      const endTurn = await takeTurn();
      const waiting = Array.from({ length: 99 }, () => stage.operate(operation));
      await expect(stage.operate(operation)).rejects.toMatchObject({ kind: "too-many-requests" });
      expect((await stage.operate({ ...link, id: "b" })).status).toBe(204);
      await endTurn();
      const [first] = await Promise.all(waiting);
      expect(await stage.operate(operation)).toEqual(first);
    },
  );

  it("of one tenant do not lock out the owner", async () => {
    // The stage's clock stands still, so a tenant that has used its quota would never get more.
    vi.spyOn(RateLimiter.prototype, "mustWait").mockReturnValue(false);
    const endTurn = await takeTurn();
    const flood = Promise.allSettled(Array.from({ length: 101 }, () => stage.operate(link, "a")));
    const deletion = stage.operate({ kind: "delete", id: "a" }, "");
    await stage.operate({ ...link, id: "b" });
    await endTurn();
    expect((await deletion).status).toBe(204);
    expect((await flood).filter(({ status }) => status === "rejected")).toHaveLength(1);
  });

  it("may come from fifty workers that start together", async () => {
    const fifty = async (send: () => Promise<{ readonly status: number }>) =>
      (await Promise.all(Array.from({ length: 50 }, send))).map(({ status }) => status).sort();
    expect(await fifty(() => stage.put("c", pullOf("c")))).toEqual([...Array(49).fill(200), 201]);
    await stage.append("c/1");
    expect(await fifty(() => stage.operate({ ...claim, id: "c" }))).toEqual([200, ...Array(49).fill(409)]);
  });
});

describe("a subscription whose turn is taken", () => {
  it("holds up no alarm, and is woken after the turn", async () => {
    const endTurn = await takeTurn();
    await stage.append("a/1");
    await stage.fireAlarm();
    expect(stage.alarmAt).toBeGreaterThan(stage.now);
    await stage.append("b/1");
    await untilWoken("b");
    await endTurn();
    await untilWoken("a");
  });

  it("keeps an alarm, so it is woken even if the object is lost meanwhile", async () => {
    await takeTurn();
    await stage.append("a/1");
    await stage.pass(5_000);
    stage.evict();
    await stage.pass(2_000);
    await untilWoken("a");
  });

  it("is not saved as checked while its scan is in progress", async () => {
    const endTurn = await takeTurn();
    await stage.appendSilently("a/1");
    stage.subscriptions.notify(null);
    await stage.fireAlarm();
    const asked = Promise.withResolvers<void>();
    vi.spyOn(stage.backend, "query").mockImplementationOnce(() => new Promise(() => asked.resolve()));
    await endTurn();
    await asked.promise;
    await stage.pass(5_000);
    stage.evict();
    await stage.pass(2_000);
    await untilWoken("a");
  });
});

it("tasks with the same key run one after the other, even if one of them fails, and hold up no others", async () => {
  const turns = new KeyedMutex<string>();
  const done: string[] = [];
  const step = (name: string, ticks: number) => async () => {
    for (let i = 0; i < ticks; i += 1) await Promise.resolve();
    done.push(name);
    if (name === "b") throw new Error(name);
    return name;
  };
  const results = await Promise.allSettled([
    turns.run("one", step("a", 20)),
    turns.run("one", step("b", 5)),
    turns.run("one", step("c", 0)),
    turns.run("other", step("d", 0)),
  ]);
  expect(done).toEqual(["d", "a", "b", "c"]);
  expect(results.map(({ status }) => status)).toEqual(["fulfilled", "rejected", "fulfilled", "fulfilled"]);
  expect(turns.isLocked("one")).toBe(false);
});
