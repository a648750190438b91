import { describe, expect, it } from "vitest";
import type { Answer } from "../../../src/protocol/transport/requests.ts";
import { minuteMs, nameIn, Scene, Service } from "./scene.ts";

async function wait(scene: Scene, waitMs = minuteMs / 2): Promise<Answer | undefined> {
  const answers: Answer[] = [];
  const leader = scene.cluster.node(scene.leader());
  leader.request({ kind: "idle", waitMs }, minuteMs, false, (answer) => answers.push(answer));
  await scene.until(() => answers.length > 0);
  return answers[0];
}

const idle = { state: "idle" };

describe("a wait for idle handlers", () => {
  it("ends at once without handlers", async () => {
    expect(await wait(new Scene(), 100)).toMatchObject(idle);
  });

  it.each([1, 3])("ends just after the last link of a chain, with %i nodes", async (nodes) => {
    const scene = new Scene({ nodes });
    await scene.deploy(
      { allowLoops: true },
      ({ json }, { emit }) => Number(json) < 5 && emit(`in/${json}`, { json: Number(json) + 1 }),
      null,
    );
    scene.cluster.network.latencyMs = 20;
    scene.append("in/a", 0);
    expect(await wait(scene)).toMatchObject(idle);
    expect(scene.calls).toHaveLength(6);
    expect(scene.now - (scene.calls.at(-1)?.at ?? 0)).toBeLessThan(200);
  });

  it("is bounded, and outlasts the sleep during a long call", async () => {
    const scene = new Scene();
    await scene.deploy({}, () => scene.io(10_000));
    scene.append("in/a", 0);
    expect(await wait(scene, 1_000)).toMatchObject({ state: "busy" });
    expect(await wait(scene)).toMatchObject(idle);
    expect(scene.read()).toEqual([0]);
  });

  it("covers the delivery to another shard", async () => {
    const scene = new Scene();
    const target = nameIn("main~8", "out");
    scene.split();
    await scene.deploy({}, () => {}, target);
    scene.cluster.network.latencyMs = 50;
    scene.append(nameIn("main", "in/"), 0);
    expect(await wait(scene)).toMatchObject(idle);
    expect(scene.read(target)).toEqual([0]);
  });

  it("gives the same answer until a handler has worked", async () => {
    const scene = await new Scene().deploy();
    const first = await wait(scene);
    scene.append("unrelated", 0);
    expect(await wait(scene)).toEqual(first);
    scene.append("in/a", 0);
    expect(await wait(scene)).not.toEqual(first);
  });

  it.each([
    ["failing", {}],
    ["stopped", { maxRetries: 0, onFailure: "stop" }],
  ] as const)("names the error of a %s log, unless the handler is paused", async (status, options) => {
    const scene = await new Scene().deploy(options, new Service().failing());
    scene.append("in/a", 0);
    const log = { name: "in/a", status, failure: { error: expect.stringContaining("503") } };
    expect(await wait(scene)).toMatchObject({ state: "failed", handler: "bill", log });
    scene.operate({ kind: "pause", at: scene.now });
    expect(await wait(scene)).toMatchObject(idle);
  });

  it("is not held up by a dead letter", async () => {
    const scene = await new Scene().deploy({ maxRetries: 0 }, new Service().failing());
    scene.append("in/a", 0);
    expect(await wait(scene)).toMatchObject(idle);
    expect(scene.letters()).toHaveLength(1);
  });

  it("fails at a leader that is cut off, or is replaced meanwhile", async () => {
    const scene = new Scene();
    await scene.deploy({}, () => scene.io(10_000));
    scene.append("in/a", 0);
    const waiting = wait(scene);
    scene.cluster.pass(100);
    scene.ask({ kind: "transfer", to: 2 });
    expect(await waiting).toMatchObject({ reason: "not-leader" });
    await scene.untilIdle();
    scene.cluster.network.passes = () => false;
    expect(await wait(scene)).toMatchObject({ reason: "not-leader" });
  });
});
