import fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { NodeTables } from "../../../../src/node/database/node-tables.ts";
import { toIndex } from "../../../../src/raft/types.ts";
import {
  begun,
  identity,
  lastIndex,
  noop,
  persist,
  storageOn,
} from "../../../support/node/database/fixture.ts";
import { storedEntries } from "../../../support/node/database/stored.ts";
import { UnsyncedDatabase } from "../../../support/node/database/unsynced-database.ts";

interface Unsynced {
  readonly storage: NodeTables;
  readonly database: UnsyncedDatabase;
}

/** A node with nothing pending. */
function durable(): Unsynced {
  const database = new UnsyncedDatabase();
  const storage = begun(storageOn(database), 5);
  database.markDurable(database.written);
  return { storage, database };
}

/** The node after a restart, from a crash that keeps the units up to `keep`. */
function crashed({ database }: Unsynced, keep = 0): NodeTables {
  database.crash(keep);
  return storageOn(database);
}

describe("the unsynced half", () => {
  it("each single write, and each transaction that wrote, is one unit", () => {
    const database = new UnsyncedDatabase();
    const storage = storageOn(database);
    storage.prepare(identity);
    storage.start();
    expect(database.written).toBe(2);
    storage.transaction(() => {
      storage.write(persist({ append: [noop(1)] }));
      storage.write(persist({ append: [noop(2)] }));
    });
    expect(database.written).toBe(3);
    storage.transaction(() => storage.store.log.term(toIndex(1)));
    expect(database.written).toBe(3);
  });

  it("a crash loses only writes that are not durable", () => {
    const node = durable();
    const { storage, database } = node;
    storage.write(persist({ append: [noop(1), noop(2)] }));
    database.markDurable(database.written);
    storage.write(
      persist({ hardState: { currentTerm: 6, votedFor: 1 }, truncateFrom: toIndex(2), append: [noop(2, 6)] }),
    );
    const restarted = crashed(node);
    expect(storedEntries(database)).toEqual([noop(1), noop(2)]);
    expect(restarted.load()?.hardState).toEqual({ currentTerm: 5, votedFor: null });
  });

  it("a crash of a node that was just prepared leaves no trace of it", () => {
    const database = new UnsyncedDatabase();
    const storage = storageOn(database);
    storage.prepare(identity);
    storage.start();
    const restarted = crashed({ database, storage });
    expect(restarted.load()).toBeNull();
    expect(begun(restarted, 3).load()).toMatchObject({ phase: "started", hardState: { currentTerm: 3 } });
  });

  it("a crash may keep some of these writes, in order", () => {
    const node = durable();
    const { storage, database } = node;
    for (const index of [1, 2, 3]) storage.write(persist({ append: [noop(index)] }));
    expect(lastIndex(crashed(node, database.written - 1))).toBe(2);
    expect(lastIndex(crashed(node))).toBe(2);
  });

  it("numbers of lost units are not reused, so a late completion of one has no effect", () => {
    const node = durable();
    node.storage.write(persist({ append: [noop(1)] }));
    const lost = node.database.written;
    crashed(node).write(persist({ append: [noop(1)] }));
    expect(node.database.written).toBe(lost + 1);
    node.database.markDurable(lost);
    expect(lastIndex(crashed(node))).toBe(0);
  });

  it("keeps nothing of a write that fails halfway", () => {
    const { storage, database } = durable();
    const before = database.written;
    const fails = (): void =>
      storage.transaction(() => {
        storage.write(persist({ append: [noop(1)] }));
        throw new Error("half-way");
      });
    expect(fails).toThrow("half-way");
    expect([lastIndex(storageOn(database)), database.written]).toEqual([0, before]);
  });
});

/** Each step enters a term, removes this many entries if there are any, and appends two. */
const anySteps = fc.array(fc.nat(3));

function play(storage: NodeTables, removed: number): void {
  const from = toIndex(Math.max(1, lastIndex(storage) + 1 - removed));
  const term = storage.store.stored.hardState.currentTerm + 1;
  const append = [noop(from, term), noop(from + 1, term)];
  storage.write(persist({ hardState: { currentTerm: term, votedFor: null }, truncateFrom: from, append }));
}

const dump = ({ storage, database }: Unsynced) => [storage.load(), storedEntries(database)];

/** A node after `steps`, and the number of the last unit of each step. */
function played(steps: readonly number[]): Unsynced & { readonly ends: number[] } {
  const node = durable();
  const ends = steps.map((step) => {
    play(node.storage, step);
    return node.database.written;
  });
  return { ...node, ends };
}

describe("any writes", () => {
  it("a crash leaves the durable writes, and no trace of the lost ones", () => {
    fc.assert(
      fc.property(anySteps, fc.nat(), fc.nat(), (steps, durableSeed, keptSeed) => {
        const kept = keptSeed % (steps.length + 1);
        const safe = durableSeed % (kept + 1);
        const node = played(steps);
        node.database.markDurable(node.ends[safe - 1] ?? 0);
        const keep = (durableSeed + keptSeed) % 2 === 0 ? kept : safe;
        const restarted = crashed(node, node.ends[keep - 1]);
        expect(dump({ ...node, storage: restarted })).toEqual(dump(played(steps.slice(0, keep))));
      }),
    );
  });
});

describe("the sleep state of a leader that sleeps without a peer", () => {
  it("is read back with its round and the absent peers", () => {
    const { storage, database } = durable();
    const sleep = { term: 1, leader: 1, index: lastIndex(storage), round: 7, absent: [3, 5] };
    storage.write(persist({ sleep }));
    expect(storageOn(database).load()?.sleepState).toEqual(sleep);
  });
});
