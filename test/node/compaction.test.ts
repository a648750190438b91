import { describe, expect, it } from "vitest";
import { createCommand } from "../../src/core/log/state.ts";
import type { Message } from "../../src/core/raft/messages.ts";
import { type Entry, toIndex } from "../../src/core/raft/types.ts";
import { evaluate } from "../../src/node/reading/queries.ts";
import type { Answer, Request } from "../../src/protocol/transport/requests.ts";
import { between } from "../core/raft/harness/messages.ts";
import { SoloNode } from "../simulation/scripted/solo-node.ts";
import { Leader, options as leaderOptions } from "./leader.ts";
import {
  appendTo,
  begun,
  command,
  everything,
  forkOf,
  madeLog,
  noop,
  persist,
  run,
} from "./storage/fixture.ts";
import { memoryStorage } from "./storage/node-database.ts";

const options = { ...leaderOptions, trailingEntries: 3, obsoleteRowsMax: 2 };

const ask = (kind: "create" | "delete"): Request => ({
  kind: "command",
  command: kind === "create" ? createCommand("a") : { kind, name: "a" },
});
const append: Request = { kind: "command", command: appendTo("a") };

const newFollower = (): SoloNode => new SoloNode({ id: 2, voters: 3, options });

describe("a node compacts its log", () => {
  it("to a few trailing entries, and removes a bounded number of obsolete rows with each input", () => {
    const leader = new Leader({ options });
    const { machine, node } = leader;
    const rows = (): number => machine.storage.rows(toIndex(1), everything, 1_000_000, 1_000).length;
    const input = (run: () => void): void => {
      const before = rows();
      run();
      expect(before - rows()).toBeLessThanOrEqual(options.obsoleteRowsMax);
    };
    const run = (request: Request): void => {
      input(() => node.request(request, 5_000, true, () => {}));
      while (machine.gate.pendingSyncs > 0) input(() => machine.gate.flush());
      const { commitIndex = 0, snapshotIndex = 0 } = node.status() ?? {};
      expect(commitIndex - snapshotIndex).toBeLessThanOrEqual(2 * options.trailingEntries);
    };
    run(ask("create"));
    for (let i = 0; i < 10; i++) run(append);
    run(ask("delete"));
    for (let i = 0; i < 20; i++) run(i % 2 === 0 ? ask("create") : ask("delete"));
    expect(node.status()?.lastIndex).toBe(33);
    expect(rows()).toBeLessThan(12);
    leader.restart();
    expect(leader.node.status()).toMatchObject({ lastIndex: 33, snapshotIndex: 28 });
  });
});

it("a node compacts its log by its bytes too, where its entries are large", () => {
  const leader = new Leader({ options: { trailingBytes: 1_000 } });
  const { node } = leader;
  const large: Request = { kind: "command", command: appendTo("a", { bytes: 500 }) };
  for (const request of [ask("create"), ...Array.from({ length: 12 }, () => large)]) {
    leader.ask(request);
  }
  const { commitIndex = 0, snapshotIndex = 0 } = node.status() ?? {};
  expect(commitIndex).toBe(14);
  expect(commitIndex - snapshotIndex).toBeLessThanOrEqual(4);
});

it.each([
  ["trimmed", { kind: "trim", name: "a", before: 3 }],
  ["deleted", { kind: "delete", name: "a" }],
] as const)("%s records are removed soon, also if nothing is written after that", (_, command) => {
  const leader = new Leader();
  const large: Request = { kind: "command", command: appendTo("a", { bytes: 50_000 }) };
  for (const request of [ask("create"), large, large, large]) leader.ask(request);
  const before = leader.machine.storage.size();
  leader.ask({ kind: "command", command });
  expect(leader.node.measures?.storageObsoleteBytes).toBeGreaterThan(149_000);
  for (let fired = 0; fired < 3; fired += 1) {
    leader.fireAlarm(10_000);
    leader.flush();
  }
  expect(before - leader.machine.storage.size()).toBeGreaterThan(140_000);
  expect(leader.node.measures?.storageObsoleteBytes).toBe(0);
});

it("one committed entry stays, though it is larger than the trailing entries may be", () => {
  const leader = new Leader({ options: { ...options, trailingEntries: 1_000, trailingBytes: 100 } });
  for (const request of [ask("create"), append, append, append]) {
    leader.ask(request);
    leader.ask({ kind: "command", command: appendTo("a", { bytes: 1_000 }) });
    const { commitIndex = 0, snapshotIndex = 0 } = leader.node.status() ?? {};
    expect(commitIndex - snapshotIndex).toBeGreaterThanOrEqual(1);
  }
  expect(leader.node.status()?.snapshotIndex).toBeGreaterThan(0);
});

/** Create "a" and append to it; the log is deleted and made again before the snapshot's end. */
const made = command(1, madeLog("a", 0, 1));
const again = command(5, madeLog("a", 7, 3));

