/**
 * Turns a backup into the commands that restore its logs. `../log/decide-restore.ts` decides them.
 *
 * - Each log gets its records in order.
 * - A fork only begins once its source has the records that they share.
 * - Snapshots come after all records, in a separate pass.
 * - Timers and outboxes come after all logs have begun. An output would otherwise create its target.
 * - Logs are finished last, because finishing a source may trim records that its forks need.
 */
import { batchOf } from "../log/entry-codec.ts";
import { FORGOTTEN_LOG, PRODUCER_MEMORY_MS } from "../log/limits.ts";
import { decodeAppSnapshot } from "../log/metadata.ts";
import { sliceBatch } from "../log/records.ts";
import { isIncomplete, keepAll } from "../log/state.ts";
import { settingsOf } from "../log/state-codec.ts";
import {
  type Batch,
  type LogEntry,
  type ProducerTuple,
  type RestoreCommand,
  type RestoreStep,
  type Seq,
  toSeq,
} from "../log/types.ts";
import { logKey, type RestoreSource, type RestoreTarget, type Selection } from "./contents.ts";
import { BackupError } from "./frames.ts";
import { type Extent, HandlerPositions, handlerSteps } from "./handler-steps.ts";
import { type LogRow, logRowsOf, type Section } from "./sections.ts";

export interface BackupReplayOptions {
  /** The name of the backup file. */
  readonly from: string;
  /**
   * Whether to drop retention and expiry settings, which could remove old records right after the restore.
   */
  readonly keepsAll: boolean;
  /** The tails of the logs that an earlier run has begun, by name. */
  readonly tails: ReadonlyMap<string, number>;
}

/**
 * Yields the steps that restore the selected logs. Each call of `read` must start at the backup's beginning.
 *
 * Several passes may be needed. Suppose that a log has 200 records when its first 100 are archived. The
 * segment's entry is the newest, so the file has records 100 to 199 before records 0 to 99. Instead of
 * buffering the rows that come too early, the restore leaves them for the next pass.
 */
export async function* stepsOf(
  read: () => AsyncIterable<Section>,
  selection: Selection,
  options: BackupReplayOptions,
): AsyncGenerator<RestoreCommand> {
  const replay = new Replay(selection, options);
  do {
    const { taken } = replay;
    replay.leftOut.clear();
    yield* pass(read(), (shard, row) => replay.row(shard, row));
    if (replay.leftOut.size > 0 && replay.taken === taken)
      throw new BackupError("damaged", "Some records are missing from the backup.");
  } while (replay.leftOut.size > 0);
  for (const target of selection.targets) yield* replay.reach(target);
  // Any earlier, and a fork that has reused a forgotten name would get no alias. Any later, and a handler's
  // output could bring a deleted log back.
  for (const value of selection.forgotten ?? [])
    yield { kind: "restore", name: FORGOTTEN_LOG, from: options.from, step: { kind: "forgotten", value } };
  if (selection.targets.some(({ log }) => log.snapshotRow !== null))
    yield* pass(read(), (shard, row) => replay.snapshot(shard, row));
  for (const target of selection.targets) yield* replay.finish(target, selection.extent);
}

/** Reads a backup once, and yields the steps for each of its rows. */
async function* pass(
  sections: AsyncIterable<Section>,
  stepsFor: (shard: string, row: LogRow) => Iterable<RestoreCommand>,
): AsyncGenerator<RestoreCommand> {
  let shard = "";
  for await (const section of sections) {
    if (section.kind === "head") shard = section.shard;
    for (const row of logRowsOf(section)) yield* stepsFor(shard, row);
  }
}

class Replay {
  readonly #sources: Selection["sources"];
  readonly #options: BackupReplayOptions;
  /** The current tail of each log whose restore has begun. */
  readonly #tails = new Map<RestoreTarget, Seq>();
  readonly #positions = new Map<RestoreTarget, HandlerPositions>();
  /** How many batches were added to their logs. */
  taken = 0;
  /** For each log: the start of the first row that was left out in this pass over the backup. */
  readonly leftOut = new Map<RestoreTarget, Seq>();

  constructor({ sources, targets }: Selection, options: BackupReplayOptions) {
    for (const target of targets)
      if (target.log.handlers.length > 0) this.#positions.set(target, new HandlerPositions(target.log));
    this.#sources = sources;
    this.#options = options;
  }

