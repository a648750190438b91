import { describe, expect, it } from "vitest";
import { decide } from "../../../src/log/decide.ts";
import type { Decision } from "../../../src/log/decision.ts";
import { ENTRY_BYTES_MAX } from "../../../src/log/limits.ts";
import { consumerKey } from "../../../src/log/metadata.ts";
import { appendCommand, createCommand, defaultSettings } from "../../../src/log/state.ts";
import {
  type AppendCommand,
  type Command,
  type ConsumerCommand,
  type ProducerTuple,
  toSeq,
} from "../../../src/log/types.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { decideAfter, refused } from "../../support/log/deciding.ts";
import { Machine, run } from "../../support/log/state-machine/machine.ts";
import { appendTo, forkOf, madeLog } from "../../support/node/database/fixture.ts";

const create: Command = createCommand("a");
const remove: Command = { kind: "delete", name: "a" };

function append(parts: Partial<AppendCommand> = {}): Command {
  return appendCommand("a", { count: 1, records: new Uint8Array(5), ...parts }, parts);
}

function by(epoch: number, seq: number, id = "p"): ProducerTuple {
  return { id, epoch, seq };
}

const notFound = refused({ reason: "log-not-found" });
const deleted = refused({ reason: "log-not-found", deleted: true });

describe("create", () => {
  it("opens a log at 0", () => {
    expect(decideAfter([], create)).toMatchObject({ kind: "propose", entry: madeLog("a", 0, 2_000) });
  });

  it("of an existing log answers its tail and writes nothing", () => {
    const decision = decideAfter([create, appendTo("a", { count: 3 })], create);
    expect(decision).toMatchObject({ kind: "answer", outcome: { kind: "created", fresh: false, tail: 3 } });
  });

  it("after a delete continues where the old incarnation ended, but has its own time, as a clock may have been ahead", () => {
    const decision = decideAfter([create, appendTo("a", { count: 3 }), remove], create, 500);
    expect(decision).toMatchObject({ kind: "propose", entry: madeLog("a", 3, 500) });
  });
});

describe("delete", () => {
  it("closes the incarnation at its tail", () => {
    const decision = decideAfter([create, appendTo("a", { count: 3 })], remove);
    const entry = { ...remove, log: 1, start: 3, timestamp: 2_000 };
    expect(decision).toMatchObject({ kind: "propose", entry });
  });

  it("of a log that does not exist, or was deleted, is refused", () => {
    expect(decideAfter([], remove)).toEqual(notFound);
    expect(decideAfter([create, remove], remove)).toEqual(deleted);
  });
});

describe("append", () => {
  it("goes to the tail of the newest incarnation", () => {
    const decision = decideAfter([create, appendTo("a", { count: 3 }), remove, create], append({ count: 2 }));
    expect(decision).toMatchObject({
      kind: "propose",
      entry: { kind: "append", log: 4, start: 3, count: 2, producer: null },
    });
  });

  it("to a log that does not exist, or was deleted, is refused", () => {
    expect(decideAfter([], append())).toEqual(notFound);
    expect(decideAfter([create, remove], append())).toEqual(deleted);
  });

  it("gets the leader's time, but never one before the log's last", () => {
    expect(decideAfter([create], append(), 1_500)).toMatchObject({ entry: { timestamp: 1_500 } });
    expect(decideAfter([create], append(), 500)).toMatchObject({ entry: { timestamp: 1_000 } });
  });

  it("at exactly the size limit passes, and one byte more does not", () => {
    const sized = (bytes: number) => decideAfter([create], append({ records: new Uint8Array(bytes) }));
    expect(sized(ENTRY_BYTES_MAX).kind).toBe("propose");
    const bytes = ENTRY_BYTES_MAX + 1;
    expect(sized(bytes)).toEqual(refused({ reason: "batch-too-large", bytes, bytesMax: ENTRY_BYTES_MAX }));
  });

  it("passes if its condition holds, and is refused with the tail if not", () => {
    const conditional = (expectedSeq: number) =>
      decideAfter([create, appendTo("a", { count: 3 })], append({ expectedSeq }));
    expect(conditional(3).kind).toBe("propose");
    expect(conditional(2)).toEqual(
      refused({ reason: "sequence-mismatch", expectedSeq: 2, tail: toSeq(3), fencingToken: null }),
    );
  });
});

