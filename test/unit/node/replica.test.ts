import { describe, expect, it } from "vitest";
import { createCommand } from "../../../src/log/state.ts";
import { type LogId, toSeq } from "../../../src/log/types.ts";
import { FanOut } from "../../../src/node/reading/fan-out.ts";
import { type Message, snapshotChecksum } from "../../../src/raft/messages.ts";
import { type Entry, type Index, toIndex } from "../../../src/raft/types.ts";
import { scanChunk } from "../../../src/store/chunks.ts";
import { SoloNode } from "../../simulation/scripted/solo-node.ts";
import { Machine, run } from "../../support/log/state-machine/machine.ts";
import { appendTo, command, configuration, madeLog } from "../../support/node/database/fixture.ts";
import { between } from "../../support/raft/messages.ts";
import { Listener } from "./follower.ts";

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

function appended(index: number, start: number): Entry {
  const { count, records } = appendTo("a");
  const entry = { kind: "append", timestamp: 1, start: toSeq(start), bytes: 0, count, records } as const;
  return command(index, { ...entry, log, producer: null });
}

/** The two chunks of a snapshot of a log with four records, as of entry 5. */
function snapshotAfter(index: number): readonly Message[] {
  const machine = new Machine();
  run(machine, [createCommand("a"), ...Array(4).fill(appendTo("a"))]);
  const source = { map: machine.map, appliedIndex: machine.lastIndex };
  const first = scanChunk(source, "", 100);
  const base = { index: toIndex(index), term: 1, configuration: null };
  const header = {
    type: "InstallSnapshot",
    from: 1,
    to: 2,
    term: 1,
    configurationIndex: toIndex(0),
  } as const;
  return [first, scanChunk(source, first.next ?? "", Infinity)].map((chunk) => ({
    ...header,
    base,
    chunk,
    checksum: snapshotChecksum(base, chunk),
  }));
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
    for (const chunk of snapshotAfter(4)) {
      follower.hear(chunk);
      expect([listener.seqs, follower.readableIndex]).toEqual([[0], null]);
    }
    follower.hear(from.append({ prevIndex: 4, prevTerm: 1, entries: [appended(5, 3)], commitIndex: 5 }));
    expect([listener.seqs, follower.readableIndex]).toEqual([[0, 1, 2, 3], 5]);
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
