/**
 * The first pass of a restore: reads a backup to find out which logs it holds, and selects those to restore.
 * `replay.ts` then reads it again for the records.
 *
 * A backup is taken while the cluster keeps changing, and shows each shard as of the moment when its part
 * ends (decision 16). Early sections can therefore hold rows that later ones replace. Only the newest state
 * of a log and the newest incarnation of a name count.
 */

import { appKeys } from "../handlers/app-state.ts";
import type { Control } from "../handlers/state.ts";
import { batchOf } from "../log/entry-codec.ts";
import { FORGOTTEN_LOG, HANDLERS_LOG, systemLogs, TENANTS_LOG } from "../log/limits.ts";
import {
  APP_SNAPSHOT_KEY,
  CONSUMER_PREFIX,
  decodeAppSnapshot,
  decodeConsumer,
  decodeLimits,
  hasLimits,
  type TenantLimits,
} from "../log/metadata.ts";
import { firstSlotOf, hasSlot, holds, shardIdOf, slotOf } from "../log/slot.ts";
import {
  type Ancestor,
  type LogEntry,
  type LogId,
  type LogState,
  type ProducerTuple,
  type Seq,
  type SetMetadataEntry,
  toSeq,
} from "../log/types.ts";
import { type Index, toIndex } from "../raft/types.ts";
import { namePagesIn, obsoleteAmong } from "./forgotten.ts";
import { type FoundLog, type RecordRange, withoutGaps } from "./found-logs.ts";
import { BackupError } from "./frames.ts";
import type { Extent } from "./handler-steps.ts";
import { type FoundHandlers, handlersIn, handlersOf, hasStateIn, mergedControls } from "./handlers.ts";
import {
  type End,
  type Head,
  type LogRow,
  type Loss,
  logRowsOf,
  type Section,
  type WholeShard,
} from "./sections.ts";
import { pausedIfSuspect, withSuspicion } from "./suspect-states.ts";

/** The contents of a backup, without the records. */
export interface Contents {
  readonly cluster: string;
  /** The shards in slot order, each with its head and end from the last round. */
  readonly shards: readonly WholeShard[];
  /** The logs, including deleted ones. The logs of each shard are in the order of their creation. */
  readonly logs: readonly FoundLog[];
  /** The newest stored limits of tenants. */
  readonly limits: readonly (readonly [prefix: string, limits: TenantLimits])[];
  /** The newest control of each handler, by name. */
  readonly controls: ReadonlyMap<string, Control>;
  /** The names of the logs that were deleted long ago: see `encodeNames`. */
  readonly forgotten: readonly Uint8Array[];
  /** What a salvage could not read, with the name of the shard. */
  readonly losses: readonly (Loss & { readonly shard: string })[];
}

/** The shards of a backup, by their names. */
type Shards = ReadonlyMap<string, WholeShard>;

/** A cluster-wide key for an incarnation. Log ids are only unique within a shard. */
export const logKey = (shard: string, id: LogId): string => `${shard} ${id}`;

/**
 * Reads a whole backup. It keeps logs, consumers and the state of handlers in memory, but no records or
 * snapshots. Throws `BackupError`.
 */
export async function contentsOf(sections: AsyncIterable<Section>): Promise<Contents> {
  const incarnations = new Map<string, Incarnation>();
  const shards = new Map<string, WholeShard>();
  const losses: (Loss & { shard: string })[] = [];
  let head: Head | null = null;
  for await (const section of sections) {
    if (section.kind === "head") head = section;
    if (head === null) break;
    // The last round says which shards there are.
    if (section.kind === "head" && firstSlotOf(section.shard) === 0) shards.clear();
    if (section.kind === "end") shards.set(head.shard, { head, end: section });
    if (section.kind === "loss") losses.push({ ...section, shard: head.shard });
    for (const row of logRowsOf(section)) {
      const key = logKey(head.shard, row.log);
      const incarnation = incarnations.get(key) ?? new Incarnation(head.shard, row.log);
      incarnations.set(key, incarnation);
      if (section.kind === "archived") incarnation.addArchived(row);
      else incarnation.add(row);
    }
  }
  const [cluster] = shards.keys();
  if (cluster === undefined) throw new BackupError("truncated", "It is empty.");
  // Pick the newest incarnation of each name first, and only then drop those that a split has moved away. In
  // the opposite order, an older incarnation of a moved log could come back to life.
  const ofShards = [...Map.groupBy(incarnations.values(), ({ shard }) => shard).values()];
  for (const own of ofShards) applyManifest(own, losses);
  const inShards = ofShards.flatMap((own) => [...newestOf(own, shards).values()]);
  const counted = inShards.filter((log) => log.countsIn(shards.get(log.shard)?.end));
  const limits = [...(counted.find(({ name }) => name === TENANTS_LOG)?.metadata ?? [])]
    .map(([prefix, value]) => [prefix, decodeLimits(value)] as const)
    .filter(([, stored]) => hasLimits(stored));
  const handlers = new Map<string, FoundHandlers>();
  for (const [shard, { end }] of shards) {
    const stored = inShards.find((log) => log.shard === shard && log.name === HANDLERS_LOG);
    if (stored !== undefined) handlers.set(shard, handlersIn(stored.metadata, end.slots));
  }
  const named = newestOf(counted, shards);
  const logs = counted.flatMap((one) => {
    const log = one.found(handlers.get(one.shard));
    if (log === null) return [];
    return named.get(log.name) === one
      ? log
      : { ...log, name: substituteNameOf(log), isHidden: true as const };
  });
  const inOrder = logs.toSorted((a, b) => a.id - b.id);
  const whole =
    head?.salvagedFrom === undefined
      ? inOrder
      : withoutGaps(inOrder).map((log) => withSuspicion(log, losses));
  const controls = pausedIfSuspect(mergedControls(handlers.values()), whole);
  const forgotten = forgottenIn(inShards, shards);
  return { cluster, shards: [...shards.values()], logs: whole, limits, controls, forgotten, losses };
}

