import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { archival } from "../../../src/core/log/archive.ts";
import { PRODUCER_MEMORY_MS } from "../../../src/core/log/limits.ts";
import { createCommand } from "../../../src/core/log/state.ts";
import { type Command, toSeq } from "../../../src/core/log/types.ts";
import { firstNeeded } from "../../../src/core/log/view.ts";
import { type Index, toIndex } from "../../../src/core/raft/types.ts";
import { isFault } from "../../../src/node/storage/contract.ts";
import { RUN_GAP_MAX, RUN_SPAN } from "../../../src/node/storage/sparse-index.ts";
import { SqliteStorage } from "../../../src/node/storage/sqlite.ts";
import { searchSize } from "../../suite/nightly.ts";
import { appendTo, begun, command, everything, forkOf, lastIndex, persist, run } from "./fixture.ts";
import { NodeDatabase } from "./node-database.ts";
import { compareWithScan, scan } from "./plain-scan.ts";
import { play } from "./random.ts";

const names = ["a", "b", "c"];

/** One write to a log. `id` is a producer or a metadata key. */
interface Write {
  readonly kind: "append" | "produce" | "produce with state" | "new epoch" | "set" | "remove";
  readonly name: string;
  readonly id: string;
}

/** The storage of a node, with the events that a sparse index must survive. */
class Replica {
  database = new NodeDatabase();
  storage = begun(new SqliteStorage(this.database));
  #now = 1_000;
  /** The disk of a peer that has fallen behind. */
  #lagging: NodeDatabase | null = null;

  get snapshotIndex(): Index {
    return this.storage.load()?.snapshot.index ?? toIndex(0);
  }

