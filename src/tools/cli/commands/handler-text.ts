/** How the CLI shows handlers, their dead letters and their timers. */

import { type LogRecord, toBase64 } from "../../../client/codec.ts";
import type { DeadLetter, PendingOutput, WaitingTimer } from "../../../client/handler.ts";
import type {
  FailedCall,
  HandlerError,
  HandlerStatus,
  HandlerSummary,
} from "../../../client/handler-status.ts";
import { jsonTextOf } from "../../../client/json-text.ts";
import {
  errorSummary,
  heldBackText,
  letterRange,
  STRANDED_TEXT,
  scheduleText,
  slowLogText,
} from "../../../wording/handlers.ts";
import {
  formatDuration,
  formatTime,
  relativeTime,
  sanitizeLines,
  sanitizeText,
} from "../../../wording/text.ts";
import { globalOptions } from "../command.ts";
import { formatPairs, formatTable, writeOutput } from "../output.ts";

function errorText({ lastError, lastFailedCall }: HandlerSummary): string {
  const error = lastError ?? lastFailedCall;
  if (error === null) return "";
  const kind = lastError ? "" : ` (a call, ${relativeTime(error.at)})`;
  return `record ${error.seq} of ${error.log}${kind}: ${errorSummary(error.message)}`;
}

const lagOf = ({ lag, complete }: HandlerSummary): string => `${lag}${complete ? "" : " or more"}`;

const ageText = (ms: number): string => (ms === 0 ? "" : formatDuration(ms));

/** The columns in which `handlers ls` and `status` show a handler. */
export const handlerColumns = ["handler", "logs", "status", "lag", "lag age", "dead letters", "timers"];

export function handlerRow(handler: HandlerSummary): readonly (string | number)[] {
  const { name, pattern, status, lagAgeMs, deadLetters, timers } = handler;
  return [name, pattern ?? "", status, lagOf(handler), ageText(lagAgeMs), deadLetters, timers];
}

/** What does not fit into a column: why a handler is blocked, and what it holds back. */
export function handlerNotes({ name, blockedBy, stranded, heldBack }: HandlerSummary): readonly string[] {
  const notes = [
    blockedBy && `is blocked. ${blockedBy}`,
    stranded && `${STRANDED_TEXT}. ${stranded}`,
    heldBack && `${heldBackText(heldBack)}.`,
  ];
  return notes.flatMap((note) => (note ? sanitizeText(`${name} ${note}`) : []));
}

export function listText(all: readonly HandlerStatus[]): string {
  if (all.length === 0) return "The Worker declares no handlers.";
  const rows = all.map((one) => [...handlerRow(one), errorText(one)]);
  return [formatTable([...handlerColumns, "last error"], rows), ...all.flatMap(handlerNotes)].join("\n\n");
}

export function statusText(handler: HandlerStatus): string {
  const { name, pattern, status, lagAgeMs, deadLetters, failingLogs, stoppedLogs, logs, lastError } = handler;
  const facts = formatPairs({
    handler: name,
    logs: pattern,
    status,
    lag: lagOf(handler),
    "lag age": ageText(lagAgeMs),
    "failing logs": failingLogs,
    "stopped logs": stoppedLogs,
    "dead letters": String(deadLetters),
    timers: handler.timers,
  });
  const rows = logs.map((log) => [
    log.name,
    log.status,
    log.position,
    log.lag,
    ageText(log.lagAgeMs),
    errorSummary(log.lastError?.message ?? ""),
  ]);
  const work =
    rows.length > 0 && formatTable(["log", "status", "position", "lag", "lag age", "last error"], rows);
  const cause = handler.slowLog && `${slowLogText(handler.slowLog)}.`;
  const call = handler.lastFailedCall && failedCallText(handler.lastFailedCall);
  return [facts, ...handlerNotes(handler), work, cause, lastError && stackText(lastError), call]
    .filter(Boolean)
    .join("\n\n");
}

const failedCallText = ({ log, seq, at, message }: FailedCall): string =>
  `The last failed call was record ${seq} of ${log}, at ${formatTime(at)}.\n${sanitizeLines(message)}`;

function stackText({ log, seq, at, retryAt, message }: HandlerError): string {
  const next = retryAt === null ? "The log waits for `resume`" : `The retry is due ${relativeTime(retryAt)}`;
  return (
    `${log} is blocked at record ${seq}, after a failure at ${formatTime(at)}. ${next}.\n` +
    `${sanitizeLines(message)}`
  );
}

export const indentedJson = (value: unknown): string => sanitizeLines(JSON.stringify(value, null, 2));

/** How to print a list: as a table, or as one line of JSON for each item. */
export interface ListFormat<Item> {
  readonly items: string;
  readonly columns: readonly string[];
  row(item: Item): readonly (string | number)[];
  json(item: Item): string;
}

/** The most rows in a table. Its columns are aligned, so all rows must be in memory. */
const ROWS_MAX = 1_000;

export async function printList<Item>(all: AsyncIterable<Item>, listing: ListFormat<Item>): Promise<void> {
  if (globalOptions.json)
    for await (const item of all) await writeOutput(`${sanitizeText(listing.json(item))}\n`);
  else await writeOutput(`${await tableOf(all, listing)}\n`);
}

async function tableOf<Item>(all: AsyncIterable<Item>, { items, columns, row }: ListFormat<Item>) {
  const rows: ReturnType<typeof row>[] = [];
  for await (const item of all) {
    if (rows.length === ROWS_MAX)
      return `${formatTable(columns, rows)}\nThere are more ${items}. --json lists all.`;
    rows.push(row(item));
  }
  return rows.length === 0 ? `There are no ${items}.` : formatTable(columns, rows);
}

export const letterListing: ListFormat<DeadLetter> = {
  items: "dead letters",
  columns: ["log", "record", "failed", "attempts", "error"],
  row: (letter) => [
    letter.log,
    letterRange(letter),
    relativeTime(letter.failedAt),
    letter.attempts,
    errorSummary(letter.error),
  ],
  json: ({ record, output, ...letter }) =>
    jsonWith(letter, `"record":${record && recordJson(record)},"output":${output && outputJson(output)}`),
};

export const timerListing: ListFormat<WaitingTimer> = {
  items: "waiting timers",
  columns: ["log", "record", "due", "appends to", "name", "repeats"],
  row: (timer) => {
    const { log, seq, dueAt, output, name } = timer;
    return [log, seq, formatTime(dueAt), output.log, name ?? "", scheduleText(timer)];
  },
  json: ({ output, ...timer }) => jsonWith(timer, `"output":${outputJson(output)}`),
};

/** An object as JSON, with more members that are JSON already. */
const jsonWith = (fields: object, members: string): string =>
  `${JSON.stringify(fields).slice(0, -1)},${members}}`;

const outputJson = ({ log, records }: PendingOutput): string =>
  jsonWith({ log }, `"records":[${records.map(recordJson).join(",")}]`);

/** A record as in the HTTP API. A JSON value keeps its text, because parsing would round large numbers. */
function recordJson(record: Partial<LogRecord>): string {
  const { seq, timestamp, headers, data, bytes } = record;
  const fields = { seq, timestamp, headers, data, base64: bytes && toBase64(bytes) };
  const json = jsonTextOf(record)?.replace(/[\t\r\n]/g, " ");
  return json === undefined ? JSON.stringify(fields) : jsonWith(fields, `"json":${json}`);
}
