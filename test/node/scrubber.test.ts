import { afterEach, describe, expect, it, vi } from "vitest";
import { type NodeId, toIndex } from "../../src/raft/types.ts";
import { withoutState } from "../../src/storage/sqlite-dead.ts";
import type { Answer } from "../../src/transport/protocol.ts";
import { appendTo } from "../storage/fixture.ts";
import { append, create, page } from "./leader.ts";
import { Trio } from "./trio.ts";

const batches = 40;

afterEach(() => void vi.restoreAllMocks());

/** Node 1 leads, and all have the same rows: a log, and its batches from entry 3 on. */
function filled(): Trio {
  const trio = new Trio();
  trio.elect(1);
  for (const request of [create, ...Array.from({ length: batches }, () => append(20))]) {
    trio.ask(1, request);
    trio.run();
  }
  trio.heartbeat(1);
  return trio;
}

function damage(trio: Trio, id: NodeId, index: number): void {
  trio.database(id).sql.exec("UPDATE entries SET data = CAST(data || x'00' AS BLOB) WHERE idx = ?", index);
}

const rowsOf = (trio: Trio, id: NodeId) =>
  trio.database(id).sql.exec("SELECT * FROM entries ORDER BY idx").toArray();

const scrubbed = (trio: Trio, id: NodeId) => {
  const { damagedRows, repairedRows } = trio.node(id).measures ?? {};
  return { damagedRows, repairedRows };
};

/** Long enough for each node to check all of its rows. */
function beat(trio: Trio, times = 20): void {
  for (let i = 0; i < times; i += 1) trio.heartbeat(1);
}

