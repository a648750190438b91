import { describe, expect, it, vi } from "vitest";
import { type LogId, toSeq } from "../../src/core/log/types.ts";
import type { Message } from "../../src/core/raft/messages.ts";
import { type Entry, type Index, toIndex } from "../../src/core/raft/types.ts";
import { FanOut } from "../../src/node/reading/fan-out.ts";
import { SqliteView } from "../../src/node/storage/sqlite-view.ts";
import type { PageResult } from "../../src/protocol/transport/requests.ts";
import { between } from "../core/raft/harness/messages.ts";
import { SoloNode } from "../simulation/scripted/solo-node.ts";
import { Listener } from "./follower.ts";
import { appendTo, command, configuration, madeLog, noop } from "./storage/fixture.ts";

const fanOutOptions = {
  pageRecords: 10,
  pageBytes: 1_000,
  roundBytes: 10_000,
  sendsPerSecond: 1_000,
  stallMs: 1_000,
};
const log: LogId = toIndex(1);

const made = command(1, madeLog("a", 0, 1));

/** A follower, and live readers of logs at it. */
class Follower extends SoloNode {
  fanOut = this.#newFanOut();

  constructor() {
    super({ id: 2, voters: 3 });
  }

  #newFanOut(): FanOut {
    return new FanOut(() => this.node.replica, this.machine, fanOutOptions);
  }

  override restart(): void {
    super.restart();
    this.fanOut = this.#newFanOut();
  }

  override hear(message: Message): void {
    super.hear(message);
    this.fanOut.settled();
    this.pass(100);
  }

  listen(next = 0): Listener {
    const listener = new Listener(log, { next: toSeq(next) });
    this.fanOut.join(listener);
    this.fanOut.settled();
    return listener;
  }

  get readableIndex(): Index | null {
    return this.node.replica?.readableIndex ?? null;
  }
}

const from = between(1, 2).in(1);

function appended(index: number, start: number, length = 1, to = log): Entry {
  const { count, records } = appendTo("a", { count: length });
  const entry = { kind: "append", timestamp: 1, start: toSeq(start), bytes: 0, count, records } as const;
  return command(index, { ...entry, log: to, producer: null });
}

function chunk(prevIndex: number, lastIndex: number, entries: readonly Entry[]): Message {
  return from.chunk({ prevIndex, lastIndex, lastTerm: 1, snapshotIndex: 6, entries });
}

describe("a node shows what is committed, and all of it", () => {
  it("never what is not committed", () => {
    const follower = new Follower();
    const listener = follower.listen();
    follower.hear(from.append({ entries: [made, appended(2, 0)], commitIndex: 1 }));
    expect([listener.seqs, follower.readableIndex]).toEqual([[], 1]);
    follower.hear(from.append({ prevIndex: 2, prevTerm: 1, entries: [], commitIndex: 2 }));
    expect(listener.seqs).toEqual([0]);
  });

  it("from one lookup of a log for all reads between two commits", () => {
    const follower = new Follower();
    follower.hear(from.append({ entries: [made, appended(2, 0), appended(3, 1)], commitIndex: 2 }));
    using incarnations = vi.spyOn(SqliteView.prototype, "incarnation");
    using tails = vi.spyOn(SqliteView.prototype, "tail");
    const read = () =>
      follower.node.replica?.result({ kind: "describe", name: "a" }, follower.readableIndex ?? toIndex(0));
    expect([read(), read(), read()]).toMatchObject([{ tail: 1 }, { tail: 1 }, { tail: 1 }]);
    expect(incarnations.mock.calls.filter(([name]) => name === "a")).toHaveLength(1);
    expect(tails).toHaveBeenCalledOnce();
    follower.hear(from.append({ prevIndex: 3, prevTerm: 1, entries: [], commitIndex: 3 }));
    expect(read()).toMatchObject({ tail: 2 });
  });

  it("from one read of a batch for all pages within it", () => {
    const follower = new Follower();
    const other = command(4, madeLog("b", 0, 1));
    const ofOther = appended(5, 0, 3, toIndex(4));
    const entries = [made, appended(2, 0, 3), appended(3, 3, 2), other, ofOther];
    follower.hear(from.append({ entries, commitIndex: 5 }));
    using reads = vi.spyOn(follower.machine.storage, "batchEntries");
    const read = (name: string, seq: number, recordsMax: number) => {
      const query = { name, from: { at: "seq", seq }, until: null, recordsMax, bytesMax: 1_000 } as const;
      const page = follower.node.replica?.page(query, toIndex(5)) as PageResult;
      return { starts: page.batches.map(({ start }) => start), reads: reads.mock.calls.length };
    };
    expect(read("a", 0, 1)).toEqual({ starts: [0], reads: 1 });
    expect(read("a", 1, 2)).toEqual({ starts: [0], reads: 1 });
    expect(read("a", 2, 2)).toEqual({ starts: [0, 3], reads: 2 });
    expect(read("a", 4, 9)).toEqual({ starts: [3], reads: 2 });
    expect(read("a", 2, 1)).toEqual({ starts: [0], reads: 3 });
    expect(read("b", 2, 1)).toEqual({ starts: [0], reads: 4 });
  });

  it("nothing after a restart, until it hears what is committed", () => {
    const follower = new Follower();
    follower.hear(from.append({ entries: [made, appended(2, 0)], commitIndex: 2 }));
    follower.restart();
    const listener = follower.listen();
    expect([listener.seqs, listener.ended, follower.readableIndex]).toEqual([[], null, null]);
    follower.hear(from.append({ prevIndex: 2, prevTerm: 1, entries: [], commitIndex: 2 }));
    expect(listener.seqs).toEqual([0]);
  });

  it("nothing of half a snapshot, and then what that brought in", () => {
    const follower = new Follower();
    follower.hear(from.append({ entries: [made, appended(2, 0)], commitIndex: 2 }));
    const listener = follower.listen();
    follower.hear(chunk(2, 4, [appended(3, 1), appended(4, 2)]));
    expect([listener.seqs, follower.readableIndex]).toEqual([[0], null]);
    follower.hear(chunk(4, 6, [appended(5, 3)]));
    const next = from.append({ prevIndex: 6, prevTerm: 1, entries: [noop(7)], commitIndex: 7 });
    follower.hear(next);
    expect([listener.seqs, follower.readableIndex]).toEqual([[0, 1, 2, 3], 7]);
  });
});

describe("a node that was removed", () => {
  it("says so, once the change is in its log", () => {
    const follower = new Follower();
    follower.hear(from.append({ entries: [made], commitIndex: 1 }));
    expect(follower.node.replica?.isRemoved).toBe(false);
    follower.hear(
      from.append({ prevIndex: 1, prevTerm: 1, entries: [configuration(2, [1, 3])], commitIndex: 1 }),
    );
    expect(follower.node.replica?.isRemoved).toBe(true);
  });
});
