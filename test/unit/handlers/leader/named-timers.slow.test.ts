import { describe, expect, it, vi } from "vitest";
import { letterId } from "../../../../src/handlers/rules/letters.ts";
import {
  defineHandler,
  type HandlerContext,
  type HandlerRecord,
} from "../../../../src/handlers/runner/definition.ts";
import type { TimerSchedule } from "../../../../src/handlers/runner/timer-options.ts";
import { appendCommand, createCommand } from "../../../../src/log/state.ts";
import { MapReads } from "../../../../src/log/state-machine/reads.ts";
import { Quotas } from "../../../../src/node/requests/quotas.ts";
import { HandlerApp, minuteMs, nameIn } from "../../../support/handlers/leader/handler-app.ts";
import { fileOf, laterApp, restore } from "../../../support/handlers/leader/restoring.ts";
import { batchOf } from "../../../support/handlers/rules/records.ts";
import { range } from "../../../support/range.ts";
import { searchSize } from "../../../support/suite/nightly.ts";

const log = nameIn("main~8", "in/");
const hourMs = 60 * minuteMs;

/** Sets a timer, or cancels it. A timer's record is the `seq` of the command that set it. */
type Command = readonly [name: string, schedule: TimerSchedule | null];

const soon: Command = ["t", { delay: "5s" }];
const hourly: Command = ["t", { every: "1h" }];
const cancel: Command = ["t", null];

class Scene {
  readonly app: HandlerApp;
  /** The records of timers that the handler has applied. */
  readonly got: HandlerRecord[] = [];
  failsTimers = false;
  readonly handler = defineHandler(
    "bill",
    { logs: "in/*", state: {}, maxRetries: 0 },
    { form: "record", run: (record: HandlerRecord, context: HandlerContext) => this.#run(record, context) },
  );

  constructor(app: HandlerApp) {
    this.app = app;
  }

  #run(record: HandlerRecord, { setTimer, cancelTimer }: HandlerContext): void {
    if (record.emittedBy !== null) {
      if (this.failsTimers) throw new Error("broken");
      this.got.push(record);
      return;
    }
    const [name, schedule] = record.json as Command;
    if (schedule === null) cancelTimer(name);
    else setTimer(name, { json: record.seq }, schedule);
  }

  async send(...commands: readonly Command[]): Promise<void> {
    this.app.append(log, ...commands);
    await this.app.pass(500);
  }

  async whilePaused(work: () => Promise<unknown>): Promise<void> {
    this.app.operate({ kind: "pause", at: this.app.now });
    await work();
    this.app.operate({ kind: "resume", at: this.app.now });
    await this.app.pass(500);
  }

  async retryLetters(): Promise<void> {
    this.failsTimers = false;
    this.app.redrive();
    await this.app.pass(1_000);
    expect(this.app.letters()).toEqual([]);
  }

  get values(): readonly unknown[] {
    return this.got.map(({ json }) => json);
  }

  /** The scheduled times of the ticks, in hours since `start`. */
  hoursSince(start: number): readonly number[] {
    return this.got.map(({ scheduledAt = 0 }) => Math.round((scheduledAt - start) / minuteMs) / 60);
  }

  get keys(): readonly string[] {
    return [...this.app.keys("timer "), ...this.app.keys("h:bill names", log)];
  }
}

async function begin(app = new HandlerApp({ nodes: 1 })) {
  const scene = new Scene(app);
  await app.deployAll([scene.handler]);
  return { scene, app, start: app.now };
}

it("a deadline that moves 1,000 times leaves one stored timer, and nothing once it is handled", async () => {
  const { scene, app } = await begin();
  const jobs = searchSize({ usual: 100, nightly: 1_000 });
  for (const _ of range(0, jobs)) {
    app.append(log, ...range(0, 1_000 / jobs).map(() => soon));
    await app.pass(100);
  }
  await app.pass(1_000);
  expect(app.invocations.length).toBeGreaterThanOrEqual(jobs);
  expect([app.keys("timer ").length, app.status()?.timers]).toEqual([1, 1]);
  await app.untilIdle();
  expect([scene.values, app.read(log).length, scene.keys]).toEqual([[999], 1_001, []]);
});