  *row(shard: string, { index, log, entry }: LogRow): Generator<RestoreCommand> {
    const source = this.#sources.get(logKey(shard, log));
    if (source === undefined) return;
    if (!source.isInherited) this.#positions.get(source.target)?.add({ index, log, entry });
    const batch = batchFrom(source, entry);
    if (batch === null) return;
    const { start, count, records } = batch;
    const { target } = source;
    const { timestamp: now } = target.log;
    const end = toSeq(start + count);
    const inArchive = isArchived(target, start, end);
    // The nodes had already forgotten the producer of such an old batch, so it may have started over at 0.
    // Restoring its old number would make its newer batches look out of order.
    const isOld = end <= target.state.earliest && entry.timestamp < now - PRODUCER_MEMORY_MS;
    // A fork doesn't inherit the producers of its source, so its copy doesn't get them either.
    const isForgotten = source.isInherited || isOld;
    const producer = isForgotten ? null : producerOf(entry);
    // A batch without records matters only for its producer. The archive may have the same batch with its
    // records.
    const isRedundant = records.length === 0 && (producer === null || inArchive);
    if (end <= this.#tailOf(target) || isRedundant) return;
    if (!this.#mayReach(target, start)) {
      this.leftOut.set(target, toSeq(Math.min(start, this.leftOut.get(target) ?? start)));
      return;
    }
    yield* this.#begin(target, entry.timestamp);
    yield* this.#skip(target, start);
    this.#tails.set(target, end);
    this.taken += 1;
    // An earlier run of this restore has already stored the batch.
    if (end <= (this.#options.tails.get(target.name) ?? 0)) return;
    yield this.#step(target, { kind: "batch", start, count, records, producer, timestamp: entry.timestamp });
  }

  /** The step for a row, if that row holds the snapshot of a log to restore. */
  *snapshot(shard: string, { index, log, entry }: LogRow): Generator<RestoreCommand> {
    const target = this.#sources.get(logKey(shard, log))?.target;
    if (target?.log.snapshotRow !== index || target.log.deleted) return;
    if (entry.kind === "metadata" && entry.value !== null)
      yield this.#step(target, { kind: "snapshot", ...decodeAppSnapshot(entry.value) });
  }

  #tailOf(target: RestoreTarget): Seq {
    return this.#tails.get(target) ?? target.state.start;
  }

  /**
   * Whether a log can advance to `to` without skipping records that are still to come, from the archive or in
   * a later pass. A fork that hasn't begun yet also needs its source to reach the branch point.
   */
  #mayReach(target: RestoreTarget, to: Seq): boolean {
    const { state } = target;
    const tail = this.#tailOf(target);
    const isGap = to <= (this.leftOut.get(target) ?? to) && !isArchived(target, tail, to);
    const source = this.#tails.has(target) ? undefined : this.#sourceOf(target);
    return (to <= tail || isGap) && (source === undefined || this.#mayReach(source, state.start));
  }

  /** The log that a fork shares records with. Undefined if it isn't restored as a fork. */
  #sourceOf({ log, state }: RestoreTarget): RestoreTarget | undefined {
    return state.fork === null ? undefined : this.#sources.get(logKey(log.shard, state.fork.source))?.target;
  }

  /** Advances a log to its final tail, even if its last records were trimmed. */
  *reach(target: RestoreTarget): Generator<RestoreCommand> {
    yield* this.#begin(target, target.state.createdAt);
    yield* this.#skip(target, target.log.tail);
  }

  *finish(target: RestoreTarget, extent: Extent): Generator<RestoreCommand> {
    const { log, state } = target;
    const { tail, timestamp, deleted, closedBy: producer } = log;
    // This log was being restored when it was backed up, so it has only a part of its records.
    if (isIncomplete(log) && !deleted) return;
    for (const [consumer, position] of log.consumers)
      yield this.#step(target, { kind: "consumer", consumer, position: toSeq(Math.min(position, tail)) });
    const positions = this.#positions.get(target);
    for (const step of positions ? handlerSteps(log, positions, extent) : []) yield this.#step(target, step);
    const forever = this.#options.keepsAll && { retention: keepAll, ttlS: null, expiresAt: null };
    const settings = settingsOf({ ...state, ...forever });
    const { closed, closedBy, writerSeq, fencingToken } = state;
    const earliest = deleted ? tail : toSeq(Math.min(state.earliest, tail));
    const last = { ...settings, earliest, closed, closedBy, writerSeq, fencingToken };
    yield this.#step(target, { kind: "finish", tail, state: last, timestamp, producer, deleted });
  }

  /**
   * Begins a log whose first batch has the timestamp `firstAt`. A copy of a fork has records that are older
   * than the fork itself, so its creation is backdated to let them keep their timestamps.
   */
  *#begin(target: RestoreTarget, firstAt: number): Generator<RestoreCommand> {
    if (this.#tails.has(target)) return;
    const { start, beyond, contentType, fork, archive } = target.state;
    const createdAt = Math.min(target.state.createdAt, firstAt);
    const source = this.#sourceOf(target);
    if (source !== undefined) {
      // The source had these records, even if they have been trimmed since.
      yield* this.#begin(source, source.state.createdAt);
      yield* this.#skip(source, start);
    }
    this.#tails.set(target, start);
    const { anchor = start, subOffset = 0 } = fork ?? {};
    const forked = source === undefined ? null : { sourceName: source.name, anchor, subOffset };
    yield this.#step(target, { kind: "begin", start, beyond, createdAt, fork: forked, contentType, archive });
  }

  *#skip(target: RestoreTarget, to: Seq): Generator<RestoreCommand> {
    if (to <= (this.#tails.get(target) ?? 0)) return;
    this.#tails.set(target, to);
    yield this.#step(target, { kind: "skip", to });
  }

  #step({ name }: RestoreTarget, step: RestoreStep): RestoreCommand {
    return { kind: "restore", name, from: this.#options.from, step };
  }
}

/** Whether any of these records comes from the archive. */
const isArchived = ({ archived }: RestoreTarget, start: Seq, end: Seq): boolean =>
  archived.some(({ from, until }) => from < end && until > start);

const producerOf = (entry: LogEntry): ProducerTuple | null => ("producer" in entry ? entry.producer : null);

/** The records of an entry that a log gets from this source, or null if there are none. */
function batchFrom(
  { from, until }: RestoreSource,
  entry: LogEntry,
): (Batch & { readonly start: Seq }) | null {
  const batch = batchOf(entry);
  if (batch === null) return null;
  const { start } = entry;
  const first = Math.max(from, start);
  const end = Math.min(until, start + batch.count);
  if (first >= end) return null;
  if (end - first === batch.count || batch.records.length === 0)
    return { ...batch, start: toSeq(first), count: end - first };
  return { start: toSeq(first), ...sliceBatch(batch.records, first - start, end - start) };
}
