import { describe, expect, it } from "vitest";
import { BACKUPS_LOG, TENANTS_LOG } from "../../../src/log/limits.ts";
import { createCommand } from "../../../src/log/state.ts";
import type { Command } from "../../../src/log/types.ts";
import type { Answer } from "../../../src/protocol/transport/requests.ts";
import { appendTo, snapshotOf } from "../../support/node/database/fixture.ts";
import { append, create, Leader, options } from "../../support/node/leader.ts";

const highWaterMark = options.storageBytesMax - 250_000_000;
const full = { kind: "failure", reason: "storage-full" };

/** Moves a consumer. */
const consumer = (name: string): Command => ({
  kind: "consumer",
  name: "a",
  consumer: name,
  position: 0,
  expectedVersion: null,
  holder: null,
  leaseMs: null,
});

/** A leader of three; node 2 holds everything, and says how large its storage is. */
function leaderBeside(storageBytes: number): Leader {
  const leader = new Leader({ voters: 3 });
  leader.send(create);
  leader.send(append());
  leader.send({ kind: "command", command: consumer("old") });
  leader.flush();
  leader.acknowledge(0, false, storageBytes);
  return leader;
}

/** The answer once node 2 has accepted all, and is still as large. */
function answerOf(leader: Leader, command: Command, storageBytes: number): Answer | undefined {
  const answers = leader.send({ kind: "command", command });
  leader.flush();
  leader.acknowledge(9, false, storageBytes);
  leader.flush();
  return answers[0];
}

describe("while the storage of a follower is full, the leader", () => {
  it.each<[string, Command]>([
    ["an append", appendTo("a")],
    ["an append that closes the log", appendTo("a", { closes: true })],
    ["a new log", createCommand("b")],
    ["a new consumer", consumer("new")],
  ])("refuses %s, at once", (_, command) => {
    const leader = leaderBeside(highWaterMark + 1);
    expect(leader.send({ kind: "command", command })).toMatchObject([full]);
    expect(leader.node.measures?.storageIsFull).toBe(true);
  });

  it.each<[string, Command]>([
    ["a trim", { kind: "trim", name: "a", before: 1 }],
    ["a deletion", { kind: "delete", name: "a" }],
    ["a seal", { kind: "close", name: "a", producer: null }],
    ["a fencing token", { kind: "fence", name: "a", token: "x" }],
    ["the position of a consumer that exists", consumer("old")],
    ["a log that is there already", createCommand("a")],
  ])("takes %s", (_, command) => {
    expect(answerOf(leaderBeside(highWaterMark + 1), command, highWaterMark + 1)).toMatchObject({
      kind: "outcome",
    });
  });

  it("takes a snapshot only if it is not larger than the one that it replaces", () => {
    const leader = leaderBeside(0);
    answerOf(leader, snapshotOf("a", 0, "two"), highWaterMark + 1);
    expect(answerOf(leader, snapshotOf("a", 1, "three"), highWaterMark + 1)).toMatchObject(full);
    expect(answerOf(leader, snapshotOf("a", 1, "one"), highWaterMark + 1)).toMatchObject({
      outcome: { stored: true },
    });
  });

  it.each<[string, Command]>([
    ["the record of a backup", createCommand(BACKUPS_LOG)],
    [
      "the limits of a tenant",
      { kind: "metadata", name: TENANTS_LOG, key: "a", value: new Uint8Array(1), expectedVersion: null },
    ],
  ])("takes %s, also the first time", (_, command) => {
    const leader = leaderBeside(highWaterMark + 1);
    for (const step of [createCommand(command.name), command])
      expect(answerOf(leader, step, highWaterMark + 1)).toMatchObject({ kind: "outcome" });
  });

  it("keeps the end of the reserve for what makes room", () => {
    const almost = options.storageBytesMax - 1;
    const trim = { kind: "trim", name: "a", before: 1 } as const;
    expect(answerOf(leaderBeside(almost), { kind: "fence", name: "a", token: "x" }, almost)).toMatchObject(
      full,
    );
    expect(answerOf(leaderBeside(almost), trim, almost)).toMatchObject({ kind: "outcome" });
  });

  it("takes records again once there is room for more than one, and not before", () => {
    const leader = leaderBeside(highWaterMark + 1);
    expect(leader.send(append())).toMatchObject([full]);
    leader.acknowledge(0, false, highWaterMark - 1_000_000);
    expect(leader.send(append())).toMatchObject([full]);
    leader.acknowledge(0, false, highWaterMark - 50_000_000);
    expect(leader.send(append())).toEqual([]);
  });
});

it("a follower that can't be reached does not keep the others from taking records", () => {
  const leader = leaderBeside(highWaterMark + 1);
  leader.node.unreachable(2);
  expect(leader.send(append())).toEqual([]);
});
