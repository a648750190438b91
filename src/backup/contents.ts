/**
 * The first pass of a restore: reads a backup to find out which logs it holds, and selects those to restore.
 * `replay.ts` then reads it again for the records.
 */

import { decodeNames, encodeNames, NAMES_PREFIX, slotOfDigest } from "../log/forgotten.ts";
import { FORGOTTEN_LOG, systemLogs, TENANTS_LOG } from "../log/limits.ts";
import { decodeLimits, hasLimits, type TenantLimits } from "../log/metadata.ts";
import type { RecordRange } from "../log/needed.ts";
import { hasSlot, type Slots, shardIdOf, slotOf, slotsHoldLog } from "../log/slot.ts";
import type { LogId, LogState } from "../log/types.ts";
import { firstReadableSeq, type Incarnation } from "../log/view.ts";
import { convertFormat2 } from "./format-2.ts";
import { type FoundLog, trimPastGaps } from "./found-logs.ts";
import { decodeSectionChanges, FoundShard } from "./found-shard.ts";
import { BackupError } from "./frames.ts";
import type { LayerPart, RestoreScope } from "./layer.ts";
import type { SalvageLoss, Section, WholeShard } from "./sections.ts";
import { type FoundLoss, markIfSuspect } from "./suspect-states.ts";

/** The contents of a backup, without the records. */
export interface BackupContents {
  readonly cluster: string;
  /** The shards in slot order, each with its head and end from the last round. */
  readonly shards: readonly WholeShard[];
  /** The logs, including deleted ones. The logs of each shard are in the order of their creation. */
  readonly logs: readonly FoundLog[];
  /** The newest stored limits of tenants. */
  readonly limits: readonly (readonly [prefix: string, limits: TenantLimits])[];
  /** The names of the logs that were deleted long ago: see `encodeNames`. */
  readonly forgotten: readonly Uint8Array[];
  /** What a salvage could not read. */
  readonly losses: readonly FoundLoss[];
}

/** Finds the layer's keys. It is called for each shard in slot order, and its result for each log there. */
type LayerReader = (shard: FoundShard, whole: WholeShard) => (log: Incarnation) => LayerPart;

/** A cluster-wide key for an incarnation. Log ids are only unique within a shard. */
export const logKey = (shard: string, id: LogId): string => `${shard} ${id}`;

/**
 * Reads a whole backup. It keeps logs, consumers and the keys of the layer in memory, but no records or
 * snapshots. Throws `BackupError`.
 */
export async function readBackupContents(
  sections: AsyncIterable<Section>,
  readLayer: LayerReader,
): Promise<BackupContents> {
  const read = await readShards(convertFormat2(sections));
  const [first] = read;
  if (first === undefined) throw new BackupError("truncated", "It is empty.");
  const shards = read.map(({ head, end }) => ({ head, end }));
  const parts = read.map((shard) => contentsOfShard(shard, readLayer));
  const logs = withUniqueNames(
    parts.flatMap((part) => part.logs),
    shards,
  );
  // The first shard has the original limits.
  const limits = first.found
    .metadata(TENANTS_LOG)
    .map(({ key, value }) => [key, decodeLimits(value)] as const);
  return {
    cluster: first.head.shard,
    shards,
    logs,
    limits: limits.filter(([, stored]) => hasLimits(stored)),
    forgotten: read.flatMap(({ found, end }) => forgottenIn(found, end.slots)),
    losses: parts.flatMap(({ losses }) => losses),
  };
}

interface ReadShard extends WholeShard {
  readonly found: FoundShard;
  readonly losses: SalvageLoss[];
}

async function readShards(sections: AsyncIterable<Section>): Promise<readonly ReadShard[]> {
  const shards = new Map<string, ReadShard>();
  let shard: Omit<ReadShard, "end"> | null = null;
  for await (const section of sections) {
    if (section.kind === "head")
      shard = shards.get(section.shard) ?? {
        head: section,
        found: new FoundShard(section.shard),
        losses: [],
      };
    if (shard === null) break;
    if (section.kind === "end") shards.set(shard.head.shard, { ...shard, end: section });
    if (section.kind === "loss") shard.losses.push(section);
    for (const item of decodeSectionChanges(section)) shard.found.add(item);
  }
  return [...shards.values()].sort((a, b) => a.end.slots.from - b.end.slots.from);
}