describe.each<[string, Command[], number[]]>([
  ["kept", [["other", null]], [0]],
  ["replaced", [soon], [1]],
  ["cancelled", [cancel], []],
  ["cancelled and set again", [cancel, soon], [2]],
])("a timer that is %s", (_, commands, values) => {
  it("after it has fired, and in the job that has its record", async () => {
    const { scene, app } = await begin();
    await scene.send(soon);
    await scene.whilePaused(async () => {
      await scene.send(...commands);
      await app.pass(10_000);
      expect(app.read(log).at(-1)).toBe(0);
      app.restart();
    });
    await app.untilIdle();
    expect([scene.values, scene.keys]).toEqual([values, []]);
  });

  it("before its dead letter is retried", async () => {
    const { scene, app } = await begin();
    scene.failsTimers = true;
    await scene.send(soon);
    await app.untilIdle();
    expect(app.letters()).toHaveLength(1);
    await scene.send(...commands);
    await scene.retryLetters();
    await app.untilIdle();
    expect([scene.values, scene.keys]).toEqual([values.map((seq) => seq && seq + 1), []]);
  });
});

it("a dismissed dead letter frees its timer's name", async () => {
  const { scene, app } = await begin();
  scene.failsTimers = true;
  await scene.send(...range(0, 32).map((at): Command => [`t${at}`, { delay: 0 }]));
  await app.untilIdle();
  expect(app.letters()).toHaveLength(32);
  app.operate({ kind: "dismiss", ids: app.letters().map(letterId) });
  scene.failsTimers = false;
  await scene.send(soon);
  await app.untilIdle();
  expect([scene.values, scene.keys]).toEqual([[64], []]);
});

it("another handler has its own names, and gets every record that was fired", async () => {
  const { scene, app } = await begin();
  const other = new Scene(app);
  await app.deployAll([scene.handler, { ...other.handler, name: "other" }]);
  await scene.send(soon);
  await scene.whilePaused(() => scene.send(cancel).then(() => app.pass(10_000)));
  expect([scene.got, other.got]).toMatchObject([[], [{ emittedBy: "bill" }]]);
});

it("a handler that is deleted and begins again gets the same records of timers, each once", async () => {
  const { scene, app } = await begin();
  await scene.send(["tick", { every: "1h" }], soon);
  await scene.whilePaused(() => scene.send(soon).then(() => app.pass(10_000)));
  await app.pass(2.5 * hourMs);
  const first = scene.got.splice(0);
  expect(first.map(({ json }) => json)).toEqual([2, 0, 0]);

  await app.deployAll([]);
  expect(app.operate({ kind: "delete" })).toMatchObject({ result: { isDone: true } });
  await app.deployAll([scene.handler]);
  await app.pass(minuteMs);
  expect(scene.got).toEqual(first);
  await app.pass(hourMs);
  expect(scene.values).toEqual([2, 0, 0, 0]);
});

it("a handler that sets no named timer never looks for one", async () => {
  const { scene } = await begin();
  const read = vi.spyOn(MapReads.prototype, "metadata");
  await scene.send(cancel);
  const keys = read.mock.calls.map(([, key]) => key);
  read.mockRestore();
  expect(keys).toContain("h:bill state");
  expect(keys).not.toContain("h:bill names");
});

