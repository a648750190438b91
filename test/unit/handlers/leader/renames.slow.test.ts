import { beforeEach, describe, expect, it, vi } from "vitest";
import { defineHandler, type HandlerOptions } from "../../../../src/handlers/runner/definition.ts";
import { HandlerApp, minuteMs } from "../../../support/handlers/leader/handler-app.ts";
import { calling } from "../../../support/handlers/leader/ledger.ts";
import { fileOf, laterApp, restore } from "../../../support/handlers/leader/restoring.ts";

beforeEach(() => {
  const logged = vi.spyOn(console, "error").mockReturnValue();
  return () => logged.mockRestore();
});

/** A handler that charges for each record, under its name. */
const charging = (name: string, options: Partial<HandlerOptions> = {}) =>
  defineHandler(
    name,
    { logs: "in/*", ...options },
    {
      form: "record",
      run: ({ json }: { json: number }, { emit }) => emit("out", { json: `${name} ${json}` }),
    },
  );

/** An app in which the handler `old` has charged for one record. */
async function aged(options: Partial<HandlerOptions> = {}): Promise<HandlerApp> {
  const app = new HandlerApp();
  await app.deployAll([charging("old", options)]);
  app.append("in/a", 1);
  await app.pass(2 * minuteMs);
  return app;
}

const deleteOld = (app: HandlerApp) =>
  app.ask({ kind: "handler", handler: "old", operation: { kind: "delete" } });

describe.each<Partial<HandlerOptions>>([{}, { state: {} }, { state: {}, from: "tail" }])(
  "a renamed handler with %j",
  (options) => {
    async function renamed(): Promise<HandlerApp> {
      const app = await aged(options);
      await app.deployAll([charging("bill", options)]);
      app.append("in/a", 2);
      await app.untilIdle();
      await app.pass(2 * minuteMs);
      return app;
    }

    it("gets no record, takes no call, shows no state, and says why", async () => {
      const app = await renamed();
      const why = expect.stringContaining("timberline handlers rm old");
      const refusal = { reason: "handler-blocked", why };
      expect(app.ask(calling("in/a", 3, "x"))).toMatchObject({ outcome: { refusal } });
      expect(app.ask({ kind: "state", handler: "bill", name: "in/a" })).toMatchObject({ refusal });
      expect(app.operate({ kind: "states", log: null, after: null, limit: 1 })).toMatchObject({
        reason: "handler-blocked",
      });
      expect(app.ask({ kind: "idle", waitMs: 1_000 })).toMatchObject({ state: "blocked", why });
      expect([app.read(), app.read("in/a"), app.status()?.blockedBy]).toEqual([["old 1"], [1, 2], why]);
    });

    it("says so once in the Worker's log, however many records arrive", async () => {
      const app = await renamed();
      app.append("in/a", 3);
      await app.untilIdle();
      expect(console.error).toHaveBeenCalledExactlyOnceWith(expect.stringMatching(/bill is blocked.+rm old/));
    });

    it("goes on where it was when its name comes back, and waits again after a second rename", async () => {
      const app = await renamed();
      await app.deployAll([charging("old", options)]);
      await app.deployAll([charging("bill", options)]);
      await app.untilIdle();
      expect(app.read()).toEqual(["old 1", "old 2"]);
    });

    it("starts afresh once the old data is deleted, and misses nothing since its deployment", async () => {
      const app = await renamed();
      deleteOld(app);
      await app.untilIdle();
      expect(app.read()).toEqual(["old 1", ...(options.from ? [] : ["bill 1"]), "bill 2"]);
    });
  },
);

it("a renamed handler warns that it would repeat old records, and can still get a from", async () => {
  const app = await aged();
  await app.deployAll([charging("bill")]);
  expect(app.status()?.blockedBy).toContain('from: "tail"');
  app.append("in/a", 2);
  await app.pass(2 * minuteMs);
  await app.deployAll([charging("bill", { from: "tail" })]);
  deleteOld(app);
  await app.untilIdle();
  expect(app.read()).toEqual(["old 1", "bill 2"]);
});

it("a leader that does not have a new name yet shows no state and takes no call under it", async () => {
  const app = await aged({ state: {} });
  const read = () => app.ask({ kind: "state", handler: "bill", name: "in/a" });
  expect([read(), app.ask(calling("in/a", 2, "x", 0))]).toMatchObject([
    { kind: "failure" },
    { kind: "failure" },
  ]);
  expect(app.read("in/a")).toEqual([1]);
  await app.deployAll([charging("bill", { state: {} })]);
  await app.deployAll([charging("old", { state: {} })]);
  expect(read()).toMatchObject({ kind: "failure" });
});

it("a handler that has run beside another goes on when that is removed, also after a restore", async () => {
  const app = await aged();
  await app.deployAll([charging("old"), charging("bill")]);
  await app.deployAll([charging("bill", { logs: "in/**" })]);
  app.append("in/a", 2);
  await app.untilIdle();
  const copy = await laterApp();
  await copy.deployAll([charging("bill", { logs: "in/**" })]);
  await restore(copy, await fileOf(app));
  copy.append("in/a", 3);
  await copy.untilIdle();
  expect(copy.read()).toEqual(["old 1", "bill 1", "bill 2", "bill 3"]);
});

it("a handler waits if its pattern grows over the logs of a removed one", async () => {
  const app = await aged();
  await app.deployAll([charging("bill", { logs: "other/*" })]);
  expect(app.status()?.blockedBy).toBeNull();
  await app.deployAll([charging("bill", { logs: "*/*" })]);
  app.append("other/a", 2);
  await app.untilIdle();
  expect(app.read()).toEqual(["old 1"]);
  await app.deployAll([charging("bill", { logs: "other/*" })]);
  expect(app.read()).toEqual(["old 1", "bill 2"]);
});

it("a handler that was renamed since a backup waits after its restore", async () => {
  const copy = await laterApp();
  await copy.deployAll([charging("bill")]);
  await restore(copy, await fileOf(await aged()));
  expect([copy.read(), copy.status()?.blockedBy]).toEqual([["old 1"], expect.stringContaining("old")]);
});
