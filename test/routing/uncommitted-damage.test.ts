import { expect, test, vi } from "vitest";
import { toSeq } from "../../src/log/types.ts";
import { answersOf } from "../node/fake-host.ts";
import { appendTo } from "../storage/fixture.ts";
import { FleetNodes } from "./fleet-nodes.ts";

const append = { kind: "command", command: appendTo("a") } as const;
const trim = { kind: "command", command: { kind: "trim", name: "b", before: toSeq(1) } } as const;

test("a damaged row that is not committed takes no copy of another term, because the rows before it would then count as committed", async () => {
  for (const level of ["error", "warn"] as const) vi.spyOn(console, level).mockReturnValue();
  const nodes = new FleetNodes({ sleepAfterMs: 0 });
  const { fleet, down } = nodes;
  const api = nodes.isolate();
  const leads = (id: number): boolean => fleet.node(`main/${id}`).status()?.role === "leader";
  const sqlOf = (id: number) => fleet.host(`main/${id}`).database.sql;
  for (const name of ["a", "b", "gone"]) await api.send("PUT", `/v1/logs/${name}`);
  await api.send("DELETE", "/v1/logs/gone");
  fleet.pass(12_000);
  await api.appendRecords("b", { data: "kept" });
  fleet.pass(300);

  // Only node 1 has a trim and an append. It leads again, and meets the damage as it sends them.
  down.add("main/1");
  for (const request of [trim, append]) answersOf(fleet.node("main/1"), request);
  fleet.pass(10);
  sqlOf(1).exec("UPDATE entries SET checksum = checksum + 1 WHERE idx = (SELECT max(idx) FROM entries)");
  for (const id of [1, 2, 3]) fleet.restart(`main/${id}`);
  down.clear();
  fleet.until(() => leads(1));
  fleet.pass(200);
  expect(fleet.node("main/1").measures?.damagedRows).toBe(1);

  // The client's retry gets the same index from node 2. Node 1 reaches only node 3, which has that copy.
  down.add("main/1");
  fleet.until(() => leads(2));
  fleet.pass(100);
  fleet.ask("main/2", append);
  fleet.pass(300);
  down.clear();
  fleet.passes = (from, to) => !["main/1", "main/2"].every((name) => name === from || name === to);
  fleet.pass(25_000);
  await nodes.isolate().sendJson("POST", "/v1/cluster/leader", { node: 3 });
  fleet.pass(800);
  fleet.passes = () => true;
  fleet.pass(3_000);

  const trims = [1, 2, 3].map((id) =>
    sqlOf(id).exec("SELECT idx FROM entries WHERE kind = 'trim'").toArray(),
  );
  expect([leads(3), trims]).toEqual([true, [[], [], []]]);
});

test("a leader that can't send its damaged row commits nothing, until a deployment prefers another region", async () => {
  for (const level of ["error", "warn"] as const) vi.spyOn(console, level).mockReturnValue();
  const nodes = new FleetNodes({ sleepAfterMs: 0 });
  const { fleet, down } = nodes;
  const deploy = (leaderRegions: readonly string[]): void => {
    Object.assign(fleet.options, { leaderRegions });
    for (const id of [1, 2, 3]) fleet.restart(`main/${id}`);
    fleet.pass(5_000);
  };
  await nodes.isolate().send("PUT", "/v1/logs/a");
  await nodes.isolate().appendRecords("a", { data: "before" });
  down.add("main/1");
  answersOf(fleet.node("main/1"), append);
  fleet.pass(10);
  const { sql } = fleet.host("main/1").database;
  sql.exec("UPDATE entries SET checksum = checksum + 1 WHERE idx = (SELECT max(idx) FROM entries)");
  down.clear();
  deploy([]);
  expect((await nodes.isolate().appendRecords("a", { data: "refused" })).status).toBe(503);

  deploy(["enam"]);
  expect((await nodes.isolate().appendRecords("a", { data: "after" })).status).toBe(200);
  await nodes.isolate().sendJson("POST", "/v1/cluster/leader", { node: 1 });
  const { records } = (await nodes.isolate().read("a")).json;
  expect(records).toMatchObject([{ data: "before" }, { data: "after" }]);
  fleet.pass(30_000);
  expect(fleet.node("main/1").measures?.damagedRows).toBe(0);
});
