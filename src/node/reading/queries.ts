/**
 * Evaluates queries against a view of the state. `node/serving/serve-query.ts` waits until it is fresh.
 *
 * Invariants:
 * - Evaluation is synchronous and writes nothing. If it needs archived records that are not cached, it stops
 *   with `BlocksMissing`. The caller fetches them and evaluates the query again.
 * - A page has no gaps. If a record can't be found, the query fails.
 * - A log that a split has moved away is neither listed nor read by name, even if its keys are still here.
 */

import { forgottenEnd } from "../../log/forgotten.ts";
import { appSnapshotOf, storedQuotas } from "../../log/metadata.ts";
import { nextNeededRange } from "../../log/needed.ts";
import { allSlots, coversAllSlots, redirectSlot, type Slots, slotsHoldLog } from "../../log/slot.ts";
import { defaultLogState, isBeingRestored } from "../../log/state.ts";
import type { LogHead, NameRange, PageLimits } from "../../log/state-machine/ranges.ts";
import type { MapReads } from "../../log/state-machine/reads.ts";
import type { Span } from "../../log/sweep.ts";
import { type LogId, type Seq, type StoredBatch, toSeq } from "../../log/types.ts";
import { firstReadableSeq, type Incarnation, isNeededByFork, type LogView } from "../../log/view.ts";
import { MISSING_LOG } from "../../protocol/transport/answers.ts";
import type { ArchivedQuery, ArchivedResult, BackupQuery } from "../../protocol/transport/backup.ts";
import type { ChangedLogsQuery } from "../../protocol/transport/changes.ts";
import type {
  Description,
  ExportedBatch,
  ExportQuery,
  ExportResult,
  LogEnds,
  LogsQuery,
  LogsResult,
  PageQuery,
  PageResult,
  PageStart,
  PullQuery,
  Query,
  QueryResult,
} from "../../protocol/transport/requests.ts";
import { BlockCache } from "../archive/block-cache.ts";
import { BatchLookup, BlocksMissing, endOfBatches, missingRecordError } from "../archive/reading.ts";
import { sumUsagePart } from "./usage.ts";

/** The most names that one query scans. The node can do nothing else during a scan. */
const SCANNED_MAX = 2_000;

/** The most logs in one answer, for the same reason. */
const LOGS_MAX = 200;

/** The most forks of one log that are listed. The newest forks are chosen. */
const FORKS_MAX = 1_000;

/** The cache of a node without an archive. */
const emptyCache = new BlockCache(null);

/**
 * Answers a query from a view and the cached blocks of segments. Returns `BlocksMissing` if more blocks must
 * be fetched first. `slots` must be those of the view. Throws `StorageError`.
 */
export function tryEvaluateQuery(...args: Parameters<typeof evaluateQuery>): QueryResult | BlocksMissing {
  try {
    return evaluateQuery(...args);
  } catch (error) {
    if (error instanceof BlocksMissing) return error;
    throw error;
  }
}

/** Like `tryEvaluateQuery`, but throws `BlocksMissing` instead of returning it. */
export function evaluateQuery(
  query: Exclude<Query, PullQuery | BackupQuery | ChangedLogsQuery>,
  view: MapReads,
  cache = emptyCache,
  slots = allSlots,
): QueryResult {
  const reading = new BatchLookup(view, cache);
  if (query.kind === "names") return { kind: "names", names: namesIn(slots, query, view) };
  if (query.kind === "usage") return sumUsagePart(query, view, slots);
  if (query.kind === "quotas") return { kind: "quotas", quotas: storedQuotas(query.tenant, view) };
  if (query.kind === "archived") return archived(query, reading, slots);
  if (query.kind === "logs") return logs(query, view, slots);
  if (query.kind === "ends") return { kind: "ends", ends: headsIn(slots, query.names, view).flatMap(endsOf) };
  const newest = view.incarnation(query.name);
  const slot = redirectSlot(query.name, newest, view, slots);
  if (slot !== null) return { kind: "moved", slot };
  if (newest === null) {
    const mayWait = query.kind === "page" && query.allowMissing && forgottenEnd(query.name, view) === null;
    return mayWait ? missingPage(query) : { kind: "log-not-found" };
  }
  const incarnation = asSeen(newest, view);
  // This check comes first, so that `log-gone` can't reveal a private log to an anonymous reader.
  if (query.kind === "page" && query.onlyPublic && !incarnation.state.public)
    return { kind: "log-not-found" };
  if (incarnation.deleted)
    return { kind: isNeededByFork(incarnation.id, view) ? "log-gone" : "log-not-found" };
  const { id: log } = incarnation;
  switch (query.kind) {
    case "page":
      return awaitsRestore(query, incarnation) ? missingPage(query) : page(query, incarnation, reading);
    case "describe":
      return describe({ incarnation, tail: view.tail(log) });
    case "metadata-list":
      return { kind: "metadata-list", log, entries: view.listMetadata({ ...query, log }) };
    case "export":
      return exported(query, incarnation, reading);
  }
}

