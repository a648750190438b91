import { describe, expect, it, vi } from "vitest";
import { range } from "../../core/handlers/records.ts";
import { minuteMs, Scene, Service } from "./scene.ts";

describe("without any request,", () => {
  it("a due retry happens although the leader is lost, and the old leader makes no call", async () => {
    const service = new Service();
    const scene = await new Scene().deploy({ retryDelay: "1m" }, service.failing());
    scene.append("in/a", 0);
    await scene.pass(10_000);
    const retryAt = scene.status()?.logs[0]?.failure?.retryAt ?? 0;
    scene.down.add("main/1");
    scene.restart();
    service.isDown = false;
    await scene.pass(2 * minuteMs);
    const [first, second] = scene.calls;
    expect(scene.seqs).toEqual([0, 0]);
    expect(second?.id).toBe(first?.id);
    expect(second?.at).toBeGreaterThanOrEqual(retryAt);
    expect(second?.at).toBeLessThan(retryAt + 5_000);
    expect(scene.read()).toEqual([0]);
  });

  it.each([1, 3])(
    "a record is handled if all %i nodes restart right after its acknowledgement",
    async (nodes) => {
      const scene = await new Scene({ nodes }).deploy();
      await scene.untilIdle();
      scene.append("in/a", 0);
      // The messages in flight are lost too, so only an alarm can start a node.
      scene.down.add("main/1");
      scene.restart();
      await scene.pass(10);
      scene.down.clear();
      await scene.untilIdle();
      expect(scene.status()).toMatchObject({ lag: 0, isComplete: true });
      expect(scene.read()).toEqual([0]);
    },
  );

  it.each<[string, (scene: Scene) => void]>([
    ["is lost", (scene) => scene.down.add("main/1")],
    ["restarts", (scene) => scene.cluster.restart("main/1")],
  ])("a long call is made again if the sleeping leader %s", async (_, fault) => {
    const scene = new Scene();
    await scene.deploy({}, () => scene.calls.length === 1 && scene.io(50_000));
    scene.append("in/a", 0);
    await scene.pass(10_000);
    fault(scene);
    await scene.pass(2 * minuteMs);
    expect(scene.seqs).toEqual([0, 0]);
    expect(scene.read()).toEqual([0]);
  });

  it.each([1, 3])("%i nodes work off more batches than one invocation may make calls", async (nodes) => {
    const scene = await new Scene({ nodes }).deploy({ maxBatchSize: 1 }, () => {}, null);
    await scene.untilIdle();
    scene.append("in/a", ...range(0, 250));
    await scene.pass(10);
    expect(scene.calls).toHaveLength(200);
    await scene.untilIdle();
    expect(scene.seqs).toEqual(range(0, 250));
  });
});

describe("after a mere request for the status,", () => {
  it("a new handler, and then its new pattern, find the records of a sleeping shard", async () => {
    const scene = new Scene();
    scene.append("in/a", "first");
    scene.append("in/a/deep", "second");
    await scene.deploy();
    await scene.untilIdle();
    expect(scene.calls).toMatchObject([{ log: "in/a" }]);
    await scene.deploy({ logs: "in/**" });
    await scene.untilIdle();
    expect(scene.calls).toMatchObject([{ log: "in/a" }, { log: "in/a/deep" }]);
  });

  it("a retry is not put off by a clock that is set back", async () => {
    const scene = await new Scene().deploy({ retryDelay: "20s" }, new Service().failing());
    scene.cluster.jumpClocks(60 * minuteMs);
    scene.append("in/a", 0);
    await scene.pass(5_000);
    scene.cluster.jumpClocks(-60 * minuteMs);
    scene.cluster.node("main/1").keepAlarm();
    await scene.pass(25_000);
    expect(scene.seqs).toEqual([0, 0]);
  });
});

describe("nodes send no message", () => {
  async function messagesWhileWaiting(scene: Scene): Promise<number> {
    scene.append("in/a", 0);
    await scene.pass(5_000);
    scene.messages = 0;
    await scene.pass(35_000);
    return scene.messages;
  }

  it("during a long call", async () => {
    const scene = new Scene();
    await scene.deploy({}, () => scene.io(45_000));
    expect(await messagesWhileWaiting(scene)).toBe(0);
    await scene.pass(5_100);
    expect(scene.status()?.lag).toBe(0);
    expect(scene.seqs).toEqual([0]);
  });

  it("during a backoff", async () => {
    const scene = await new Scene().deploy({ retryDelay: "1m" }, new Service().failing());
    expect(await messagesWhileWaiting(scene)).toBe(0);
    expect(scene.seqs).toEqual([0]);
  });

  it("and have no alarm once all is handled, even after an eviction and a look at the status", async () => {
    const scene = await new Scene().deploy();
    expect(await messagesWhileWaiting(scene)).toBe(0);
    scene.restart();
    expect(scene.status()).toMatchObject({ lag: 0, isComplete: true });
    expect([1, 2, 3].map((id) => scene.cluster.machine(`main/${id}`).alarm.at)).toEqual([null, null, null]);
    await scene.pass(5_000);
    expect(scene.messages).toBe(0);
  });
});

it("an evicted leader still reports the work that waits", async () => {
  const scene = await new Scene().deploy({ retryDelay: "1m" }, new Service().failing());
  scene.append("in/a", 0, 1);
  await scene.pass(5_000);
  scene.restart();
  expect(scene.status()).toMatchObject({ lag: 2, failingLogs: 1, isComplete: true });
});

it("a new leader reads only recent rows, also if the shard has slept after each write", async () => {
  const scene = await new Scene().deploy();
  for (const at of range(0, 150)) {
    await scene.untilIdle();
    scene.append(`in/${at}`, at);
  }
  await scene.untilIdle();
  const changes = vi.spyOn(scene.cluster.machine("main/2").storage, "changes");
  scene.ask({ kind: "transfer", to: 2 });
  await scene.untilIdle();
  expect(scene.leader()).toBe("main/2");
  expect(changes.mock.results.flatMap(({ value }) => value).length).toBeLessThan(300);
});
