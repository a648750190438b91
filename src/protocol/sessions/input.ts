// The messages that a client sends in a WebSocket session, and their parser. If an invalid request has a
// usable `id` or `reader`, the parser keeps it, so that the node can refuse just that request.

import { BATCH_RECORDS_MAX } from "../../log/limits.ts";
import type { ProducerTuple } from "../../log/types.ts";
import { LOOKS_LIKE_SECONDS, looksLikeSeconds } from "../http/instant.ts";
import { plainMessages } from "../http/issue-messages.ts";
import { isLogName } from "../http/log-name.ts";
import { fencingToken, logName, producerId } from "../http/parameters.ts";
import { countDelimiters, parseJson } from "../http/parse-json.ts";
import { prepare } from "../http/prepare.ts";
import type { ProblemError } from "../http/problem.ts";
import { isProducerId } from "../http/producer-id.ts";
import { invalidBody } from "../http/validation.ts";
import * as z from "../http/zod.ts";
import { packBatch, toBatch } from "../records/append-body.ts";
import { extractRecords, type SentBatch } from "../records/json-batch.ts";
import { batchSources, recordInput } from "../records/record-input.ts";
import type { PageStart } from "../transport/requests.ts";
import { READER_CREDIT, sessionLimits } from "./protocol.ts";

const utf8 = new TextEncoder();

const natural = z.int().min(0);
const log = logName.meta({ description: "The log's name." });
const readerId = natural.max(0xffff_ffff).describe("The client's number for the reader.");

const start = z
  .union([
    natural,
    z.enum(["earliest", "tail", "snapshot"]),
    z.strictObject({ seq: natural, epoch: natural }),
    z.strictObject({ last: natural.min(1) }),
    z.strictObject({ time: natural.refine((time) => !looksLikeSeconds(time), LOOKS_LIKE_SECONDS) }),
  ])
  .transform((from): PageStart => {
    if (typeof from === "number") return { at: "seq", seq: from };
    if (typeof from === "string") return { at: from };
    if ("seq" in from) return { at: "seq", ...from };
    return "last" in from ? { at: "last", count: from.last } : { at: "time", timestamp: from.time };
  });

const append = z
  .strictObject({
    kind: z.literal("append"),
    id: natural.describe("The client's number for the append."),
    log,
    records: z.array(recordInput).min(1).max(BATCH_RECORDS_MAX),
    expected_seq: natural.optional().meta({ description: "Append only if this is the log's tail." }),
    fencing_token: fencingToken.optional(),
    producer: z
      .strictObject({ id: producerId, epoch: natural, seq: natural, nonce: natural.optional() })
      .optional()
      .meta({ description: "With a producer, the append happens exactly once." }),
    close: z
      .boolean()
      .default(false)
      .meta({ description: "Close the log permanently with this batch.", default: false }),
  })
  .meta({ ...z.openApiName("SessionAppend"), description: "An append, as over HTTP." });

const follow = z
  .strictObject({
    kind: z.literal("follow"),
    reader: readerId,
    log,
    from: start.default({ at: "tail" }).meta({
      description:
        "Where to begin: a sequence number, `earliest`, `tail`, `snapshot`, the last N records, or a " +
        "time, in ms since the epoch. To resume, pass the last `next` as `seq`, with its `epoch`.",
      default: "tail",
    }),
    allow_missing: z.boolean().optional().meta({
      description: "Treat a log that does not exist yet as empty.",
      default: false,
    }),
    credit: natural.max(sessionLimits.credit).default(READER_CREDIT).meta({
      description: "How many bytes the server may send before it needs more credit.",
      default: READER_CREDIT,
    }),
  })
  .meta({ ...z.openApiName("SessionFollow"), description: "Follows a log." });

const followState = z
  .strictObject({
    kind: z.literal("follow-state"),
    reader: readerId,
    handler: z.string().max(64).describe("The handler's name."),
    log,
    after: natural.optional().meta({
      description: "The `index` of a state that was read since the session opened. No signal comes for it.",
    }),
    credit: follow.shape.credit,
  })
  .meta({ ...z.openApiName("SessionFollowState"), description: "Follows a handler's state in one log." });

const credit = z
  .strictObject({ kind: z.literal("credit"), reader: readerId, bytes: natural.min(1) })
  .meta({ ...z.openApiName("SessionCredit"), description: "Allows the server to send `bytes` more bytes." });
const unfollow = z
  .strictObject({ kind: z.literal("unfollow"), reader: readerId })
  .meta({ ...z.openApiName("SessionUnfollow"), description: "Ends a live reader." });
const ping = z
  .strictObject({ kind: z.literal("ping") })
  .meta({ ...z.openApiName("SessionPing"), description: "Asks for a `pong`." });