/**
 * The heads of the named logs that belong to this shard. After a split, the shard still has the keys of the
 * other half's logs until they are cleared.
 */
const headsIn = (slots: Slots, names: readonly string[], view: MapReads): readonly LogHead[] =>
  view.heads(names).filter(({ incarnation }) => slotsHoldLog(slots, incarnation));

/** Like `MapReads.names`, but only for the logs that belong to this shard. */
function namesIn(slots: Slots, range: NameRange, view: MapReads): readonly string[] {
  if (coversAllSlots(slots)) return view.names(range);
  const own: string[] = [];
  for (let { after } = range; own.length < range.limit; ) {
    const names = view.names({ ...range, after });
    own.push(...headsIn(slots, names, view).map(({ incarnation }) => incarnation.name));
    if (names.length < range.limit) break;
    after = names.at(-1) ?? null;
  }
  return own.slice(0, range.limit);
}

/** An incarnation as its readers see it: during a restore, it begins after its last gap and its trim. */
function asSeen(log: Incarnation, view: LogView): Incarnation {
  if (!isBeingRestored(log)) return log;
  const trimmedTo = Math.min(log.state.restored?.trimmedTo ?? 0, view.tail(log.id).seq);
  const earliest = toSeq(Math.max(firstReadableSeq(log.state), trimmedTo));
  return { ...log, state: { ...log.state, earliest } };
}

/**
 * A reader that waits for a log also waits for the end of its restore, unless it has records already. Suppose
 * that a tab stays open during a restore. The log's application snapshot comes last, so the tab would meet a
 * gap that no snapshot covers yet.
 */
function awaitsRestore({ allowMissing, from }: PageQuery, log: Incarnation): boolean {
  return allowMissing === true && isBeingRestored(log) && (from.at !== "seq" || from.seq === 0);
}

/** Reads archived batches. A log that has moved has none: its new shard may have removed the segments. */
function archived(
  { log, from, until, bytesMax }: ArchivedQuery,
  reading: BatchLookup,
  slots: Slots,
): ArchivedResult {
  const incarnation = coversAllSlots(slots) ? null : reading.view.incarnationOf(log);
  const isMoved = incarnation !== null && !slotsHoldLog(slots, incarnation);
  const first = toSeq(nextNeededRange(log, from, reading.view).from);
  if (isMoved || first >= until) return { kind: "archived", batches: [], next: until };
  const range = { log, from: first, until, recordsMax: Number.POSITIVE_INFINITY, bytesMax };
  const batches = reading.batches(range, until);
  return { kind: "archived", batches, next: toSeq(endOfBatches(batches) ?? until) };
}

/** The first and last positions of a log. Empty if the log is deleted or is still being restored. */
function endsOf({ incarnation, tail }: LogHead): readonly LogEnds[] {
  if (incarnation.deleted || isBeingRestored(incarnation)) return [];
  const { id: log, name, state } = incarnation;
  const { start, earliest } = state;
  return [{ name, log, start, earliest, tail: tail.seq }];
}

function describe({ incarnation, tail: end }: LogHead): Description {
  const { id: log, name, state } = incarnation;
  const { seq: tail, bytes, timestamp } = end;
  return { kind: "description", name, log, tail, bytes: bytes - state.trimmedBytes, state, timestamp };
}

