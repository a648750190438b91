import {
  APP_SNAPSHOT_BYTES_MAX,
  ENTRY_BYTES_MAX,
  EXPIRES_AT_MAX,
  LOG_NAME_LENGTH_MAX,
  RESTORE_STEPS_MAX,
  RESTORED_SEQ_MAX,
  TOKEN_LENGTH_MAX,
  TTL_SECONDS_MAX,
  WRITER_SEQ_LENGTH_MAX,
} from "../../../core/log/limits.ts";
import { HANDLER_MARK } from "../../../core/log/metadata.ts";
import { CodecError, unpack } from "../../../core/log/packed.ts";
import { BatchReader } from "../../../core/log/records.ts";
import { mapSettings } from "../../../core/log/settings.ts";
import { type RestoreCommand, toSeq } from "../../../core/log/types.ts";
import { assertAllowed } from "../../../protocol/auth/grant.ts";
import { isMediaType } from "../../../protocol/http/media-type.ts";
import { consumerName, fencingToken, logName, producerId } from "../../../protocol/http/parameters.ts";
import { decodeText, isUtf8, parseJson } from "../../../protocol/http/parse-json.ts";
import { Problem } from "../../../protocol/http/problem.ts";
import { invalidBody } from "../../../protocol/http/validation.ts";
import * as z from "../../../protocol/http/zod.ts";
import { binary, json, route } from "../../http/api-route.ts";
import { readBody } from "../../http/body.ts";
import { settingInputs } from "../logs/schemas.ts";
import { takeSteps } from "./restore-steps.ts";

const partlyDone = z
  .object({ done: z.int().describe("How many of the first steps are done. At least one is.") })
  .openapi("RestoreProgress", { example: { done: 120 } });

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
    const commands = restoreCommands(await readBody(c.req.raw, RESTORE_BODY_BYTES_MAX));
    for (const { name, step } of commands)
      if (step.kind === "finish" && step.state.public) assertAllowed(grant, "read", name);
    const done = await takeSteps(await context(), commands);
    return done === commands.length ? c.body(null, 204) : c.json({ done });
  },
});

/** The largest body. It has room for the largest batch. */
export const RESTORE_BODY_BYTES_MAX = 2 * ENTRY_BYTES_MAX;

const natural = z.int().min(0);
const seq = natural.max(RESTORED_SEQ_MAX).transform(toSeq);
const time = natural.max(EXPIRES_AT_MAX);
const bound = natural.nullable();
const text = z.string().refine((value) => value.isWellFormed(), "must be well-formed Unicode");
/** An origin names a file, a moment, and maybe a log. */
const origin = text.min(1).max(LOG_NAME_LENGTH_MAX + TOKEN_LENGTH_MAX);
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
  createdAt: time,
  contentType: z.string().refine(isMediaType, "must be a media type").nullable(),
  fork: z.strictObject({ sourceName: logName, anchor: seq, subOffset: natural }).nullable(),
  archive: archive.optional(),
});

const batch = z
  .strictObject({
    kind: z.literal("batch"),
    start: seq,
    // The Durable Streams API takes more records at once than the native API. Each record has at least one byte.
    count: z.int().min(1).max(ENTRY_BYTES_MAX),
    timestamp: time,
    records: z.instanceof(Uint8Array),
    producer,
  })
  .refine(
    ({ records, count, producer: by }) => (records.length === 0 ? by !== null : isBatch(records, count)),
    "has damaged records",
  );

const handlerCursor = z.string().regex(new RegExp(`^${HANDLER_MARK}[\\w.-]{1,64}$`));

const consumer = z.strictObject({
  kind: z.literal("consumer"),
  consumer: consumerName.or(handlerCursor),
  position: seq,
});

/** More than a record without headers adds to its value, bytes. */
const framingBytes = 64;

const snapshot = z.strictObject({
  kind: z.literal("snapshot"),
  before: seq,
  value: z
    .instanceof(Uint8Array)
    .refine(
      (value) => value.length <= APP_SNAPSHOT_BYTES_MAX + framingBytes && isBatch(value, 1),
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
    ...settings,
  }),
  timestamp: time,
  producer,
  deleted: z.boolean(),
});

