import fc from "fast-check";
import { expect, it } from "vitest";
import { PRODUCER_ID_LENGTH_MAX, RESTORE_STEPS_MAX } from "../../../src/log/limits.ts";
import { isRefused } from "../../../src/log/outcome.ts";
import { schema } from "../../../src/log/state-machine/schema.ts";
import { type RestoreCommand, type RestoreStep, toSeq } from "../../../src/log/types.ts";
import type { Answer } from "../../../src/protocol/transport/requests.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import { storedView } from "../../support/node/database/stored.ts";
import { Leader } from "../../support/node/leader.ts";

const names = ["a", "b"] as const;
/** Shortly before the end of a zone. */
const START = toSeq(1_010);

const stepOf = (name: string, step: RestoreStep, from = "file"): RestoreCommand => {
  return { kind: "restore", name, from, step };
};

function begun(): Leader {
  const leader = new Leader({ options: { uncommittedBytesMax: 16_777_216 } });
  const begin = { start: START, beyond: toSeq(0), createdAt: 10, contentType: null, fork: null };
  leader.ask({ kind: "commands", commands: names.map((name) => stepOf(name, { kind: "begin", ...begin })) });
  return leader;
}

const rarely = <const T>(usual: T, weight: number, ...others: readonly T[]) =>
  fc.constantFrom(...new Array<T>(weight).fill(usual), ...others);

const draw = fc.record({
  name: rarely<(typeof names)[number]>("a", 5, "b"),
  from: rarely("file", 50, "other"),
  count: fc.integer({ min: 1, max: 4 }),
  bytes: rarely(4, 20, 0, 9_000),
  timestamp: fc.nat(100),
  id: fc.constantFrom(null, "p", "q", "r"),
  /** How far the batch is from its log's tail, and its number from its producer's last. */
  offset: rarely(0, 50, -4, 1),
  advance: rarely(1, 20, 0, 2),
});

const steps = fc.array(draw, { minLength: 8, maxLength: 30 }).map((draws) => {
  const tails = { a: Number(START), b: Number(START) };
  const numbers = new Map<string | null, number>();
  return draws.map(({ name, from, count, bytes, timestamp, id, offset, advance }, fill) => {
    const start = toSeq(tails[name] + offset);
    if (offset === 0) tails[name] += count;
    const seq = (numbers.get(id) ?? 0) + advance;
    numbers.set(id, seq);
    const records = bytes === 0 ? new Uint8Array() : appendTo(name, { count, bytes, fill }).records;
    const producer = id === null ? null : { id, epoch: 0, seq };
    return stepOf(name, { kind: "batch", start, count, timestamp, records, producer }, from);
  });
});

function oneByOne(leader: Leader, commands: readonly RestoreCommand[]) {
  let last: Answer | undefined;
  return commands.map((command) => {
    if (last?.kind !== "outcome" || !isRefused(last.outcome)) last = leader.ask({ kind: "command", command });
    return last;
  });
}

/** All that is stored of the logs, without the indexes of their entries. */
function stored({ machine }: Leader) {
  const view = storedView(machine.database);
  return view.heads(names).map(({ incarnation: { id, name, state }, tail }) => {
    const producers = [...schema.producers(id).scan(view.map)];
    return {
      state,
      tail,
      usage: { ...schema.usage().at(name).get(view.map), changed: 0 },
      batches: Array.from(schema.batches(id).values(view.map), (batch) => {
        return { ...batch, index: 0, records: batch.records.join() };
      }),
      producers: producers.map(([key, batch]) => [key, { ...batch, index: 0 }]),
      // The cleanup needs the keys of a producer to have different indexes.
      distinct: new Set(producers.map(([[producer], { index }]) => `${producer} ${index}`)).size,
    };
  });
}

it("answers and stores the steps of a restore as if each had come alone, also when they come again", () => {
  fc.assert(
    fc.property(steps, fc.integer({ min: 1, max: 10 }), (all, cut) => {
      const [together, alone] = [begun(), begun()];
      for (const commands of [all.slice(0, cut), all]) {
        const answers = oneByOne(alone, commands);
        expect(together.ask({ kind: "commands", commands })).toEqual({ kind: "outcomes", answers });
      }
      expect(stored(together)).toEqual(stored(alone));
    }),
    { numRuns: 30 },
  );
});

it("needs three entries for a full request of lone records, even with the longest producer ids", () => {
  const leader = begun();
  const { records } = appendTo("a", { bytes: 100 });
  const commands = Array.from({ length: RESTORE_STEPS_MAX }, (_, at) => {
    const producer = { id: String(at).padEnd(PRODUCER_ID_LENGTH_MAX, "~"), epoch: 0, seq: 0 };
    return stepOf("a", {
      kind: "batch",
      start: toSeq(START + at),
      count: 1,
      timestamp: at,
      records,
      producer,
    });
  });
  const before = leader.node.status()?.lastIndex ?? 0;
  leader.ask({ kind: "commands", commands });
  expect(leader.node.status()?.lastIndex).toBe(before + 3);
  expect(stored(leader)[0]?.batches).toHaveLength(RESTORE_STEPS_MAX);
});
