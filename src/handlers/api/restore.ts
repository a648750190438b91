// The schemas of handler state in the body of a restore. A leader trusts whatever it has stored, so every
// field is validated here first.

import { ENTRY_BYTES_MAX, EXPIRES_AT_MAX } from "../../log/limits.ts";
import { SLOTS } from "../../log/slot.ts";
import type { Batch } from "../../log/types.ts";
import { plainMessages } from "../../protocol/http/issue-messages.ts";
import { logName } from "../../protocol/http/parameters.ts";
import { prepare } from "../../protocol/http/prepare.ts";
import { isEmitProducerId } from "../../protocol/http/producer-id.ts";
import { invalidBody } from "../../protocol/http/validation.ts";
import * as z from "../../protocol/http/zod.ts";
import { inEachShard, type RequestContext } from "../../routing/context.ts";
import {
  isBatch,
  naturalSchema,
  seqSchema,
  timeSchema,
  unpackBody,
} from "../../worker/api/backup/restore-values.ts";
import { RESULT_BYTES_MAX, STATE_BYTES_MAX } from "../rules/app-state.ts";
import { type RestoredKind, restoredKinds } from "../rules/key-table.ts";
import { LETTER_COPY_BYTES_MAX } from "../rules/letters.ts";
import { TIMER_NAMES_MAX, timerNamePattern } from "../rules/named-timers.ts";
import { STEP_VALUES_MAX } from "../rules/restore.ts";
import { INTERVAL_MS_MIN } from "../rules/schedule.ts";
import { type HandlerControl, handlerNamePattern, waitReasons } from "../rules/state.ts";
import { wrapRequest } from "../wire/envelope.ts";

const handler = z.string().regex(handlerNamePattern);
const pattern = z.string().regex(/^[!-~]{1,1024}$/);
const error = z.string().max(16_384);

const control = z.strictObject({
  createdAt: timeSchema,
  from: z.number(),
  secrets: z
    .array(z.tuple([naturalSchema.max(SLOTS - 1), z.string().min(1).max(256)]))
    .min(1)
    .max(256),
  pattern: pattern.nullable(),
  formerPatterns: z.array(pattern).max(256),
  isPaused: z.boolean(),
  hasState: z.boolean(),
  resumedAt: timeSchema,
  changedAt: timeSchema,
});

const controlInput = z.strictObject({ handler, control });

const retry = z.strictObject({
  error,
  reason: z.enum(waitReasons).optional(),
  since: timeSchema,
  at: timeSchema,
  failures: naturalSchema,
  attempts: naturalSchema,
  backoff: z.strictObject({ until: timeSchema, ms: timeSchema }).nullable(),
  resumedAt: timeSchema,
});

const outputFields = {
  log: logName,
  isJson: z.boolean(),
  seq: seqSchema,
  count: z.int().min(1),
  records: z.instanceof(Uint8Array),
  schemas: z.array(z.strictObject({ reader: handler, version: naturalSchema })).optional(),
};

const hasBatch = ({ records, count }: Batch): boolean => isBatch(records, count);
const output = z.strictObject(outputFields).refine(hasBatch);

const origin = z.string().regex(/^~?[\w.]{1,128}$/);