const skip = z.strictObject({ kind: z.literal("skip"), to: seq });

const command = z.strictObject({
  kind: z.literal("restore"),
  name: logName,
  from: origin,
  step: z.discriminatedUnion("kind", [begin, batch, skip, consumer, snapshot, finish]),
});
const commands = z.array(command).max(RESTORE_STEPS_MAX);

/** The steps in a body: MessagePack, as `pack` gives it. Throws the problem `invalid-body`. */
export function restoreCommands(body: Uint8Array): readonly RestoreCommand[] {
  const parsed = commands.safeParse(unpacked(body));
  if (!parsed.success) throw invalidBody(parsed.error.issues);
  return parsed.data;
}

/** The most members of all arrays and maps in a body. A step has fewer than 100. Each needs much memory when decoded. */
const membersMax = 100 * RESTORE_STEPS_MAX;

function unpacked(body: Uint8Array): readonly unknown[] {
  if (membersIn(body) > membersMax) throw new Problem("invalid-body", "The body has too many values.");
  try {
    return unpack(body);
  } catch (cause) {
    if (!(cause instanceof CodecError)) throw cause;
    throw new Problem("invalid-body", `The body can't be read: ${cause.message}.`, { cause });
  }
}

/** Whether bytes are a stored batch of `count` records. */
function isBatch(records: Uint8Array, count: number): boolean {
  try {
    const reader = new BatchReader(records);
    if (reader.left !== count) return false;
    while (reader.next()) if (!isSound(reader)) return false;
    return true;
  } catch (error) {
    if (error instanceof CodecError || error instanceof RangeError) return false;
    throw error;
  }
}

/** Whether readers can decode a record: its value must match its format, and no header name may occur twice. */
function isSound(reader: BatchReader): boolean {
  const headers = reader.headers();
  if (new Set(headers.map(([name]) => name)).size < headers.length) return false;
  if (reader.format === "binary") return true;
  const value = reader.value();
  return isUtf8(value) && (reader.format === "text" || isJson(value));
}

function isJson(value: Uint8Array): boolean {
  try {
    parseJson(decodeText(value));
    return true;
  } catch (error) {
    if (error instanceof Problem) return false;
    throw error;
  }
}

/** Turns a table of number → first bytes (of MessagePack values) into a map of first byte → number. */
const byFirstByte = (firsts: Readonly<Record<number, readonly number[]>>): ReadonlyMap<number, number> =>
  new Map(Object.entries(firsts).flatMap(([entry, all]) => all.map((first) => [first, Number(entry)])));

/** How many bytes hold the length of a value. Short values have their length in their first byte. */
const lengthBytes = byFirstByte({
  1: [0xc4, 0xc7, 0xd9],
  2: [0xc5, 0xc8, 0xda, 0xdc, 0xde],
  4: [0xc6, 0xc9, 0xdb, 0xdd, 0xdf],
});

/** The bytes of a number or an extension that its length does not count. */
const fixedBytes = byFirstByte({
  1: [0xc7, 0xc8, 0xc9, 0xcc, 0xd0],
  2: [0xcd, 0xd1, 0xd4],
  3: [0xd5],
  4: [0xca, 0xce, 0xd2],
  5: [0xd6],
  8: [0xcb, 0xcf, 0xd3],
  9: [0xd7],
  17: [0xd8],
});

/** How many members all arrays and maps in MessagePack claim to have. Nothing is decoded, so this needs no memory. */
export function membersIn(bytes: Uint8Array): number {
  let members = 0;
  for (let at = 0; at < bytes.length; ) {
    const first = bytes[at++] ?? 0;
    const isShortContainer = first >= 0x80 && first <= 0x9f;
    const isShortText = first >= 0xa0 && first <= 0xbf;
    let length = isShortContainer ? first & 0x0f : isShortText ? first & 0x1f : 0;
    for (let left = lengthBytes.get(first) ?? 0; left > 0; left -= 1)
      length = length * 256 + (bytes[at++] ?? 0);
    if (isShortContainer || (first >= 0xdc && first <= 0xdf)) members += length;
    else at += length + (fixedBytes.get(first) ?? 0);
  }
  return members;
}
