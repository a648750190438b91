import fc from "fast-check";
import { expect, test, vi } from "vitest";
import { defaultStoreOptions } from "../../../../src/base/store-options.ts";
import { createCommand } from "../../../../src/log/state.ts";
import { keyRanges } from "../../../../src/log/state-machine/schema.ts";
import { BufferedStore } from "../../../../src/node/database/buffered-store.ts";
import { NodeTables } from "../../../../src/node/database/node-tables.ts";
import { createEntry } from "../../../../src/raft/messages.ts";
import { type Entry, toIndex } from "../../../../src/raft/types.ts";
import { AFTER_KEYS } from "../../../../src/store/map/keys.ts";
import { StoreMemory } from "../../../../src/store/memory.ts";
import { ScriptedCluster } from "../../../simulation/scripted/cluster.ts";
import { appendTo, begun, command, madeLog, persist } from "../../../support/node/database/fixture.ts";
import { NodeDatabase } from "../../../support/node/database/node-database.ts";

const open = (): BufferedStore =>
  new BufferedStore(begun(new NodeTables(new NodeDatabase(), new StoreMemory(), defaultStoreOptions)));

const ENTRY_BYTES = 10;

/** A step drops some entries, and adds some. If it drops none, the new ones stay queued. */
const anyStep = fc.record({ drop: fc.constantFrom(0, 0, 1, 3), count: fc.integer({ min: 1, max: 4 }) });

test("Raft reads one log, whatever is queued, written or truncated", () => {
  fc.assert(
    fc.property(fc.array(anyStep, { maxLength: 10 }), fc.integer({ min: 1, max: 9 }), (steps, countMax) => {
      const storage = open();
      const log: Entry[] = [];
      for (const [at, { drop, count }] of steps.entries()) {
        const from = Math.max(0, log.length - drop) + 1;
        const append = Array.from({ length: count }, (_, i) =>
          createEntry(toIndex(from + i), at + 1, "noop", new Uint8Array(ENTRY_BYTES)),
        );
        if (from > log.length) storage.append(persist({ append }));
        else storage.write(persist({ truncateFrom: toIndex(from), append }));
        log.splice(from - 1, Infinity, ...append);
      }
      for (const { index, term } of log) {
        const read = storage.entries(index, toIndex(log.length), countMax * ENTRY_BYTES);
        expect(read).toEqual(log.slice(index - 1).slice(0, countMax));
        expect(storage.term(index)).toBe(term);
      }
      expect([storage.term(toIndex(0)), storage.term(toIndex(log.length + 1))]).toEqual([0, null]);
    }),
    { numRuns: 20 },
  );
});

test("the latest view has a queued entry, and loses a truncated one", () => {
  const storage = open();
  const names = () => [storage.committed, storage.latest].map((view) => view.incarnationOf(toIndex(1))?.name);
  storage.append(persist({ append: [command(1, madeLog("a", 0, 1))] }));
  expect(names()).toEqual([undefined, "a"]);
  storage.write(persist({ truncateFrom: toIndex(1), append: [command(1, madeLog("b", 0, 1), 2)] }));
  expect(names()).toEqual([undefined, "b"]);
  storage.commit(toIndex(1));
  expect(names()).toEqual(["b", "b"]);
});

test("the latest view has the same bytes for queued batches as the map has after their commit", () => {
  const storage = open();
  const append = [1, 2, 3].map((index) => {
    const batch = { count: 1, records: new Uint8Array(100).fill(index) };
    return command(index, { ...madeLog(`log-${index}`, 0, index), batch });
  });
  storage.append(persist({ append }));
  const scanned = [...storage.latest.map.scan("", AFTER_KEYS)];
  const lookedUp = scanned.map(([key]) => [key, storage.latest.map.get(key)]);
  storage.flush();
  storage.commit(toIndex(3));
  const committed = [...storage.committed.map.scan("", AFTER_KEYS)];
  expect(scanned).toEqual(committed);
  expect(lookedUp).toEqual(committed);
});

test("the latest view decodes a log once, until an entry changes it", () => {
  const storage = open();
  expect(storage.latest.incarnation("a")).toBeNull();
  storage.append(persist({ append: [command(1, madeLog("a", 0, 1))] }));
  expect(storage.latest.incarnation("a")).toMatchObject({ id: 1 });
  expect(storage.latest.incarnation("a")).toBe(storage.latest.incarnationOf(toIndex(1)));
  const derived = [{ kind: "delete-range", ...keyRanges.logs } as const];
  storage.append(persist({ append: [command(2, { ...madeLog("b", 0, 1), derived })] }));
  expect(storage.latest.incarnationOf(toIndex(1))).toBeNull();
});

test("a leader sends and applies large entries without reading them back", () => {
  const cluster = new ScriptedCluster({ manual: true, options: { uncommittedBytesMax: 16_777_216 } });
  cluster.elect(1);
  cluster.ask(1, { kind: "command", command: createCommand("a") });
  const exec = vi.spyOn(cluster.machine(1).database.sql, "exec");
  const count = (text: string) => exec.mock.calls.filter(([query]) => query.startsWith(text)).length;
  const append = () => cluster.send(1, { kind: "command", command: appendTo("a", { bytes: 1_048_576 }) });
  const answers = [append(), append()];
  cluster.deliver();
  expect(answers.flat()).toMatchObject([{ outcome: { start: 0 } }, { outcome: { start: 1 } }]);
  expect(count("SELECT data FROM wal ")).toBe(0);

  const { storage } = cluster.machine(1).disk;
  storage.evictCache();
  storage.store.logReader.entries(storage.store.log.lastIndex, storage.store.log.lastIndex, 1);
  expect(count("SELECT data FROM wal ")).toBe(1);
});

test("a read waits for an entry that is committed, but not applied yet", () => {
  const cluster = new ScriptedCluster();
  cluster.elect(1);
  cluster.ask(1, { kind: "command", command: createCommand("a") });
  const commit = vi.spyOn(cluster.machine(1).storage.store, "commit").mockReturnValue();
  cluster.ask(1, { kind: "command", command: createCommand("b") });
  const query = { kind: "describe", name: "b" } as const;
  const answers = cluster.send(1, {
    kind: "query",
    query,
    consistency: "linearizable",
    minIndex: toIndex(0),
  });
  cluster.pass(100);
  expect(answers).toEqual([]);
  commit.mockRestore();
  cluster.pass(100);
  expect(answers).toMatchObject([{ kind: "result", index: 3 }]);
});
