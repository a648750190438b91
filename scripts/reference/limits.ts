import { RESULT_BYTES_MAX, STATE_BYTES_MAX } from "../../src/handlers/rules/app-state.ts";
import { LETTER_COPY_BYTES_MAX } from "../../src/handlers/rules/letters.ts";
import { TIMER_NAMES_MAX, TIMER_RECORD_BYTES_MAX } from "../../src/handlers/rules/named-timers.ts";
import { INTERVAL_MS_MIN } from "../../src/handlers/rules/schedule.ts";
import { DEFAULT_CALL_BYTES } from "../../src/handlers/runner/expose.ts";
import { EMIT_LOGS_MAX, TIMER_MS_MAX } from "../../src/handlers/runner/outputs.ts";
import {
  APP_SNAPSHOT_BYTES_MAX,
  BATCH_BYTES_MAX,
  BATCH_RECORDS_MAX,
  CONSUMER_NAME_LENGTH_MAX,
  FORK_DEPTH_MAX,
  HEADERS_MAX,
  INGEST_BYTES_MAX,
  INGEST_RECORDS_MAX,
  LEASE_MS_MAX,
  LOG_NAME_LENGTH_MAX,
  PRODUCER_ID_LENGTH_MAX,
  RECORD_BYTES_MAX,
  STREAM_BATCH_BYTES_MAX,
  TOKEN_LENGTH_MAX,
} from "../../src/log/limits.ts";
import { CALL_BYTES_MIN } from "../../src/node/requests/load.ts";
import { LIVE_READERS_MAX, SOCKETS_MAX } from "../../src/node/sessions/sockets.ts";
import { unreadBytesMax, userUnreadBytesMax } from "../../src/node/sessions/unread.ts";
import { JSON_DEPTH_MAX } from "../../src/protocol/http/json-scanner.ts";
import type { ProblemName } from "../../src/protocol/http/problem-table.ts";
import { defaultHeldBackMax, nodeOptionsFrom } from "../../src/protocol/platform/node-options.ts";
import { NODES_MAX } from "../../src/protocol/platform/placement.ts";
import { JSON_BODY_BYTES_MAX } from "../../src/protocol/records/append-body.ts";
import { sessionLimits } from "../../src/protocol/sessions/protocol.ts";
import { HELD_BYTES_MAX } from "../../src/worker/http/held-bytes.ts";
import { PAGE_RECORDS_MAX } from "../../src/worker/reading/read-parameters.ts";
import { MESSAGES_MAX } from "../../src/worker/streams/messages.ts";
import { document } from "./document.ts";
import { table } from "./table.ts";

/** What is limited, how much there may be, and what happens beyond it: mostly a problem. */
type Limit = readonly [what: string, value: string, beyond: ProblemName | readonly [text: string]];

const count = (value: number): string => value.toLocaleString("en");
const mebibytes = (bytes: number): string => `${count(bytes / 1_048_576)} MiB`;
const characters = (value: number): string => `${count(value)} characters`;

const disconnected = ["the connection is closed"] as const;
const recordFails = ["the record fails without retries"] as const;
const emitThrows = ["[`emit`](handlers.md#emit-records) throws a `NonRetryableError`"] as const;

const { storageBytesMax, uncommittedBytesMax, requestsMax, readersMax, callBytesMax } = nodeOptionsFrom({
  TIMBERLINE_PLAN: "paid",
});

/** The greatest value of a parameter that reads take. */
function ofRead(name: string): number {
  const read = document.paths["/v1/logs/{log}/records"]?.get;
  return read?.parameters?.find((parameter) => parameter.name === name)?.schema.maximum ?? Number.NaN;
}