/** Removes the logs and keys of one shard whose tombstones went away before the backup got to them. */
function applyManifest(logs: readonly Incarnation[], losses: Contents["losses"]): void {
  const stored = logs.find(({ name }) => name === FORGOTTEN_LOG);
  if (stored === undefined) return;
  // If a log's newest state is damaged, an obsolete one is all that can save its records.
  if (losses.some(({ shard, cause }) => shard === stored.shard && cause === "damaged-row")) return;
  const rows = logs.flatMap((log) => log.newestRows);
  const obsolete = obsoleteAmong(rows, stored.metadata);
  for (const log of logs) log.discard(obsolete);
}

function forgottenIn(logs: readonly Incarnation[], shards: Shards): readonly Uint8Array[] {
  return logs.flatMap(({ name, shard, metadata }) => {
    const slots = shards.get(shard)?.end.slots;
    return name === FORGOTTEN_LOG && slots !== undefined ? namePagesIn(metadata, slots) : [];
  });
}

/**
 * A substitute name for a log that loses its name to a log in another shard, which can happen in a salvage.
 * The loser must be restored even if it is deleted, because forks may read its records. Long names are
 * shortened to make room for the suffix.
 */
const substituteNameOf = ({ name, shard, id }: FoundLog): string =>
  `${name.slice(0, 200).replace(/\/$/, "")}~hidden-${shardIdOf(shard)}-${id}`;

const isSystemLog = (name: string | null): boolean => name !== null && systemLogs.includes(name);

/**
 * The newest incarnation of each name. The sections of a backup are read at different times, so the first
 * sections may have rows of earlier incarnations.
 */
function newestOf(incarnations: Iterable<Incarnation>, shards: Shards): Map<string, Incarnation> {
  const newest = new Map<string, Incarnation>();
  for (const log of incarnations)
    if (log.name !== null && log.replaces(newest.get(log.name), shards)) newest.set(log.name, log);
  return newest;
}

/** Gathers the rows of one incarnation. The rows come in order, except for archived rows. */
class Incarnation {
  readonly shard: string;
  readonly id: LogId;
  name: string | null = null;
  /** The metadata entries that are not consumers, by key. */
  readonly metadata = new Map<string, Uint8Array>();
  readonly #consumers = new Map<string, Seq>();
  /** The rows that store a snapshot, or delete it (`before` is null). */
  readonly #snapshots: { readonly index: number; readonly before: Seq | null }[] = [];
  #state: LogState | null = null;
  #stateRow = toIndex(0);
  /** The newest row of each key that has a value. */
  readonly #keyRows = new Map<string, Index>();
  #deleted = false;
  #tail = toSeq(0);
  #timestamp = 0;
  #closedBy: ProducerTuple | null = null;
  readonly #archived: { from: number; until: number }[] = [];
  /** The most recent contiguous range of records in ordinary, unarchived rows. */
  #run: RecordRange = { from: 0, until: 0 };

  constructor(shard: string, id: LogId) {
    this.shard = shard;
    this.id = id;
  }

