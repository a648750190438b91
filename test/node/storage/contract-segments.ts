import { expect, it } from "vitest";
import { decodeLogEntry } from "../../../src/core/log/entry-codec.ts";
import { PRODUCER_MEMORY_MS } from "../../../src/core/log/limits.ts";
import { createCommand } from "../../../src/core/log/state.ts";
import { toIndex } from "../../../src/core/raft/types.ts";
import type { Storage } from "../../../src/node/storage/contract.ts";
import { archive, fill, segmentOf } from "./archived.ts";
import { appendTo, begun, everything, forkOf, lastIndex, persist, run, type WithStorage } from "./fixture.ts";

/** What is known of the archive: a segment is there exactly as long as its entry. */
export function segmentsContract(withStorage: WithStorage): void {
  const ends = (storage: Storage, from = 0, upTo: number = everything) =>
    storage
      .view(toIndex(upTo))
      .segments(toIndex(1), from, 9)
      .map(({ until }) => until);

  /** The log's segments are the entries 12 to 14. */
  const archived = (storage: Storage): Storage => {
    expect(fill(storage).hasSegments()).toBe(false);
    for (const from of [0, 4, 8]) expect(archive(storage, segmentOf(from, from + 4))).toBe(true);
    expect(storage.hasSegments()).toBe(true);
    return storage;
  };

  const compact = (storage: Storage, rowsMax = 1_000): void => {
    const metadata = { index: lastIndex(storage), term: 1, readableIndex: toIndex(0) };
    storage.write(persist({ snapshot: { metadata, rows: [] } }));
    for (let runs = 0; !storage.collectGarbage(rowsMax); runs++) expect(runs).toBeLessThan(100);
  };

  it("a log has its segments in order, from a record on, as of an index", () =>
    withStorage((storage) => {
      archived(storage);
      expect([ends(storage), ends(storage, 4), ends(storage, 12)]).toEqual([[4, 8, 12], [8, 12], []]);
      expect([ends(storage, 0, 11), ends(storage, 0, 13)]).toEqual([[], [4, 8]]);
    }));

  it("a truncation removes them, and others may take their place", () =>
    withStorage((storage) => {
      archived(storage).write(persist({ truncateFrom: toIndex(13) }));
      expect(ends(storage)).toEqual([4]);
      expect(archive(storage, segmentOf(4, 10))).toBe(true);
      expect(ends(storage)).toEqual([4, 10]);
      storage.write(persist({ truncateFrom: toIndex(12) }));
      expect(storage.hasSegments()).toBe(false);
    }));

  it("they stay when the state that came with them is replaced, and go when they are trimmed", () =>
    withStorage((storage) => {
      compact(archived(storage));
      expect(ends(storage)).toEqual([4, 8, 12]);
      run(storage, [{ kind: "trim", name: "a", before: 9 }]);
      compact(storage);
      expect(ends(storage)).toEqual([12]);
      run(storage, [{ kind: "delete", name: "a" }]);
      compact(storage);
      expect(storage.hasSegments()).toBe(false);
    }));

  it("one whose entry had the log's state goes with the next state, if only a fork needed it", () =>
    withStorage((storage) => {
      run(fill(storage), [forkOf("a", "f", 8), { kind: "trim", name: "a", before: 9 }]);
      expect(archive(storage, segmentOf(0, 4))).toBe(true);
      run(storage, [{ kind: "delete", name: "f" }]);
      compact(storage);
      run(storage, [{ kind: "fence", name: "a", token: "t" }]);
      compact(storage);
      expect(storage.hasSegments()).toBe(false);
    }));

  it.each([100, 1])(
    "a producer stays known for as long as a segment has its records, by one row, %i rows at a time",
    (rowsMax) =>
      withStorage((storage) => {
        const of = (id: string, seq = 0) =>
          appendTo("a", { count: 2, producer: { id, epoch: 0, seq }, fill: 7 });
        const known = () =>
          ["p", "q"].map((id) => storage.view(everything).lastBatch(toIndex(1), id)?.seq ?? null);
        const batches = () =>
          storage.rows(toIndex(2), everything, 10_000, 99).flatMap(({ index, data }) => {
            const entry = decodeLogEntry(data);
            return entry.kind === "append" ? [[index, entry.records.length > 0]] : [];
          });
        const producing = [
          of("p"),
          of("q"),
          appendTo("a", { count: 2 }),
          of("p", 1),
          appendTo("a", { count: 2 }),
        ];
        run(begun(storage), [createCommand("a"), ...producing], { now: 0 });
        const afterYears = 100 * PRODUCER_MEMORY_MS;
        // The entries 2 and 3 are in the first segment, and 4 and 5 in the second.
        expect(archive(storage, segmentOf(0, 4), afterYears)).toBe(true);
        compact(storage, rowsMax);
        expect(batches()).toEqual([
          [3, false],
          [4, true],
          [5, true],
          [6, true],
        ]);
        run(storage, [of("q", 1)], { now: afterYears });
        expect(archive(storage, segmentOf(4, 10), afterYears)).toBe(true);
        expect(archive(storage, segmentOf(10, 12), afterYears)).toBe(true);
        compact(storage, rowsMax);
        expect(batches()).toEqual([
          [5, false],
          [8, false],
        ]);
        expect(known()).toEqual([1, 1]);
        run(storage, [{ kind: "trim", name: "a", before: 12 }], { now: afterYears });
        compact(storage, rowsMax);
        expect(known()).toEqual([null, 1]);
      }),
  );

  it("the rows of a snapshot bring them", () =>
    withStorage((storage) => {
      const rows = archived(storage).rows(toIndex(12), everything, 10_000, 9);
      storage.write(persist({ truncateFrom: toIndex(1) }));
      expect(storage.hasSegments()).toBe(false);
      const metadata = { index: toIndex(14), term: 1, readableIndex: toIndex(14) };
      storage.write(persist({ snapshot: { metadata, rows } }));
      expect(ends(storage)).toEqual([4, 8, 12]);
    }));
}
