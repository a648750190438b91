import fc from "fast-check";
import { expect, test } from "vitest";
import { pack } from "../../../../../src/base/packed.ts";
import { EXPIRES_AT_MAX, RESTORED_SEQ_MAX, TTL_SECONDS_MAX } from "../../../../../src/log/limits.ts";
import { encodeRecords } from "../../../../../src/log/records.ts";
import { eagerStore } from "../../../../simulation/scripted/world.ts";
import { searchSize } from "../../../../support/suite/nightly.ts";
import { Harness, newNodes, oneRegion } from "../../../../support/worker/api/harness.ts";

/** Small numbers, the largest ones that are allowed, and sometimes one more. */
const upTo = (max: number) =>
  fc.oneof(
    { weight: 8, arbitrary: fc.nat(3) },
    { weight: 4, arbitrary: fc.nat(3).map((less) => max - less) },
    { weight: 1, arbitrary: fc.constant(max + 1) },
  );
const large = upTo(Number.MAX_SAFE_INTEGER);
const time = upTo(EXPIRES_AT_MAX);
const bound = fc.option(large, { freq: 2 });
const producer = fc.option(fc.record({ id: fc.constant("p"), epoch: large, seq: large }), { freq: 2 });
const value = { format: "text", headers: [], value: new Uint8Array([0x61]) } as const;

/** Steps near one place, so that many of them go on with each other. */
function stepsAt(first: number) {
  const position = fc.nat(4).map((more) => first + more);
  const begin = fc.record({
    kind: fc.constant("begin"),
    start: fc.constant(first),
    beyond: position,
    createdAt: time,
    contentType: fc.constant(null),
    fork: fc.option(fc.record({ sourceName: fc.constant("b"), anchor: position, subOffset: large }), {
      freq: 2,
    }),
  });
  const batch = fc
    .record({ start: position, count: fc.integer({ min: 1, max: 3 }), timestamp: time, producer })
    .map((rest) => {
      const records = encodeRecords(Array.from({ length: rest.count }, () => value));
      return { kind: "batch", ...rest, records };
    });
  const emptied = batch.map((one) => ({ ...one, records: new Uint8Array() }));
  const state = fc.record({
    earliest: position,
    closed: fc.boolean(),
    closedBy: producer,
    fencingToken: fc.constant(null),
    writerSeq: fc.constant(null),
    ttlS: fc.option(upTo(TTL_SECONDS_MAX)),
    expiresAt: fc.option(time),
    retention: fc.record({ ageMs: bound, bytes: bound, records: bound }),
    archive: fc.constant({ afterBytes: null, afterAgeMs: null }),
  });
  const finish = fc.record({
    kind: fc.constant("finish"),
    tail: position,
    state,
    timestamp: time,
    producer,
    deleted: fc.boolean(),
  });
  const skip = fc.record({ kind: fc.constant("skip"), to: position });
  const consumer = fc.record({
    kind: fc.constant("consumer"),
    consumer: fc.constant("c"),
    position,
  });
  const step = fc.oneof(begin, batch, batch, emptied, skip, consumer, finish);
  const name = fc.constantFrom("b", "c");
  // A finish seldom names the log's tail by chance. So the last one tries each position.
  const ending = fc.tuple(name, finish).map(([name, last]) =>
    [0, 1, 2, 3, 4].map((more) => {
      const tail = first + more;
      const earliest = Math.min(last.state.earliest, tail);
      return { name, step: { ...last, tail, state: { ...last.state, earliest } } };
    }),
  );
  const steps = fc.array(fc.record({ name, step }), { minLength: 12, maxLength: 24 });
  return fc.tuple(steps, ending).map(([some, last]) => [...some, ...last]);
}

test("no body of a restore makes a log that a node fails at", async () => {
  const done = new Set<string>();
  const steps = fc.constantFrom(0, RESTORED_SEQ_MAX - 4, RESTORED_SEQ_MAX).chain(stepsAt);
  await fc.assert(
    fc.asyncProperty(steps, async (all) => {
      const api = new Harness(oneRegion, newNodes({ store: eagerStore }));
      await api.send("PUT", "/v1/logs/a");
      for (const one of all) {
        const body = new Uint8Array(pack([{ kind: "restore", from: "file", ...one }]));
        const { status } = await api.send("POST", "/v1/cluster/restore", { body });
        expect(status).toBeLessThan(500);
        if (status === 204) done.add(one.step.kind);
      }
      api.cluster.untilAsleep();
      for (const name of ["b", "c"]) {
        expect((await api.appendRecords(name, { data: "x" })).status).toBeLessThan(500);
        expect((await api.read(name)).status).toBeLessThan(500);
        expect((await api.send("GET", `/v1/logs/${name}/export`)).status).toBeLessThan(500);
      }
      expect((await api.send("GET", "/v1/logs")).status).toBe(200);
      expect((await api.appendRecords("a", { data: "x" })).status).toBe(200);
    }),
    { numRuns: searchSize({ usual: 30, nightly: 100 }) },
  );
  expect([...done].toSorted()).toEqual(["batch", "begin", "consumer", "finish", "skip"]);
});
