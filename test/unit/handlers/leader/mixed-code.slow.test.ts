/** The cases of decision 63 that need more than one shard or a few logs, unlike `../deployments/`. */
import { expect, it } from "vitest";
import {
  appending,
  HandlerApp,
  minuteMs,
  nameIn,
  Service,
} from "../../../support/handlers/leader/handler-app.ts";
import { doing } from "../../../support/node/splitting.ts";
import { range } from "../../../support/range.ts";
import { eachRecord } from "../runner/invoking.ts";

const schemas = [{ reader: "bill", version: 1, pattern: "in/*" }];

it("a newer record that shares its entry with older ones waits, and other logs don't", async () => {
  const app = await new HandlerApp().deploy();
  app.append("in/a", 0);
  const commands = [appending("in/a", [1]), { ...appending("in/a", [2]), schemas }, appending("in/b", [3])];
  app.ask({ kind: "commands", commands });
  await app.pass(2 * minuteMs);
  expect([app.read(), app.status()?.stranded]).toEqual([[0, 3], expect.stringContaining("Deploy forward")]);
});

it("a newer record waits although the code that accepted it had a mistyped pattern", async () => {
  const app = await new HandlerApp().deploy();
  app.ask({ ...doing(appending("in/a", [1])), schemas: [{ reader: "bill", version: 1, pattern: "ni/*" }] });
  await app.pass(1_000);
  expect([app.read("in/a"), app.read()]).toEqual([[1], []]);
});

it("after a long rollback, the first new record ends the backoff", async () => {
  const app = await new HandlerApp({ nodes: 1 }).deploy();
  app.ask({ ...doing(appending("in/a", [1])), schemas });
  await app.pass(60 * minuteMs);
  await app.deploy({ version: 1 });
  await app.pass(3_000);
  expect(app.read()).toEqual([]);
  app.append("in/a", 2);
  await app.pass(100);
  expect(app.read()).toEqual([1, 2]);
});

it("a log that needs newer code keeps its backoff, however long it queues for a turn", async () => {
  const app = new HandlerApp({ nodes: 1 });
  await app.deploy({ maxConcurrency: 1 }, () => app.io(4_000));
  app.ask({ ...doing(appending("in/a", [1])), schemas });
  await app.pass(20 * minuteMs);
  app.append("in/busy", ...range(0, 10));
  app.invocations.length = 0;
  app.append("in/a", 2);
  await app.pass(minuteMs);
  expect(app.read()).toEqual(range(0, 10));
  expect(app.invocations.filter(({ jobs }) => jobs[0]?.log === "in/a")).toHaveLength(1);
});

it.each([
  ["lacks a step", { 2: () => ({ sum: 0 }) }],
  ["throws", { 1: () => JSON.parse("{"), 2: () => ({ sum: 0 }) }],
  ["omits a field", { 1: () => ({}), 2: () => ({}) }],
])("after a fix for a migration that %s, the first new record ends the backoff", async (_, migrations) => {
  const app = await new HandlerApp({ nodes: 1 }).deploy({ state: {} });
  app.append("in/a", 1);
  const options = { state: { sum: 0 }, version: 2 };
  await app.deploy({ ...options, migrations });
  app.append("in/a", 2);
  await app.pass(60 * minuteMs);
  await app.deploy({ ...options, migrations: { 1: () => ({}), 2: () => ({ sum: 0 }) } });
  await app.pass(3_000);
  expect(app.read()).toEqual([1]);
  app.append("in/a", 3);
  await app.pass(100);
  expect(app.read()).toEqual([1, 2, 3]);
});

it("a rollback holds up no log whose newer records were handled without a state", async () => {
  const app = await new HandlerApp().deploy({ version: 1 });
  app.ask({ ...doing(appending("in/a", [1])), schemas });
  await app.deploy();
  app.append("in/a", 2);
  await app.untilIdle();
  expect([app.read(), app.status()?.stranded]).toEqual([[1, 2], null]);
});

it("a timer takes its version to another shard, although it fires after a rollback", async () => {
  const target = nameIn("main~8", "in/");
  const app = new HandlerApp();
  await app.deploy({ version: 1 }, (_, { emit }) => emit(target, { json: 2 }, { delay: "10m" }), null);
  app.split();
  app.append(nameIn("main", "in/"), 1);
  await app.deploy();
  await app.pass(11 * minuteMs);
  expect([app.read(target), app.calls.length]).toEqual([[2], 1]);
  expect(app.status("main~8")?.stranded).toContain(target);
});

it("uncovered data is deleted in steps, only under the right pattern, and nothing else with it", async () => {
  const app = new HandlerApp({ nodes: 1 });
  const reminding = (logs: string) =>
    eachRecord(
      ({ json }, { emit }) => {
        for (const at of range(0, json === 1 ? 250 : 1)) emit("out", { json }, { delay: 86_400_000 + at });
      },
      { logs, state: {} },
    );
  await app.deployAll([reminding("in/*")]);
  app.fill(range(0, 210));
  await app.deployAll([reminding("in/10")]);
  const step = (pattern: string) => JSON.stringify(app.operate({ kind: "delete-uncovered", pattern }));
  expect(step("in/typo")).toContain("other-pattern");

  let steps = 1;
  for (; step("in/10").includes('"isDone":false'); steps += 1) {
    expect(app.status()?.stranded).toContain("rm bill --uncovered");
    if (steps === 1) app.restart();
    await app.pass(5_000);
  }
  expect(steps).toBeGreaterThan(2);
  expect(app.status()).toMatchObject({ stranded: null, timers: 1 });
  expect(["in/1", "in/10", "in/99"].map((log) => app.keys("h:", log))).toEqual([[], ["h:bill state"], []]);
});

it.each([
  ["drops the ranges of trimmed records", 0, [3, 4]],
  ["keeps the range of a dead letter", 2, [2, 3, 4]],
])("a new version %s", async (_, failing, kept) => {
  const app = await new HandlerApp().deploy({ version: 4, maxRetries: 0 }, new Service().failing(failing));
  for (const version of [1, 2, 3, 4]) {
    if (version === 4) app.do({ kind: "trim", name: "in/a", before: 2, force: false });
    app.ask({
      ...doing(appending("in/a", [version])),
      schemas: [{ reader: "bill", version, pattern: "in/*" }],
    });
    await app.untilIdle();
  }
  expect(app.invocations.at(-1)?.jobs[0]?.accepted.versions.map(({ version }) => version)).toEqual(kept);
});

it("a record that has failed before a rollback is reported as stranded too", async () => {
  const app = await new HandlerApp().deploy({ version: 1 }, new Service().failing(1));
  app.ask({ ...doing(appending("in/a", [1])), schemas });
  await app.pass(100);
  await app.deploy();
  await app.pass(2 * minuteMs);
  expect(app.status()?.stranded).toContain("Deploy forward");
});
