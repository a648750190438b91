// Forks that share only parts of their sources: what stays in the map, and what a restore makes of it.

import fc from "fast-check";
import { expect, it } from "vitest";
import { decodeRecords, encodeRecords } from "../../../src/log/records.ts";
import { appendCommand, createCommand } from "../../../src/log/state.ts";
import { schema } from "../../../src/log/state-machine/schema.ts";
import { checkBookkeeping } from "../../simulation/checks/recount.ts";
import { backUp, stepsFrom, take } from "../../support/backup/rounds.ts";
import { SmallShard } from "../../support/backup/small-shard.ts";
import { forkOf } from "../../support/node/database/fixture.ts";
import { searchSize } from "../../support/suite/nightly.ts";

type Kind = "append" | "fork" | "trim" | "delete" | "archive";
type Action = readonly [kind: Kind, log: number, amount: number];

const common: readonly Kind[] = ["append", "append", "append", "fork", "fork", "trim", "trim", "trim"];

const actionsOf = (...more: readonly Kind[]): fc.Arbitrary<readonly Action[]> =>
  fc.array(
    fc.tuple(fc.constantFrom(...common, "delete", ...more), fc.oneof(fc.constant(0), fc.nat(9)), fc.nat(99)),
    { minLength: 20, maxLength: 50 },
  );

/** Each record is unique, and each batch has a producer of its own. */
function play(shard: SmallShard, actions: readonly Action[], forksOfForks: boolean): void {
  shard.run(createCommand("a"));
  for (const [step, [kind, nth, amount]] of actions.entries()) {
    const names = namesIn(shard);
    const name = names[nth % names.length] ?? "a";
    const log = shard.view.incarnation(name);
    if (log === null) continue;
    const { earliest } = log.state;
    const position = earliest + (amount % (shard.view.tail(log.id).seq - earliest + 1));
    if (kind === "append") for (const id of [`p${step}`, `q${step}`]) append(shard, name, id, amount);
    if (kind === "fork" && (forksOfForks || name === "a")) shard.run(forkOf(name, `f${step}`, position));
    if (kind === "trim") shard.run({ kind, name, before: position });
    if (kind === "delete" && names.length > 1) shard.run({ kind, name });
    if (kind === "archive") shard.take(name, shard.now, 1 + amount);
  }
}

function append(shard: SmallShard, name: string, id: string, amount: number): void {
  const count = 1 + (amount % 3);
  const records = Array.from({ length: count }, (_, at) => {
    const text = `<${id}.${at}>`;
    const value = new TextEncoder().encode(text.padEnd(amount > 80 ? 150 + amount : 0));
    return { format: "text", headers: [[text, text]], value } as const;
  });
  shard.run(
    appendCommand(name, { count, records: encodeRecords(records) }, { producer: { id, epoch: 0, seq: 0 } }),
  );
}

const namesIn = (shard: SmallShard) => [...schema.existingNames().ids(shard.map)];

const textsIn = (bytes: Uint8Array): readonly string[] =>
  new TextDecoder().decode(bytes).match(/<[pq][\d.]+>/g) ?? [];

/** Fails if a record is missing or redacted. */
function read(shard: SmallShard, name: string): readonly string[] {
  const limits = { until: null, recordsMax: 1_000, bytesMax: 1e9, waitMs: 0 };
  const page = shard.ask({ kind: "page", name, from: { at: "earliest" }, ...limits });
  if (page.kind !== "page") throw new Error(page.kind);
  const records = page.batches.flatMap(({ start, count, records }) =>
    decodeRecords(records).slice(Math.max(0, page.from - start), count),
  );
  const texts = records.flatMap(({ value }) => textsIn(value));
  expect(texts).toHaveLength(page.tail - page.earliest);
  return texts;
}

function contentsOf(shard: SmallShard) {
  return shard.view.heads(namesIn(shard)).map(({ incarnation: { id, name } }) => ({
    records: read(shard, name),
    producers: Array.from(schema.producers(id).scan(shard.map), ([[producer], { start }]) => [
      producer,
      start,
    ]),
  }));
}

const runs = { numRuns: searchSize({ usual: 40, nightly: 1_000 }) };

it.each([
  ["at once", Infinity],
  ["after the cleanup, if there was no room", 0],
])("exactly the records that somebody can read are stored: %s", (_, redactedBytesMax) => {
  const property = fc.property(actionsOf(), (actions) => {
    const shard = Object.assign(new SmallShard(), { redactedBytesMax });
    play(shard, actions, false);
    if (redactedBytesMax === 0) shard.cleanUp(20);
    const logs = [...schema.names().values(shard.map)];
    const batches = logs.flatMap((log) => [...schema.batches(log).values(shard.map)]);
    const stored = batches.map(({ records }) => textsIn(records));
    expect(stored).not.toContainEqual([]);
    expect(new Set(stored.flat())).toEqual(new Set(namesIn(shard).flatMap((name) => read(shard, name))));
    checkBookkeeping(shard.map);
  });
  fc.assert(property, runs);
});

it("a restore brings back the records and producers around each gap, archived or not", async () => {
  const property = fc.asyncProperty(actionsOf("archive", "archive"), async (actions) => {
    const [original, restored] = [new SmallShard(), new SmallShard()];
    play(original, actions, true);
    checkBookkeeping(original.map);
    take(restored, await stepsFrom(await backUp(original)));
    expect(contentsOf(restored)).toEqual(contentsOf(original));
    checkBookkeeping(restored.map);
  });
  await fc.assert(property, runs);
});

it("the archive gets past the few records that a fork shares", () => {
  const shard = new SmallShard();
  play(shard, [...Array<Action>(8).fill(["append", 0, 0]), ["fork", 0, 1], ["trim", 0, 5]], false);
  for (let left = 2; left > 0; left -= 1) shard.take("a", shard.now, 100);
  expect(shard.view.incarnation("a")?.state.archived).toBeGreaterThan(5);
});