describe("a producer", () => {
  const twice = [
    create,
    appendTo("a", { count: 2, producer: by(4, 0) }),
    appendTo("a", { producer: by(4, 1) }),
  ];
  const decided = (producer: ProducerTuple, expectedSeq: number | null = null) =>
    decideAfter(twice, append({ producer, expectedSeq }));
  const gap = (expectedSeq: number, receivedSeq: number, isNewEpoch = false) =>
    refused({ reason: "producer-sequence-gap", expectedSeq, receivedSeq, isNewEpoch });

  it("goes on with the next seq", () => {
    expect(decided(by(4, 2))).toMatchObject({ kind: "propose", entry: { producer: by(4, 2), start: 3 } });
  });

  it("that leaves a gap gets the expected number", () => {
    expect(decided(by(4, 3))).toEqual(gap(2, 3));
  });

  it("unknown so far begins with 0, whatever its epoch", () => {
    expect(decided(by(9, 0, "q")).kind).toBe("propose");
    expect(decided(by(9, 1, "q"))).toEqual(gap(0, 1));
  });

  it("of a newer epoch begins with 0", () => {
    expect(decided(by(5, 0)).kind).toBe("propose");
    expect(decided(by(5, 2))).toEqual(gap(0, 2, true));
  });

  it("of an older epoch is fenced off, even for a duplicate", () => {
    expect(decided(by(3, 0))).toEqual(refused({ reason: "stale-producer-epoch", epoch: 4 }));
  });

  it("that retries gets the original positions, and nothing is written", () => {
    expect(decided(by(4, 0))).toEqual({
      kind: "answer",
      outcome: {
        kind: "appended",
        tailEpoch: 1_000,
        start: 0,
        end: 2,
        tail: 2,
        timestamp: 1_000,
        index: 2,
        term: 1,
        duplicate: true,
        producerSeq: 1,
        closed: false,
      },
    });
  });

  it("that retries a conditional append gets them too, because its condition held then", () => {
    expect(decided(by(4, 0), 0)).toMatchObject({ kind: "answer", outcome: { start: 0 } });
    expect(decided(by(4, 2), 0)).toMatchObject({ outcome: { refusal: { reason: "sequence-mismatch" } } });
  });

  it("is unknown to a new incarnation", () => {
    const recreated = [...twice, remove, create];
    expect(decideAfter(recreated, append({ producer: by(4, 0) })).kind).toBe("propose");
    expect(decideAfter(recreated, append({ producer: by(4, 2) }))).toEqual(gap(0, 2));
  });
});

describe("the outcome of a proposal", () => {
  const outcomeAfter = (earlier: readonly Command[], command: Command) => {
    const decision = decideAfter(earlier, command);
    return decision.kind === "propose" ? decision.outcome(toIndex(9), 7) : decision;
  };

  it("of a create", () =>
    expect(outcomeAfter([], create)).toMatchObject({ kind: "created", fresh: true, tail: 0 }));

  it("of a delete", () => expect(outcomeAfter([create], remove)).toEqual({ kind: "deleted" }));

  it("of an append", () => {
    const outcome = outcomeAfter([create, appendTo("a")], append({ count: 3 }));
    const positions = { start: 1, end: 4, tail: 4, timestamp: 2_000, index: 9, term: 7 };
    const plain = { duplicate: false, producerSeq: null, closed: false };
    expect(outcome).toEqual({ kind: "appended", ...positions, tailEpoch: 1_000, ...plain });
  });
});