  /**
   * Whether this incarnation gets the name instead of `other`. Within a shard, the newer one wins.
   *
   * They can only be in different shards if a salvage lacks a shard's last entries. A live log then wins over
   * a deleted one. Next, the log in the name's own shard wins even if it is older, because that is the one
   * that requests would find.
   */
  replaces(other: Incarnation | undefined, shards: Shards): boolean {
    if (other === undefined) return true;
    if (other.shard === this.shard) return this.id > other.id;
    if (other.#deleted !== this.#deleted) return other.#deleted;
    if (other.#isInShardOfName(shards) !== this.#isInShardOfName(shards))
      return this.#isInShardOfName(shards);
    return (this.#state?.changedAt.incarnation ?? 0) > (other.#state?.changedAt.incarnation ?? 0);
  }

  #isInShardOfName(shards: Shards): boolean {
    const slots = shards.get(this.shard)?.end.slots;
    return slots !== undefined && hasSlot(slots, slotOf(this.name ?? ""));
  }

  /**
   * Whether the incarnation belongs to this shard at the end of the backup. After a split, each half deletes
   * its copies of the other half's logs, and those deletions must not be restored. System logs only count in
   * the first shard, which has the original tenant limits.
   */
  countsIn(end: End | undefined): boolean {
    const { name } = this;
    const state = this.#state;
    if (end === undefined || name === null || state === null) return false;
    return isSystemLog(name) ? end.slots.from === 0 : holds(end.slots, { name, state });
  }

  add({ entry, index }: LogRow): void {
    if (entry.kind === "metadata") {
      if (entry.value === null) this.#keyRows.delete(entry.key);
      else this.#keyRows.set(entry.key, index);
      this.#timestamp = Math.max(this.#timestamp, entry.timestamp);
      // Suppose that a salvage lacks a log's last record, but has the state and the result that it led to. If
      // the log ended before that record, the next call would get its position, and so its result.
      if (entry.key.startsWith(appKeys.prefix)) this.#extend(entry);
      if (entry.key !== APP_SNAPSHOT_KEY || isSystemLog(this.name)) this.#addMetadata(entry);
      else this.#snapshots.push({ index, before: entry.value && decodeAppSnapshot(entry.value).before });
      return;
    }
    const until = this.#extend(entry);
    if (batchOf(entry)?.records.length)
      this.#run = { from: entry.start === this.#run.until ? this.#run.from : entry.start, until };
    if (entry.kind === "append") return;
    this.name = entry.name;
    this.#state = entry.state;
    this.#stateRow = index;
    this.#deleted = entry.kind === "delete";
    if (entry.kind === "alter" && entry.batch === null) this.#closedBy = entry.producer ?? this.#closedBy;
  }

  /** The rows that hold the state and the values of the keys. */
  get newestRows(): readonly Index[] {
    return [this.#stateRow, ...this.#keyRows.values()];
  }

  /** Drops what these rows hold. An incarnation without a name is not restored. */
  discard(obsolete: ReadonlySet<Index>): void {
    for (const [key, row] of this.#keyRows) {
      if (!obsolete.has(row)) continue;
      this.#addMetadata({ key, value: null });
      if (key === APP_SNAPSHOT_KEY) this.#snapshots.length = 0;
    }
    if (obsolete.has(this.#stateRow)) this.name = null;
  }

  /** Adds an archived row. Only its records count, because the row of their segment has a newer state. */
  addArchived({ entry }: LogRow): void {
    const end = this.#extend(entry);
    const last = this.#archived.at(-1);
    const hasRecords = batchOf(entry)?.records.length !== 0;
    if (!hasRecords || end <= (last?.until ?? 0)) return;
    if (last?.until === entry.start) last.until = end;
    else this.#archived.push({ from: entry.start, until: end });
  }

  /** Updates the end of the log with an entry, and returns where that entry's records end. */
  #extend(entry: LogEntry): number {
    const end = entry.start + (batchOf(entry)?.count ?? 0);
    this.#tail = toSeq(Math.max(this.#tail, end));
    this.#timestamp = Math.max(this.#timestamp, entry.timestamp);
    return end;
  }

  #addMetadata({ key, value }: Pick<SetMetadataEntry, "key" | "value">): void {
    // The prefix of a tenant, or the name of an alias, may look like the key of a consumer.
    if (!key.startsWith(CONSUMER_PREFIX) || isSystemLog(this.name)) {
      if (value === null) this.metadata.delete(key);
      // Copy the value, because a view would keep its whole frame in memory.
      else this.metadata.set(key, value.slice());
      return;
    }
    const consumer = key.slice(CONSUMER_PREFIX.length);
    if (value === null) this.#consumers.delete(consumer);
    else this.#consumers.set(consumer, decodeConsumer(value).position);
  }

  /** The log as of the backup's end, or null if it is a system log. */
  found(ofShard: FoundHandlers | undefined): FoundLog | null {
    const { shard, id, name } = this;
    const state = this.#state;
    if (name === null || state === null || isSystemLog(name)) return null;
    const tail = this.#tail;
    // If a salvage lacks the log's last rows, the log may end before its snapshot.
    const last = this.#snapshots.findLast(({ before }) => (before ?? 0) <= tail);
    const snapshotRow = last === undefined || last.before === null ? null : last.index;
    // Walk back from the tail, and stop at the first gap between the ranges.
    const denseFrom = [...this.#archived, this.#run].reduceRight<number>(
      (first, span) => (span.until >= first ? Math.min(first, span.from) : first),
      tail,
    );
    const incarnation = { id, index: id, name, state, deleted: this.#deleted };
    const handlers = ofShard ? handlersOf(incarnation, this.metadata, ofShard) : [];
    return {
      shard,
      id,
      name,
      state,
      tail,
      timestamp: this.#timestamp,
      snapshotRow,
      denseFrom,
      deleted: this.#deleted,
      closedBy: this.#closedBy,
      consumers: this.#consumers,
      handlers,
      hasState: hasStateIn(this.metadata, handlers),
      archived: this.#archived,
    };
  }
}

/** A log to restore. */
export interface RestoreTarget {
  readonly log: FoundLog;
  /** The log's name after the restore. */
  readonly name: string;
  readonly state: LogState;
  /** The records that come from the archive, including records that are copied from other logs. */
  readonly archived: readonly RecordRange[];
}

/** The records that a target gets from one incarnation. */
export interface RestoreSource extends RecordRange {
  readonly target: RestoreTarget;
  /** Whether the records come from a fork's ancestor. If so, their producers are not restored. */
  readonly isInherited: boolean;
}

/**
 * What is restored, and from where. The key of `sources` is the `logKey` of the incarnation that has the
 * records.
 */
export interface Selection {
  readonly extent: Extent;
  readonly targets: readonly RestoreTarget[];
  readonly sources: ReadonlyMap<string, RestoreSource>;
  /** See `Contents.forgotten`. Only a restore of the whole cluster has any. */
  readonly forgotten?: readonly Uint8Array[];
}

const everything = { from: 0, until: Number.POSITIVE_INFINITY, isInherited: false };

/** Selects all logs. A fork stays a fork if the backup has its source. */
export function allLogs({ logs, forgotten }: Contents): Selection {
  const present = new Set(logs.map(({ shard, id }) => logKey(shard, id)));
  const targets = logs.map((log) => {
    const { fork } = log.state;
    const state = {
      ...log.state,
      fork: fork !== null && present.has(logKey(log.shard, fork.source)) ? fork : null,
    };
    return { log, name: log.name, state, archived: log.archived };
  });
  return {
    extent: "cluster",
    forgotten,
    targets,
    sources: new Map(
      targets.map((target) => [logKey(target.log.shard, target.log.id), { target, ...everything }]),
    ),
  };
}

/**
 * Selects the log `from`, to be restored as `name`. A fork becomes an independent log, with copies of the
 * records that it inherited. Returns null if there is no such log.
 */
export function oneLog({ logs }: Contents, from: string, name: string): Selection | null {
  const log = logs.find((found) => found.name === from && !found.deleted);
  if (log === undefined) return null;
  const { fork, earliest, start } = log.state;
  const state = { ...log.state, fork: null, start: fork !== null && earliest < start ? earliest : start };
  const lineage = fork?.lineage ?? [];
  const neighbours = logs.filter(({ shard }) => shard === log.shard);
  const shared = lineage.flatMap((ancestor) => archivedIn(ancestor, neighbours));
  const target = { log, name, state, archived: [...shared, ...log.archived] };
  const sources = new Map<string, RestoreSource>();
  for (const [at, { log: id, until }] of lineage.entries()) {
    const first = Math.max(state.start, lineage[at - 1]?.until ?? 0);
    sources.set(logKey(log.shard, id), { target, from: first, until, isInherited: true });
  }
  sources.set(logKey(log.shard, log.id), { target, ...everything });
  return { extent: name === from ? "log" : "copy", targets: [target], sources };
}

/** The archived records that a fork shares with one of its ancestors. */
function archivedIn({ log, until }: Ancestor, logs: readonly FoundLog[]): readonly RecordRange[] {
  const archived = logs.find(({ id }) => id === log)?.archived ?? [];
  return archived
    .filter(({ from }) => from < until)
    .map((span) => ({ from: span.from, until: Math.min(span.until, until) }));
}