function logs(query: LogsQuery, view: MapReads, slots: Slots): LogsResult {
  const { prefix, after, forksOf } = query;
  const limit = Math.min(query.limit, LOGS_MAX);
  const contains = query.contains.toLowerCase();
  const scanned =
    forksOf === null
      ? view.names({ prefix, after, limit: contains === "" ? limit : SCANNED_MAX })
      : forkNames(forksOf, view).filter((name) => name.startsWith(prefix) && name > (after ?? ""));
  const matches = (name: string): boolean => name.toLowerCase().includes(contains);
  const names = scanned.filter(matches).slice(0, limit);
  const hasMore = names.length === limit || (forksOf === null && scanned.length === SCANNED_MAX);
  const next = (names.length === limit ? names : scanned).at(-1) ?? null;
  const heads = headsIn(slots, names, view).map((it) => ({
    ...it,
    incarnation: asSeen(it.incarnation, view),
  }));
  return { kind: "logs", logs: heads.map(describe), next: hasMore ? next : null };
}

/** The names of the newest forks of a log, in order. */
function forkNames(source: string, view: MapReads): readonly string[] {
  const incarnation = view.incarnation(source);
  return incarnation === null ? [] : view.forkNames(incarnation.id, FORKS_MAX);
}

/**
 * The empty page of a log that does not exist yet. The first log with a name starts at 0, so all positions
 * are 0. A reader that continues from this page therefore misses no record.
 */
function missingPage({ from }: PageQuery): PageResult {
  const start = toSeq(0);
  return {
    kind: "page",
    log: MISSING_LOG,
    from: start,
    next: start,
    tail: start,
    earliest: start,
    complete: true,
    batches: [],
    state: defaultLogState(start, 0),
    timestamp: 0,
    ...(from.at === "snapshot" && { snapshot: null }),
  };
}

function page(query: PageQuery, incarnation: Incarnation, reading: BatchLookup): PageResult {
  const { view } = reading;
  const { id: log, state } = incarnation;
  const { seq: tail, timestamp } = view.tail(log);
  const { earliest } = state;
  const end = Math.min(query.until ?? tail, tail);
  const snapshot = query.from.at === "snapshot" ? appSnapshotOf(log, view) : undefined;
  const from = snapshot?.before ?? toSeq(firstSeq(query.from, incarnation, tail, reading));
  const { recordsMax, bytesMax } = query;
  // Only a read from the application's snapshot can start before `earliest`. Such a read gets an empty page,
  // and the caller reports the trim.
  const spans = from < earliest ? [] : spansOf(incarnation, view, from, end);
  const batches = readSpans(reading, spans, { recordsMax, bytesMax });
  const next = toSeq(Math.min(endOfBatches(batches) ?? from, from + recordsMax));
  const positions = { from, next, tail, earliest, complete: next >= end };
  return {
    kind: "page",
    log,
    ...positions,
    batches,
    state,
    timestamp,
    ...(snapshot !== undefined && { snapshot }),
  };
}

/**
 * The most records in an exported page. A limit in bytes is not enough: each line of an export repeats its
 * producer, so it can be hundreds of times as large as its record.
 */
const EXPORTED_RECORDS_MAX = 5_000;

/** A page of an export. It has records of only one incarnation, so a fork's first pages are its source's. */
function exported(query: ExportQuery, incarnation: Incarnation, reading: BatchLookup): ExportResult {
  const { view } = reading;
  const { id: log, state } = incarnation;
  const { seq: tail } = view.tail(log);
  const from = toSeq(Math.max(query.from, state.earliest));
  const [span] = spansOf(incarnation, view, from, tail);
  const none = { kind: "exported", log, from, next: tail, tail, batches: [] } as const;
  if (span === undefined) return none;
  const bounds = { recordsMax: EXPORTED_RECORDS_MAX, bytesMax: query.bytesMax };
  const range = { log: span.log, from, until: toSeq(span.until), ...bounds };
  const batches = reading.batches(range, span.archived).map((batch): ExportedBatch => {
    // A fork inherits the records of its source, but not the producers.
    return { ...cutAt(Infinity, batch), producer: span.log === log ? batch.producer : null };
  });
  return {
    ...none,
    next: toSeq(Math.min(endOfBatches(batches) ?? span.until, span.until, from + EXPORTED_RECORDS_MAX)),
    batches,
  };
}