const chapters: Readonly<Record<string, readonly Limit[]>> = {
  Records: [
    ["a record: its data, and the names and values of its headers", mebibytes(RECORD_BYTES_MAX), "too-large"],
    ["headers of a record", count(HEADERS_MAX), "invalid-body"],
    ["total size of a batch", mebibytes(BATCH_BYTES_MAX), "too-large"],
    ["records in a batch", count(BATCH_RECORDS_MAX), "too-large"],
    ["total size of an append of Durable Streams", `${STREAM_BATCH_BYTES_MAX / 1e6} MB`, "too-large"],
    ["messages in a JSON body of Durable Streams", count(MESSAGES_MAX), "too-large"],
    ["the body of an append in JSON or NDJSON", mebibytes(JSON_BODY_BYTES_MAX), "too-large"],
    [
      "an [ingested](../guides/shipping-logs.md) body, after unpacking",
      mebibytes(INGEST_BYTES_MAX),
      "too-large",
    ],
    ["records in an ingested body", count(INGEST_RECORDS_MAX), "too-large"],
    ["the value of [a snapshot](logs.md#snapshots)", mebibytes(APP_SNAPSHOT_BYTES_MAX), "too-large"],
    ["nesting depth of a JSON value", count(JSON_DEPTH_MAX), "invalid-body"],
  ],
  "Names and settings": [
    ["a log's name", characters(LOG_NAME_LENGTH_MAX), "invalid-request"],
    ["a consumer's name", characters(CONSUMER_NAME_LENGTH_MAX), "invalid-request"],
    ["a producer's id", characters(PRODUCER_ID_LENGTH_MAX), "invalid-request"],
    ["a fencing token", characters(TOKEN_LENGTH_MAX), "invalid-request"],
    ["the holder of a lease", characters(TOKEN_LENGTH_MAX), "invalid-body"],
    ["duration of a consumer's lease, between renewals", `${LEASE_MS_MAX / 3_600_000} hours`, "invalid-body"],
    ["logs that a fork inherits records from", count(FORK_DEPTH_MAX), "fork-too-deep"],
  ],
  Reads: [
    [
      "records in a page (`limit`)",
      count(PAGE_RECORDS_MAX),
      ["the answer is a [long read](logs.md#long-reads)"],
    ],
    ["bytes in a page (`max_bytes`)", mebibytes(ofRead("max_bytes")), "invalid-request"],
    ["duration of a long poll (`wait`)", `${ofRead("wait") / 1_000} s`, "invalid-request"],
    [
      "duration of a request (`timeout_ms`), excluding `wait`",
      `${ofRead("timeout_ms") / 1_000} s`,
      "invalid-request",
    ],
  ],
  "A handler": [
    ["records that one run of the function emits", count(BATCH_RECORDS_MAX), emitThrows],
    ["total size of those records", mebibytes(BATCH_BYTES_MAX), emitThrows],
    ["logs that one run of the function emits to", count(EMIT_LOGS_MAX), emitThrows],
    ["delay of [a timer](handlers.md#timers)", `${TIMER_MS_MAX / 86_400_000} days`, emitThrows],
    ["[named timers](handlers.md#named-timers) of a handler in one log", count(TIMER_NAMES_MAX), recordFails],
    ["a named timer's record", `${TIMER_RECORD_BYTES_MAX / 1_024} KiB`, recordFails],
    ["shortest interval of a repeating timer", `${INTERVAL_MS_MIN / 1_000} s`, recordFails],
    ["a log's [state](handlers.md#state), as JSON", `${STATE_BYTES_MAX / 1_024} KiB`, recordFails],
    [
      "a [user's call](../guides/tokens.md#let-users-call-a-handler), as sent and as stored",
      `${DEFAULT_CALL_BYTES / 1_024} KiB by default`,
      "too-large",
    ],
    ["a call's [result](handlers.md#calls), as JSON", `${RESULT_BYTES_MAX / 1_024} KiB`, recordFails],
    [
      "records that it keeps in one log beyond [retention](logs.md#retention)",
      `${count(defaultHeldBackMax.records)} or ${mebibytes(defaultHeldBackMax.bytes)}; a hundredth when storage is short`,
      "handler-behind",
    ],
    [
      "a dead letter's copy of its record",
      `${LETTER_COPY_BYTES_MAX / 1_024} KiB`,
      ["a retry reads the record from its log"],
    ],
  ],
  "A cluster": [
    ["nodes; an odd number when the cluster is created", count(NODES_MAX), "conflict"],
    [
      'storage of a shard with `TIMBERLINE_PLAN = "paid"`: that of one Durable Object, with a reserve of 268 MB',
      `${storageBytesMax / 1e9} GB`,
      "storage-full",
    ],
    [
      "storage of a shard on the free plan, with a reserve of a quarter; less if the cluster has more than five nodes",
      `${nodeOptionsFrom({ TIMBERLINE_PLAN: "free" }).storageBytesMax / 1e9} GB`,
      "storage-full",
    ],
    ["appends waiting to be committed", mebibytes(uncommittedBytesMax / 2), "too-many-requests"],
  ],
  "An instance of the Worker": [
    [
      "[unfinished bodies and unread pages](../guides/tokens.md#what-tenants-share) of one tenant",
      mebibytes(HELD_BYTES_MAX),
      "too-many-requests",
    ],
  ],
  "A node": [
    ["requests in flight", count(requestsMax), "too-many-requests"],
    [
      "reads in flight, including long polls of busy logs (other long polls use a socket)",
      count(readersMax),
      "too-many-requests",
    ],
    [
      `calls that wait for results, each counted as at least ${CALL_BYTES_MIN / 1_024} KiB`,
      mebibytes(callBytesMax),
      "too-many-requests",
    ],
    ["the same, for one handler; for one log", "88 % of that; 58 %", "too-many-requests"],
    ["open WebSockets and event streams", count(SOCKETS_MAX), "too-many-requests"],
    ["live readers of all sessions", count(LIVE_READERS_MAX), "too-many-requests"],
    [
      "unread bytes in a tenant's sockets, if its tokens have a prefix",
      mebibytes(unreadBytesMax.records),
      ["[live readers wait](protocols.md#flow-control)"],
    ],
    ["the same, including later responses", mebibytes(unreadBytesMax.all), disconnected],
    [
      "unread bytes in the sessions of one user of such a tenant",
      mebibytes(userUnreadBytesMax.records),
      ["[that user's live readers wait](protocols.md#flow-control)"],
    ],
    ["the same, including that user's later responses", mebibytes(userUnreadBytesMax.all), disconnected],
  ],
  "A session": [
    ["requests in flight", count(sessionLimits.requests), disconnected],
    ["total size of those requests", characters(sessionLimits.characters), disconnected],
    ["one append", characters(sessionLimits.messageCharacters), disconnected],
    [
      "any other message, and any message from a client that may not append",
      characters(sessionLimits.shortCharacters),
      disconnected,
    ],
    ["live readers", count(sessionLimits.readers), "follow-refused"],
    [
      `room for live readers: each takes ${sessionLimits.bytesPerReader} bytes, plus its log's name after the token's prefix`,
      `${count(sessionLimits.readerBytes)} bytes`,
      "follow-refused",
    ],
    ["total credit of all live readers", mebibytes(sessionLimits.credit), disconnected],
  ],
};

export function limits(): string {
  return Object.entries(chapters)
    .map(([title, rows]) => `## ${title}\n\n${table(["what", "limit", "if exceeded"], rows.map(cells))}`)
    .join("\n\n");
}

function cells([what, value, beyond]: Limit): readonly string[] {
  return [what, value, typeof beyond === "string" ? `[\`${beyond}\`](errors.md#${beyond})` : beyond[0]];
}
