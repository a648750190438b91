import { expect, it } from "vitest";
import { defineHandler } from "../../../../src/handlers/runner/definition.ts";
import { NAMES_PREFIX } from "../../../../src/log/forgotten.ts";
import { createCommand, defaultSettings } from "../../../../src/log/state.ts";
import { defaultForgetting } from "../../../../src/protocol/platform/node-options.ts";
import { HandlerApp, Service } from "../../../support/handlers/leader/handler-app.ts";
import { batchOf } from "../../../support/handlers/rules/records.ts";
import { storedMap } from "../../../support/node/database/stored.ts";
import { A_WEEK_MS, tombstonesAt } from "../../../support/node/forgetting.ts";
import { asking } from "../../../support/node/splitting.ts";
import { range } from "../../../support/range.ts";

const DAY_MS = 24 * 3_600_000;
const LOGS_PER_DAY = 3;

/** Skips some time, and then keeps the shard awake for a few seconds. */
async function skip(app: HandlerApp, ms: number): Promise<void> {
  app.cluster.jumpClocks(ms);
  for (const _ of range(0, 4)) {
    app.ask({ kind: "read-index" });
    await app.pass(1_500);
  }
}

const logs = "in/*";
const threeHandlers = [
  defineHandler(
    "count",
    { logs, state: { seen: 0 } },
    { form: "record", run: (_, { state }) => Object.assign(Object(state), { seen: 1 }) },
  ),
  defineHandler("copy", { logs }, { form: "record", run: ({ json }, { emit }) => emit("out", { json }) }),
  defineHandler(
    "remind",
    { logs },
    { form: "record", run: ({ json }, { emit }) => emit("out", { json }, { delay: "1h" }) },
  ),
];

function sizeOf(app: HandlerApp) {
  const { database } = app.cluster.machine(1);
  const part = (isDigests: boolean) => {
    const items = [...storedMap(database).scan("", "~")].filter(
      ([key]) => key.includes(NAMES_PREFIX) === isDigests,
    );
    return { keys: items.length, bytes: items.reduce((sum, [, value]) => sum + value.length, 0) };
  };
  return { ...part(false), digestBytes: part(true).bytes };
}

it("a database whose logs come and go is level after two weeks, but for 12 bytes a name", async () => {
  const app = new HandlerApp({ nodes: 1 });
  await app.deployAll(threeHandlers);
  const retention = { ...defaultSettings.retention, ageMs: DAY_MS / 2 };
  app.do(createCommand("out", { settings: { ...defaultSettings, retention } }));
  const shortLived = { settings: { ...defaultSettings, ttlS: 7_200 }, batch: batchOf([1]) };
  const sizes = [];
  for (const day of range(0, 91)) {
    const names = range(0, LOGS_PER_DAY).map((at) => `in/${100 + day}-${at}`);
    app.ask({ kind: "commands", commands: names.map((name) => createCommand(name, shortLived)) });
    await app.pass(3_000);
    await skip(app, DAY_MS);
    sizes.push(sizeOf(app));
  }
  const all = 91 * LOGS_PER_DAY;
  expect(app.ask(asking({ kind: "describe", name: "out" }))).toMatchObject({ result: { tail: 2 * all } });
  for (const measure of ["keys", "bytes"] as const) {
    const values = sizes.map((size) => size[measure]);
    expect(Math.max(...values.slice(14))).toBeLessThan(1.05 * Math.max(...values.slice(7, 14)));
  }
  expect(sizes.at(-1)?.digestBytes).toBeLessThan(12 * all);
  expect(app.ask(asking({ kind: "usage", prefix: "in/", after: null }))).toMatchObject({
    result: { rows: expect.toSatisfy((rows) => rows <= 8 * LOGS_PER_DAY) },
  });
}, 60_000);

it("a deleted log keeps its tombstone while it has a dead letter, which leaves none", async () => {
  const service = new Service();
  const app = await new HandlerApp({ nodes: 1 }).deploy({ maxRetries: 0 }, service.failing());
  app.append("in/a", 0);
  await app.untilIdle();
  app.do({ kind: "delete", name: "in/a" });
  await skip(app, A_WEEK_MS);
  expect(tombstonesAt(app.cluster, 1)).toEqual(["in/a"]);
  service.isDown = false;
  app.redrive();
  await app.untilIdle();
  expect(tombstonesAt(app.cluster, 1)).toEqual(["in/a"]);
  await skip(app, defaultForgetting.everyMs);
  expect(tombstonesAt(app.cluster, 1)).toEqual([]);
});

it("a timer outlives the week of its deleted log, and does not bring a forgotten target back", async () => {
  const app = new HandlerApp({ nodes: 1 });
  await app.deploy({}, (_, { emit }) => emit("out", { json: 1 }, { delay: "10d" }));
  app.append("in/a", 0);
  await app.pass(3_000);
  for (const name of ["in/a", "out"]) app.do({ kind: "delete", name });
  await skip(app, A_WEEK_MS);
  expect(tombstonesAt(app.cluster, 1)).toEqual(["in/a"]);
  await skip(app, A_WEEK_MS);
  expect(app.letters()).toMatchObject([{ log: "in/a" }]);
  expect(app.read()).toEqual([]);
});
