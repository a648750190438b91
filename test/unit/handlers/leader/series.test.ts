// Where a repeating timer begins, and what operators' commands do to it.

import { describe, expect, it } from "vitest";
import { type BackupContents, selectAllLogs, selectOneLog } from "../../../../src/backup/contents.ts";
import type { TimerSchedule } from "../../../../src/handlers/runner/timer-options.ts";
import { stepsFrom } from "../../../support/backup/rounds.ts";
import { HandlerApp, minuteMs, Service } from "../../../support/handlers/leader/handler-app.ts";
import { fileOf } from "../../../support/handlers/leader/restoring.ts";
import { forkOf } from "../../../support/node/database/fixture.ts";

const hourMs = 60 * minuteMs;

/** Begins just after a full hour. Each record sets the timer again, as if to make sure that it runs. */
async function begin(schedule: TimerSchedule) {
  const app = new HandlerApp({ nodes: 1 });
  const service = new Service();
  /** The log of each tick. */
  const ticks: string[] = [];
  await app.deploy({ state: {}, maxRetries: 0 }, (record, context) => {
    service.failing("fails")(record, context);
    if (record.scheduledAt) ticks.push(context.log);
    // The limit ends a loop of ticks.
    if (ticks.length < 10) context.setTimer("t", { json: "tick" }, schedule);
  });
  await app.pass(hourMs - (app.now % hourMs) + 1_000);
  return { app, service, ticks };
}

describe.each<TimerSchedule>([{ cron: "0 * * * *" }, { every: "1h" }])(
  "%o ticks once an hour",
  (schedule) => {
    it("if the retry of an old dead letter sets it", async () => {
      const { app, service, ticks } = await begin(schedule);
      app.append("in/a", "fails", "start");
      await app.pass(2.5 * hourMs);
      service.isDown = false;
      app.redrive();
      await app.pass(minuteMs);
      expect([ticks.length, app.letters()]).toEqual([2, []]);
      await app.pass(hourMs / 2);
      expect(ticks).toHaveLength(3);
    });

    it.each([2, 90])("if the runner's clock is %i minutes behind", async (minutes) => {
      const { app, ticks } = await begin(schedule);
      app.runnerLagMs = minutes * minuteMs;
      app.append("in/a", "start");
      await app.pass(2.5 * hourMs);
      expect(ticks).toHaveLength(2);
    });

    it("if a wrong clock has left its log's timestamps ahead", async () => {
      const { app, ticks } = await begin(schedule);
      app.cluster.jumpClocks(24 * hourMs);
      app.append("in/a", "start");
      await app.untilAsleep();
      app.cluster.jumpClocks(-24 * hourMs);
      app.append("in/a", "start");
      await app.pass(2.5 * hourMs);
      expect(ticks).toHaveLength(2);
    });
  },
);

it.each<TimerSchedule>([{ cron: "0 * * * *" }, { every: "1h" }])(
  "the status shows %o if it was first set while a wrong clock was ahead",
  async (schedule) => {
    const { app } = await begin(schedule);
    app.cluster.jumpClocks(24 * hourMs);
    app.append("in/a", "start");
    await app.pass(minuteMs);
    expect(app.status()?.overdueTimer).toBeNull();

    app.cluster.jumpClocks(-24 * hourMs);
    app.restart();
    app.append("in/b", "start");
    await app.pass(2.5 * hourMs);
    expect(app.status()?.overdueTimer?.log).toBe("in/a");
    expect(app.status()?.overdueTimer?.lateMs).toBeGreaterThan(21 * hourMs);

    app.append("in/a", "start");
    await app.pass(minuteMs);
    expect(app.status()?.overdueTimer).toBeNull();
  },
);

it("the status does not show a series that a wrong clock has not reached", async () => {
  const { app } = await begin({ every: "30d" });
  app.append("in/a", "start");
  await app.pass(minuteMs);
  app.cluster.jumpClocks(24 * hourMs);
  app.operate({ kind: "pause", at: app.now });
  app.cluster.jumpClocks(-24 * hourMs);
  await app.pass(minuteMs);
  expect(app.status()).toMatchObject({ timers: 1, overdueTimer: null });
});

async function restoreAs(app: HandlerApp, name: string): Promise<void> {
  const select = (contents: BackupContents) =>
    selectOneLog(contents, "in/a", name) ?? selectAllLogs(contents);
  const steps = await stepsFrom(await fileOf(app), {}, select);
  if (name === "in/a") app.do({ kind: "delete", name });
  for (const step of steps) app.do(step);
}

function repair(app: HandlerApp): void {
  const list = app.operate({ kind: "states", log: "in/a", after: null, limit: 1 });
  const { revision } = Object(list).result.states[0];
  const state = { json: '{"sum":9}', version: 0, fields: [] };
  expect(app.ask({ kind: "set-state", handler: "bill", name: "in/a", revision, state }).kind).toBe(
    "state-set",
  );
}

it.each<[string, (app: HandlerApp) => unknown]>([
  ["a repair", repair],
  ["a fork", (app) => app.do(forkOf("in/a", "in/b"))],
  ["a restore as a copy", (app) => restoreAs(app, "in/b")],
  ["a restore in place", (app) => restoreAs(app, "in/a")],
])("after %s, only the original log gets its waiting tick and the next", async (_, operate) => {
  const { app, ticks } = await begin({ every: "1h" });
  app.append("in/a", "start");
  await app.pass(minuteMs);
  app.operate({ kind: "pause", at: app.now });
  await app.pass(1.5 * hourMs);
  await operate(app);
  app.operate({ kind: "resume", at: app.now });
  await app.pass(hourMs);
  expect([ticks, app.status()?.timers]).toEqual([["in/a", "in/a"], 1]);
});
