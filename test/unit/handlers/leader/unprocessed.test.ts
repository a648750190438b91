import { describe, expect, it, vi } from "vitest";
import { mapKeys } from "../../../../src/handlers/map/map-keys.ts";
import { MapReads } from "../../../../src/log/state-machine/reads.ts";
import { appending, HandlerApp, nameIn, Service } from "../../../support/handlers/leader/handler-app.ts";
import { storedKeys, storedMap } from "../../../support/node/database/stored.ts";
import { doing } from "../../../support/node/splitting.ts";
import { range } from "../../../support/range.ts";

const diskOf = (app: HandlerApp, shard = "main") => app.cluster.machine(app.leader(shard)).database;
const unprocessedIn = (app: HandlerApp, shard = "main") => [
  ...mapKeys.unprocessed("bill").ids(storedMap(diskOf(app, shard))),
];

/** A handler that has handled a record of `in/a`, and is then removed from the code. */
async function removed(): Promise<HandlerApp> {
  const app = await new HandlerApp().deploy();
  app.append("in/a", 0);
  await app.deployAll([]);
  return app;
}

describe("a log is listed as unprocessed", () => {
  it("by a leader whose code lacks the handler, until its records are handled", async () => {
    const app = await removed();
    expect(unprocessedIn(app)).toEqual([]);
    app.append("in/a", 1);
    app.append("other", 2);
    expect(unprocessedIn(app)).toEqual(["in/a"]);
    await app.deploy();
    await app.untilIdle();
    expect([app.read(), unprocessedIn(app)]).toEqual([[0, 1], []]);
  });

  it("while a record is uncommitted, although the handler has all committed ones", async () => {
    const app = new HandlerApp();
    await app.deploy({}, () => app.io(100));
    app.append("in/a", 0);
    app.cluster.network.latencyMs = 100;
    app.cluster.send("main/1", doing(appending("in/a", [1])));
    await app.pass(150);
    expect([app.seqs, unprocessedIn(app)]).toEqual([[0], ["in/a"]]);
    app.restart();
    await app.untilIdle();
    expect(app.read()).toEqual([0, 1]);
  });

  it("only in the shard that has it after a split", async () => {
    const app = await removed();
    const [staying, moving] = [nameIn("main", "in/"), nameIn("main~8", "in/")];
    app.append(staying, 1);
    app.append(moving, 2);
    app.split();
    app.append(moving, 3);
    await app.untilIdle();
    expect([unprocessedIn(app), unprocessedIn(app, "main~8")]).toEqual([[staying], [moving]]);
  });

  it("unless it is stopped, so that its appends cost the handler no entry", async () => {
    const app = await new HandlerApp().deploy({ onFailure: "stop", maxRetries: 0 }, new Service().failing());
    app.append("in/a", 0);
    await app.untilIdle();
    const { entries } = app;
    app.append("in/a", 1);
    await app.untilIdle();
    expect([app.entries - entries, unprocessedIn(app)]).toEqual([1, []]);
  });
});

it.each(["log", "handler"])("a deleted %s leaves no cursor, and no name in the list", async (what) => {
  const app = await removed();
  app.append("in/a", 1);
  const keys = () => storedKeys(diskOf(app)).filter((key) => key.includes("/bill"));
  expect(keys()).toHaveLength(2);
  if (what === "log") app.do({ kind: "delete", name: "in/a" });
  else app.operate({ kind: "delete" });
  expect(keys()).toEqual([]);
});

it("a trim stores a position that was only in memory", async () => {
  const app = await new HandlerApp().deploy({}, () => {}, null);
  app.append("in/a", 0);
  await app.untilIdle();
  // After a lone append, the shard would store the position at once, and go back to sleep.
  app.append("other", 0);
  app.append("in/a", 1);
  await app.pass(100);
  app.do({ kind: "trim", name: "in/a", before: 2 });
  app.restart();
  await app.untilIdle();
  expect([app.seqs, app.letters()]).toEqual([[0, 1], []]);
});

it("a failover reads no idle log", async () => {
  const app = await new HandlerApp().deploy();
  app.fill(range(0, 100));
  await app.untilIdle();
  app.operate({ kind: "pause", at: app.now });
  app.append("in/7", "late");
  const lookups = vi.spyOn(MapReads.prototype, "incarnation");
  app.ask({ kind: "transfer", to: 2 });
  app.operate({ kind: "resume", at: app.now });
  await app.untilIdle();
  const names = new Set(lookups.mock.calls.flat().filter((name) => name.startsWith("in/")));
  lookups.mockRestore();
  expect([app.leader(), app.read().at(-1), ...names]).toEqual(["main/2", "late", "in/7"]);
});
