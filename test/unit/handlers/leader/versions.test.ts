import fc from "fast-check";
import { expect, it } from "vitest";
import * as z from "zod";
import { defineHandler } from "../../../../src/handlers/runner/definition.ts";
import { ROLLOUT_MS, whyOptionsMismatch } from "../../../../src/handlers/runner/rollout.ts";
import { appending, HandlerApp, minuteMs } from "../../../support/handlers/leader/handler-app.ts";
import { doing } from "../../../support/node/splitting.ts";
import { eachRecord, jobOf, runner } from "../runner/invoking.ts";

/** A handler that emits the version of its code. Version 1 has handled one record. */
async function running(schema: z.ZodType = z.string()): Promise<HandlerApp> {
  const app = new HandlerApp();
  app.version = 1;
  await app.deploy(
    { maxRetries: 0, schema },
    async ({ json }, { emit, env }) => {
      if (json === "slow") await app.io(50_000);
      emit("out", { json: env });
    },
    null,
  );
  await write(app, 1);
  return app;
}

async function write(app: HandlerApp, version: number, json = "quick"): Promise<void> {
  app.ask({ ...doing(appending(`in/${json}`, [json])), version });
  await app.pass(100);
}

it("a record of newer code restarts the runner at once, and only the first costs an entry", async () => {
  const app = await running();
  app.version = 2;
  const costs: number[] = [];
  for (const version of [1, 2, 2, 1]) {
    const before = app.entries;
    await write(app, version);
    costs.push(app.entries - before);
  }
  expect(app.read()).toEqual([1, 1, 2, 2, 2]);
  expect(costs.map((cost) => cost - Math.min(...costs))).toEqual([0, 1, 0, 0]);
});

it("a long call finishes on its old code, while another runner takes the new records", async () => {
  const app = await running();
  await write(app, 1, "slow");
  app.version = 2;
  await write(app, 2);
  expect(app.read()).toEqual([1, 2]);
  await app.pass(minuteMs);
  expect([app.read(), app.calls.length]).toEqual([[1, 2, 1], 3]);
});

it("a record that old code rejects waits for the new code, even after a failover", async () => {
  const app = await running(z.literal("quick"));
  await write(app, 2, "new");
  app.down.add(app.leader());
  await app.pass(30_000);
  expect(app.read()).toEqual([1]);
  expect(app.status()?.logs).toMatchObject([{ failure: { error: expect.stringContaining("Newer code") } }]);
  app.reload([eachRecord((_, { emit, env }) => emit("out", { json: env }))]);
  app.version = 2;
  await app.pass(10_000);
  expect([app.read(), app.letters()]).toEqual([[1, 2], []]);
});

it("a runner that stays on old code only holds up a record that it rejects, and only for a minute", async () => {
  const app = await running(z.literal("quick"));
  await write(app, 2, "new");
  await write(app, 2);
  expect([app.read(), app.letters()]).toEqual([[1, 1], []]);
  await app.pass(ROLLOUT_MS + 15_000);
  expect(app.letters()).toMatchObject([{ log: "in/new" }]);
});

it("a runner that has restarted too early gets the new code when the first minute ends", async () => {
  const app = await running();
  await write(app, 2);
  app.version = 2;
  await write(app, 2);
  await app.pass(ROLLOUT_MS);
  await write(app, 2);
  expect(app.read()).toEqual([1, 1, 1, 2]);
});

it("a prestarted runner with old code restarts, unless it started after the rollout", () => {
  const anyMs = fc.nat(3 * ROLLOUT_MS);
  fc.assert(
    fc.property(anyMs, anyMs, anyMs, (deployedAt, startedAt, idleMs) => {
      let now = startedAt;
      const old = runner({ version: 1, now: () => now });
      old.notePrestart();
      now = Math.max(deployedAt, startedAt) + idleMs;
      const expected = { pattern: "in/*", hasState: false, version: 2, knownForMs: now - deployedAt };
      const handler = eachRecord(() => {});
      const refusal = old.refusalOf(handler, { handler: "bill", runner: 0, expected, jobs: [jobOf([0])] });
      expect(refusal).toBe(startedAt < deployedAt + ROLLOUT_MS ? "restart" : null);
    }),
  );
});

it("a later rollback causes no wait", async () => {
  const app = await running();
  app.version = 2;
  await write(app, 2);
  await app.pass(ROLLOUT_MS);
  app.version = 1;
  app.restart();
  await write(app, 1);
  expect(app.read()).toEqual([1, 2, 1]);
});

it("a replay right after a deployment runs the new code", async () => {
  const app = await running();
  app.version = 2;
  const operation = { kind: "replay", log: null, at: app.now, from: { seq: 0 }, emits: true } as const;
  app.ask({ kind: "handler", handler: "bill", operation, version: 2 });
  await app.pass(1_000);
  expect(app.read()).toEqual([1, 2]);
});

it("the output of a new runner is not handled by an old one", async () => {
  const app = new HandlerApp();
  const stage = (logs: string, target: string) => ({
    ...eachRecord((_, { emit, env }) => emit(target, { json: env }), { logs }),
    name: logs,
  });
  await app.deployAll([stage("first", "second"), stage("second", "out")]);
  for (const log of ["second", "first"]) {
    app.version += 1;
    app.append(log, 0);
    await app.pass(100);
  }
  expect(app.read()).toEqual([1, 2]);
});

it.each([
  [{ logs: "*/a" }, true],
  [{ logs: "in/b" }, false],
  [{ logs: "in/*", state: {} }, false],
])("without versions, a runner with %j may get a job of in/a without state: %s", (options, mayRun) => {
  const expected = { pattern: "in/*", hasState: false, version: 0, knownForMs: 0 };
  const invocation = { handler: "bill", runner: 0, expected, jobs: [jobOf([0])] };
  const handler = defineHandler("bill", options, { form: "record", run: () => {} });
  expect(whyOptionsMismatch(invocation, handler) === null).toBe(mayRun);
});