function chunk(prevIndex: number, lastIndex: number, entries: readonly Entry[]): Message {
  return between(1, 2).in(1).chunk({ prevIndex, lastIndex, lastTerm: 1, snapshotIndex: 6, entries });
}

/** A local read of what a node says of "a". */
function describeAt(follower: SoloNode): Answer[] {
  const query = { kind: "describe", name: "a" } as const;
  const request = { kind: "query", query, consistency: "local", minIndex: toIndex(0) } as const;
  return follower.send(request);
}

const next = between(1, 2)
  .in(1)
  .append({ prevIndex: 6, prevTerm: 1, entries: [noop(7)], commitIndex: 7 });

describe("a reader is never shown half of a snapshot", () => {
  it("and waits until all of it is there", () => {
    const follower = newFollower();
    follower.hear(chunk(0, 1, [made]));
    const answers = describeAt(follower);
    follower.hear(chunk(1, 5, [again]));
    expect([answers, follower.node.status()?.commitIndex]).toEqual([[], 5]);
    follower.hear(chunk(5, 6, []));
    expect(answers).toMatchObject([{ index: 6, result: { tail: 7, state: { earliest: 7, createdAt: 3 } } }]);
  });

  it("nor does it lose what a fork reads, when the fork is in the other half", () => {
    const sender = begun(memoryStorage());
    run(sender, [
      createCommand("a"),
      appendTo("a", { count: 2 }),
      forkOf("a", "f"),
      { kind: "delete", name: "a" },
    ]);
    run(sender, [createCommand("z"), appendTo("z"), appendTo("z"), { kind: "fence", name: "f", token: "x" }]);
    const metadata = { index: toIndex(8), term: 1, readableIndex: toIndex(8) };
    sender.write(persist({ snapshot: { metadata, rows: [] } }));
    sender.collectGarbage(100);
    const rows = sender.rows(toIndex(1), toIndex(8), 9_999, 99);
    // The row that made the fork is replaced by the one that fenced it.
    expect(rows.map(({ index }) => index)).toEqual([2, 4, 5, 6, 7, 8]);
    const follower = newFollower();
    const halves = [rows.slice(0, 3), rows.slice(3)] as const;
    const parts = { lastTerm: 1, snapshotIndex: 8 };
    follower.hear(
      between(1, 2)
        .in(1)
        .chunk({ ...parts, prevIndex: 0, lastIndex: 5, entries: halves[0] }),
    );
    follower.hear(
      between(1, 2)
        .in(1)
        .chunk({ ...parts, prevIndex: 5, lastIndex: 8, entries: halves[1] }),
    );
    const whole = { from: { at: "earliest" }, until: null, recordsMax: 9, bytesMax: 999, waitMs: 0 } as const;
    const page = evaluate({ kind: "page", name: "f", ...whole }, follower.machine.storage, toIndex(8));
    expect(page).toMatchObject({ kind: "page", batches: [{ start: 0, count: 2 }], next: 2 });
  });

  it("nor after a restart in the middle", () => {
    const follower = newFollower();
    follower.hear(chunk(0, 1, [made]));
    follower.restart();
    const entries = [2, 3, 4].map((index) => noop(index));
    follower.hear(between(1, 2).in(1).append({ prevIndex: 1, prevTerm: 1, entries, commitIndex: 4 }));
    const answers = describeAt(follower);
    expect([answers, follower.node.status()?.commitIndex]).toEqual([[], 4]);
    follower.hear(chunk(4, 5, [again]), chunk(5, 6, []), next);
    expect(answers).toHaveLength(1);
  });

  it("not even a request that waited for the log to change", () => {
    const follower = newFollower();
    const first = between(1, 2)
      .in(1)
      .append({ entries: [made], commitIndex: 1 });
    follower.hear(first);
    const limits = { recordsMax: 9, bytesMax: 999, waitMs: 4_000 };
    const query = { kind: "page", name: "a", from: { at: "tail" }, until: null, ...limits } as const;
    const request = { kind: "query", query, consistency: "local", minIndex: toIndex(0) } as const;
    const answers = follower.send(request);
    follower.hear(chunk(1, 4, []));
    expect(answers).toEqual([]);
    follower.hear(chunk(4, 6, [again]));
    expect(answers).toMatchObject([{ index: 6, result: { kind: "page", from: 7, tail: 7 } }]);
  });
});

describe("a leader that was deposed", () => {
  it("can't tell what became of its entry, once a snapshot covers it and leaves it out", () => {
    const leader = new Leader({ voters: 3, options });
    const answers = leader.send(ask("create"));
    leader.flush();
    leader.hear(
      between(2, 1).in(2).chunk({ prevIndex: 0, lastIndex: 4, lastTerm: 2, snapshotIndex: 4, entries: [] }),
    );
    expect(answers).toMatchObject([{ kind: "failure", reason: "outcome-unknown" }]);
  });
});
