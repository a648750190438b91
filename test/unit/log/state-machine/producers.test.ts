// The logs of a simulation are too short to have several zones, so the shadow can't show these.

import { expect, it, vi } from "vitest";
import { encodeChanges } from "../../../../src/backup/changes.ts";
import { ENTRY_BYTES_MAX, PRODUCER_ID_LENGTH_MAX, PRODUCER_MEMORY_MS } from "../../../../src/log/limits.ts";
import { allSlots } from "../../../../src/log/slot.ts";
import { createCommand, defaultSettings } from "../../../../src/log/state.ts";
import { CleanupStep } from "../../../../src/log/state-machine/cleanup.ts";
import { schema } from "../../../../src/log/state-machine/schema.ts";
import { descendingNumber } from "../../../../src/log/state-machine/typed-keys.ts";
import { toSeq } from "../../../../src/log/types.ts";
import { defaultForgetting } from "../../../../src/protocol/platform/node-options.ts";
import { toIndex } from "../../../../src/raft/types.ts";
import { Machine } from "../../../support/log/state-machine/machine.ts";
import { appendTo, deletedLog, madeLog } from "../../../support/node/database/fixture.ts";

const log = toIndex(1);
const ROUNDS = 30;

/** A zone has about ten of these. */
const batchOf = (id: string, seq: number) => appendTo("a", { count: 100, producer: { id, epoch: 0, seq } });

/** Two producers take turns. The id of one is a prefix of the other's. */
function filled(): Machine {
  const machine = new Machine();
  machine.propose(madeLog("a", 0, machine.now));
  for (let seq = 0; seq < ROUNDS; seq += 1) for (const id of ["p", "p q"]) machine.run(batchOf(id, seq));
  return machine;
}

function trimmed(): Machine {
  const machine = filled();
  machine.run({ kind: "trim", name: "a", before: toSeq(200 * ROUNDS) });
  return machine;
}

const producerKeys = ({ map }: Machine) => [...schema.producers(log).ids(map)];

it("the retry of any batch gets its first answer, and reads one zone at most", () => {
  const machine = filled();
  const get = vi.spyOn(machine.map, "get");
  for (let seq = 0; seq < ROUNDS; seq += 1) {
    get.mockClear();
    expect(machine.run(batchOf("p", seq))).toMatchObject({ duplicate: true, start: 200 * seq });
    expect(get.mock.calls.length).toBeLessThan(20);
  }
  expect(producerKeys(machine)).toHaveLength(12);
});

it("the retry of a very old batch does not read all later zones", () => {
  const machine = filled();
  for (let seq = ROUNDS; seq < 1_000; seq += 1) machine.run(batchOf("p", seq));
  const decoded = vi.spyOn(descendingNumber, "read");
  expect(machine.run(batchOf("p", 0))).toMatchObject({ duplicate: true, start: 0 });
  expect(decoded.mock.calls.length).toBeLessThan(10);
  decoded.mockRestore();
});

it("a trimmed log keeps only the last batch of each producer", () => {
  const machine = trimmed();
  machine.cleanUp(100);
  expect(producerKeys(machine).map(([id]) => id)).toEqual(["p", "p q"]);
  expect(machine.run(batchOf("p", ROUNDS - 1))).toMatchObject({ duplicate: true });
  expect(machine.run(batchOf("p", 3))).toMatchObject({ refusal: { reason: "batch-trimmed" } });
});

it("the cleanup keeps the keys of batches that are still stored", () => {
  const machine = filled();
  machine.run({ kind: "trim", name: "a", before: toSeq(200) });
  machine.now += 2 * PRODUCER_MEMORY_MS;
  machine.cleanUp(100);
  expect(machine.run(batchOf("p", 1))).toMatchObject({ duplicate: true, start: 200 });
});

it("a forgotten producer loses all its keys in one step", () => {
  const machine = trimmed();
  machine.now += 2 * PRODUCER_MEMORY_MS;
  machine.cleanUp(1, () => expect(machine.view.lastBatch(log, "p")).toBeNull());
  expect(producerKeys(machine)).toEqual([]);
});

it("a producer that was forgotten starts over, although its old keys are still there", () => {
  const machine = trimmed();
  machine.now += 2 * PRODUCER_MEMORY_MS;
  const first = Array.from({ length: ROUNDS }, (_, seq) => machine.run(batchOf("p", seq)));
  expect(first).toMatchObject(first.map((_, seq) => ({ start: 200 * ROUNDS + 100 * seq })));
  for (const [seq, outcome] of first.entries())
    expect(machine.run(batchOf("p", seq))).toEqual({ ...outcome, duplicate: true, producerSeq: ROUNDS - 1 });
});

it("a clock that is ahead frees no producer that its log's time still remembers", () => {
  const machine = new Machine();
  machine.run(createCommand("a", { settings: { ...defaultSettings, ttlS: PRODUCER_MEMORY_MS } }));
  machine.run(batchOf("p", 0));
  machine.run({ kind: "trim", name: "a", before: 100 });
  machine.now += 2 * PRODUCER_MEMORY_MS;
  machine.cleanUp(100);
  machine.now -= 2 * PRODUCER_MEMORY_MS;
  expect(machine.run(batchOf("p", 0))).toMatchObject({ duplicate: true });
});

it("the cleanup frees the due keys of a log once it is deleted", () => {
  const machine = new Machine();
  const dueKeys = () => [...schema.due().ids(machine.map)];
  const place = { log, start: toSeq(0), bytes: 0, timestamp: machine.now };
  machine.propose(madeLog("a", 0, machine.now));
  machine.propose({ kind: "metadata", ...place, key: "k", value: new Uint8Array(1), due: "soon" });
  machine.cleanUp(1);
  expect(dueKeys()).toHaveLength(1);
  machine.propose(deletedLog("a", log, 0, machine.now));
  machine.cleanUp(1);
  expect(dueKeys()).toEqual([]);
});

it("a step of the cleanup fits into an entry, even if the ids make the longest keys", () => {
  const machine = new Machine();
  const { stepKeys } = defaultForgetting;
  machine.propose(madeLog("a", 0, machine.now));
  for (let at = 0; at < stepKeys; at += 1)
    machine.run(batchOf(String(at).padEnd(PRODUCER_ID_LENGTH_MAX, "~"), 0));
  machine.now += 2 * PRODUCER_MEMORY_MS;
  machine.run({ kind: "trim", name: "a", before: toSeq(100 * stepKeys) });
  const scope = { ...defaultForgetting, slots: allSlots, now: machine.now };
  const { changes } = new CleanupStep(machine.map, "", { ...scope, redactedBytesMax: 0 });
  expect(changes.length).toBeGreaterThanOrEqual(stepKeys);
  expect(encodeChanges(changes).length).toBeLessThan(ENTRY_BYTES_MAX);
}, 30_000);
