import { expect, it } from "vitest";
import { appKeys } from "../../../src/core/handlers/app-state.ts";
import { keys } from "../../../src/core/handlers/state.ts";
import { HANDLERS_LOG } from "../../../src/core/log/limits.ts";
import { noLimits } from "../../../src/core/log/metadata.ts";
import { usageOf } from "../../../src/node/reading/usage.ts";
import { ROW_BYTES } from "../../../src/node/storage/row.ts";
import type { HandlerContext } from "../../../src/runner/definition.ts";
import { range } from "../../core/handlers/records.ts";
import { doing, newNodes } from "../splitting.ts";
import { everything } from "../storage/fixture.ts";
import { storedEntries } from "../storage/stored.ts";
import { appending, HandlerApp, nameIn } from "./handler-app.ts";

const source = nameIn("main", "in/a/");
const closed = nameIn("main", "closed");
const large = { json: "x".repeat(100_000) };

function usage(app: HandlerApp, prefix = "in/a/") {
  const { storage } = app.cluster.machine(app.leader());
  const all = { logs: 0, bytes: 0, steps: 0 };
  for (let after: string | null = ""; after !== null; all.steps += 1) {
    const { logs, bytes, next } = usageOf({ prefix, after }, storage, everything);
    all.logs += logs;
    all.bytes += bytes;
    after = next;
  }
  return all;
}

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

it("a count pauses among the keys of one log, and charges each once", async () => {
  const app = await new HandlerApp({ nodes: 1 }).deploy({}, () => {}, null);
  for (const log of ["t/a", "t/a.b"]) app.append(log, 0);
  const before = usage(app, "t/").bytes;
  const stored = [
    ...range(0, 1_100).map((at) => ({ name: "t/a", key: appKeys.results("bill", at) })),
    { name: "t/a.b", key: appKeys.state("bill") },
    ...range(0, 1_000).map((at) => ({ name: HANDLERS_LOG, key: keys.timer("bill", `t/a ${at}`) })),
  ];
  const write = { kind: "metadata", value: Uint8Array.of(0), expectedVersion: null } as const;
  app.ask({ kind: "commands", commands: stored.map((place) => ({ ...write, ...place })) });
  const { database } = app.cluster.machine(app.leader());
  const entries = storedEntries(database, ({ key }) => /^(h:|timer )/.test(key ?? ""));
  const sum = entries.reduce((bytes, { data }) => bytes + data.length, 0);
  expect(usage(app, "t/")).toEqual({ logs: 2, bytes: before + sum + stored.length * ROW_BYTES, steps: 3 });
});
