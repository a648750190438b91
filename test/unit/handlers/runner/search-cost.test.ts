/** A tenant's record can start the search of `client/schema.ts` in a runner, which all tenants share. */
import { expect, test } from "vitest";
import * as z from "zod";
import { defineLog } from "../../../../src/client/index.ts";
import type { HandlerDefinition } from "../../../../src/handlers/runner/definition.ts";
import { eachBatch, eachRecord, jobOf, runner } from "./invoking.ts";

const padded = { a: 1, padding: "x".repeat(100_000) };
const slow = (schema: z.ZodType) => ({ schema: schema.refine(async () => true) });

test.each<[string, (schema: z.ZodType) => HandlerDefinition]>([
  ["an asynchronous schema", (schema) => eachRecord(() => {}, slow(schema))],
  ["a batch", (schema) => eachBatch(() => {}, slow(schema))],
  [
    "a record that is passed on",
    (schema) => eachRecord((record, { emit }) => emit("out", record), { schema }),
  ],
  [
    "a typed output",
    (schema) => eachRecord(({ json }, { emit }) => emit(defineLog("out", schema), { json })),
  ],
  [
    "a named timer",
    (schema) =>
      eachRecord((_, { setTimer }) => setTimer("t", { json: padded }, { delay: 1 }), { schema, state: {} }),
  ],
])("the search for %s counts for the tenant, and ends the time slice", async (_, handlerWith) => {
  const handler = handlerWith(z.object({ a: z.int() }));
  const { copiedBytes, next, failure, skipped } = await runner().run(handler, jobOf(Array(8).fill(padded)));
  // Each record is read once to find its keys, and twice to try the edit. Four of them exceed 1 MiB.
  const bytes = 4 * (3 * JSON.stringify(padded).length + (handler.hasState ? "{}".length : 0));
  expect([copiedBytes, next, failure, skipped]).toEqual([bytes, 10 + 4, null, []]);
});