describe("a damaged row", () => {
  it.each([
    ["a follower", 2],
    ["the leader", 1],
  ])("of %s is replaced by the copy of another member, wherever it is", (_, id) => {
    const trio = filled();
    const before = rowsOf(trio, id);
    for (const index of [3, 20, batches]) damage(trio, id, index);
    beat(trio);
    expect(rowsOf(trio, id)).toEqual(before);
    expect(scrubbed(trio, id)).toEqual({ damagedRows: 0, repairedRows: 3 });
  });

  it("is repaired by the next member if the first one has dropped a state from its copy", () => {
    const trio = filled();
    trio.ask(1, { kind: "command", command: appendTo("a", { writerSeq: "1" }) });
    trio.run();
    beat(trio);
    const index = toIndex(batches + 3);
    const [plain] = trio.host(1).storage.rows(index, index, 1, 1).map(withoutState);
    const update = "UPDATE entries SET kind = 'append', data = ?, checksum = ? WHERE idx = ?";
    trio.database(1).sql.exec(update, plain?.data ?? null, plain?.checksum ?? null, index);
    damage(trio, 2, index);
    beat(trio);
    expect(scrubbed(trio, 2)).toEqual({ damagedRows: 0, repairedRows: 1 });
  });

  it("is repaired soon after a reader has met it", () => {
    const trio = filled();
    damage(trio, 2, 3);
    const read = (): Answer | undefined =>
      trio.ask(2, { ...page({ at: "earliest" }), consistency: "local" })[0];
    expect(read()).toMatchObject({ kind: "failure", reason: "unreadable" });
    trio.run();
    expect(read()).toMatchObject({ kind: "result", result: { from: 0, next: 10 } });
  });

  it("is repaired by the one member that has a good copy", () => {
    const trio = filled();
    const before = rowsOf(trio, 3);
    damage(trio, 1, 20);
    damage(trio, 2, 20);
    beat(trio);
    expect([rowsOf(trio, 1), rowsOf(trio, 2)]).toEqual([before, before]);
  });

  it("is repaired by the next member if the first one has removed it, even if that member is away at first", () => {
    const trio = filled();
    const before = rowsOf(trio, 1);
    trio.database(2).sql.exec("DELETE FROM entries WHERE idx = 20");
    damage(trio, 1, 20);
    trio.kill(3);
    beat(trio);
    trio.restart(3);
    beat(trio, 120);
    expect(rowsOf(trio, 1)).toEqual(before);
    expect(scrubbed(trio, 1)).toEqual({ damagedRows: 0, repairedRows: 1 });
  });

  it("is left alone if the others have removed it, because nobody reads it any more", () => {
    const trio = filled();
    for (const id of [1, 3]) trio.database(id).sql.exec("DELETE FROM entries WHERE idx = 20");
    damage(trio, 2, 20);
    const before = rowsOf(trio, 2);
    beat(trio);
    expect(rowsOf(trio, 2)).toEqual(before);
    expect(scrubbed(trio, 2)).toEqual({ damagedRows: 0, repairedRows: 0 });
  });

  it("is reported with its log, and with the place of its records", () => {
    const trio = filled();
    const reports = vi.spyOn(console, "error").mockReturnValue(undefined);
    for (const index of [2, 20]) damage(trio, 2, index);
    beat(trio);
    const said = reports.mock.calls.map(([text]) => text);
    const missing = "is damaged here, and needs the copy of another member.";
    expect(said.toSorted()).toEqual([
      `entry 2 ${missing} It is of the log a.`,
      `entry 20 ${missing} It has records of the log a, before 18.`,
    ]);
  });

  it("is repaired although new rows come faster than rows are checked", () => {
    const trio = filled();
    const before = rowsOf(trio, 2);
    damage(trio, 2, 3);
    for (let i = 0; i < 40; i += 1) {
      for (let j = 0; j < 20; j += 1) trio.ask(1, append(20));
      trio.run();
      trio.heartbeat(1);
    }
    expect(rowsOf(trio, 2).slice(0, before.length)).toEqual(before);
  });

  it("whose data and checksum are wrong is repaired, because its columns show which batch it was", () => {
    const trio = filled();
    damage(trio, 2, 20);
    trio.database(2).sql.exec("UPDATE entries SET checksum = checksum + 1 WHERE idx = 20");
    beat(trio);
    expect(scrubbed(trio, 2)).toEqual({ damagedRows: 0, repairedRows: 1 });
  });

  it("whose place in the log is wrong hides no record: the node refuses to read there", () => {
    const trio = filled();
    const read = (): Answer | undefined =>
      trio.ask(2, { ...page({ at: "earliest" }), consistency: "local" })[0];
    expect(read()).toMatchObject({ result: { from: 0, next: 10 } });
    trio.database(2).sql.exec("UPDATE entries SET log = log + 1 WHERE idx = 5");
    expect(read()).toMatchObject({ kind: "failure", reason: "unreadable" });
  });

  it("of which no good copy is left keeps only those waiting that need it", () => {
    const trio = filled();
    trio.kill(3);
    for (let i = 0; i < 5; i += 1) trio.ask(1, append(20));
    trio.run();
    const good = trio
      .database(1)
      .sql.exec<{ data: ArrayBuffer }>("SELECT data FROM entries WHERE idx = 45")
      .one();
    for (const id of [1, 2]) damage(trio, id, 45);
    for (const id of [1, 2]) trio.kill(id);
    for (const id of [1, 2, 3]) trio.restart(id);
    trio.elect(2);
    const appended = trio.ask(2, append(20));
    for (let i = 0; i < 5; i += 1) trio.heartbeat(2);
    expect(appended).toMatchObject([{ kind: "outcome" }]);
    expect(trio.node(3).status()?.lastIndex).toBeLessThan(45);
    trio.database(1).sql.exec("UPDATE entries SET data = ? WHERE idx = 45", good.data);
    for (let i = 0; i < 120; i += 1) trio.heartbeat(2);
    expect(rowsOf(trio, 3)).toEqual(rowsOf(trio, 1));
  });

  it("is counted while no member has a good copy, and repaired once one has", () => {
    const trio = filled();
    const before = rowsOf(trio, 3);
    damage(trio, 1, 20);
    damage(trio, 2, 20);
    trio.kill(3);
    beat(trio);
    expect(scrubbed(trio, 2)).toEqual({ damagedRows: 1, repairedRows: 0 });
    trio.restart(3);
    beat(trio, 120);
    expect(rowsOf(trio, 2)).toEqual(before);
    expect(scrubbed(trio, 2)).toEqual({ damagedRows: 0, repairedRows: 1 });
  });
});