describe("a command that began before the last change, and comes after it,", () => {
  const fence = (token: string | null): Command => ({ kind: "fence", name: "a", token });
  const keep = (records: number | null): Command => {
    const retention = { ...defaultSettings.retention, records };
    return createCommand("a", { settings: { ...defaultSettings, retention }, existing: "set" });
  };
  const close: Command = { kind: "close", name: "a", producer: null };
  const trim: Command = { kind: "trim", name: "a", before: 1 };
  const filled = [create, appendTo("a", { count: 3 })];
  const late = (earlier: readonly Command[], command: Command) => decideAfter(earlier, command, 2_000, 999);

  it.each<[string, readonly Command[], Command]>([
    ["append to a log that was recreated since", [create, remove, create], append()],
    ["trim it", filled, trim],
    ["close it", [create], close],
    ["fence it", [create], fence("x")],
    ["delete it", [create], remove],
    ["create a log that was deleted since", [create, remove], create],
  ])("does not %s", (_, earlier, command) => {
    expect(late(earlier, command)).toEqual(refused({ reason: "overtaken" }));
    expect(decideAfter(earlier, command, 2_000, 1_000)).toMatchObject({ kind: "propose" });
  });

  /** The log and its records are older than the command. The change was made at 1,500. */
  function afterChange(change: Command, command: Command, beganAt: number, now = 2_000): Decision {
    const machine = new Machine();
    run(machine, filled);
    run(machine, [change], { now: 1_500 });
    return decide(command, machine.view, now, beganAt);
  }

  it.each<[string, Command, Command]>([
    ["a fencing token", fence("new"), fence("old")],
    ["settings", keep(5), keep(1)],
  ])("does not replace %s", (_, change, command) => {
    expect(afterChange(change, command, 1_499)).toEqual(refused({ reason: "overtaken" }));
    expect(afterChange(change, command, 1_500)).toMatchObject({ kind: "propose" });
  });

  const publish = (isPublic: boolean): Command =>
    createCommand("a", {
      settings: { ...defaultSettings, public: isPublic },
      existing: "set",
      sets: ["public"],
    });

  it.each<[string, Command, Command]>([
    ["that the log is private", publish(false), publish(true)],
    ["that the log keeps all records", createCommand("a", { existing: "set" }), keep(1)],
  ])("does not undo a newer request %s, although that changed nothing", (_, request, command) => {
    expect(afterChange(request, command, 1_499)).toEqual(refused({ reason: "overtaken" }));
    expect(afterChange(request, request, 1_499)).toMatchObject({ outcome: { kind: "created" } });
  });

  it("does not get into a new fork, although the time of its source lies in the future", () => {
    const machine = new Machine();
    run(machine, filled, { now: 9_000 });
    run(machine, [createCommand("b"), { kind: "delete", name: "b" }, forkOf("a", "b")], { now: 1_500 });
    expect(decide(appendTo("b"), machine.view, 2_000, 1_499)).toEqual(refused({ reason: "overtaken" }));
  });

  it("still does what the change has nothing to do with", () => {
    expect(afterChange(fence("new"), append(), 1_499)).toMatchObject({ kind: "propose" });
    expect(afterChange(fence("new"), trim, 1_499)).toMatchObject({ kind: "propose" });
    expect(afterChange(append(), fence("x"), 1_499)).toMatchObject({ kind: "propose" });
  });

  const write = (parts: Partial<ConsumerCommand>): Command => ({
    kind: "consumer",
    name: "a",
    consumer: "c",
    position: null,
    expectedVersion: null,
    holder: null,
    leaseMs: null,
    ...parts,
  });

  it.each<[string, Command, Command]>([
    ["take a lease that is over", write({ holder: "w", leaseMs: 1 }), write({ holder: "w", leaseMs: 9 })],
    ["move a consumer back", write({ position: 3 }), write({ position: 1 })],
    [
      "move it back for the holder",
      write({ holder: "w", leaseMs: 999, position: 3 }),
      write({ holder: "w", position: 1 }),
    ],
  ])("does not %s", (_, change, command) => {
    expect(afterChange(change, command, 1_499)).toEqual(refused({ reason: "overtaken" }));
    expect(afterChange(change, command, 1_500)).toMatchObject({ kind: "propose" });
  });

  const removal = (expectedVersion: number | null): Command => ({
    kind: "metadata",
    name: "a",
    key: consumerKey("c"),
    value: null,
    expectedVersion,
  });

  it.each<[string, Command]>([
    ["a consumer", write({ position: 1 })],
    ["a consumer that it expects to be new", write({ position: 1, expectedVersion: 0 })],
    [
      "a metadata entry",
      { kind: "metadata", name: "a", key: consumerKey("c"), value: Uint8Array.of(1), expectedVersion: 0 },
    ],
  ])("does not bring back %s, which was deleted since", (_, command) => {
    const machine = new Machine();
    run(machine, [...filled, write({ position: 1 })]);
    run(machine, [removal(null)], { now: 1_500 });
    expect(decide(command, machine.view, 2_000, 1_499)).toEqual(refused({ reason: "overtaken" }));
    expect(decide(command, machine.view, 2_000, 1_500)).toMatchObject({ kind: "propose" });
  });

  it("does not delete a consumer that was created since, although it has read its version", () => {
    expect(afterChange(write({ position: 1 }), removal(3), 1_499)).toEqual(refused({ reason: "overtaken" }));
    expect(afterChange(write({ position: 1 }), removal(3), 1_500)).toMatchObject({ kind: "propose" });
  });

  it("prolongs a lease, and goes forward with it, because these may come at any time", () => {
    const lease = write({ holder: "w", leaseMs: 999 });
    expect(afterChange(lease, lease, 1_499)).toMatchObject({ kind: "propose" });
    expect(afterChange(lease, write({ holder: "w", position: 1 }), 1_499)).toMatchObject({ kind: "propose" });
  });

  it("learns that all is as it asked, because it may be the change itself", () => {
    expect(afterChange(fence("x"), fence("x"), 1_499)).toMatchObject({ outcome: { kind: "altered" } });
    expect(afterChange(keep(5), keep(5), 1_499)).toMatchObject({ outcome: { kind: "created" } });
    expect(afterChange(close, close, 1_499)).toMatchObject({ outcome: { kind: "altered" } });
  });

  it("is not stopped by a change of a leader whose clock was ahead", () => {
    expect(afterChange(fence("new"), fence("old"), 1_300, 1_400)).toMatchObject({ kind: "propose" });
  });
});
