import { decodeText, isUtf8, parseJson } from "../../http/body.ts";
import { isMediaType } from "../../http/media-type.ts";
import { consumerName, fencingToken, logName, producerId } from "../../http/parameters.ts";
import { Problem } from "../../http/problem.ts";
import { invalidBody } from "../../http/validation.ts";
import * as z from "../../http/zod.ts";
import {
  ENTRY_BYTES_MAX,
  EXPIRES_AT_MAX,
  LOG_NAME_LENGTH_MAX,
  RESTORE_STEPS_MAX,
  RESTORED_SEQ_MAX,
  TOKEN_LENGTH_MAX,
  TTL_SECONDS_MAX,
  WRITER_SEQ_LENGTH_MAX,
} from "../../log/limits.ts";
import { CodecError, unpack } from "../../log/packed.ts";
import { BatchReader } from "../../log/records.ts";
import { type RestoreCommand, toSeq } from "../../log/types.ts";
import { membersIn } from "./packed-members.ts";

/** Bytes of one request: room for the largest batch. */
export const RESTORE_BODY_BYTES_MAX = 2 * ENTRY_BYTES_MAX;

const natural = z.int().min(0);
const seq = natural.max(RESTORED_SEQ_MAX).transform(toSeq);
const time = natural.max(EXPIRES_AT_MAX);
const bound = z.int().min(0).nullable();
const text = z.string().refine((value) => value.isWellFormed(), "must be well-formed Unicode");
/** A file, a moment, and maybe a log. */
const origin = text.min(1).max(LOG_NAME_LENGTH_MAX + TOKEN_LENGTH_MAX);
const producer = z.strictObject({ id: producerId, epoch: natural, seq: natural }).nullable();

const archive = z.strictObject({ afterBytes: bound, afterAgeMs: bound });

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
    // A stream takes more at once than the native API. Each has a byte at least.
    count: z.int().min(1).max(ENTRY_BYTES_MAX),
    timestamp: time,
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

const finish = z.strictObject({
  kind: z.literal("finish"),
  tail: seq,
  state: z.strictObject({
    earliest: seq,
    closed: z.boolean(),
    closedBy: producer,
    fencingToken: fencingToken.nullable(),
    writerSeq: text.max(WRITER_SEQ_LENGTH_MAX).nullable(),
    retention: z.strictObject({ ageMs: bound, bytes: bound, records: bound }),
    archive,
    ttlSeconds: z.int().min(0).max(TTL_SECONDS_MAX).nullable(),
    expiresAt: time.nullable(),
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
  step: z.discriminatedUnion("kind", [begin, batch, skip, consumer, finish]),
});
const commands = z.array(command).max(RESTORE_STEPS_MAX);

/** The steps in a body: MessagePack, as `pack` gives it. Throws the problem `invalid-body`. */
export function restoreCommands(body: Uint8Array): readonly RestoreCommand[] {
  const parsed = commands.safeParse(unpacked(body));
  if (!parsed.success) throw invalidBody(parsed.error.issues);
  return parsed.data;
}

/** The most members of all arrays and maps in a body. A step has fewer than 100, and each takes far more memory than its bytes. */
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

/** Whether bytes are a stored batch of so many records. */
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

/** Readers could not decode a value in another form, and would lose a header whose name is there twice. */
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