function contentsOfShard({ head, end, found, losses: reported }: ReadShard, readLayer: LayerReader) {
  // After a split, each half deletes the other half's logs. Those deletions must not be restored.
  const own = found.finish().filter((log) => !systemLogs.includes(log.name) && slotsHoldLog(end.slots, log));
  const partOf = readLayer(found, { head, end });
  const logs = own.sort((a, b) => a.id - b.id).map((log) => found.logOf(log, partOf(log)));
  const losses = reported.map(({ cause, at, keys }) => {
    return { shard: head.shard, cause, at, logs: keys === null ? [] : found.namesIn(keys) };
  });
  if (head.salvagedFrom === undefined) return { logs, losses };
  return { logs: trimPastGaps(logs).map((log) => markIfSuspect(log, losses)), losses };
}

/**
 * A shard's forgotten names, as encoded bins. It leaves out those that a split has moved away. A bin comes
 * before its children, so that it fills few bins of the new cluster.
 */
function forgottenIn(shard: FoundShard, slots: Slots): readonly Uint8Array[] {
  const bins = shard.metadata(FORGOTTEN_LOG, NAMES_PREFIX).toSorted((a, b) => a.key.length - b.key.length);
  return bins.flatMap(({ value }) => {
    const own = decodeNames(value).filter(({ digest }) => hasSlot(slots, slotOfDigest(digest)));
    return own.length === 0 ? [] : [encodeNames(own)];
  });
}

/**
 * Two shards can have a log of the same name if a salvage lacks the last entries of one. A live log then wins
 * over a deleted one. Next, the log in the name's own shard wins even if it is older, because that is the one
 * that requests would find.
 */
function withUniqueNames(logs: readonly FoundLog[], shards: readonly WholeShard[]): readonly FoundLog[] {
  const isHome = ({ shard, name }: FoundLog): boolean =>
    shards.some(({ head, end }) => head.shard === shard && hasSlot(end.slots, slotOf(name)));
  const beats = (log: FoundLog, other: FoundLog | undefined): boolean => {
    if (other === undefined) return true;
    if (log.deleted !== other.deleted) return other.deleted;
    if (isHome(log) !== isHome(other)) return isHome(log);
    return log.state.changedAt.incarnation > other.state.changedAt.incarnation;
  };
  const winners = new Map<string, FoundLog>();
  for (const log of logs) if (beats(log, winners.get(log.name))) winners.set(log.name, log);
  return logs.map((log) =>
    winners.get(log.name) === log ? log : { ...log, name: substituteNameOf(log), isHidden: true },
  );
}

/**
 * A substitute name for a log that loses its name to a log in another shard, which can happen in a salvage.
 * The loser must be restored even if it is deleted, because forks may read its records. Long names are
 * shortened to make room for the suffix.
 */
const substituteNameOf = ({ name, shard, id }: FoundLog): string =>
  `${name.slice(0, 200).replace(/\/$/, "")}~hidden-${shardIdOf(shard)}-${id}`;

/** A log to restore. */
export interface RestoreTarget {
  readonly log: FoundLog;
  /** The log's name after the restore. */
  readonly name: string;
  readonly state: LogState;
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
export interface RestoreSelection {
  readonly extent: RestoreScope;
  readonly targets: readonly RestoreTarget[];
  readonly sources: ReadonlyMap<string, RestoreSource>;
  /** See `BackupContents.forgotten`. Only a restore of the whole cluster has any. */
  readonly forgotten?: readonly Uint8Array[];
}

const everything = { from: 0, until: Number.POSITIVE_INFINITY, isInherited: false };

/** Selects all logs. A fork stays a fork if the backup has its source. */
export function selectAllLogs({ logs, forgotten }: BackupContents): RestoreSelection {
  const present = new Set(logs.map(({ shard, id }) => logKey(shard, id)));
  const targets = logs.map((log) => {
    const { fork } = log.state;
    const state = {
      ...log.state,
      fork: fork !== null && present.has(logKey(log.shard, fork.source)) ? fork : null,
    };
    return { log, name: log.name, state };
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
export function selectOneLog({ logs }: BackupContents, from: string, name: string): RestoreSelection | null {
  const log = logs.find((found) => found.name === from && !found.deleted);
  if (log === undefined) return null;
  const { fork, start } = log.state;
  const earliest = firstReadableSeq(log.state);
  const state = { ...log.state, fork: null, start: fork !== null && earliest < start ? earliest : start };
  const lineage = fork?.lineage ?? [];
  const target = { log, name, state };
  const sources = new Map<string, RestoreSource>();
  for (const [at, { log: id, until }] of lineage.entries()) {
    const first = Math.max(state.start, lineage[at - 1]?.until ?? 0);
    sources.set(logKey(log.shard, id), { target, from: first, until, isInherited: true });
  }
  sources.set(logKey(log.shard, log.id), { target, ...everything });
  return { extent: name === from ? "log" : "copy", targets: [target], sources };
}