describe("a repeating timer", () => {
  it("goes on after a failed tick, which can be retried after later ones", async () => {
    const { scene, app, start } = await begin();
    scene.failsTimers = true;
    await scene.send(hourly);
    await app.pass(1.5 * hourMs);
    scene.failsTimers = false;
    await app.pass(hourMs);
    await scene.retryLetters();
    await app.pass(hourMs);
    await scene.send(cancel);
    expect([scene.hoursSince(start), scene.keys]).toEqual([[2, 1, 3], []]);
  });

  it("appends one tick while its handler is paused", async () => {
    const { scene, app, start } = await begin();
    await scene.send(hourly);
    await scene.whilePaused(() => app.pass(5.5 * hourMs));
    await app.pass(hourMs);
    expect([scene.hoursSince(start), app.read(log).length]).toEqual([[1, 6], 3]);
  });

  it("fires the latest missed tick, and repeats none if the clock goes back", async () => {
    const { scene, app, start } = await begin();
    await scene.send(hourly);
    app.cluster.jumpClocks(5.5 * hourMs);
    await app.pass(minuteMs);
    app.cluster.jumpClocks(-2 * hourMs);
    await app.pass(3 * hourMs);
    expect(scene.hoursSince(start)).toEqual([5, 6]);
  });

  it("fires its next tick early for an operator, once for each request", async () => {
    const { scene, app, start } = await begin();
    await scene.send(hourly);
    for (const _ of range(0, 2)) {
      const fire = { kind: "fire", log, dueBy: start + 9 * hourMs, setBy: app.entries, after: null } as const;
      for (const request of [fire, fire]) {
        app.operate(request);
        await app.pass(500);
      }
    }
    expect(scene.hoursSince(start)).toEqual([1, 2]);
    expect(scene.got[0]?.id).not.toBe(scene.got[1]?.id);
  });

  it("charges each tick to its log's tenant", async () => {
    const { scene, app } = await begin();
    await scene.send(hourly);
    using charge = vi.spyOn(Quotas.prototype, "charge");
    await app.pass(2.5 * hourMs);
    expect(charge.mock.calls).toEqual(range(0, 2).map(() => [log, 1]));
  });

  it("moves with a split, and can be cancelled there", async () => {
    const { scene, app, start } = await begin(new HandlerApp());
    await scene.send(hourly);
    app.split();
    await app.pass(2.5 * hourMs);
    await scene.send(cancel);
    expect([scene.hoursSince(start), app.status()?.timers, app.status("main~8")?.timers]).toEqual([
      [1, 2],
      0,
      0,
    ]);
  });

  it("ends with its log, and leaves a new log's timer of that name alone", async () => {
    const { scene, app, start } = await begin();
    await scene.send(hourly);
    app.do({ kind: "delete", name: log });
    app.do(createCommand(log));
    await scene.send(["t", { every: "90m" }]);
    await app.pass(3.5 * hourMs);
    expect([scene.hoursSince(start), app.status()?.timers]).toEqual([[1.5, 3], 1]);
  });

  it("ends with one dead letter if its log is closed", async () => {
    const { app } = await begin();
    app.do(appendCommand(log, batchOf([hourly]), { creates: "untyped", closes: true }));
    await app.pass(3 * hourMs);
    expect([app.letters().length, app.status()?.timers]).toEqual([1, 0]);
  });

  it.each<[string, Command, boolean]>([
    ["it was stored", hourly, false],
    ["its record was still waiting", hourly, true],
    ["it was set again afterwards", ["t", { cron: "0 * * * *" }], false],
  ])("has the same ids after the restore of a backup, if %s", async (_, command, isWaiting) => {
    const { scene, app, start } = await begin();
    app.append(log, command);
    if (!isWaiting) await app.pass(500);
    const file = await fileOf(app);
    if (command !== hourly) await scene.send(command);
    await app.pass(4.5 * hourMs);

    const copy = await begin(await laterApp(2.5 * hourMs));
    await restore(copy.app, file);
    await copy.app.pass(start + 4.5 * hourMs - copy.app.now);
    const ticks = ({ got }: Scene) => got.map(({ id, scheduledAt }) => [id, scheduledAt]);
    expect(ticks(copy.scene)).toEqual(ticks(scene).slice(-3));
    expect(new Set(copy.scene.got.map(({ id }) => id)).size).toBe(3);
  });
});