/** A message from the client. */
export const clientMessage = z
  .discriminatedUnion("kind", [append, follow, followState, credit, unfollow, ping])
  .meta(z.openApiName("SessionClientMessage"));
prepare(clientMessage);

/** An append from the client. `batch` packs its records, and throws the same problems as `toBatch`. */
export type AppendMessage = Omit<z.output<typeof append>, "records"> & { readonly batch: () => SentBatch };
export type FollowMessage = z.output<typeof follow>;
export type FollowStateMessage = z.output<typeof followState>;
type ClientMessage = Exclude<z.output<typeof clientMessage>, z.output<typeof append>> | AppendMessage;

/** The request, or the reader, that a message is about. */
type Subject = { readonly id: number } | { readonly reader: number };

/** An invalid request whose `id` or `reader` is valid. */
type InvalidMessage = Subject & { readonly kind: "invalid"; readonly problem: ProblemError };

/** The messages that get an answer. */
export type RequestMessage =
  | AppendMessage
  | FollowMessage
  | FollowStateMessage
  | z.output<typeof unfollow>
  | InvalidMessage;

/** The subject of an answer or an error. */
export function replySubjectOf(message: RequestMessage): Subject {
  return "id" in message ? { id: message.id } : { reader: message.reader };
}

const request = z.union([
  z.object({ kind: z.literal("append"), id: natural }),
  z.object({ kind: z.enum(["follow", "follow-state"]), reader: natural }),
]);
prepare(request);

/**
 * Parses a client's message. Returns null if it is invalid and has no usable `id` or `reader`, or if it is
 * too long for anything but an append. `onParsed` gets the number of values that had to be parsed.
 */
export function parseMessage(
  text: string,
  onParsed?: (values: number) => void,
): ClientMessage | InvalidMessage | null {
  const common = commonAppend(text, onParsed);
  if (common !== null) return common;
  onParsed?.(countDelimiters(text));
  const value = jsonOf(text);
  if (text.length > sessionLimits.shortCharacters && Object(value).kind !== "append") return null;
  const parsed = clientMessage.safeParse(value, plainMessages);
  if (parsed.success) return withBatch(parsed.data, text);
  const subject = request.safeParse(value);
  if (!subject.success) return null;
  return { ...subject.data, kind: "invalid", problem: invalidBody(parsed.error.issues) };
}

const liftedAppend = append.extend({ records: z.array(z.unknown()).max(0) });
prepare(liftedAppend);

/** The fast path for an append whose records need no parsing. Returns null for any other message. */
function commonAppend(text: string, onParsed?: (values: number) => void): AppendMessage | null {
  const lifted = extractRecords(utf8.encode(text), onParsed);
  if (lifted === null) return null;
  const batch = (): SentBatch => lifted.batch;
  const value = jsonOf(lifted.rest);
  if (isPlainAppend(value)) {
    const { kind, id, log, producer } = value;
    return { kind, id, log, ...(producer && { producer }), close: false, batch };
  }
  const parsed = liftedAppend.safeParse(value);
  return parsed.success ? { ...parsed.data, batch } : null;
}

function withBatch(message: z.output<typeof clientMessage>, text: string): ClientMessage {
  if (message.kind !== "append") return message;
  return { ...message, batch: () => packBatch(toBatch(message.records, batchSources(text))) };
}

function jsonOf(text: string): unknown {
  try {
    return parseJson(text);
  } catch {
    return undefined;
  }
}

/** An append without its records. It may have a producer, but no other condition. */
interface PlainAppend {
  readonly kind: "append";
  readonly id: number;
  readonly log: string;
  readonly producer?: ProducerTuple;
}

/**
 * Whether a message is a valid plain append whose `records` are empty. Almost all messages are such appends.
 * Checking one with the schema would take a third of the time that is needed to read it.
 */
function isPlainAppend(value: unknown): value is PlainAppend {
  if (!isObject(value)) return false;
  const { kind, id, log, records, producer } = value;
  const members = producer === undefined ? 4 : 5;
  if (kind !== "append" || !Array.isArray(records) || Object.keys(value).length !== members) return false;
  return isNatural(id) && isLogName(log) && (producer === undefined || isProducer(producer));
}

function isProducer(value: unknown): boolean {
  if (!isObject(value)) return false;
  if (Object.keys(value).length !== (isNatural(value.nonce) ? 4 : 3)) return false;
  return isProducerId(value.id) && isNatural(value.epoch) && isNatural(value.seq);
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null;
}

function isNatural(value: unknown): boolean {
  return Number.isSafeInteger(value) && Number(value) >= 0;
}
