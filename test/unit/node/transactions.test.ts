import { assert, expect, test, vi } from "vitest";
import { decide } from "../../../src/log/decide.ts";
import { continuesTransaction } from "../../../src/log/entry-codec.ts";
import { createCommand } from "../../../src/log/state.ts";
import type { Command } from "../../../src/log/types.ts";
import type { NodeDeps } from "../../../src/node/host.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { SoloNode } from "../../simulation/scripted/solo-node.ts";
import { appendTo, lastIndex } from "../../support/node/database/fixture.ts";

/** A leader whose Raft log holds its no-op and the creation of the log "a". One entry fills its cap. */
function leading(): { solo: SoloNode; deps: NodeDeps } {
  const solo = new SoloNode({ options: { uncommittedBytesMax: 1, sleepAfterMs: 0 } });
  solo.fireAlarm(2 * solo.cluster.options.electionTimeoutMs);
  solo.flush();
  const { deps } = solo.node;
  assert(deps !== null);
  deps.enter(() => propose(deps, createCommand("a")));
  solo.flush();
  return { solo, deps };
}

function propose(deps: NodeDeps, command: Command, continues = false): void {
  const decision = decide(command, deps.storage.latest, deps.host.now());
  assert(decision.kind === "propose");
  const result = deps.propose({ by: "layer", name: command.name, entry: decision.entry, continues });
  expect(result).toHaveProperty("index");
}

const value = new Uint8Array(1);
const setKey: Command = { kind: "metadata", name: "a", key: "k", value, expectedVersion: null };

test("a transaction sees its own entries, may exceed the uncommitted cap, and is one write", () => {
  const { solo, deps } = leading();
  deps.enter(() => {
    const hasRun = deps.transaction(() => {
      propose(deps, createCommand("b"), true);
      propose(deps, appendTo("b"), true);
      propose(deps, setKey);
    });
    expect(hasRun).toBe(true);
    expect(deps.transaction(() => expect.unreachable())).toBe(false);
  });
  expect(solo.machine.disk.unsyncedUnits).toBe(1);
  solo.flush();
  expect(deps.raft.state.commitIndex).toBe(5);
  expect(deps.storage.entries(toIndex(3), toIndex(5), 10_000).map(continuesTransaction)).toEqual([
    true,
    true,
    false,
  ]);
});

test("a transaction may be empty, or have one entry", () => {
  const { deps } = leading();
  deps.enter(() => {
    deps.transaction(() => {});
    deps.transaction(() => propose(deps, setKey));
  });
  expect(lastIndex(deps.host.storage)).toBe(3);
});

test.each<[string, string, (deps: NodeDeps) => void]>([
  ["throws", "a bug", () => assert.fail("a bug")],
  ["ends with a marked entry", "has no last entry", () => {}],
  ["opens another", "don't nest", (deps) => deps.transaction(() => {})],
  [
    "goes on after its last entry",
    "does not continue",
    (deps) => {
      propose(deps, setKey);
      propose(deps, setKey);
    },
  ],
  [
    "is interrupted by another entry",
    "does not continue",
    (deps) => {
      deps.raft.appendNoop();
      deps.write();
      propose(deps, setKey);
    },
  ],
])("a transaction that %s stops the node, and leaves no row", (_, message, misbehave) => {
  const { deps } = leading();
  const body = (): void => {
    propose(deps, setKey, true);
    propose(deps, setKey, true);
    misbehave(deps);
  };
  expect(() => deps.enter(() => deps.transaction(body))).toThrow(message);
  expect(lastIndex(deps.host.storage)).toBe(2);
});

test("a marked entry outside a transaction stops the node", () => {
  const { deps } = leading();
  expect(() => deps.enter(() => propose(deps, setKey, true))).toThrow("outside a transaction");
});

test("after a metadata entry, the leader knows the log's tail without reading it", () => {
  const { solo, deps } = leading();
  deps.enter(() => propose(deps, appendTo("a")));
  solo.flush();
  solo.pass(5);
  deps.enter(() => propose(deps, setKey));
  const log = toIndex(2);
  solo.machine.disk.storage.evictCache();
  const reads = vi.spyOn(solo.machine.database.sql, "exec");
  expect(deps.storage.latest.tail(log)).toMatchObject({
    seq: 1,
    timestamp: deps.storage.latest.metadata(log, "k")?.timestamp,
  });
  expect(reads).not.toHaveBeenCalled();
});
