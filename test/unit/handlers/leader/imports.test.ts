/** An export has no state, so an operator says where one starts in an imported log. */
import { expect, it } from "vitest";
import { toSeq } from "../../../../src/log/types.ts";
import { HandlerApp } from "../../../support/handlers/leader/handler-app.ts";
import { Ledger } from "../../../support/handlers/leader/ledger.ts";
import { fileOf, importLog, restore } from "../../../support/handlers/leader/restoring.ts";
import { batchOf } from "../../../support/handlers/rules/records.ts";

async function withImport<App extends HandlerApp>(app: App, start = 9): Promise<App> {
  importLog(app, "in/a", toSeq(start), [{ ...batchOf([1, 2]), start: toSeq(start), timestamp: app.now }]);
  await app.pass(1_000);
  return app;
}

function expectToWait(app: Ledger): void {
  const failure = { error: expect.stringContaining("imported"), skipTo: null };
  expect([app.seqs, app.status()?.logs]).toMatchObject([[], [{ status: "stopped", failure }]]);
  expect(() => app.state()).toThrow("handler-blocked");
}

it.each([
  [0, {}],
  [9, {}],
  [9, { from: "earliest" }],
  [9, { from: "tail" }],
] as const)("a state waits in an import from %i with %j, even after a resume", async (start, options) => {
  const app = await withImport(await new Ledger({ nodes: 1 }).open(options), start);
  app.operate({ kind: "resume", at: app.now });
  await app.pass(1_000);
  expectToWait(app);

  expect(app.replay("in/a", start + 3)).toMatchObject({ reason: "replay-with-state" });
  app.replay("in/a", start);
  await app.pass(1_000);
  expect(app.state()).toEqual([3, start + 2]);
  expect(app.replay("in/a", start + 2)).toMatchObject({ reason: "replay-with-state" });
});

it("an operator can set the state, and start it after the imported records", async () => {
  const app = await withImport(await new Ledger({ nodes: 1 }).open());
  const list = app.operate({ kind: "states", log: "in/a", after: null, limit: 1 });
  const [listed] =
    list.kind === "handler" && list.result && "states" in list.result ? list.result.states : [];
  const state = { json: '{"sum":1000}', version: 0, fields: ["sum"] };
  app.ask({ kind: "set-state", handler: "bill", name: "in/a", state, revision: listed?.revision ?? "" });
  await app.add(4);
  expect(app.state()).toEqual([1_000, 9]);
  app.replay("in/a", 11);
  await app.pass(1_000);
  expect(app.state()).toEqual([1_004, 12]);
});

it("a handler that comes after a backup and a restore waits too", async () => {
  const file = await fileOf(await withImport(new HandlerApp({ nodes: 1 })));
  const app = new Ledger({ nodes: 1 });
  await restore(app, file);
  expectToWait(await app.open());
});

it("a handler without state does not wait", async () => {
  expect((await withImport(await new HandlerApp({ nodes: 1 }).deploy())).read()).toEqual([1, 2]);
});
