import { describe, expect, it } from "vitest";
import { letterId } from "../../../../src/handlers/rules/letters.ts";
import { LAYER_LOG } from "../../../../src/log/limits.ts";
import { createCommand } from "../../../../src/log/state.ts";
import { isLogName } from "../../../../src/protocol/http/log-name.ts";
import { HandlerApp, nameIn, Service } from "../../../support/handlers/leader/handler-app.ts";
import { encodeValue } from "../../../support/handlers/rules/records.ts";
import { asking } from "../../../support/node/splitting.ts";
import { range } from "../../../support/range.ts";

/** The log `in/a` has these records, and each of them is a dead letter. */
async function withLetters(...values: readonly unknown[]) {
  const service = new Service();
  const app = await new HandlerApp().deploy({ maxRetries: 0 }, service.failing());
  app.append("in/a", ...values);
  await app.untilIdle();
  app.calls.length = 0;
  service.isDown = false;
  return { app, service, ids: app.letters().map(letterId) };
}

describe("the retry of a dead letter", () => {
  it("waits for a runner that is not ready", async () => {
    const { app } = await withLetters("a");
    app.runnerFault = { kind: "unavailable", error: "another version" };
    app.redrive();
    await app.pass(20_000);
    app.runnerFault = null;
    await app.untilIdle();
    expect([app.read(), app.letters()]).toEqual([["a"], []]);
  });

  it("calls the handler for just record 7 of 600, and closes the letter", async () => {
    const service = new Service();
    const app = await new HandlerApp().deploy({ maxRetries: 0 }, service.failing(7));
    app.append("in/a", ...range(0, 600));
    await app.untilIdle();
    expect(app.status()?.openLetters).toBe(1);
    service.isDown = false;
    app.redrive();
    await app.untilIdle();
    expect(app.calls.slice(600)).toMatchObject([{ seq: 7, id: app.calls[7]?.id }]);
    expect(app.read()).toEqual([...range(0, 7), ...range(8, 600), 7]);
    expect(app.status()?.openLetters).toBe(0);
  });

  it("that fails leaves it open, after one call", async () => {
    const { app, service } = await withLetters(0, 1);
    service.isDown = true;
    app.redrive();
    await app.untilIdle();
    expect(app.seqs).toEqual([0, 1]);
    expect(app.letters()).toMatchObject([{ attempts: 2 }, { attempts: 2 }]);
    expect(app.status()?.openLetters).toBe(2);
  });

  it("emits once, although the request is repeated and all nodes restart", async () => {
    const { app, ids } = await withLetters(0, 1, 2);
    const redrive = { kind: "redrive", ids: ids.slice(1, 2) } as const;
    app.operate(redrive);
    app.operate(redrive);
    app.restart();
    await app.untilIdle();
    expect(app.read()).toEqual([1]);
    app.operate(redrive);
    await app.untilIdle();
    expect(app.read()).toEqual([1]);
    expect(app.letters()).toMatchObject([{ seq: 0 }, { seq: 2 }]);
  });

  it("emits nothing if the letter is dismissed during the call", async () => {
    const { app, ids } = await withLetters(0);
    app.redrive();
    app.operate({ kind: "dismiss", ids });
    await app.untilIdle();
    expect([app.seqs, app.read(), app.letters()]).toEqual([[0], [], []]);
  });

  it("waits for the end of a pause, and works after the log is deleted", async () => {
    const { app } = await withLetters(0);
    app.operate({ kind: "pause", at: app.now });
    app.do({ kind: "delete", name: "in/a" });
    app.redrive();
    await app.untilIdle();
    expect(app.calls).toEqual([]);
    app.restart();
    app.operate({ kind: "resume", at: app.now });
    await app.untilIdle();
    expect(app.read()).toEqual([0]);
  });

  it("still emits after the record has failed again in a replay", async () => {
    const { app, service } = await withLetters(0);
    service.isDown = true;
    app.operate({ kind: "replay", log: null, from: { timestamp: 0 }, emits: false, at: app.now });
    await app.untilIdle();
    service.isDown = false;
    app.redrive();
    await app.untilIdle();
    expect([app.seqs, app.read()]).toEqual([[0, 0], [0]]);
  });
});

it("failing records of 950 kB leave small letters, whose retry needs the log", async () => {
  const service = new Service();
  const app = await new HandlerApp({ nodes: 1 }).deploy({ maxRetries: 0 }, service.failing());
  for (const seq of range(0, 3)) {
    app.append("in/a", "x".repeat(950_000));
    app.do({ kind: "trim", name: "in/a", before: seq });
    await app.untilIdle();
  }
  expect(encodeValue(app.letters()).length).toBeLessThan(3_000);
  service.isDown = false;
  app.redrive();
  await app.untilIdle();
  const gone = { error: expect.stringContaining("no longer in its log") };
  expect(app.letters()).toMatchObject([gone, gone]);
  expect(app.read()).toHaveLength(1);
});

it("a dead letter is in no log that a tenant could have created, or that a handler could match", async () => {
  const app = new HandlerApp();
  app.do(createCommand("dead-letters/bill"));
  await app.deploy({ logs: "**", maxRetries: 0 }, new Service().failing());
  app.append("in/a", "secret");
  await app.untilIdle();
  expect(app.letters()).toHaveLength(1);
  expect(app.calls).toHaveLength(1);
  expect(app.read("dead-letters/bill")).toEqual([]);
  const listing = app.ask(asking({ kind: "names", prefix: "", after: null, limit: 9 }));
  expect(listing).toMatchObject({ result: { names: [LAYER_LOG, "dead-letters/bill", "in/a"] } });
  expect(isLogName(LAYER_LOG)).toBe(false);
});

it("a dismissed letter stays closed when the next leader delivers its outbox again", async () => {
  const target = nameIn("main~8", "out");
  const app = new HandlerApp();
  app.split();
  await app.deploy({ maxRetries: 0 }, new Service().failing(1), target);
  for (const id of [1, 2, 3]) app.down.add(`main~8/${id}`);
  app.append(nameIn("main", "in/"), 0, 1);
  await app.until(() => app.status()?.openLetters === 1);
  app.operate({ kind: "dismiss", ids: app.letters().map(letterId) });
  app.restart();
  app.down.clear();
  await app.untilIdle();
  expect([app.read(target), app.letters()]).toEqual([[0], []]);
});
