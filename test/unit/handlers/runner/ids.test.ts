import fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { Job } from "../../../../src/handlers/rules/invocation.ts";
import { jobRecords } from "../../../../src/handlers/runner/records.ts";
import { decodeRecords } from "../../../../src/log/records.ts";
import { toSeq } from "../../../../src/log/types.ts";
import { eachBatch, eachRecord, jobOf, runner } from "./invoking.ts";

type Emitted = readonly [log: string, data: string, header: string];

/** The ids that a receiver sees. Each receipt has another position, time and secret. */
async function idsOf(emitted: readonly Emitted[], cause: Partial<Job> = {}, receiver = "pay") {
  const handler = eachRecord((_, { emit }) => {
    for (const [log, data, header] of emitted) emit(log, { data, headers: { header } });
  });
  const { outputs } = await runner().run(handler, jobOf([0], cause));
  return outputs.flatMap((output) => {
    const { length } = emitted;
    const batches = [{ ...output, start: toSeq(length), timestamp: length }];
    const job = jobOf([0], { log: output.log, batches, secret: `${length}` });
    return Array.from(jobRecords(job, receiver), ({ record }) => [record.id, record.data] as const);
  });
}

describe("the id of an output", () => {
  const charge: Emitted = ["charges", "5", ""];

  it("is unique, and stays the same whatever else its run emits", async () => {
    const letter = fc.constantFrom("a", "b");
    const some = fc.array(fc.tuple(letter, letter, letter), { maxLength: 6 });
    await fc.assert(
      fc.asyncProperty(some, some, async (own, others) => {
        const all = await idsOf([...others, ...own.toReversed()]);
        expect(new Map(all).size).toBe(own.length + others.length);
        expect(all).toEqual(expect.arrayContaining(await idsOf(own)));
      }),
    );
  });

  it("differs with its cause, its emitter's secret, a replay and its receiver", async () => {
    const causes = [{}, { log: "in/b" }, { secret: "guess" }, { replayedAt: 1 }, { replayedAt: 2 }];
    const ids = [...causes.map((cause) => idsOf([charge], cause)), idsOf([charge], {}, "mail")];
    expect(new Map((await Promise.all(ids)).flat()).size).toBe(6);
  });

  it("is the same in every version", async () => {
    expect((await idsOf([charge])).join()).toMatchInlineSnapshot(`"be77382eff696d08c2b2de511522ae93,5"`);
  });

  it("is not passed on to a batch with other records", async () => {
    const handler = eachBatch((_, { emit }) => emit("out", { json: 1 }));
    const runs = await Promise.all(
      [
        [0, 0],
        [0, 0, 0],
      ].map((values) => runner().run(handler, jobOf(values))),
    );
    const records = runs.flatMap(({ outputs }) => outputs.flatMap((one) => decodeRecords(one.records)));
    expect(new Set(records.map(({ outputId }) => outputId)).size).toBe(2);
  });
});
