import { LOOKS_LIKE_SECONDS, looksLikeSeconds, parseInstant } from "../../protocol/http/instant.ts";
import { consistencyQuery, naturalParameter } from "../../protocol/http/parameters.ts";
import { parsePosition } from "../../protocol/http/position.ts";
import * as z from "../../protocol/http/zod.ts";
import type { PageStart } from "../../protocol/transport/requests.ts";
import { accessTokenQuery } from "../http/query-and-headers.ts";

const positionPattern = /^(earliest|tail|snapshot|0|-?[1-9][0-9]*)$/;
const TIME_PREFIX = "time:";

/** The maximum number of records of one page. A longer read takes several pages. */
export const PAGE_RECORDS_MAX = 10_000;

/** The default of `max_bytes`. */
export const PAGE_BYTES_DEFAULT = 1_048_576;

const fromParameter = z
  .string()
  .transform((text, context): PageStart => {
    const start = text.startsWith(TIME_PREFIX) ? timeStart(text.slice(TIME_PREFIX.length)) : seqStart(text);
    if (typeof start !== "string") return start;
    context.addIssue(start);
    return z.NEVER;
  })
  .meta({
    type: "string",
    description:
      "Where to begin: a sequence number, `earliest`, `tail` (the next record), `snapshot` (the " +
      "log's snapshot, and the records after it), `-N` (the last N records), or `time:T` (the first " +
      "record that was appended at T or later). T is in ms since the epoch, or an RFC 3339 time with " +
      "+ encoded as %2B. `SEQ@EPOCH` also checks that no restore has removed the record before SEQ.",
  });

export const readQuery = z
  .strictObject({
    ...consistencyQuery,
    consistency: z
      .enum(["linearizable", "local", "cached"])
      .optional()
      .meta({
        description:
          `${consistencyQuery.consistency.description} A \`cached\` read is at most two seconds old, ` +
          "and identical reads share one request to a node. The default is `linearizable`. A public " +
          "log without a token allows only `cached`, which is then the default. The cache is experimental. " +
          "A cached event stream ends after at most 28 pages, and has no `trimmed` or `deleted` event: " +
          "the next request gets the error. A log with a `ttl_s` below 20 is never cached.",
      }),
    ...accessTokenQuery,
    from: fromParameter.default({ at: "earliest" }).meta({ default: "earliest" }),
    until: naturalParameter().optional().describe("Stop before this sequence number."),
    limit: naturalParameter(1)
      .optional()
      .meta({
        description:
          "The maximum number of records: 1000 by default, or 1 for raw bytes. A limit above " +
          `${PAGE_RECORDS_MAX} makes this a long read, which is streamed in one response.`,
      }),
    max_bytes: naturalParameter(1, 4_194_304)
      .optional()
      .meta({
        description:
          "The maximum stored size of a page, counted in whole batches. A page always has at least one " +
          "batch. Without a token, you can't exceed the default. Not allowed for a long read.",
        default: PAGE_BYTES_DEFAULT,
      }),
    wait: naturalParameter(0, 30_000)
      .default(0)
      .meta({
        description:
          "How long to wait if there is nothing to read yet, in ms (long polling). The wait is capped " +
          "at half of the log's `ttl_s`. There is no wait at the end of a closed log or with " +
          "`from=snapshot`. For server-sent events, this is the heartbeat interval: at least 1,000, " +
          "and always 16,000 without a token.",
        default: 0,
      }),
    allow_missing: z
      .enum(["true", "false"])
      .optional()
      .meta({
        description:
          "Reads a log that does not exist yet as an empty one, so that a live reader or a long poll " +
          "waits for its first record. A deleted log is still not found. It has no effect for an " +
          "anonymous reader. " +
          "The reader starts at record 0, even with `tail`. A position above 0 gets `beyond-tail`, or " +
          "`log-not-found` if it has an epoch. If the new log starts at a later position, the reader gets " +
          "`trimmed`. A log that is being restored reads as empty until it is complete, unless you give a " +
          "position above 0.",
        default: "false",
      }),
    lastEventId: z
      .string()
      .optional()
      .meta({
        description:
          "For events: the same as `Last-Event-ID`, which wins if both are sent. Some `EventSource` " +
          "polyfills send it.",
      }),
  })
  .refine(({ limit = 0, max_bytes }) => max_bytes === undefined || limit <= PAGE_RECORDS_MAX, {
    path: ["max_bytes"],
    message: `can't be used with a limit of more than ${PAGE_RECORDS_MAX}`,
  })
  .refine(({ from, until }) => until === undefined || from.at !== "seq" || from.seq <= until, {
    path: ["until"],
    message: "must not be less than from",
  })
  .refine(({ from, until }) => until === undefined || from.at !== "snapshot", {
    path: ["until"],
    message: "can't be used with from=snapshot: the snapshot may lie beyond it",
  });

export const readRequestHeaders = z.object({
  "last-event-id": z
    .string()
    .optional()
    .describe("The id of the last event that arrived. The events continue after it."),
  "if-none-match": z.string().optional().describe("The `ETag` of a cached page: 304 if it is still valid."),
});

export type ReadQuery = z.infer<typeof readQuery>;

/** Parses a position in a log. Returns an error message if it is invalid. */
function seqStart(text: string): PageStart | string {
  const position = parsePosition(text);
  if (position !== null) return position;
  if (!positionPattern.test(text)) return "must be a sequence number, earliest, tail, snapshot, -N or time:T";
  if (text === "earliest" || text === "tail" || text === "snapshot") return { at: text };
  const number = Number(text);
  if (!Number.isSafeInteger(number)) return "must be at most 2^53 - 1";
  return { at: "last", count: -number };
}

/** Parses a time. Returns an error message if it is invalid. */
function timeStart(text: string): PageStart | string {
  if (looksLikeSeconds(Number(text))) return LOOKS_LIKE_SECONDS;
  const timestamp = parseInstant(text);
  if (timestamp !== null) return { at: "time", timestamp };
  return (
    "must be time: followed by ms since the epoch, or by an RFC 3339 date and time with its offset, " +
    "from 1970 on"
  );
}
