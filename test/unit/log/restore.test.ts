import { describe, expect, it } from "vitest";
import { ENTRY_BYTES_MAX } from "../../../src/log/limits.ts";
import { slotOf } from "../../../src/log/slot.ts";
import { createCommand, defaultLogState, defaultSettings } from "../../../src/log/state.ts";
import {
  type BatchStep,
  type BeginStep,
  type Command,
  type FinishStep,
  type ProducerTuple,
  type RestoreCommand,
  type RestoreStep,
  toSeq,
} from "../../../src/log/types.ts";
import { evaluateQuery } from "../../../src/node/reading/queries.ts";
import { decideAfter, outcomeAfter, refused } from "../../support/log/deciding.ts";
import { Machine, run } from "../../support/log/state-machine/machine.ts";
import { appendTo, forkOf } from "../../support/node/database/fixture.ts";

const step = (one: RestoreStep, name = "a", from = "file"): RestoreCommand => {
  return { kind: "restore", name, from, step: one };
};
const begin = (start: number, fork: BeginStep["fork"] = null): BeginStep => {
  return { kind: "begin", start: toSeq(start), beyond: toSeq(0), createdAt: 10, contentType: null, fork };
};
const batch = (start: number, timestamp: number, producer: ProducerTuple | null = null): BatchStep => {
  const { records } = appendTo("a", { count: 2 });
  return { kind: "batch", start: toSeq(start), count: 2, records, timestamp, producer };
};
const { closed, closedBy, fencingToken, writerSeq, ...settings } = defaultLogState(toSeq(0), 0);
const { retention, archive, ttlS, expiresAt } = settings;
const finish = (earliest: number, parts: Partial<FinishStep> = {}): FinishStep => {
  const rest = { closed, closedBy, fencingToken, writerSeq, retention, archive, ttlS, expiresAt };
  const state = { earliest: toSeq(earliest), ...rest };
  return { kind: "finish", tail: toSeq(7), state, timestamp: 30, producer: null, deleted: false, ...parts };
};
const begun = [step(begin(5)), step(batch(5, 20))];
const whole = [...begun, step(finish(5))];

