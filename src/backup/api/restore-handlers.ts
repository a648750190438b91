// The schemas of handler state in the body of a restore. A leader trusts whatever it has stored, so every
// field is validated here first.

import { RESULT_BYTES_MAX, STATE_BYTES_MAX } from "../../handlers/rules/app-state.ts";
import { LETTER_COPY_BYTES_MAX } from "../../handlers/rules/letters.ts";
import { handlerNamePattern } from "../../handlers/rules/state.ts";
import { ENTRY_BYTES_MAX, EXPIRES_AT_MAX } from "../../log/limits.ts";
import { SLOTS } from "../../log/slot.ts";
import type { Batch } from "../../log/types.ts";
import { logName } from "../../protocol/http/parameters.ts";
import { isEmitProducerId } from "../../protocol/http/producer-id.ts";
import * as z from "../../protocol/http/zod.ts";
import { isBatch, natural, seq, timeSchema, unpacked } from "./restore-values.ts";

const handler = z.string().regex(handlerNamePattern);
const error = z.string().max(16_384);

const control = z.strictObject({
  createdAt: timeSchema,
  from: z.number(),
  secrets: z
    .array(z.tuple([natural.max(SLOTS - 1), z.string().min(1).max(256)]))
    .min(1)
    .max(256),
  pattern: z
    .string()
    .regex(/^[!-~]{1,1024}$/)
    .nullable(),
  isPaused: z.boolean(),
  hasState: z.boolean(),
  resumedAt: timeSchema,
  changedAt: timeSchema,
});

/** A handler's control state, which goes to every shard. */
export const controlInput = z.strictObject({ kind: z.literal("control"), handler, control });

const retry = z.strictObject({
  error,
  since: timeSchema,
  at: timeSchema,
  failures: natural,
  attempts: natural,
  backoff: z.strictObject({ until: timeSchema, ms: timeSchema }).nullable(),
  resumedAt: timeSchema,
});

const outputFields = {
  log: logName,
  isJson: z.boolean(),
  seq,
  count: z.int().min(1),
  records: z.instanceof(Uint8Array),
};

const hasBatch = ({ records, count }: Batch): boolean => isBatch(records, count);
const output = z.strictObject(outputFields).refine(hasBatch);

const origin = z.string().regex(/^~?[\w.]{1,128}$/);

const outbox = z.strictObject({
  decidedAt: timeSchema,
  producer: z.string().refine(isEmitProducerId),
  outputs: z
    .array(z.strictObject({ ...outputFields, epoch: natural, origin: origin.optional() }).refine(hasBatch))
    .max(1_024),
  retry: retry.nullable(),
});

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

const json = (lengthMax: number) => z.string().max(lengthMax).refine(isJson);
const state = z.strictObject({ json: json(STATE_BYTES_MAX), version: natural, fields: z.array(z.string()) });
const bound = z.string().regex(/^[ -~]{1,512}$/);

const cursor = z.strictObject({
  log: natural,
  position: seq,
  notBefore: z.number(),
  suspects: z.strictObject({ until: seq, size: z.int().min(1) }).nullable(),
  lostCalls: natural,
  retry: retry.nullable(),
  replay: z.strictObject({ at: timeSchema, until: seq, emits: z.boolean() }).nullable(),
  replayedAt: timeSchema,
  outbox: outbox.nullable(),
  redrives: z.array(z.strictObject({ after: bound, last: bound })),
});

const letter = z.strictObject({
  log: logName,
  seq,
  origin,
  count: z.int().min(1),
  timestamp: timeSchema.nullable(),
  record: z
    .instanceof(Uint8Array)
    .refine((copy) => copy.length <= LETTER_COPY_BYTES_MAX && isBatch(copy, 1))
    .nullable(),
  output: output.nullable(),
  error,
  attempts: natural,
  failedAt: timeSchema,
  emits: z.boolean(),
  replayedAt: timeSchema.optional(),
});

const timer = z.strictObject({
  handler,
  log: logName,
  createdAt: timeSchema,
  id: z.string().regex(/^[\w.]{1,64}$/),
  at: z.number().min(0).max(EXPIRES_AT_MAX),
  output,
});

const results = z.array(
  z
    .strictObject({ seq, at: timeSchema, json: json(RESULT_BYTES_MAX).nullable() })
    .or(z.strictObject({ seq, at: timeSchema, error })),
);

/** Each result or letter of a step becomes an entry. */
const ITEMS_MAX = 100;

/** Leaves room in the entry, because the leader may later add an error to the cursor. */
const VALUE_BYTES_MAX = ENTRY_BYTES_MAX - 100_000;

const encoded = (schema: z.ZodType) =>
  z
    .instanceof(Uint8Array)
    .refine(
      (value) => value.length <= VALUE_BYTES_MAX && schema.safeParse(unpacked(value)[0]).success,
      "is damaged or too large",
    );

const step = <Kind extends string>(kind: Kind, value: z.ZodType) =>
  z.strictObject({ kind: z.literal(kind), handler, value: encoded(value), hasTargets: z.boolean() });

/** The kinds of `HandlerStep`. */
export const handlerStepInputs = [
  step("results", results.min(1).max(ITEMS_MAX)),
  step("letters", z.array(letter).min(1).max(ITEMS_MAX)),
  step("timer", timer),
  step("cursor", cursor).extend({
    state: encoded(z.strictObject({ state, revision: natural })).nullable(),
  }),
] as const;
