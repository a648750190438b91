import {
  APP_SNAPSHOT_BYTES_MAX,
  ENTRY_BYTES_MAX,
  LOG_NAME_LENGTH_MAX,
  RESTORE_STEPS_MAX,
  TOKEN_LENGTH_MAX,
  TTL_SECONDS_MAX,
  WRITER_SEQ_LENGTH_MAX,
} from "../../../core/log/limits.ts";
import { mapSettings } from "../../../core/log/settings.ts";
import type { RestoreCommand } from "../../../core/log/types.ts";
import { assertAllowed } from "../../../protocol/auth/grant.ts";
import { isMediaType } from "../../../protocol/http/media-type.ts";
import { consumerName, fencingToken, logName } from "../../../protocol/http/parameters.ts";
import { isStoredProducerId } from "../../../protocol/http/producer-id.ts";
import { invalidBody } from "../../../protocol/http/validation.ts";
import * as z from "../../../protocol/http/zod.ts";
import { binary, json, route } from "../../http/api-route.ts";
import { readBody } from "../../http/body.ts";
import { settingInputs } from "../logs/schemas.ts";
import { controlInput, cursorStep, expired, letterStep } from "./restore-handlers.ts";
import { restoreControl, takeSteps } from "./restore-steps.ts";
import { isBatch, natural, seq, timeSchema, unpacked } from "./restore-values.ts";

const partlyDone = z
  .object({ done: z.int().describe("How many of the first steps are done. At least one is.") })
  .meta({ ...z.named("RestoreProgress"), example: { done: 120 } });

/** `POST /v1/cluster/restore`. */
export const restoreLogs = route({
  summary: "Bring back logs",
  description:
    "The body has a few steps, which `timberline restore` or `timberline import` makes. A log gets its records with their sequence numbers, times and producers. It takes no other records until it is whole. Steps that were done already change nothing, so the same request can be sent again.",
  allows: "admin",
  problems: [
    "log-exists",
    "log-gone",
    "log-not-found",
    "source-not-found",
    "source-gone",
    "name-taken",
    "sequence-mismatch",
    "producer-sequence-gap",
    "beyond-tail",
    "trimmed",
    "too-large",
  ],
  content: { required: true, content: { "application/vnd.timberline.restore": binary() } },
  responses: {
    200: json(
      "Only in a cluster with several shards: not all steps are done. Send the rest again.",
      partlyDone,
    ),
    204: { description: "All steps are done." },
  },
  async handle({ c, grant, context }) {
    const given = restoreCommands(await readBody(c.req.raw, RESTORE_BODY_BYTES_MAX));
    if (given[0]?.kind === "control") {
      await restoreControl(await context(), given[0].handler, given[0].control);
      return c.body(null, 204);
    }
    const commands: readonly RestoreCommand[] = given.filter((one) => one.kind === "restore");
    for (const { name, step } of commands)
      if (step.kind === "finish" && step.state.public) assertAllowed(grant, "read", name);
    const done = await takeSteps(await context(), commands);
    return done === commands.length ? c.body(null, 204) : c.json({ done });
  },
});

/** The largest body. It has room for the largest batch. */
export const RESTORE_BODY_BYTES_MAX = 2 * ENTRY_BYTES_MAX;

const bound = natural.nullable();
const text = z.string().refine((value) => value.isWellFormed(), "must be well-formed Unicode");
/** An origin names a file, a moment, and maybe a log. */
const origin = text.min(1).max(LOG_NAME_LENGTH_MAX + TOKEN_LENGTH_MAX);
const producerId = z.string().refine(isStoredProducerId, "must be the id of a producer");
const producer = z.strictObject({ id: producerId, epoch: natural, seq: natural }).nullable();

const archive = z.strictObject({ afterBytes: bound, afterAgeMs: bound });
const retention = z.strictObject({ ageMs: bound, bytes: bound, records: bound });

const settings = mapSettings<object>(({ type, default: unset }) => {
  const schema = { ...settingInputs, retention, archive, seconds: natural.max(TTL_SECONDS_MAX) }[type];
  return (unset === null ? schema.nullable() : schema).exactOptional();
});

const begin = z.strictObject({
  kind: z.literal("begin"),
  start: seq,
  beyond: seq,
  createdAt: timeSchema,
  contentType: z.string().refine(isMediaType, "must be a media type").nullable(),
  fork: z.strictObject({ sourceName: logName, anchor: seq, subOffset: natural }).nullable(),
  archive: archive.optional(),
});

const batch = z
  .strictObject({
    kind: z.literal("batch"),
    start: seq,
    // The Durable Streams API takes more records at once than the native API. Each record has at least one
    // byte.
    count: z.int().min(1).max(ENTRY_BYTES_MAX),
    timestamp: timeSchema,
    records: z.instanceof(Uint8Array),
    producer,
  })
  .refine(
    ({ records, count, producer: by }) => (records.length === 0 ? by !== null : isBatch(records, count)),
    "has damaged records",
  );

const consumer = z.strictObject({
  kind: z.literal("consumer"),
  consumer: consumerName,
  position: seq,
});

/** More than a record without headers adds to its value, bytes. */
const FRAMING_BYTES = 64;

const snapshot = z.strictObject({
  kind: z.literal("snapshot"),
  before: seq,
  value: z
    .instanceof(Uint8Array)
    .refine(
      (value) => value.length <= APP_SNAPSHOT_BYTES_MAX + FRAMING_BYTES && isBatch(value, 1),
      "is damaged or too large",
    ),
});

const finish = z.strictObject({
  kind: z.literal("finish"),
  tail: seq,
  state: z.strictObject({
    earliest: seq,
    closed: z.boolean(),
    closedBy: producer,
    fencingToken: fencingToken.nullable(),
    writerSeq: text.max(WRITER_SEQ_LENGTH_MAX).nullable(),
    expired: expired.exactOptional(),
    ...settings,
  }),
  timestamp: timeSchema,
  producer,
  deleted: z.boolean(),
});

const skip = z.strictObject({ kind: z.literal("skip"), to: seq });

const command = z.strictObject({
  kind: z.literal("restore"),
  name: logName,
  from: origin,
  step: z.discriminatedUnion("kind", [
    begin,
    batch,
    skip,
    consumer,
    snapshot,
    letterStep,
    cursorStep,
    finish,
  ]),
});
const commands = z
  .array(z.discriminatedUnion("kind", [command, controlInput]))
  .max(RESTORE_STEPS_MAX)
  .refine(
    (all) => all.length === 1 || all.every(({ kind }) => kind === "restore"),
    "a control must come alone",
  );

/** The steps in a body: MessagePack, as `pack` gives it. Throws the problem `invalid-body`. */
export function restoreCommands(body: Uint8Array): z.output<typeof commands> {
  const parsed = commands.safeParse(unpacked(body));
  if (!parsed.success) throw invalidBody(parsed.error.issues);
  return parsed.data;
}