const outbox = z.strictObject({
  decidedAt: timeSchema,
  producer: z.string().refine(isEmitProducerId),
  outputs: z
    .array(
      z.strictObject({ ...outputFields, epoch: naturalSchema, origin: origin.optional() }).refine(hasBatch),
    )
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
const state = z.strictObject({
  json: json(STATE_BYTES_MAX),
  version: naturalSchema,
  fields: z.array(z.string()),
});
const bound = z.string().regex(/^[ -~]{1,512}$/);

const cursor = z.strictObject({
  log: naturalSchema,
  position: seqSchema,
  notBefore: z.number(),
  suspects: z.strictObject({ until: seqSchema, size: z.int().min(1) }).nullable(),
  lostCalls: naturalSchema,
  retry: retry.nullable(),
  replay: z.strictObject({ at: timeSchema, until: seqSchema, emits: z.boolean() }).nullable(),
  replayedAt: timeSchema,
  stateStart: seqSchema.nullable(),
  outbox: outbox.nullable(),
  redrives: z.array(z.strictObject({ after: bound, last: bound })),
});

const letter = z.strictObject({
  log: logName,
  seq: seqSchema,
  origin,
  count: z.int().min(1),
  timestamp: timeSchema.nullable(),
  record: z
    .instanceof(Uint8Array)
    .refine((copy) => copy.length <= LETTER_COPY_BYTES_MAX && isBatch(copy, 1))
    .nullable(),
  output: output.nullable(),
  error,
  attempts: naturalSchema,
  failedAt: timeSchema,
  emits: z.boolean(),
  replayedAt: timeSchema.optional(),
});

const timerId = z.string().regex(/^[\w.]{1,64}$/);
const timerName = z.string().regex(timerNamePattern);
const dueTime = z.number().min(0).max(EXPIRES_AT_MAX);

/** The leader checks a cron pattern whenever it uses one. */
const schedule = z
  .strictObject({ everyMs: z.int().min(INTERVAL_MS_MIN).max(EXPIRES_AT_MAX) })
  .or(z.strictObject({ cron: z.string() }));

const skipped = z.strictObject({ from: dueTime, until: dueTime }).optional();

const timer = z
  .strictObject({
    handler,
    log: logName,
    createdAt: timeSchema,
    id: timerId,
    at: dueTime,
    output,
    name: timerName.optional(),
    repeat: z.strictObject({ schedule, tick: dueTime, skipped }).optional(),
  })
  .refine((one) => one.name === undefined || one.output.log === one.log);

const listedTimer = z.strictObject({
  name: timerName,
  generation: z.string().max(64),
  lastTick: dueTime.nullable(),
  timerId: timerId.nullable(),
  firedSeq: seqSchema.nullable(),
});

const result = z
  .strictObject({ seq: seqSchema, at: timeSchema, json: json(RESULT_BYTES_MAX).nullable() })
  .or(z.strictObject({ seq: seqSchema, at: timeSchema, error }));

const accepted = z.strictObject({
  versions: z.array(z.strictObject({ version: naturalSchema, from: seqSchema, until: seqSchema })),
  firstCall: seqSchema.nullable(),
});

/** These are not in the table of keys, because only this route may load Zod for them. */
const valueInputs: Readonly<Record<RestoredKind, z.ZodType>> = {
  accepted,
  state: z.strictObject({ state, revision: naturalSchema }),
  names: z.strictObject({ timers: z.array(listedTimer).max(TIMER_NAMES_MAX) }),
  result,
  timer,
  letter,
};

/** Leaves room in the entry, because the leader may later add an error to the cursor. */
const VALUE_BYTES_MAX = ENTRY_BYTES_MAX - 100_000;

const isEncoded = (schema: z.ZodType, value: Uint8Array): boolean =>
  value.length <= VALUE_BYTES_MAX && schema.safeParse(unpackBody(value)[0]).success;

const DAMAGED = "is damaged or too large";

const stepValue = z
  .tuple([z.enum(restoredKinds), z.instanceof(Uint8Array)])
  .refine(([kind, value]) => isEncoded(valueInputs[kind], value), DAMAGED);

const stepInput = z.strictObject({
  handler,
  hasTargets: z.boolean(),
  values: z
    .array(stepValue)
    .max(STEP_VALUES_MAX)
    .refine((values) => values.reduce((sum, [, { length }]) => sum + length, 0) <= VALUE_BYTES_MAX, DAMAGED),
  cursor: z
    .instanceof(Uint8Array)
    .refine((value) => isEncoded(cursor, value), DAMAGED)
    .nullable(),
});
prepare([stepInput, valueInputs, cursor, controlInput]);

/** Throws the problem `invalid-body`. */
function parse<Schema extends z.ZodType>(schema: Schema, value: Uint8Array): z.output<Schema> {
  const parsed = schema.safeParse(unpackBody(value)[0], plainMessages);
  if (!parsed.success) throw invalidBody(parsed.error.issues);
  return parsed.data;
}

/** Validates an encoded `HandlerStep` in the body of a restore: see `LayerRestore`. */
export function checkStep(value: Uint8Array): void {
  parse(stepInput, value);
}

/** Restores a handler's encoded `HandlerControl` in every shard: see `LayerRestore`. */
export function restoreShared(ctx: RequestContext, value: Uint8Array): Promise<void> {
  const given = parse(controlInput, value);
  return restoreControl(ctx, given.handler, given.control);
}

async function restoreControl(ctx: RequestContext, handler: string, control: HandlerControl): Promise<void> {
  const request = wrapRequest({ kind: "handler", handler, operation: { kind: "restore", control } });
  await inEachShard(ctx, ({ api, scope, shard }) => api.router.toLeader(scope, shard, request));
}
