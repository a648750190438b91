import { toNatural, unpack } from "../../../src/base/packed.ts";
import { batchOfEntry, toLogEntry } from "../../../src/log/entry-codec.ts";
import { ALIASES_LOG, SHARDS_LOG, systemLogs } from "../../../src/log/limits.ts";
import { hasSlot, type Slots, slotOf, slotOfLog } from "../../../src/log/slot.ts";
import { type SplitStep, splitStepKey } from "../../../src/log/splits.ts";
import { isBeingRestored } from "../../../src/log/state.ts";
import { ownerOfKey, schema } from "../../../src/log/state-machine/schema.ts";
import {
  type Batch,
  type LogEntry,
  type LogState,
  type SetMetadataEntry,
  type StoredBatch,
  toSeq,
} from "../../../src/log/types.ts";
import { type Configuration, decodeConfiguration } from "../../../src/raft/configuration.ts";
import { type Entry, type Index, toIndex } from "../../../src/raft/types.ts";
import { require } from "../checks/finding.ts";
import { forgottenBy } from "../checks/forgotten.ts";
import { decodeBatch } from "../clients/payload.ts";

/** The newest incarnation of a name, as one entry has left it. */
export interface Version {
  readonly index: number;
  readonly name: string;
  readonly log: number;
  readonly slot: number;
  readonly state: LogState;
  readonly deleted: boolean;
  readonly timestamp: number;
  /**
   * Its records by their sequence numbers, inherited and trimmed ones too. -1: one of an earlier incarnation.
   */
  readonly records: readonly number[];
  readonly metadata: ReadonlyMap<string, { readonly version: number; readonly value: Uint8Array }>;
}

/**
 * What one shard has committed, as a plain model that shares nothing with the storage. The ledger of a new
 * shard begins with all of the old shard's ledger, unfiltered. So it tells what the new shard must answer,
 * whatever its nodes have pulled.
 */
export class Ledger {
  readonly shard: string;
  readonly parent: Ledger | null;
  /** The no-op with which the shard was initialized; 0 for a shard of the bootstrap. */
  readonly initializedAt: number;
  /** The shard's own entries, by index. */
  readonly entries = new Map<number, Entry>();
  last: number;
  readonly #first: Slots;
  readonly #firstConfiguration: Configuration;
  readonly #configurations: { readonly index: number; readonly configuration: Configuration }[] = [];
  readonly #versions: Map<string, readonly Version[]>;
  readonly #names: Map<number, string>;
  /** The tombstones that the cleanup has dropped, each with the entry that did so. */
  readonly #dropped: Map<number, number>;

  constructor(shard: string, slots: Slots, configuration: Configuration, parent: Ledger | null) {
    this.shard = shard;
    this.parent = parent;
    this.initializedAt = parent === null ? 0 : parent.last + 1;
    this.last = this.initializedAt;
    this.#first = slots;
    this.#firstConfiguration = configuration;
    this.#versions = new Map(parent === null ? [] : parent.#versions);
    this.#names = new Map(parent === null ? [] : parent.#names);
    this.#dropped = new Map(parent === null ? [] : parent.#dropped);
  }

  get from(): number {
    return this.#first.from;
  }

