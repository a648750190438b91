import { expect, it } from "vitest";
import { PRODUCER_MEMORY_MS } from "../../../src/core/log/limits.ts";
import { createCommand, plainSettings } from "../../../src/core/log/state.ts";
import { type Command, type CreateCommand, toSeq } from "../../../src/core/log/types.ts";
import { type Entry, toIndex } from "../../../src/core/raft/types.ts";
import type { Storage } from "../../../src/node/storage/contract.ts";
import { toLogEntry, toStoredBatch } from "../../../src/node/storage/row.ts";
import {
  appendTo,
  begun,
  changedLog,
  command,
  configuration,
  deletedLog,
  everything,
  forkOf,
  lastIndex,
  madeLog,
  noop,
  persist,
  run,
  type WithStorage,
} from "./fixture.ts";

/** Garbage collection: the removal of obsolete rows. */
export function compactionContract(withStorage: WithStorage): void {
  const create = createCommand("a");
  const remove = { kind: "delete", name: "a" } as const;

  it("the snapshot index moves, and is loaded again", () =>
    withStorage((storage) => {
      run(begun(storage), [create, appendTo("a"), appendTo("a")]);
      compactTo(storage, 2);
      expect(storage.load()).toMatchObject({
        lastIndex: 3,
        snapshot: { index: 2, term: 1, readableIndex: 0 },
      });
      expect(indexes(storage)).toEqual([1, 2, 3]);
    }));

  it("no-ops and older configurations are removed, up to the snapshot index", () =>
    withStorage((storage) => {
      const configurations = [configuration(2, [1, 2, 3]), configuration(3, [1, 2]), configuration(5, [1])];
      const [first, second, third] = configurations as [Entry, Entry, Entry];
      begun(storage).write(persist({ append: [noop(1), first, second, noop(4), third, noop(6)] }));
      compactTo(storage, 4);
      expect(storage.collectGarbage(100)).toBe(true);
      expect(indexes(storage)).toEqual([3, 5, 6]);
      expect([4, 9].map((upTo) => storage.configuration(toIndex(upTo))?.index)).toEqual([3, 5]);
      expect([3, 4, 5].map((index) => storage.term(toIndex(index)))).toEqual([1, null, 1]);
    }));

  it("the end of a deleted log stays, because the next incarnation continues there", () =>
    withStorage((storage) => {
      run(begun(storage), [create, appendTo("a", { count: 3 }), appendTo("a"), remove, appendTo("a")]);
      compactTo(storage, 4);
      storage.collectGarbage(100);
      expect(indexes(storage)).toEqual([4]);
      expect(storage.view(everything).incarnation("a")).toMatchObject({
        id: 1,
        deleted: true,
        state: { start: 0 },
      });
      expect(storage.view(everything).tail(toIndex(1)).seq).toBe(4);
      run(storage, [create, appendTo("a")]);
      expect(storage.view(everything).incarnation("a")).toMatchObject({
        id: 5,
        deleted: false,
        state: { start: 4 },
      });
    }));

  it("of several incarnations of a name only the newest stays, with all its rows", () =>
    withStorage((storage) => {
      const incarnation = [create, appendTo("a"), remove];
      run(begun(storage), [...incarnation, ...incarnation, create, appendTo("a", { count: 2, fill: 7 })]);
      compactTo(storage, 8);
      storage.collectGarbage(100);
      expect(indexes(storage)).toEqual([7, 8]);
      const range = { recordsMax: 9, bytesMax: 999, upTo: everything };
      const batches = storage
        .batchEntries({ log: toIndex(7), from: toSeq(0), until: toSeq(9), ...range })
        .map(toStoredBatch);
      expect(batches).toMatchObject([{ start: 2, count: 2 }]);
      expect(storage.names({ prefix: "", after: null, limit: 9, upTo: everything })).toEqual(["a"]);
    }));

  it("a deletion after the snapshot index removes nothing yet", () =>
    withStorage((storage) => {
      run(begun(storage), [create, appendTo("a"), remove, createCommand("b")]);
      compactTo(storage, 2);
      expect(storage.collectGarbage(100)).toBe(true);
      expect(indexes(storage)).toEqual([1, 2, 3, 4]);
      compactTo(storage, 3);
      storage.collectGarbage(100);
      expect(indexes(storage)).toEqual([3, 4]);
    }));

  it.each([1, 2, 3])("%i rows at a time give the same result, and the last call reports it", (rowsMax) =>
    withStorage((storage) => {
      const incarnation = [create, appendTo("a"), appendTo("a"), appendTo("a"), remove];
      run(begun(storage), [...incarnation, ...incarnation, create]);
      compactTo(storage, 11);
      const counts = [indexes(storage).length];
      for (let runs = 0; !storage.collectGarbage(rowsMax) && runs < 100; runs++)
        counts.push(indexes(storage).length);
      expect(indexes(storage)).toEqual([11]);
      const steps = counts.slice(1).map((count, i) => (counts[i] ?? 0) - count);
      expect(Math.max(...steps)).toBeLessThanOrEqual(rowsMax);
      expect(storage.collectGarbage(rowsMax)).toBe(true);
    }),
  );

  const ending = { ...plainSettings, ttlS: 1 };
  const timed = (command: CreateCommand): CreateCommand => ({ ...command, settings: ending });

  it.each([100, 4, 3])(
    "an old incarnation that ended without an entry is removed completely, %i rows at a time",
    (rowsMax) =>
      withStorage((storage) => {
        const six = Array.from({ length: 6 }, () => appendTo("a"));
        const fence: Command = { kind: "fence", name: "a", token: "x" };
        run(begun(storage), [timed(create), ...six, fence, appendTo("a")]);
        compactTo(storage, 9);
        collectAllGarbage(storage, rowsMax);
        run(storage, [create], { now: 100_000 });
        compactTo(storage, 10);
        collectAllGarbage(storage, rowsMax);
        expect(indexes(storage)).toEqual([10]);
      }),
  );

  it.each([100, 4, 3])("and its source is released, if it was a fork, %i rows at a time", (rowsMax) =>
    withStorage((storage) => {
      run(begun(storage), [createCommand("b"), appendTo("b"), appendTo("b"), timed(forkOf("b", "a"))]);
      run(storage, [appendTo("a"), appendTo("a"), appendTo("a"), { kind: "delete", name: "b" }]);
      compactTo(storage, 8);
      collectAllGarbage(storage, rowsMax);
      run(storage, [create], { now: 100_000 });
      compactTo(storage, 9);
      collectAllGarbage(storage, rowsMax);
      expect(indexes(storage)).toEqual([8, 9]);
    }),
  );

  it("an incarnation without its first row still causes the removal of earlier incarnations", () =>
    withStorage((storage) => {
      run(begun(storage), [create, appendTo("a"), remove, create]);
      const fenced = command(5, changedLog("a", toIndex(4), 1));
      storage.write(persist({ truncateFrom: toIndex(4) }));
      const metadata = { index: toIndex(5), term: 1, readableIndex: toIndex(5) };
      storage.write(persist({ snapshot: { metadata, rows: [fenced] } }));
      storage.collectGarbage(100);
      expect(indexes(storage)).toEqual([5]);
    }));

  it.each([100, 1])(
    "a replaced state leaves its batch and its producer's batch, %i rows at a time",
    (rowsMax) =>
      withStorage((storage) => {
        const producer = { id: "p", epoch: 0, seq: 0 };
        const { count, records } = appendTo("a");
        run(begun(storage), [createCommand("a", { batch: { count, records }, settings: ending })]);
        run(storage, [appendTo("a", { writerSeq: "1" }), appendTo("a", { writerSeq: "2", producer })]);
        run(storage, [{ kind: "fence", name: "a", token: "x" }, appendTo("a", { writerSeq: "3" })]);
        const wanted = seen(storage);
        compactTo(storage, 5);
        collectAllGarbage(storage, rowsMax);
        expect(indexes(storage)).toEqual([1, 2, 3, 5]);
        expect(seen(storage)).toEqual(wanted);
        run(storage, [{ kind: "trim", name: "a", before: 4 }]);
        compactTo(storage, 6);
        collectAllGarbage(storage, rowsMax);
        expect(indexes(storage)).toEqual([3, 6]);
      }),
  );

  it.each([100, 1])(
    "a producer's last batch stays known, and loses its trimmed records, %i rows at a time",
    (rowsMax) =>
      withStorage((storage) => {
        const producer = { id: "p", epoch: 0, seq: 0, fingerprint: "5", nonce: 6 };
        const secret = appendTo("a", { fill: 7, bytes: 5_000, producer });
        run(begun(storage), [create, secret, appendTo("a"), { kind: "trim", name: "a", before: 1 }]);
        const wanted = seen(storage) as object;
        compactTo(storage, 4);
        collectAllGarbage(storage, rowsMax);
        expect(indexes(storage)).toEqual([2, 3, 4]);
        const tombstones = storage.entries(toIndex(2), toIndex(2), 10_000);
        expect(tombstones[0]?.data.length).toBeLessThan(50);
        // Snapshots, splits and backups copy the entry, not the columns of its row.
        expect(tombstones.map(toLogEntry)).toMatchObject([{ producer }]);
        expect(seen(storage)).toEqual({ ...wanted, batches: expect.anything() });
        expect(storage.view(everything).lastBatch(toIndex(1), "p")).toMatchObject({
          index: 2,
          start: 0,
          count: 1,
        });
      }),
  );

  it("the last entry that trimmed or ended a log is known, and what a new log replaced", () =>
    withStorage((storage) => {
      const last = (after: number, upTo = 100) => storage.lastFreeing(toIndex(after), toIndex(upTo));
      run(begun(storage), [create, appendTo("a", { count: 3 }), { kind: "trim", name: "a", before: 2 }]);
      run(storage, [{ kind: "fence", name: "a", token: "x" }, remove, createCommand("b"), create]);
      expect([last(0, 2), last(0, 4), last(3, 4), last(0, 6), last(0), last(7)]).toEqual([
        null,
        3,
        null,
        5,
        7,
        null,
      ]);
    }));

  it("removed rows do not count for the size", () =>
    withStorage((storage) => {
      run(begun(storage), [create]);
      const empty = storage.size();
      run(
        storage,
        Array.from({ length: 20 }, () => appendTo("a", { bytes: 50_000 })),
      );
      expect(storage.size() - empty).toBeGreaterThan(1_000_000);
      run(storage, [{ kind: "trim", name: "a", before: 20 }]);
      compactTo(storage, 22);
      collectAllGarbage(storage, 100);
      expect(storage.size() - empty).toBeLessThan(20_000);
    }));

  it("a fork's later time does not make its source forget a producer", () =>
    withStorage((storage) => {
      const produce = appendTo("a", { producer: { id: "p", epoch: 0, seq: 0 } });
      run(begun(storage), [create, produce, forkOf("a", "b"), { kind: "trim", name: "a", before: 1 }]);
      run(storage, [{ kind: "delete", name: "b" }], { now: 2 * PRODUCER_MEMORY_MS });
      compactTo(storage, 5);
      collectAllGarbage(storage, 100);
      // The clock was wrong, and the producer retries its batch.
      run(storage, [produce]);
      expect(storage.view(everything).tail(toIndex(1)).seq).toBe(1);
    }));

  it.each([100, 1])("records are removed without the row that trimmed them, %i rows at a time", (rowsMax) =>
    withStorage((storage) => {
      const fence = (name: string): Command => ({ kind: "fence", name, token: "x" });
      const appends = [appendTo("a"), appendTo("a"), forkOf("a", "b"), appendTo("b")];
      const trims: Command[] = [{ kind: "trim", name: "a", before: 2 }, fence("a")];
      run(begun(storage), [create, ...appends, ...trims, { kind: "trim", name: "b", before: 3 }, fence("b")]);
      const rows = storage.entries(toIndex(7), toIndex(9), 10_000).filter(({ index }) => index !== 8);
      storage.write(persist({ truncateFrom: toIndex(6) }));
      const metadata = { index: toIndex(9), term: 1, readableIndex: toIndex(9) };
      storage.write(persist({ snapshot: { metadata, rows } }));
      collectAllGarbage(storage, rowsMax);
      expect(indexes(storage)).toEqual([7, 9]);
    }),
  );

  it.each([100, 1])(
    "incarnations that later chunks of a snapshot omit are removed, %i rows at a time",
    (rowsMax) =>
      withStorage((storage) => {
        const value = Uint8Array.of(1);
        const setKey: Command = { kind: "metadata", name: "a", key: "k", value, expectedVersion: null };
        run(begun(storage), [create, appendTo("a"), setKey, appendTo("a"), remove, create, appendTo("a")]);
        const rows = storage.entries(toIndex(2), toIndex(7), 10_000);
        storage.write(persist({ truncateFrom: toIndex(1) }));
        const metadata = { term: 1, readableIndex: toIndex(6) };
        storage.write(
          persist({ snapshot: { metadata: { ...metadata, index: toIndex(4) }, rows: rows.slice(0, 3) } }),
        );
        storage.write(
          persist({ snapshot: { metadata: { ...metadata, index: toIndex(6) }, rows: rows.slice(4, 5) } }),
        );
        storage.write(persist({ append: rows.slice(5) }));
        storage.write(persist({ snapshot: { metadata: { ...metadata, index: toIndex(7) }, rows: [] } }));
        collectAllGarbage(storage, rowsMax);
        expect(indexes(storage)).toEqual([6, 7]);
      }),
  );

  it("trimmed records are removed even if a snapshot omits the trim, and only has a later state", () =>
    withStorage((storage) => {
      const trim: Command = { kind: "trim", name: "a", before: 1 };
      const close: Command = { kind: "close", name: "a", producer: null };
      run(begun(storage), [create, appendTo("a"), appendTo("a"), trim, close]);
      const rows = storage.entries(toIndex(5), toIndex(5), 10_000);
      const metadata = { index: toIndex(5), term: 1, readableIndex: toIndex(5) };
      storage.write(persist({ truncateFrom: toIndex(4), snapshot: { metadata, rows } }));
      collectAllGarbage(storage, 100);
      expect(indexes(storage)).toEqual([3, 5]);
    }));

  it("rows of a snapshot have gaps, and the log ends at its index", () =>
    withStorage((storage) => {
      begun(storage, 3).write(persist({ append: [noop(1), noop(2)] }));
      const made = command(4, madeLog("a", 0, 5), 2);
      const metadata = { index: toIndex(6), term: 2, readableIndex: toIndex(9) };
      storage.write(persist({ truncateFrom: toIndex(2), snapshot: { metadata, rows: [made] } }));
      expect(storage.load()).toMatchObject({ lastIndex: 6, lastTerm: 2, snapshot: metadata });
      expect(indexes(storage)).toEqual([1, 4]);
      storage.write(persist({ append: [noop(7, 3)] }));
      expect(storage.load()).toMatchObject({ lastIndex: 7, lastTerm: 3 });
      expect(storage.entries(toIndex(7), everything, 100)).toEqual([noop(7, 3)]);
      expect(() => storage.entries(toIndex(3), everything, 100)).toThrow("entry 3 is missing");
    }));

  it("an incarnation may lack its first row after a snapshot, and is removed later like any other", () =>
    withStorage((storage) => {
      const metadata = { index: toIndex(2), term: 1, readableIndex: toIndex(5) };
      begun(storage).write(persist({ snapshot: { metadata, rows: [] } }));
      const log = toIndex(1);
      const ended = command(3, deletedLog("a", log, 2, 5));
      const made = command(4, madeLog("a", 2, 6));
      storage.write(persist({ append: [ended, made, noop(5)] }));
      compactTo(storage, 5);
      storage.collectGarbage(100);
      expect(indexes(storage)).toEqual([4]);
      expect(lastIndex(storage)).toBe(5);
    }));

  it("rows are returned up to a size and a number, at least one", () =>
    withStorage((storage) => {
      run(begun(storage), [create, appendTo("a"), appendTo("a"), appendTo("a")]);
      const bytes = storage.entries(toIndex(2), toIndex(2), 0)[0]?.data.length ?? 0;
      const found = (bytesMax: number, countMax: number) =>
        storage.rows(toIndex(2), everything, bytesMax, countMax).length;
      expect([found(0, 9), found(2 * bytes, 9), found(9 * bytes, 2), found(9 * bytes, 9)]).toEqual([
        1, 2, 2, 3,
      ]);
      expect(storage.rows(toIndex(5), everything, 9, 9)).toEqual([]);
    }));

  it("rows that overlap the log, or lie after the snapshot index, are refused, and nothing is written", () =>
    withStorage((storage) => {
      begun(storage).write(persist({ append: [noop(1)] }));
      const metadata = { index: toIndex(3), term: 1, readableIndex: toIndex(3) };
      for (const row of [noop(1), noop(4)])
        expect(() => storage.write(persist({ snapshot: { metadata, rows: [row] } }))).toThrow(
          "of a snapshot to 3",
        );
      expect(storage.load()).toMatchObject({ lastIndex: 1, snapshot: { index: 0 } });
    }));
}

