// The schemas of handler state in the body of a restore. A leader trusts whatever it has stored, so every
// field is validated here first.

import { EARLIER_INCARNATION } from "../../../core/handlers/restore.ts";
import { handlerNamePattern, LETTER_COPY_BYTES_MAX } from "../../../core/handlers/state.ts";
import { ENTRY_BYTES_MAX } from "../../../core/log/limits.ts";
import { SLOTS } from "../../../core/log/slot.ts";
import { logName } from "../../../protocol/http/parameters.ts";
import { isEmitProducerId } from "../../../protocol/http/producer-id.ts";
import * as z from "../../../protocol/http/zod.ts";
import { isBatch, natural, seq, timeSchema, unpacked } from "./restore-values.ts";

const handler = z.string().regex(handlerNamePattern);
const error = z.string().max(16_384);

const replay = z.strictObject({
  at: timeSchema,
  from: z.strictObject({ timestamp: z.number() }).or(z.strictObject({ seq: natural })),
  emits: z.boolean(),
});

const control = z.strictObject({
  createdAt: timeSchema,
  from: z.number(),
  secrets: z
    .array(z.tuple([natural.max(SLOTS - 1), z.string().min(1).max(256)]))
    .min(1)
    .max(256),
  isPaused: z.boolean(),
  replay: replay.nullable(),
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

const output = z
  .strictObject({
    log: logName,
    isJson: z.boolean(),
    epoch: natural,
    count: z.int().min(1),
    records: z.instanceof(Uint8Array),
  })
  .refine(({ records, count }) => isBatch(records, count), "has damaged records");

const outbox = z.strictObject({
  index: natural,
  decidedAt: timeSchema,
  producer: z.string().refine(isEmitProducerId, "must be the producer of a handler"),
  outputs: z.array(output).max(1_024),
  letters: z.tuple([]),
  retry: retry.nullable(),
});

/** Leaves room in the entry, because the leader may later add an error to the cursor. */
const VALUE_BYTES_MAX = ENTRY_BYTES_MAX - 100_000;

const encoded = (schema: z.ZodType) =>
  z
    .instanceof(Uint8Array)
    .refine(
      (value) => value.length <= VALUE_BYTES_MAX && schema.safeParse(unpacked(value)[0]).success,
      "is damaged or too large",
    );

const letterId = z.string().regex(/^[ -~]{1,512}$/);

const cursor = z.strictObject({
  log: natural,
  position: seq,
  emitsFrom: seq,
  singlyUntil: seq,
  lostCalls: natural,
  retry: retry.nullable(),
  replayedAt: timeSchema,
  outbox: outbox.nullable(),
  replay: replay.extend({ log: natural }).nullable(),
  redrives: z.array(z.strictObject({ after: letterId, last: letterId })),
});

export const cursorStep = z.strictObject({
  kind: z.literal("cursor"),
  handler,
  value: encoded(cursor),
  isCurrent: z.boolean(),
  hasTargets: z.boolean(),
});

const letter = z.strictObject({
  log: logName,
  seq,
  count: z.int().min(1),
  timestamp: timeSchema.nullable(),
  record: z
    .instanceof(Uint8Array)
    .refine((copy) => copy.length <= LETTER_COPY_BYTES_MAX && isBatch(copy, 1), "is damaged or too large")
    .nullable(),
  error,
  attempts: natural,
  failedAt: timeSchema,
  emits: z.boolean(),
});

export const letterStep = z.strictObject({ kind: z.literal("letter"), handler, value: encoded(letter) });

export const expired = z.strictObject({
  log: z.literal(EARLIER_INCARNATION),
  from: seq,
  until: seq,
  lastUsedAt: timeSchema,
});
