/**
 * The reads that the shadow compares, with the old engine's answers. `reads.ts` names those that are exempt.
 *
 * Even a collected table keeps some garbage, such as a trimmed batch whose row has a state or a producer.
 * That is taken out of the old answer only. So a key that the new engine fails to free is a difference too.
 * The exception is what `cleanup.ts` frees, which has tests of its own.
 */

import { appKeys } from "../../../src/core/handlers/app-state.ts";
import { isForgotten } from "../../../src/core/log/decide-append.ts";
import { decodeLogEntry } from "../../../src/core/log/entry-codec.ts";
import { isInternalKey } from "../../../src/core/log/forgotten.ts";
import { APP_SNAPSHOT_KEY } from "../../../src/core/log/metadata.ts";
import { type LogId, toSeq } from "../../../src/core/log/types.ts";
import {
  firstNeeded,
  firstReadable,
  type Incarnation,
  type LogView,
  type ProducerBatch,
  presentIncarnation,
} from "../../../src/core/log/view.ts";
import { type Entry, type Index, toIndex } from "../../../src/core/raft/types.ts";
import type { MapReads } from "../../../src/node/state-machine/reads.ts";
import type { DueEntry, LogUsage } from "../../../src/node/storage/contract.ts";
import { toLogEntry, toStoredBatch } from "../../../src/node/storage/row.ts";
import type { Random } from "../world/random.ts";
import type { Stretch } from "./new-engine.ts";
import type { OldEngine, SeenLog } from "./old-engine.ts";
import type { Read } from "./reads.ts";

export interface Question<Reads = MapReads> {
  readonly read: Read;
  /** The arguments, for the text of a finding. */
  readonly about: unknown;
  readonly expected: unknown;
  readonly ask: (reads: Reads) => unknown;
}

type Questions<Reads = MapReads> = Generator<Question<Reads>>;

function question<Reads = MapReads>(
  read: Read,
  about: unknown,
  expected: unknown,
  ask: (reads: Reads) => unknown,
): Question<Reads> {
  return { read, about, expected, ask };
}

/** A question that both engines get in the same words. */
const lookup = (old: OldEngine, read: Read, about: unknown, ask: (view: LogView) => unknown): Question =>
  question(read, about, ask(old.view), ask);

const ALL = 1_000_000_000;
const everything = { prefix: "", after: null, limit: ALL };

const sorted = (logs: Iterable<LogId>): LogId[] => [...logs].sort((a, b) => a - b);

/** A page that begins and ends at or near these names or keys. */
function drawListing(texts: readonly string[], random: Random) {
  const drawPart = (): string => {
    const characters = [...(random.pick(texts) ?? "")];
    return characters.slice(0, random.between(0, characters.length)).join("");
  };
  const after = random.pick([null, null, drawPart(), random.pick(texts) ?? null]);
  return { prefix: random.pick(["", drawPart()]), after, limit: random.pick([1, 3, 20]) };
}

/** Ask these before the stretch's garbage is collected. */
export function* aboutStretch(old: OldEngine, random: Random): Questions<Stretch> {
  const { storage, after, upTo } = old;
  const about = { after, upTo };
  const index = toIndex(random.between(after + 1, upTo));
  const bytesMin = random.pick([0, 50, 500]);
  const entries = storage.entries(index, index, ALL).map(withoutFrees);
  yield question("term", index, storage.term(index), ({ log }) => log.term(index));
  yield question("entries", index, entries, ({ log }) => log.entries(index, index, ALL).map(withoutFrees));
  const members = storage.configuration(upTo);
  const own = members !== null && members.index > old.splitAt ? members : null;
  yield question("configuration", upTo, own, ({ log }) => log.configuration(upTo));
  for (const read of ["touched", "freed"] as const)
    yield question(read, about, sorted(storage[read](after, upTo)), ({ effects }) => sorted(effects[read]));
  yield question("claimed", about, storage.claimed(after, upTo), ({ effects }) => effects.claimed);
  const large = sorted(storage.largeLogs(after, upTo, bytesMin));
  yield question("largeLogs", about, large, ({ effects }) => sorted(effects.largeLogs(bytesMin)));
}

const withoutFrees = (entry: Entry) => ({ ...(toLogEntry(entry) ?? entry), frees: null, replaces: null });

