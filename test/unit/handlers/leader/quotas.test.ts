import { expect, it } from "vitest";
import type { HandlerContext } from "../../../../src/handlers/runner/definition.ts";
import { noLimits } from "../../../../src/log/metadata.ts";
import { sumUsagePart } from "../../../../src/node/reading/usage.ts";
import { appending, HandlerApp, nameIn } from "../../../support/handlers/leader/handler-app.ts";
import { storedView } from "../../../support/node/database/stored.ts";
import { doing, newNodes } from "../../../support/node/splitting.ts";

const source = nameIn("main", "in/a/");
const closed = nameIn("main", "closed");
const large = { json: "x".repeat(100_000) };

const usage = (app: HandlerApp, prefix = "in/a/") =>
  sumUsagePart({ prefix, after: null }, storedView(app.cluster.machine(app.leader()).database));

it.each<[string, (context: HandlerContext) => unknown]>([
  ["state", (context) => Object.assign(context.state as object, large)],
  ["a timer", ({ emit }) => emit("out", large, { delay: "7d" })],
  ["a dead letter", ({ emit }) => emit(closed, large)],
  ["an outbox", ({ emit }) => emit(nameIn("main~8", "out"), large)],
])("%s counts for the tenant of its source, until it is removed", async (_, run) => {
  const app = await new HandlerApp().deploy(
    { logs: "in/**", state: {} } as object,
    (_, context) => run(context),
    null,
  );
  app.split();
  app.append(closed, 0);
  app.do({ kind: "delete", name: closed });
  await app.untilIdle();
  for (const node of newNodes) app.down.add(node);
  const append = () =>
    app.ask({ ...doing(appending(source, [0])), tenant: "in/a/", limits: { ...noLimits, bytes: 50_000 } });
  append();
  const { bytes } = usage(app);
  await app.pass(200);
  expect(append()).toMatchObject({ reason: "bytes-limit" });
  expect([usage(app).bytes, usage(app, "in/b/").bytes]).toEqual([expect.closeTo(100_000, -4), 0]);
  await app.deployAll([]);
  app.operate({ kind: "delete" });
  expect(usage(app).bytes).toBe(bytes);
  expect(append()).toMatchObject({ outcome: { kind: "appended" } });
});