  /** The regions of the shard's first nodes. */
  get regions(): readonly string[] {
    return Object.values(this.#firstConfiguration.regions);
  }

  get configuration(): Configuration {
    return this.#configurations.at(-1)?.configuration ?? this.#firstConfiguration;
  }

  get configurationIndex(): Index {
    return toIndex(this.#configurations.at(-1)?.index ?? 0);
  }

  /** The names that ever had a log, without those of system logs. */
  get names(): readonly string[] {
    return [...this.#versions.keys()].filter((name) => !systemLogs.includes(name)).sort();
  }

  version(name: string, index = this.last): Version | null {
    return this.#versions.get(name)?.findLast((version) => version.index <= index) ?? null;
  }

  history(name: string): readonly Version[] {
    return this.#versions.get(name) ?? [];
  }

  /** The newest version of an incarnation. */
  incarnation(log: number): Version | null {
    return this.#versions.get(this.#names.get(log) ?? "")?.findLast((one) => one.log === log) ?? null;
  }

  /** The index of a step of the split at a slot, or null if there is none up to `index`. */
  step(at: number, step: SplitStep, index = this.last): number | null {
    return this.version(SHARDS_LOG, index)?.metadata.get(splitStepKey(at, step))?.version ?? null;
  }

  /** The index of the shard's own plan that is neither released nor cancelled, if there is one. */
  get openPlan(): number | null {
    for (const [key, { version }] of this.version(SHARDS_LOG)?.metadata ?? []) {
      const at = Number(key.split(/[#:]/)[1]);
      const end = this.step(at, "released") ?? this.step(at, "cancelled");
      if (key === splitStepKey(at, "planned") && version > this.initializedAt && end === null) return version;
    }
    return null;
  }

  slots(index = this.last): Slots {
    const keys = [...(this.version(SHARDS_LOG, index)?.metadata.keys() ?? [])];
    const splitPoints = keys
      .filter((key) => key.endsWith(":split"))
      .map((key) => Number(key.split(/[#:]/)[1]));
    const own = splitPoints.filter((at) => at > this.from);
    return { from: this.from, until: Math.min(this.#first.until, ...own) };
  }

  /** Whether a slot was among those of the shard at its beginning. */
  beganWith(slot: number): boolean {
    return hasSlot(this.#first, slot);
  }

  /** The slot of a name's newest log. A deleted log has none once it is forgotten. */
  slotOfLog(name: string, index = this.last): number | undefined {
    const version = this.version(name, index);
    const droppedAt = this.#dropped.get(version?.index ?? 0);
    return droppedAt !== undefined && droppedAt <= index ? undefined : version?.slot;
  }

  /** The slot at which to look for a name, if another shard has it; else null. */
  pointer(name: string, index = this.last): number | null {
    const alias = this.version(ALIASES_LOG, index)?.metadata.get(name);
    const slot = this.slotOfLog(name, index) ?? (alias && toNatural(unpack(alias.value)[0]));
    return slot === undefined || hasSlot(this.slots(index), slot) ? null : slot;
  }

  /** The name of the log that an entry is about. */
  nameIn(logged: LogEntry): string {
    return "name" in logged ? logged.name : (this.#names.get(logged.log) ?? "");
  }

  /** Adds the next entry. Returns the version that it makes; null if it is about no log. */
  add(entry: Entry): Version | null {
    const { index, kind, data } = entry;
    this.last = index;
    this.entries.set(index, entry);
    if (kind === "configuration")
      this.#configurations.push({ index, configuration: decodeConfiguration(data) });
    const logged = toLogEntry(entry);
    if (logged === null) return null;
    for (const log of forgottenBy(logged)) this.#drop(log, index);
    const version = this.#addVersion(logged, index);
    for (const carried of this.carriedBy(logged)) this.#addVersion(carried, index);
    return version;
  }

  /** The metadata that an entry writes into other logs, as if each key had an entry of its own. */
  carriedBy(logged: LogEntry): readonly SetMetadataEntry[] {
    if (logged.kind !== "metadata") return [];
    return (logged.derived ?? []).flatMap((change) => {
      if (change.kind !== "put") return [];
      const log = ownerOfKey(change.key) ?? logged.log;
      const put = log === logged.log ? null : schema.metadata(log).decode(change);
      if (put === null) return [];
      const [key, { value, timestamp }] = put;
      const start = toSeq(this.incarnation(log)?.records.length ?? 0);
      return { kind: "metadata", log, start, bytes: 0, timestamp, key, value };
    });
  }

  #addVersion(logged: LogEntry, index: number): Version {
    const version = changed(this.#before(logged, index), logged, index);
    this.#names.set(version.log, version.name);
    this.#versions.set(version.name, [...(this.#versions.get(version.name) ?? []), version]);
    return version;
  }

  /** The tombstone of a log may only go if it redirects no request. */
  #drop(log: number, index: number): void {
    const deleted = [...this.#versions.values()].flat().find((one) => one.log === log && one.deleted);
    if (deleted === undefined) throw new Error(`entry ${index} of ${this.shard} forgets a log that exists`);
    const isLocal = [deleted.slot, slotOf(deleted.name)].every((slot) => hasSlot(this.slots(), slot));
    require(isLocal, "names are found", () => `entry ${index} of ${this.shard} forgets ${deleted.name}`);
    this.#dropped.set(deleted.index, index);
  }

  #before(logged: LogEntry, index: number): Version {
    if (logged.kind !== "create") {
      const before = this.incarnation(logged.log);
      if (before === null) throw new Error(`entry ${index} of ${this.shard} is about no incarnation`);
      // A restore skips the records that were trimmed.
      const gap = isBeingRestored(before) ? logged.start - before.records.length : 0;
      return gap > 0 ? { ...before, records: [...before.records, ...new Array(gap).fill(-1)] } : before;
    }
    const { name, state, start, timestamp } = logged;
    const inherited = state.fork === null ? [] : (this.incarnation(state.fork.source)?.records ?? []);
    const records = Array.from({ length: start }, (_, seq) => inherited[seq] ?? -1);
    const slot = slotOfLog(logged);
    return { index, name, log: index, slot, state, deleted: false, timestamp, records, metadata: new Map() };
  }
}

/** Stands for a record of a producer's trimmed batch. A restore brings such a batch back without records. */
export const TRIMMED = -2;

const numbersIn = ({ count, records }: Batch): readonly number[] =>
  records.length === 0 ? new Array(count).fill(TRIMMED) : decodeBatch(records);

/** The further batches of a restore that share an entry. Each must continue the one before. */
function followingIn(logged: LogEntry): readonly StoredBatch[] {
  if (logged.kind !== "append") return [];
  const batches: StoredBatch[] = [];
  for (const change of logged.derived ?? []) {
    const [, batch] = (change.kind === "put" && schema.batches(logged.log).decode(change)) || [];
    if (batch === undefined) continue;
    const last = batches.at(-1) ?? logged;
    const isNext = batch.start === last.start + last.count && batch.timestamp >= last.timestamp;
    require(isNext, "nothing goes back", () => `the batch at ${batch.start} follows that at ${last.start}`);
    batches.push(batch);
  }
  return batches;
}

function changed(before: Version, logged: LogEntry, index: number): Version {
  const batch = batchOfEntry(logged);
  const following = followingIn(logged);
  const version = {
    ...before,
    index,
    timestamp: (following.at(-1) ?? logged).timestamp,
    state: "state" in logged ? logged.state : before.state,
    deleted: logged.kind === "delete",
    records:
      batch === null ? before.records : [...before.records, ...[batch, ...following].flatMap(numbersIn)],
  };
  if (logged.kind !== "metadata") return batch === null ? version : withDerivedMetadata(version, logged);
  const metadata = new Map(before.metadata);
  if (logged.value === null) metadata.delete(logged.key);
  else metadata.set(logged.key, { version: index, value: logged.value });
  return { ...version, metadata };
}

/** The layer can write metadata of a log in the entry that appends to it. */
function withDerivedMetadata(version: Version, { derived = [] }: LogEntry): Version {
  const family = schema.metadata(toIndex(version.log));
  const puts = derived.map((change) => (change.kind === "put" ? family.decode(change) : null));
  const added = puts
    .filter((put) => put !== null)
    .map(([key, { value }]) => [key, { version: version.index, value }] as const);
  return added.length === 0 ? version : { ...version, metadata: new Map([...version.metadata, ...added]) };
}