function collectAllGarbage(storage: Storage, rowsMax: number): void {
  for (let runs = 0; !storage.collectGarbage(rowsMax) && runs < 100; runs++);
}

function compactTo(storage: Storage, index: number): void {
  const term = storage.term(toIndex(index)) ?? 0;
  const metadata = { index: toIndex(index), term, readableIndex: toIndex(0) };
  storage.write(persist({ snapshot: { metadata, rows: [] } }));
}

/** All that can be read of the log that row 1 created. */
function seen(storage: Storage): unknown {
  const [log, view] = [toIndex(1), storage.view(everything)];
  const range = { from: toSeq(0), until: toSeq(9), recordsMax: 9, bytesMax: 999, upTo: everything };
  return {
    batches: storage.batchEntries({ log, ...range }).map(toStoredBatch),
    incarnation: view.incarnation("a"),
    tail: view.tail(log),
    ends: [0, 1, 2, 3].map((seq) => view.batchAt(log, seq)),
    produced: [view.lastBatch(log, "p"), view.batch(log, "p", 0, 0)],
    swept: storage.sweeps().changed(toIndex(0), everything, everything),
  };
}

function indexes(storage: Storage): readonly number[] {
  return storage.rows(toIndex(1), everything, 1_000_000, 1_000).map(({ index }) => index);
}