export function* aboutShard(old: OldEngine, random: Random): Questions {
  const { storage, view, upTo } = old;
  const logs = [...old.logs.values()];
  const range = {
    ...drawListing(
      logs.map(({ name }) => name),
      random,
    ),
    upTo,
  };
  yield question("names", range, storage.names(range), (reads) => reads.names(range));
  const usages = storage.usages(range).map(({ producerBytes: _, ...usage }) => {
    // The table measures the snapshot's whole entry.
    const snapshot =
      usage.appSnapshotBytes > 0 ? view.metadata(usage.incarnation.id, APP_SNAPSHOT_KEY) : null;
    return {
      ...usage,
      appSnapshotBytes: snapshot?.value.length ?? 0,
      ...(usage.incarnation.deleted && noKeys),
    };
  });
  const inherited = (usage: Pick<LogUsage, "incarnation">) =>
    old.logs.get(usage.incarnation.id)?.isInherited ? usage : { ...usage, ...noKeys };
  yield question("usages", range, usages.map(inherited), (reads) => reads.usages(range).map(inherited));
  yield question("steps", upTo, storage.steps(), (reads) => reads.steps());
  const archived = logs.filter(
    ({ id, state }) => state.archived > state.start && neededSegments(id, view).length > 0,
  );
  if (!old.isRestoring && archived.every(({ isInherited }) => isInherited))
    yield question("hasSegments", upTo, storage.hasSegments() && archived.length > 0, (reads) =>
      reads.hasSegments(),
    );
  yield* aboutDueKeys(old, random);
}

const noKeys = { hasAppKeys: false, metadataKeys: 0, appSnapshotBytes: 0 };

const neededSegments = (log: LogId, view: LogView) =>
  view.segments(log, Math.min(firstNeeded(log, view), ALL), ALL);

/** Both engines keep the due keys of a deleted log for a while. Only results are in such logs. */
function* aboutDueKeys({ storage, view, upTo }: OldEngine, random: Random): Questions {
  const present = (entries: readonly DueEntry[], logs: LogView) =>
    [...Map.groupBy(entries, ({ log }) => log)].filter(([log]) => presentIncarnation(log, logs) !== null);
  const all = storage.due({ ...everything, upTo });
  yield question("due", everything, present(all, view), (reads) => present(reads.due(everything), reads));
  const dues = all.filter(({ key }) => !key.startsWith(appKeys.prefix)).map(({ due }) => due);
  const range = { ...drawListing(dues, random), prefix: random.pick(["timers ", "cursors "]), upTo };
  yield question("due", range, storage.due(range), (reads) => reads.due(range));
}

export function* aboutLog(old: OldEngine, log: SeenLog, random: Random): Questions {
  const { storage, upTo } = old;
  const { id, name } = log;
  const names = [name, `${name}-unused`];
  const limit = random.pick([1, 2, ALL]);
  yield lookup(old, "incarnation", name, (view) => view.incarnation(name));
  yield lookup(old, "incarnationOf", id, (view) => view.incarnationOf(id));
  yield lookup(old, "forksOf", id, (view) => sorted(view.forksOf(id)));
  yield question("heads", names, storage.heads(names, upTo), (reads) => reads.heads(names));
  yield question("forkNames", [id, limit], storage.forkNames(id, limit, upTo), (reads) =>
    reads.forkNames(id, limit),
  );
  const incarnation = old.view.incarnationOf(id);
  if (incarnation !== null) yield lookup(old, "tail", id, (view) => view.tail(id));
  if (log.isInherited || firstNeeded(id, old.view) === Infinity) yield* aboutRecords(old, log, random);
  if (incarnation === null || incarnation.deleted) yield* aboutEndedLog(log, random);
  else if (log.isInherited) {
    yield* aboutMetadata(old, log, random);
    yield* aboutProducers(old, log, incarnation, random);
  }
}

/** The table keeps these until the log's last fork has ended, but nobody can read them. */
function* aboutEndedLog({ id: log, batches }: SeenLog, random: Random): Questions {
  const producer = random.pick(batches)?.id ?? "";
  yield question("keys", log, [], (reads) => reads.keys({ ...everything, log }));
  yield question("lastBatch", [log, producer], null, (reads) => reads.lastBatch(log, producer));
}

