import fc from "fast-check";
import { it } from "vitest";
import { archiveEntryFor } from "../../../../src/log/archive.ts";
import { ALIASES_LOG, LAYER_LOG, PRODUCER_MEMORY_MS } from "../../../../src/log/limits.ts";
import { APP_SNAPSHOT_KEY } from "../../../../src/log/metadata.ts";
import { aliasCommand } from "../../../../src/log/slot.ts";
import { createCommand, defaultSettings } from "../../../../src/log/state.ts";
import { schema } from "../../../../src/log/state-machine/schema.ts";
import { type Command, toSeq } from "../../../../src/log/types.ts";
import { checkBookkeeping } from "../../../simulation/checks/recount.ts";
import { encodeValue } from "../../../support/handlers/rules/records.ts";
import { Machine } from "../../../support/log/state-machine/machine.ts";
import { appendTo, forkOf } from "../../../support/node/database/fixture.ts";
import { segmentOf } from "./archived.ts";

type Step = (machine: Machine) => unknown;

const name = fc.constantFrom("a", "b", "c");
const limit = (max: number) => fc.option(fc.integer({ min: 1, max }), { freq: 2 });
const retention = fc.record({ ageMs: limit(9_000), bytes: limit(90), records: limit(6) });
const value = fc.option(fc.uint8Array(), { freq: 3 });
const set = (name: string, key: string, value: Uint8Array | null): Command => ({
  kind: "metadata",
  name,
  key,
  value,
  expectedVersion: null,
});

function timerWith(records: Uint8Array): Uint8Array {
  const output = { log: "out", count: 1, records, isJson: false, seq: 0 };
  return encodeValue({ handler: "h", log: "a", createdAt: 0, id: "1", at: 0, output });
}

const command = fc.oneof(
  fc
    .tuple(name, fc.record({ retention, ttlS: limit(9) }))
    .map(([log, parts]) =>
      createCommand(log, { settings: { ...defaultSettings, ...parts }, existing: "set" }),
    ),
  fc.tuple(name, name).map(([source, fork]) => forkOf(source, fork)),
  name.map((log): Command => ({ kind: "delete", name: log })),
  name.map((log) => aliasCommand(`${log}-far`, 1)),
  fc.tuple(name, fc.constantFrom("c:c", "h:h state", APP_SNAPSHOT_KEY), value).map((parts) => set(...parts)),
  fc.tuple(name, value).map(([log, bytes]) => set(LAYER_LOG, `timer h ${log} 1`, bytes && timerWith(bytes))),
);

/** The producer's next batch. One of 600 records soon reaches a new zone. */
const append =
  ([log, id, count]: readonly [string, string, number]): Step =>
  (machine) => {
    const incarnation = machine.view.incarnation(log);
    const last = incarnation && machine.view.lastBatch(incarnation.id, id);
    for (const seq of [(last?.seq ?? 0) + 1, 0])
      machine.run(appendTo(log, { count, creates: "untyped", producer: { id, epoch: 0, seq } }));
  };

const trim =
  ([log, kept]: readonly [string, number]): Step =>
  (machine) => {
    for (const { tail } of machine.view.heads([log]))
      machine.run({ kind: "trim", name: log, before: Math.max(0, tail.seq - kept) });
  };

/** Moves a log's oldest batch into a segment. */
const archive =
  (log: string): Step =>
  (machine) => {
    const id = machine.view.incarnation(log)?.id;
    const [batch] = id === undefined ? [] : schema.batches(id).values(machine.map);
    if (id === undefined || batch === undefined) return;
    const { start, count, bytes, timestamp } = batch;
    const blocks = [{ until: toSeq(start + count), timestamp, length: batch.records.length, checksum: 0 }];
    const segment = { ...segmentOf(start, start + count), bytes, timestamp, blocks };
    const entry = archiveEntryFor(id, segment, machine.view, machine.now);
    if (entry !== null) machine.propose(entry);
  };

const step = fc.oneof(
  {
    weight: 8,
    arbitrary: command.map(
      (one): Step =>
        (machine) =>
          machine.run(one),
    ),
  },
  {
    weight: 4,
    arbitrary: fc.tuple(name, fc.constantFrom("p", "pq"), fc.constantFrom(1, 2, 600)).map(append),
  },
  { weight: 2, arbitrary: fc.tuple(name, fc.nat(3)).map(trim) },
  name.map(archive),
  fc.constantFrom(1, 2, 100).map(
    (keys): Step =>
      (machine) =>
        machine.cleanUp(keys),
  ),
  fc.constantFrom(900, PRODUCER_MEMORY_MS + 1).map(
    (ms): Step =>
      (machine) => {
        machine.now += ms;
      },
  ),
);

it("the counters and the due keys equal a recount, whatever happens to the logs", () => {
  const agrees = fc.property(fc.array(step, { minLength: 80, maxLength: 100 }), (steps) => {
    const machine = new Machine();
    for (const log of [ALIASES_LOG, LAYER_LOG]) machine.run(createCommand(log));
    for (const take of steps) {
      take(machine);
      checkBookkeeping(machine.map);
    }
  });
  fc.assert(agrees, { numRuns: 50, endOnFailure: true });
});
