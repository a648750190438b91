import { describe, expect, it } from "vitest";
import { unwrapAnswer, wrapRequest } from "../../../../src/handlers/wire/envelope.ts";
import type { Answer } from "../../../../src/protocol/transport/requests.ts";
import { HandlerApp, minuteMs, nameIn, Service } from "../../../support/handlers/leader/handler-app.ts";

async function wait(app: HandlerApp, waitMs = minuteMs / 2) {
  const answers: Answer[] = [];
  const leader = app.cluster.node(app.leader());
  const request = { kind: "idle", waitMs } as const;
  leader.request(wrapRequest(request), minuteMs, false, (answer) => answers.push(answer));
  await app.until(() => answers.length > 0);
  const [answer] = answers;
  return answer?.kind === "layer" ? unwrapAnswer(request, answer) : answer;
}

const idle = { state: "idle" };

describe("a wait for idle handlers", () => {
  it("ends at once without handlers", async () => {
    expect(await wait(new HandlerApp(), 100)).toMatchObject(idle);
  });

  it.each([1, 3])("ends just after the last link of a chain, with %i nodes", async (nodes) => {
    const app = new HandlerApp({ nodes });
    await app.deploy(
      { allowLoops: true },
      ({ json }, { emit }) => Number(json) < 5 && emit(`in/${json}`, { json: Number(json) + 1 }),
      null,
    );
    app.cluster.network.latencyMs = 20;
    app.append("in/a", 0);
    expect(await wait(app)).toMatchObject(idle);
    expect(app.calls).toHaveLength(6);
    expect(app.now - (app.calls.at(-1)?.at ?? 0)).toBeLessThan(200);
  });

  it("is bounded, and outlasts the sleep during a long call", async () => {
    const app = new HandlerApp();
    await app.deploy({}, () => app.io(10_000));
    app.append("in/a", 0);
    expect(await wait(app, 1_000)).toMatchObject({ state: "busy" });
    expect(await wait(app)).toMatchObject(idle);
    expect(app.read()).toEqual([0]);
  });

  it("covers the delivery to another shard", async () => {
    const app = new HandlerApp();
    const target = nameIn("main~8", "out");
    app.split();
    await app.deploy({}, () => {}, target);
    app.cluster.network.latencyMs = 50;
    app.append(nameIn("main", "in/"), 0);
    expect(await wait(app)).toMatchObject(idle);
    expect(app.read(target)).toEqual([0]);
  });

  it("gives the same answer until a handler has worked", async () => {
    const app = await new HandlerApp().deploy();
    const first = await wait(app);
    app.append("unrelated", 0);
    expect(await wait(app)).toEqual(first);
    app.append("in/a", 0);
    expect(await wait(app)).not.toEqual(first);
  });

  it.each([
    ["failing", {}],
    ["stopped", { maxRetries: 0, onFailure: "stop" }],
  ] as const)("names the error of a %s log, unless the handler is paused", async (status, options) => {
    const app = await new HandlerApp().deploy(options, new Service().failing());
    app.append("in/a", 0);
    const log = { name: "in/a", status, failure: { error: expect.stringContaining("503") } };
    expect(await wait(app)).toMatchObject({ state: "failed", handler: "bill", log });
    app.operate({ kind: "pause", at: app.now });
    expect(await wait(app)).toMatchObject(idle);
  });

  it("is not held up by a dead letter", async () => {
    const app = await new HandlerApp().deploy({ maxRetries: 0 }, new Service().failing());
    app.append("in/a", 0);
    expect(await wait(app)).toMatchObject(idle);
    expect(app.letters()).toHaveLength(1);
  });

  it("fails at a leader that is cut off, or is replaced meanwhile", async () => {
    const app = new HandlerApp();
    await app.deploy({}, () => app.io(10_000));
    app.append("in/a", 0);
    const waiting = wait(app);
    app.cluster.pass(100);
    app.ask({ kind: "transfer", to: 2 });
    expect(await waiting).toMatchObject({ reason: "not-leader" });
    await app.untilIdle();
    app.cluster.network.passes = () => false;
    expect(await wait(app)).toMatchObject({ reason: "not-leader" });
  });
});