function firstSeq(from: PageStart, incarnation: Incarnation, tail: number, reading: BatchLookup): number {
  const { earliest } = incarnation.state;
  switch (from.at) {
    case "seq":
      return Math.max(from.seq, earliest);
    case "earliest":
      return earliest;
    case "tail":
      return tail;
    case "snapshot":
      return firstEver(incarnation, reading.view);
    case "last":
      return Math.max(earliest, tail - from.count);
    case "time":
      return seekTime(spansOf(incarnation, reading.view, earliest, tail), reading, from.timestamp) ?? tail;
  }
}

/**
 * Where a reader starts if it asks for the application's snapshot and there is none. To rebuild its state, it
 * needs every record that the log ever had, and it must get an error if some are gone.
 *
 * That is normally the start of the incarnation, where the previous log with its name ended. But a restored
 * log that starts anywhere else may be a partial copy, so the reader needs the records from 0 on.
 */
function firstEver(incarnation: Incarnation, view: LogView): Seq {
  const [root] = incarnation.state.fork?.lineage ?? [];
  const state = root === undefined ? incarnation.state : view.incarnationOf(root.log)?.state;
  return state !== undefined && state.start === state.beyond ? state.start : toSeq(0);
}

/** Records of one incarnation. Those before `archived` are in segments. */
interface HeldSpan extends Span {
  readonly archived: number;
}

/**
 * Splits the records [from, until) of a log into non-empty spans, by the incarnation that stores them. A fork
 * copies no records, so its first spans are in its sources.
 */
function spansOf({ id, state }: Incarnation, view: LogView, from: number, until: number): HeldSpan[] {
  const parts = [...(state.fork?.lineage ?? []), { log: id, until }];
  const spans = parts.map((part, at) => ({
    log: part.log,
    from: Math.max(from, parts[at - 1]?.until ?? 0),
    until: Math.min(until, part.until),
  }));
  return spans
    .filter((span) => span.from < span.until)
    .map((span) => ({
      ...span,
      archived: (span.log === id ? state : view.incarnationOf(span.log)?.state)?.archived ?? 0,
    }));
}

/** Searches consecutive spans for the first record that was appended at this time or later. */
function seekTime(spans: readonly HeldSpan[], reading: BatchLookup, timestamp: number): Seq | null {
  for (const span of spans) {
    const found = reading.seekTime(span, timestamp, span.archived);
    if (found < span.until) return found;
  }
  return null;
}

/** Reads batches from consecutive spans. Returns at least one batch, unless there are no spans. */
function readSpans(
  reading: BatchLookup,
  spans: readonly HeldSpan[],
  limits: PageLimits,
): readonly StoredBatch[] {
  const batches: StoredBatch[] = [];
  let { recordsMax, bytesMax } = limits;
  for (const { log, from, until, archived } of spans) {
    if (recordsMax <= 0 || bytesMax <= 0) break;
    const range = { log, from: toSeq(from), until: toSeq(until), recordsMax, bytesMax };
    const found = reading.batches(range, archived).map((batch) => cutAt(until, batch));
    requireDense(log, from, found);
    batches.push(...found);
    const covered = endOfBatches(found) ?? from;
    recordsMax -= covered - from;
    bytesMax -= found.reduce((sum, { records }) => sum + records.length, 0);
    if (covered < until) break;
  }
  return batches;
}

/** Throws `StorageError` if the batches have a gap, so that a reader never skips records silently. */
function requireDense(log: LogId, from: number, batches: readonly StoredBatch[]): void {
  let next = from;
  for (const { start, count } of batches) {
    if (start > next) throw missingRecordError(log, next);
    next = start + count;
  }
  if (batches.length === 0) throw missingRecordError(log, from);
}

/** Cuts a batch off at `until`. A fork can branch off in the middle of a batch, and must not see the rest. */
function cutAt(until: number, { start, count, timestamp, records }: StoredBatch): StoredBatch {
  return { start, timestamp, count: Math.min(count, until - start), records };
}
