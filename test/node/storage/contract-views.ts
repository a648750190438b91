import { expect, it } from "vitest";
import type { Settings } from "../../../src/core/log/settings.ts";
import { createCommand, plainSettings, plainState } from "../../../src/core/log/state.ts";
import { type MetadataCommand, toSeq } from "../../../src/core/log/types.ts";
import { toIndex } from "../../../src/core/raft/types.ts";
import { appendTo, begun, everything, forkOf, noop, persist, run, type WithStorage } from "./fixture.ts";

function set(key: string, value: number | null, name = "a"): MetadataCommand {
  const bytes = value === null ? null : Uint8Array.of(value);
  return { kind: "metadata", name, key, value: bytes, expectedVersion: null };
}

/** State that is read from the rows up to an index. */
export function viewsContract(withStorage: WithStorage): void {
  it("has a name's newest incarnation, as of an index", () =>
    withStorage((storage) => {
      run(begun(storage), [createCommand("a"), appendTo("a", { count: 2 })], { now: 10 });
      run(storage, [{ kind: "delete", name: "a" }], { now: 20 });
      run(storage, [createCommand("a")], { now: 30 });
      const incarnation = (upTo: number) => storage.view(toIndex(upTo)).incarnation("a");
      expect(incarnation(0)).toBeNull();
      const first = { id: 1, name: "a", state: plainState(toSeq(0), 10) };
      expect(incarnation(2)).toEqual({ ...first, deleted: false, index: 1 });
      const changedAt = { ...first.state.changedAt, incarnation: 20 };
      const ended = { ...first, state: { ...first.state, changedAt } };
      expect(incarnation(3)).toEqual({ ...ended, deleted: true, index: 3 });
      expect(incarnation(4)).toEqual({
        ...first,
        id: 4,
        deleted: false,
        index: 4,
        state: plainState(toSeq(2), 30),
      });
      expect(storage.view(everything).incarnation("b")).toBeNull();
    }));

  it("has a log's tail, as of an index", () =>
    withStorage((storage) => {
      run(begun(storage), [createCommand("a")], { now: 10 });
      run(storage, [appendTo("a", { count: 2 })], { now: 20 });
      run(storage, [createCommand("b"), appendTo("a", { count: 3 })], { now: 30 });
      const tail = (upTo: number) => storage.view(toIndex(upTo)).tail(toIndex(1));
      expect([1, 2, 3, 4].map(tail)).toEqual([
        { seq: 0, bytes: 0, timestamp: 10 },
        { seq: 2, bytes: 18, timestamp: 20 },
        { seq: 2, bytes: 18, timestamp: 20 },
        { seq: 5, bytes: 44, timestamp: 30 },
      ]);
      expect(() => tail(0)).toThrow("does not exist");
    }));

  it("has a producer's batches, as of an index", () =>
    withStorage((storage) => {
      const tuples = [
        [4, 0],
        [4, 1],
        [5, 0],
      ] as const;
      run(begun(storage), [createCommand("a")]);
      run(
        storage,
        tuples.map(([epoch, seq]) => appendTo("a", { count: 2, producer: { id: "p", epoch, seq } })),
      );
      const seen = storage.view(toIndex(3));
      const second = { index: 3, term: 1, epoch: 4, seq: 1, start: 2, count: 2, timestamp: 1_000 };
      expect(seen.lastBatch(toIndex(1), "p")).toEqual(second);
      expect(seen.batch(toIndex(1), "p", 4, 1)).toEqual(second);
      expect(seen.batch(toIndex(1), "p", 5, 0)).toBeNull();
      expect(seen.lastBatch(toIndex(1), "q")).toBeNull();
      expect(storage.view(everything).lastBatch(toIndex(1), "p")).toMatchObject({ epoch: 5, seq: 0 });
      expect(storage.view(everything).batch(toIndex(1), "p", 4, 0)).toMatchObject({ index: 2, start: 0 });
    }));

  it("a log's state is that of its newest entry that has one, as of an index", () =>
    withStorage((storage) => {
      run(begun(storage), [createCommand("a"), appendTo("a", { count: 4 })]);
      run(storage, [
        { kind: "trim", name: "a", before: 3 },
        appendTo("a", { closes: true, producer: { id: "p", epoch: 1, seq: 0 } }),
      ]);
      const state = (upTo: number) => storage.view(toIndex(upTo)).incarnationOf(toIndex(1));
      expect(state(0)).toBeNull();
      expect(state(2)).toMatchObject({ index: 1, state: { earliest: 0, closed: false } });
      expect(state(3)).toMatchObject({ index: 3, state: { earliest: 3, closed: false } });
      const closedBy = { id: "p", epoch: 1, seq: 0 };
      expect(state(4)).toMatchObject({ index: 4, state: { earliest: 3, closed: true, closedBy } });
      expect(storage.view(everything).tail(toIndex(1)).seq).toBe(5);
      expect(storage.view(everything).lastBatch(toIndex(1), "p")).toMatchObject({ start: 4, count: 1 });
    }));

  it("finds the batch that holds a record", () =>
    withStorage((storage) => {
      run(begun(storage), [createCommand("a"), appendTo("a", { count: 2 }), appendTo("a", { count: 3 })]);
      run(storage, [{ kind: "close", name: "a", producer: null }]);
      const at = (seq: number, upTo: number = everything) =>
        storage.view(toIndex(upTo)).batchAt(toIndex(1), seq);
      expect([0, 1].map((seq) => at(seq))).toMatchObject([{ start: 0, count: 2, bytes: 18 }, { start: 0 }]);
      expect([2, 4].map((seq) => at(seq))).toMatchObject([{ start: 2, count: 3, bytes: 44 }, { start: 2 }]);
      expect([at(5), at(2, 2)]).toEqual([null, null]);
    }));

  it("has the forks of a log, as of an index, even deleted ones", () =>
    withStorage((storage) => {
      run(begun(storage), [createCommand("a"), createCommand("b"), forkOf("a", "f"), forkOf("a", "g")]);
      run(storage, [{ kind: "delete", name: "f" }]);
      const forks = (log: number, upTo: number = everything) =>
        storage.view(toIndex(upTo)).forksOf(toIndex(log));
      expect([forks(1, 2), forks(1, 3), forks(2)]).toEqual([[], [3], []]);
      expect(forks(1).toSorted()).toEqual([3, 4]);
    }));

  it("a metadata entry is its newest value, as of an index", () =>
    withStorage((storage) => {
      run(begun(storage), [createCommand("a"), createCommand("b"), set("k", 1), set("l", 2), set("k", 3)]);
      run(storage, [set("l", null), set("m", 4)], { now: 2_000 });
      const at = (key: string, upTo: number = everything) =>
        storage.view(toIndex(upTo)).metadata(toIndex(1), key);
      expect(at("k", 2)).toBeNull();
      expect(at("k", 3)).toEqual({ key: "k", value: Uint8Array.of(1), version: 3, timestamp: 1_000 });
      expect(at("k")).toMatchObject({ value: Uint8Array.of(3), version: 5 });
      expect([at("l", 4)?.version, at("l")]).toEqual([4, null]);
      expect(storage.view(everything).metadata(toIndex(2), "k")).toBeNull();
      const listed = (prefix: string, after: string | null, limit: number, upTo = everything) =>
        storage.listMetadata({ log: toIndex(1), prefix, after, limit, upTo }).map(({ key }) => key);
      expect(listed("", null, 9)).toEqual(["k", "m"]);
      expect([listed("", null, 1), listed("", "k", 1), listed("l", null, 9)]).toEqual([["k"], ["m"], []]);
      expect(listed("", null, 9, toIndex(4))).toEqual(["k", "l"]);
    }));

  it("lists each key that has a value once, as of an index", () =>
    withStorage((storage) => {
      run(begun(storage), [
        createCommand("a"),
        createCommand("b"),
        set("k 2", 1),
        set("k 1", 1),
        set("k 2", 2),
      ]);
      run(storage, [set("k 1", null), set("k é", 1), set("j", 1), set("l", 1), set("k 3", 1, "b")]);
      const listed = (after: string | null, limit: number, upTo: number = everything) =>
        storage.presentKeys({ log: toIndex(1), prefix: "k ", after, limit, upTo: toIndex(upTo) });
      expect(listed(null, 9)).toEqual(["k 2", "k é"]);
      expect([listed("a", 1), listed("k 2", 9), listed("k é", 9)]).toEqual([["k 2"], ["k é"], []]);
      expect([2, 3, 5].map((upTo) => listed(null, 9, upTo))).toEqual([[], ["k 2"], ["k 1", "k 2"]]);
    }));

  it("lists the rows of logs between two indexes", () =>
    withStorage((storage) => {
      begun(storage).write(persist({ append: [noop(1)] }));
      run(storage, [createCommand("a"), appendTo("a"), set("k", 1), set("k", null)]);
      run(storage, [appendTo("b", { creates: "untyped" }), { kind: "delete", name: "a" }]);
      const listed = (after: number, upTo: number, limit: number) =>
        storage
          .changes({
            after: toIndex(after),
            upTo: toIndex(upTo),
            limit,
          })
          .map(({ index, log, key }) => `${index}: ${log} ${key}`);
      expect(listed(0, 9, 9)).toEqual([
        "2: 2 null",
        "3: 2 null",
        "4: 2 k",
        "5: 2 k",
        "6: 6 null",
        "7: 2 null",
      ]);
      expect([listed(2, 3, 9), listed(0, 9, 1)]).toEqual([["3: 2 null"], ["2: 2 null"]]);
    }));

  it("lists logs that time may change, by the time at which they are due", () =>
    withStorage((storage) => {
      const timed = (name: string, part: Partial<Settings>) =>
        createCommand(name, { settings: { ...plainSettings, ...part } });
      const retention = { ageMs: null, bytes: null, records: 5 };
      run(begun(storage), [createCommand("plain"), timed("ttl", { ttlS: 9 }), timed("kept", { retention })]);
      run(storage, [timed("gone", { expiresAt: 9_000 }), { kind: "delete", name: "gone" }]);
      run(storage, [{ kind: "close", name: "ttl", producer: null }]);
      const due = (at: number, index: number, until: number, upTo: number = everything) =>
        storage
          .sweeps()
          .due({ at, index, until }, 9, toIndex(upTo))
          .map(({ incarnation }) => incarnation.index);
      expect([due(0, 0, 1e15), due(0, 0, 1e15, 4)]).toEqual([[6], [4, 2]]);
      expect([due(0, 0, 9_000, 4), due(9_000, 3, 9_000, 4), due(9_000, 4, 1e15, 4)]).toEqual([[4], [4], [2]]);
      const changed = storage.sweeps().changed(toIndex(0), everything, everything);
      expect(changed.map(({ incarnation }) => incarnation.name)).toEqual(["kept", "ttl"]);
    }));

  it("a truncation undoes incarnations, tails and producers", () =>
    withStorage((storage) => {
      run(begun(storage), [createCommand("a"), appendTo("a")]);
      const producer = { id: "p", epoch: 0, seq: 0 };
      run(storage, [appendTo("a", { producer }), { kind: "delete", name: "a" }, createCommand("b")]);
      storage.write(persist({ truncateFrom: toIndex(3) }));
      const view = storage.view(everything);
      expect(view.incarnation("a")).toMatchObject({ deleted: false });
      expect(view.incarnation("b")).toBeNull();
      expect(view.tail(toIndex(1)).seq).toBe(1);
      expect(view.lastBatch(toIndex(1), "p")).toBeNull();
    }));
}