  run(...commands: readonly Command[]): void {
    this.#now += 1;
    run(this.storage, commands, { now: this.#now });
  }

  /** The writes take turns. */
  write(writes: readonly Write[], rounds: number): void {
    this.run(...writes.map(({ name }) => createCommand(name)));
    for (let round = 0; round < rounds; round += 1)
      for (const write of writes) this.run(this.#commandOf(write));
  }

  #commandOf({ kind, name, id }: Write): Command {
    if (kind === "append") return appendTo(name, { count: 2 });
    if (kind === "set" || kind === "remove") {
      const value = kind === "set" ? Uint8Array.of(1) : null;
      return { kind: "metadata", name, key: id, value, expectedVersion: null };
    }
    const { epoch, seq } = this.#nextTuple(name, id);
    const producer = kind === "new epoch" ? { id, epoch: epoch + 1, seq: 0 } : { id, epoch, seq };
    const writerSeq = kind === "produce with state" ? String(this.#now).padStart(16, "0") : null;
    return appendTo(name, { producer, writerSeq });
  }

  /** A producer starts again at 0 once the log has forgotten it. */
  #nextTuple(name: string, id: string): { epoch: number; seq: number } {
    const log = this.storage.view(everything).incarnation(name);
    const query = `
      SELECT producer_epoch AS epoch, producer_seq + 1 AS seq FROM entries NOT INDEXED
      WHERE log = ? AND producer = ? AND (start >= ? OR timestamp > ?) ORDER BY idx DESC LIMIT 1`;
    const bindings = [log?.id ?? 0, id, log?.state.earliest ?? 0, this.#now - PRODUCER_MEMORY_MS];
    const [next] = this.database.sql.exec<{ epoch: number; seq: number }>(query, ...bindings).toArray();
    return next ?? { epoch: 0, seq: 0 };
  }

  trim(name: string, kept: number): void {
    const [head] = this.storage.heads([name], everything);
    this.run({ kind: "trim", name, before: toSeq(Math.max(0, (head?.tail.seq ?? 0) - kept)) });
  }

  delete(name: string): void {
    this.run({ kind: "delete", name });
  }

  fork(source: string, name: string): void {
    this.run(forkOf(source, name));
  }

  /** Writes a row that has a producer, but no records. */
  close(name: string, id: string): void {
    this.run({ kind: "close", name, producer: { id, ...this.#nextTuple(name, id) } });
  }

  /** Writes rows of no log, so that the next row of each log is this far from the previous one. */
  pad(entries: number): void {
    for (let at = 0; at < entries; at += 1) play(this.storage, { kind: "noop" });
  }

  /** Moves about this many of a log's oldest records to the archive. */
  archive(name: string, records: number): void {
    const view = this.storage.view(everything);
    const log = view.incarnation(name);
    if (log === null || log.deleted) return;
    const first = view.batchAt(log.id, Math.max(log.state.archived, firstNeeded(log.id, view)));
    const last = first && view.batchAt(log.id, Math.min(first.start + records, view.tail(log.id).seq - 3));
    if (first === null || last === null || last.start < first.start) return;
    const { bytes, timestamp } = last;
    const until = toSeq(last.start + last.count);
    const blocks = [{ until, timestamp, length: 9, checksum: 7 }];
    const segment = { slot: 1, term: 1, from: first.start, until, bytes, timestamp, blocks };
    const entry = archival(log.id, segment, view, this.#now);
    if (entry !== null)
      this.storage.write(persist({ append: [command(lastIndex(this.storage) + 1, entry)] }));
  }

  forgetProducers(name: string): void {
    this.trim(name, 0);
    this.#now += 2 * PRODUCER_MEMORY_MS;
  }

  collect(trailing: number, rowsMax: number): void {
    play(this.storage, { kind: "compact", trailing });
    this.storage.collectGarbage(rowsMax);
  }

  rollBack(writes: readonly Write[]): void {
    const fail = (): never => {
      this.write(writes, 3);
      throw new Error("rolled back");
    };
    expect(() => this.storage.transaction(fail)).toThrow("rolled back");
  }

  restart(): void {
    this.storage = new SqliteStorage(this.database);
  }

  /** Becomes a new node that gets the rows in a snapshot. In a split, it gets only some of the logs. */
  moveTo(moved: readonly string[]): void {
    const headers = scan(this.database.sql);
    const logs = headers.filter(({ name }) => name !== null && moved.includes(name)).map(({ log }) => log);
    const indexes = new Set(headers.filter(({ log }) => logs.includes(log)).map(({ idx }) => idx));
    const index = lastIndex(this.storage);
    const rows = this.storage.rows(toIndex(1), index, 1e9, 1e9).filter((row) => indexes.has(row.index));
    this.#lagging = null;
    this.database = new NodeDatabase();
    this.storage = begun(new SqliteStorage(this.database));
    this.storage.write(persist({ snapshot: { metadata: { index, term: 1, readableIndex: index }, rows } }));
  }

  /** Commits all entries, and leaves a peer behind with them. */
  leavePeerBehind(): void {
    this.collect(0, 1);
    this.#lagging = this.database.copy();
  }

  /** Becomes that peer, which gets a snapshot in chunks, on top of the rows that it has. */
  catchUp(rowsPerChunk: number): void {
    if (this.#lagging === null) return;
    this.collect(0, 1e6);
    const peer = new SqliteStorage(this.#lagging);
    const readableIndex = lastIndex(this.storage);
    while (lastIndex(peer) < readableIndex) {
      const left = this.storage.rows(toIndex(lastIndex(peer) + 1), readableIndex, 1e9, 1e9);
      const rows = left.slice(0, rowsPerChunk);
      const index = (left.length > rowsPerChunk && rows.at(-1)?.index) || readableIndex;
      peer.write(persist({ snapshot: { metadata: { index, term: 1, readableIndex }, rows } }));
    }
    this.database = this.#lagging;
    this.storage = peer;
    this.#lagging = null;
  }

  truncate(entries: number): void {
    play(this.storage, { kind: "truncate", entries });
  }

  compare(): void {
    const last = lastIndex(this.storage);
    for (const upTo of [last, toIndex(Math.ceil((this.snapshotIndex + last) / 2))])
      compareWithScan(this.storage, this.database.sql, upTo);
  }
}

/** A call of a method with arbitrary arguments. A failure prints its name and its arguments. */
function call<A extends unknown[]>(
  weight: number,
  method: (this: Replica, ...args: A) => void,
  ...args: NoInfer<{ [At in keyof A]: fc.Arbitrary<A[At]> }>
) {
  const arbitrary = fc.tuple<A>(...args).map((values) => ({
    applyTo: (replica: Replica) => method.apply(replica, values),
    toString: () => `${method.name}(${fc.stringify(values)})`,
  }));
  return { weight, arbitrary };
}

const anyName = fc.constantFrom("a", "a", ...names);
const anyWrites = fc.array(
  fc.record<Write>({
    kind: fc.constantFrom("append", "produce", "produce", "produce with state", "new epoch", "set", "remove"),
    name: anyName,
    id: fc.constantFrom("p", "q"),
  }),
  { minLength: 1, maxLength: 4 },
);
const events = Replica.prototype;
const anyEvent = fc.oneof(
  call(8, events.write, anyWrites, fc.constantFrom(1, 2, 5, 12, 30)),
  call(2, events.trim, anyName, fc.nat(20)),
  call(2, events.forgetProducers, anyName),
  call(4, events.collect, fc.nat(20), fc.constantFrom(1, 7, 40, 1_000)),
  call(2, events.truncate, fc.nat(40)),
  call(1, events.rollBack, anyWrites),
  call(1, events.restart),
  call(1, events.moveTo, fc.constantFrom(names, ["a"], ["a", "c"])),
  call(1, events.delete, anyName),
  call(1, events.fork, anyName, fc.constantFrom("b", "c")),
  call(1, events.close, anyName, fc.constantFrom("p", "q")),
  call(2, events.pad, fc.constantFrom(RUN_GAP_MAX - 1, RUN_GAP_MAX, RUN_GAP_MAX + 1, RUN_SPAN - 1)),
  call(2, events.archive, anyName, fc.nat(40)),
  call(2, events.leavePeerBehind),
  call(2, events.catchUp, fc.constantFrom(5, 1_000)),
);

it("every lookup equals a plain scan, through truncations, trims, garbage collection, snapshots and splits", () => {
  const property = fc.property(fc.array(anyEvent, { minLength: 15, maxLength: 30 }), (history) => {
    const replica = new Replica();
    for (const event of history) {
      event.applyTo(replica);
      replica.compare();
    }
    // Garbage collection finds its rows through the same indexes, so a row that they miss would stay.
    for (const name of names) replica.delete(name);
    replica.collect(0, 1e6);
    expect(scan(replica.database.sql).filter(({ kind }) => kind !== "delete")).toEqual([]);
  });
  fc.assert(property, { numRuns: searchSize({ usual: 8, nightly: 40 }) });
}, 300_000);

const produce: Write = { kind: "produce", name: "a", id: "p" };

it("finds each batch of a producer that started again while its old rows are still there", () => {
  const replica = new Replica();
  replica.write([produce, { kind: "append", name: "b", id: "" }], RUN_SPAN);
  replica.forgetProducers("a");
  replica.write([produce], 2 * RUN_SPAN);
  expect(scan(replica.database.sql).filter(({ producer_seq }) => producer_seq === 40)).toHaveLength(2);
  replica.compare();
});

it("forms no runs if a log's rows are far apart", () => {
  const replica = new Replica();
  const logs = Array.from({ length: RUN_GAP_MAX + 1 }, (_, at) => ({ ...produce, name: `log-${at}` }));
  replica.write(logs, 3);
  const batches = scan(replica.database.sql).filter(({ count }) => count > 0);
  expect(new Set(batches.flatMap((row) => [row.run, row.producer_run]))).toEqual(new Set([0]));
});

describe("a wrong value in a row that has no index entry", () => {
  const log = toIndex(1);
  const page = { log, from: toSeq(0), until: toSeq(6), recordsMax: 9, bytesMax: 9_000, upTo: everything };
  const reads = [0, 1, 2, 3, 4, 5].flatMap((seq): ((storage: SqliteStorage) => unknown)[] => [
    (storage) => storage.batchEntries({ ...page, from: toSeq(seq) }),
    (storage) => storage.batchEntries({ ...page, recordsMax: seq + 1 }),
    (storage) => storage.view(everything).batchAt(log, seq),
    (storage) => storage.view(everything).batch(log, "p", 0, seq),
  ]);
  reads.push(
    (storage) => storage.view(everything).tail(log),
    (storage) => storage.view(everything).lastBatch(log, "p"),
    (storage) => storage.view(everything).metadata(log, "p"),
  );
  const replica = new Replica();
  replica.write([{ ...produce, kind: "set" }, produce], 6);
  const unindexed = scan(replica.database.sql).filter((row) => (row.run ?? 0) < 0);

  function expectNoWrongResult(storage: SqliteStorage): void {
    for (const read of reads) {
      try {
        expect(read(storage)).toEqual(read(replica.storage));
      } catch (error) {
        if (!isFault(error, "damaged")) throw error;
      }
    }
  }

  const columns = ["log", "start", "count", "previous", "run", "key", "removes"];
  it.each([...columns, "producer", "producer_run", "producer_seq"])("misleads no read: %s", (column) => {
    expect(unindexed).toHaveLength(8);
    for (const { idx } of unindexed) {
      for (const change of [-2, -1, 1, 32]) {
        const database = replica.database.copy();
        database.sql.exec(
          `UPDATE entries SET ${column} = coalesce(${column}, 0) + ? WHERE idx = ?`,
          change,
          idx,
        );
        expectNoWrongResult(new SqliteStorage(database));
      }
    }
  });
});