function* aboutRecords(old: OldEngine, { id: log, state }: SeenLog, random: Random): Questions {
  const { storage, view, upTo } = old;
  const needed = Math.min(ALL, Math.max(state.start, firstNeeded(log, view)));
  const stored = Math.max(needed, state.archived);
  const pageOf = (from: number, until: number, recordsMax: number, bytesMax: number): Question => {
    const range = { log, from: toSeq(from), until: toSeq(until), recordsMax, bytesMax, upTo };
    const expected = storage.batchEntries({ ...range, from: toSeq(Math.max(from, stored)) }).map(toBatch);
    // A restored batch without records only stands for its producer.
    const withRecords = expected.filter(({ records }) => records.length > 0);
    return question("batchEntries", range, withRecords, (reads) => reads.batches(range));
  };
  // The records before a gap in a restore are only freed at its end.
  const first = old.isRestoring ? needed : 0;
  yield pageOf(first, ALL, ALL, ALL);
  yield question("segments", log, neededSegments(log, view), (reads) => reads.segments(log, first, ALL));
  if (needed === ALL) return;
  const { seq: tail } = view.tail(log);
  const from = random.between(stored, tail);
  // The engines count a batch's overhead differently, so only these limits on bytes mean the same.
  yield pageOf(from, random.between(from, tail + 1), random.pick([1, 5, ALL]), random.pick([1, ALL, ALL]));
  for (const seq of [needed, random.between(needed, tail), tail]) {
    const range = { log, from: toSeq(seq), until: toSeq(seq + 1), recordsMax: 1, bytesMax: 1, upTo };
    const isGarbage = seq < stored && storage.batchEntries(range).length > 0;
    if (!isGarbage) yield lookup(old, "batchAt", [log, seq], (logs) => logs.batchAt(log, seq));
    if (seq < stored) yield lookup(old, "segments", [log, seq], (logs) => logs.segments(log, seq, 2));
  }
}

function toBatch(entry: Entry) {
  const logged = decodeLogEntry(entry.data);
  const batch = toStoredBatch(entry);
  const producer = "producer" in logged ? logged.producer : null;
  return {
    ...batch,
    index: entry.index,
    term: entry.term,
    producer,
    bytes: logged.bytes + batch.records.length,
  };
}

function* aboutMetadata(old: OldEngine, { id: log, name, keys }: SeenLog, random: Random): Questions {
  if (keys.size === 0) return;
  const { storage, view, upTo } = old;
  const range = { ...drawListing([...keys.keys()], random), log, upTo };
  const all = { ...everything, log, upTo };
  for (const read of ["listMetadata", "presentKeys"] as const)
    yield question(read, range, storage[read](range), (reads) => reads[read](range));
  // The table measures whole entries.
  const sizeOf = (key: string): number => key.length + (view.metadata(log, key)?.value.length ?? 0);
  const sizes = storage.keySizes(range).map(({ key }) => ({ key, bytes: sizeOf(key) }));
  yield question("keySizes", range, sizes, (reads) => reads.keySizes(range));
  // The tombstone of a handler's key is garbage from the start. In the table, it waits for the manifest.
  const present = new Set(storage.presentKeys(all));
  const counts = (key: string): boolean => present.has(key) || !isInternalKey(name, key);
  const listing = random.pick([range, all]);
  const listed = storage
    .keys({ ...listing, limit: ALL })
    .filter(counts)
    .slice(0, listing.limit);
  yield question("keys", listing, listed, (reads) => reads.keys(listing));
  const key = random.pick([...keys.keys()]);
  const changedAt = counts(key) ? view.metadataChangedAt(log, key) : 0;
  yield lookup(old, "metadata", [log, key], (logs) => logs.metadata(log, key));
  yield question("metadataChangedAt", [log, key], changedAt, (reads) => reads.metadataChangedAt(log, key));
}

/**
 * Either engine may still have a forgotten batch, or a trimmed or archived one that is not its producer's
 * last. The rules of logs work with or without those, so they are left out on both sides.
 */
function* aboutProducers(old: OldEngine, log: SeenLog, incarnation: Incarnation, random: Random): Questions {
  if (log.batches.length === 0) return;
  const subject = { incarnation, tail: old.view.tail(log.id), view: old.view, now: 0 };
  const stored = Math.max(firstReadable(incarnation.state), incarnation.state.archived);
  const remembered = (find: (after?: Index) => ProducerBatch | null): ProducerBatch | null => {
    let batch = find();
    while (batch !== null && isForgotten(batch, subject)) batch = find(batch.index);
    return batch && { fingerprint: undefined, nonce: undefined, ...batch };
  };
  for (const asked of [random.pick(log.batches), random.pick(log.batches.slice(-4))]) {
    const { id, epoch } = asked;
    const seq = asked.seq + random.pick([0, 0, 1]);
    const time = asked.timestamp - random.below(2);
    const lastIn = (view: LogView) => remembered((after) => view.lastBatch(log.id, id, after));
    const last = lastIn(old.view);
    const kept = (batch: ProducerBatch | null) =>
      batch && (batch.index === last?.index || batch.start + batch.count > stored) ? batch : null;
    yield lookup(old, "lastBatch", [log.id, id], lastIn);
    yield lookup(old, "batch", [log.id, id, epoch, seq], (view) =>
      kept(remembered((after) => (after === undefined ? view.batch(log.id, id, epoch, seq) : null))),
    );
    yield lookup(old, "batchStoredBy", [log.id, id, time], (view) =>
      kept(remembered((after) => view.batchStoredBy(log.id, id, time, after))),
    );
  }
}