describe("a log that is restored", () => {
  it("has its records at their positions, with their times and producers", () => {
    const producer = { id: "p", epoch: 1, seq: 7 };
    expect(decideAfter(begun, step(batch(7, 25, producer)))).toMatchObject({
      kind: "propose",
      entry: { kind: "append", start: 7, timestamp: 25, producer },
    });
    const retried = [...begun, step(batch(7, 25, producer)), step(finish(5, { tail: toSeq(9) }))];
    expect(decideAfter(retried, appendTo("a", { count: 2, producer }))).toMatchObject({
      kind: "answer",
      outcome: { kind: "appended", start: 7, end: 9, timestamp: 25, duplicate: true },
    });
    const next = appendTo("a", { producer: { ...producer, seq: 8 } });
    expect(outcomeAfter(retried, next)).toMatchObject({ start: 9, duplicate: false });
  });

  it("over a deleted one leaves its old positions to it: the next log of the name begins after all of them", () => {
    const remove: Command = { kind: "delete", name: "a" };
    const earlier = [createCommand("a"), appendTo("a", { count: 50 }), remove, ...whole, remove];
    const again = [
      step(begin(5), "a", "other"),
      step(batch(5, 20), "a", "other"),
      step(finish(5), "a", "other"),
    ];
    for (const incarnations of [earlier, [...earlier, ...again, remove]]) {
      expect(outcomeAfter(incarnations, createCommand("a"))).toMatchObject({ fresh: true, tail: 50 });
      expect(outcomeAfter(incarnations, step(begin(5), "a", "third"))).toMatchObject({
        kind: "restored",
        tail: 5,
      });
    }
  });

  it("refuses a consumer beyond its tail, and a batch that fits no entry", () => {
    const consumerAt = (at: number) => step({ kind: "consumer", consumer: "c", position: toSeq(at) });
    expect(decideAfter(begun, consumerAt(7)).kind).toBe("propose");
    expect(decideAfter(begun, consumerAt(8))).toEqual(refused({ reason: "beyond-tail", tail: toSeq(7) }));
    const huge = step({ ...batch(7, 25), records: new Uint8Array(ENTRY_BYTES_MAX + 1) });
    expect(outcomeAfter(begun, huge)).toMatchObject({ refusal: { reason: "batch-too-large" } });
  });

  it("does not go back for a repeated skip", () => {
    const skip = step({ kind: "skip", to: toSeq(9) });
    expect(decideAfter([...begun, skip, step(batch(9, 25))], skip)).toMatchObject({
      kind: "answer",
      outcome: { tail: 11 },
    });
  });

  it("can only be read or deleted until it is whole", () => {
    const incomplete = refused({ reason: "log-incomplete" });
    const consumer = { kind: "consumer", name: "a", consumer: "c", position: 5 } as const;
    const others: readonly Command[] = [
      appendTo("a"),
      { kind: "trim", name: "a", before: 6 },
      { kind: "close", name: "a", producer: null },
      { kind: "fence", name: "a", token: "t" },
      { ...consumer, expectedVersion: null, holder: null, leaseMs: null },
      createCommand("a"),
      createCommand("a", { settings: { ...defaultSettings, retention }, existing: "set" }),
      forkOf("a", "b"),
    ];
    for (const other of others) {
      expect(decideAfter(begun, other)).toEqual(incomplete);
      expect(outcomeAfter(whole, other).kind).not.toBe("refused");
    }
    expect(decideAfter(begun, { kind: "renew", name: "a", touch: true }).kind).toBe("answer");
    expect(outcomeAfter(begun, { kind: "delete", name: "a" })).toEqual({ kind: "deleted" });
  });

  it("is not changed by steps that were done already", () => {
    const done = (tail: number, isWhole: boolean) => {
      return { kind: "answer", outcome: { kind: "restored", tail, whole: isWhole } };
    };
    for (const again of begun) expect(decideAfter(begun, again)).toEqual(done(7, false));
    const used = [...whole, appendTo("a")];
    const consumer = { kind: "consumer", consumer: "c", position: toSeq(5) } as const;
    for (const again of [...whole, step(consumer), step({ kind: "skip", to: toSeq(99) })])
      expect(decideAfter(used, again)).toEqual(done(8, true));
    // Nor is one that was deleted since.
    const gone = [...whole, { kind: "delete", name: "a" } as const];
    for (const again of whole) expect(decideAfter(gone, again)).toEqual(done(7, true));
  });

  it("keeps the media type that it began with, which its readers may have seen", () => {
    const last = finish(5, { state: { ...finish(5).state, contentType: "application/json" } });
    expect(decideAfter(begun, step(last))).toMatchObject({ entry: { state: { contentType: null } } });
  });

  it("begins again if it was deleted before it was whole", () => {
    const given = [...begun, { kind: "delete", name: "a" } as const];
    expect(decideAfter(given, step(batch(7, 25)))).toEqual(refused({ reason: "log-not-found" }));
    expect(outcomeAfter(given, step(begin(5)))).toEqual({ kind: "restored", tail: 5, whole: false });
  });

  it("takes the place of no other log", () => {
    const exists = refused({ reason: "log-exists" });
    expect(decideAfter([createCommand("a")], step(begin(0)))).toEqual(exists);
    expect(decideAfter(begun, step(begin(5), "a", "another file"))).toEqual(exists);
    expect(decideAfter(whole, step(batch(7, 25), "a", "another file"))).toEqual(
      refused({ reason: "log-not-found" }),
    );
    const held = [createCommand("a"), forkOf("a", "b"), { kind: "delete", name: "a" } as const];
    expect(decideAfter(held, step(begin(0)))).toEqual(refused({ reason: "log-gone" }));
  });

  it("has no gap that can be read", () => {
    const mismatch = { reason: "sequence-mismatch", fencingToken: null } as const;
    expect(decideAfter(begun, step(batch(8, 25)))).toEqual(
      refused({ ...mismatch, expectedSeq: 8, tail: toSeq(7) }),
    );
    expect(decideAfter(begun, step(batch(6, 25)))).toEqual(
      refused({ ...mismatch, expectedSeq: 6, tail: toSeq(7) }),
    );
    const skipped = [...begun, step({ kind: "skip", to: toSeq(10) }), step(batch(10, 25))];
    const trimmed = { reason: "trimmed", earliest: toSeq(10), tail: toSeq(12) } as const;
    const end = { tail: toSeq(12) };
    expect(decideAfter(skipped, step(finish(9, end)))).toEqual(refused(trimmed));
    expect(decideAfter(skipped, step(finish(13, end)))).toEqual(
      refused({ reason: "beyond-tail", tail: toSeq(12) }),
    );
    expect(outcomeAfter(skipped, step(finish(10, end)))).toMatchObject({ tail: 12, whole: true });
  });

  it("is not whole before it has its last record", () => {
    const mismatch = { reason: "sequence-mismatch", fencingToken: null, tail: toSeq(7) } as const;
    for (const tail of [6, 9])
      expect(decideAfter(begun, step(finish(5, { tail: toSeq(tail) })))).toEqual(
        refused({ ...mismatch, expectedSeq: tail }),
      );
  });

  it("knows a producer's batch whose records are trimmed, and has none to read there", () => {
    const producer = { id: "p", epoch: 1, seq: 7 };
    const emptied = { ...batch(7, 25, producer), records: new Uint8Array(0) };
    const given = [...begun, step(emptied)];
    const trimmed = { reason: "trimmed", earliest: toSeq(9), tail: toSeq(9) } as const;
    expect(decideAfter(given, step(finish(8, { tail: toSeq(9) })))).toEqual(refused(trimmed));
    const finished = [...given, step(finish(9, { tail: toSeq(9) }))];
    expect(decideAfter(finished, appendTo("a", { count: 2, producer }))).toMatchObject({
      outcome: { kind: "appended", start: 7, end: 9, duplicate: true },
    });
  });

  it("is read from its last gap on until it is whole", () => {
    const machine = new Machine();
    run(machine, [...begun, step({ kind: "skip", to: toSeq(10) }), step(batch(10, 25))]);
    const range = { from: { at: "earliest" }, until: null, recordsMax: 9, bytesMax: 999, waitMs: 0 } as const;
    expect(evaluateQuery({ kind: "page", name: "a", ...range }, machine.view)).toMatchObject({
      from: 10,
      next: 12,
      earliest: 10,
      complete: true,
      batches: [{ start: 10 }],
    });
    expect(
      evaluateQuery({ kind: "export", name: "a", from: toSeq(0), bytesMax: 999 }, machine.view),
    ).toMatchObject({
      from: 10,
      next: 12,
      batches: [{ start: 10 }],
    });
  });

  it("has a producer's batches in their order", () => {
    const producer = { id: "p", epoch: 1, seq: 7 };
    const earlier = [...begun, step(batch(7, 25, producer))];
    for (const before of [producer, { ...producer, seq: 6 }, { ...producer, epoch: 0, seq: 9 }])
      expect(decideAfter(earlier, step(batch(9, 25, before)))).toMatchObject({
        outcome: { refusal: { reason: "producer-sequence-gap" } },
      });
  });

  it("is a fork only of a log of the same file, which has its records", () => {
    const fork = (start: number) =>
      step(begin(start, { sourceName: "a", anchor: toSeq(start), subOffset: 0 }), "b");
    const missing = refused({ reason: "source-not-found" });
    expect(decideAfter([], fork(6))).toEqual(missing);
    expect(decideAfter([createCommand("a"), appendTo("a", { count: 9 })], fork(6))).toEqual(missing);
    expect(decideAfter(begun, fork(8))).toEqual(refused({ reason: "beyond-tail", tail: toSeq(7) }));
    expect(decideAfter(begun, fork(6))).toMatchObject({
      entry: {
        state: { earliest: 5, fork: { source: 1, lineage: [{ log: 1, until: 6 }], slot: slotOf("a") } },
      },
    });
  });

  it("lives as long as a new one", () => {
    const { state } = finish(5);
    const short = [...begun, step(finish(5, { state: { ...state, ttlS: 60 } }))];
    expect(decideAfter(short, appendTo("a"), 50_000)).toMatchObject({ kind: "propose" });
    expect(decideAfter(short, appendTo("a"), 90_000)).toEqual(
      refused({ reason: "log-not-found", deleted: true }),
    );
  });
});
