/** Cases that the first few dozen generated seeds may miss. */
import { expect, it } from "vitest";
import { appending, HandlerApp, minuteMs } from "../../../support/handlers/leader/handler-app.ts";
import { doing } from "../../../support/node/splitting.ts";
import { range } from "../../../support/range.ts";
import { limitAnn } from "./limits.ts";

const logs = "in/*/*";

it("tenants that have timed out can't fill the pool again with new logs", async () => {
  const app = new HandlerApp({ nodes: 1 });
  const options = { logs, maxConcurrency: 4, maxRetries: 0, timeout: 8_000 };
  await app.deploy(options, ({ json }) => json === "hang" && app.io(9_000));
  for (const tenant of range(0, 4)) app.append(`in/${tenant}/first`, "hang");
  await app.pass(10_000);
  for (const tenant of range(0, 4)) app.append(`in/${tenant}/second`, "hang");
  await app.pass(1_000);
  app.append("in/good/0", "healthy");
  await app.pass(1_000);
  expect(app.read()).toEqual(["healthy"]);
});

it.each([
  { maxConcurrency: 2, tenants: 1 },
  { maxConcurrency: 4, tenants: 2 },
])("a quick failure does not count as a hang after a sleep: %j", async ({ maxConcurrency, tenants }) => {
  const app = new HandlerApp({ nodes: 1 });
  const options = { logs, maxConcurrency, retryDelay: 20_000, timeout: 2 * minuteMs };
  await app.deploy(options, async ({ json }, { attempts }) => {
    if (json === "hang") await app.io(3 * minuteMs);
    else if (attempts === 1) throw new Error("503");
  });
  for (const tenant of range(0, tenants)) app.append(`in/${tenant}/0`, "hang");
  await app.until(() => app.calls.length === 2 * tenants, 3 * minuteMs);
  app.append("in/good/0", "healthy");
  await app.untilAsleep();
  expect(app.read()).toEqual([]);
  await app.pass(28_000);
  expect(app.read()).toEqual(["healthy"]);
});

it.each<[string, (app: HandlerApp) => void]>([
  ["trims a log", (app) => app.do({ kind: "trim", name: "in/ann/not/handled", before: 1 })],
  ["gets a higher limit", (app) => limitAnn(app, { bytes: 1_000_000 })],
])("a new record does not wait for the next check, once a full tenant %s", async (_, makeRoom) => {
  const app = await new HandlerApp({ nodes: 1 }).deploy({ logs });
  limitAnn(app, { bytes: 10_000 });
  app.append("in/ann/not/handled", "x".repeat(300_000));
  app.append("in/ann/0", 1);
  await app.pass(180 * minuteMs);
  app.append("in/ann/0", 2);
  await app.untilAsleep();
  expect(app.read()).toEqual([]);

  makeRoom(app);
  app.append("in/ann/0", 3);
  await app.pass(1_000);
  expect(app.read()).toEqual([1, 2, 3]);
});

/** Ann may append once a second. A number emits that many records. */
async function limited(): Promise<HandlerApp> {
  const app = await new HandlerApp({ nodes: 1 }).deploy(
    { logs },
    ({ json }, { emit }) => range(0, Number(json)).map((nth) => emit("out", { json: nth })),
    null,
  );
  limitAnn(app, { appendsPerSecond: 1 });
  return app;
}

it("a tenant's debt outlasts an eviction, and is paid off during the sleep", async () => {
  const app = await limited();
  const append = () => app.ask({ ...doing(appending("in/ann/0", [50])), tenant: "in/ann/" });
  append();
  await app.pass(20_000);
  app.restart();
  expect(append()).toMatchObject({ reason: "appends-limit" });
  await app.pass(32_000);
  app.restart();
  expect(append()).toMatchObject({ outcome: { kind: "appended" } });
});

it("logs that wait for their tenant's rate take turns", async () => {
  const app = await limited();
  for (const log of ["in/ann/0", "in/ann/1"]) {
    app.append(log, ...Array(20).fill(10));
    await app.pass(1_000);
  }
  await app.pass(minuteMs);
  expect(app.calls.filter(({ log }) => log === "in/ann/1").length).toBeGreaterThanOrEqual(3);
  expect(app.calls.length).toBeLessThanOrEqual(8);
});
