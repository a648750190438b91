/**
 * Connects the Raft core to the store, and does the I/O at both ends of a snapshot (`raft/snapshot.ts`).
 *
 * The host starts the core with `boot`. It passes each `Persist` to `write`, and the commit index to
 * `commit`. In the background, it calls `step`. If one of them throws, it opens this and the core again.
 */

import { defaultStoreOptions, type StoreOptions } from "../base/store-options.ts";
import type { RaftInit } from "../raft/boot.ts";
import { Raft } from "../raft/raft.ts";
import type { Persist } from "../raft/ready.ts";
import { type MapReader, SCAN_START, type SnapshotWrite } from "../raft/snapshot.ts";
import { type Entry, type Index, type LogReader, toIndex } from "../raft/types.ts";
import { encodeWithChecksum } from "./checksums.ts";
import { entriesThatFit, itemsOfChunk, scanChunk } from "./chunks.ts";
import type { VacuumWait } from "./compaction-limit.ts";
import { type Difference, firstComparison, type StoredComparison } from "./comparison-state.ts";
import { type Database, queryColumn, type Sql } from "./database.ts";
import { type StateMachine, StorageEngine } from "./engine.ts";
import { LaggingMembers } from "./lagging-members.ts";
import type { MapView } from "./map/keys.ts";
import type { StoreMemory } from "./memory.ts";
import { Pins } from "./pins.ts";
import {
  decodeRowExtras,
  decodeRowState,
  encodeRowState,
  type RaftMetadata,
  type RowExtras,
  type RowState,
  raftMetadataCodec,
  readRaftMetadata,
} from "./raft-state.ts";

/** What a node knows about Raft when it starts. */
export interface StoredRaft extends RowState, Pick<RaftInit, "lastIndex" | "lastTerm" | "snapshot"> {
  readonly incomingSnapshot: RaftMetadata["incomingSnapshot"];
}

/** The writes that consensus asks for, and the hints that the node keeps with a sleep state. */
export interface Write extends Persist {
  readonly hints?: string;
}

/** How many rows of a table one `deleteSome` deletes. Each may hold a megabyte. */
const DELETED_ROWS_MAX = 500;

/** What the core needs besides its storage. A redirector overrides the stored `hardState`. */
type RaftSettings = Pick<
  RaftInit,
  "id" | "options" | "base" | "continues" | "random" | "trace" | "mayCampaignEarly"
> &
  Partial<Pick<RaftInit, "hardState">>;

type Consensus = Pick<Raft, "state" | "compact">;

export class RaftStore {
  readonly lagging: LaggingMembers;
  readonly pins: Pins;
  readonly #database: Database;
  readonly #options: StoreOptions;
  readonly #engine: StorageEngine;
  #metadata: RaftMetadata;
  #rowState: RowState;
  readonly #extras: RowExtras;

  /** Opens the store without writing. Throws `StorageError`. */
  constructor(database: Database, machine: StateMachine, memory: StoreMemory, options = defaultStoreOptions) {
    this.#database = database;
    this.#options = options;
    this.#engine = new StorageEngine(database, machine, memory, options);
    this.#metadata = readRaftMetadata(database.sql);
    this.#rowState = decodeRowState(this.#engine.log.state);
    this.#extras = decodeRowExtras(this.#engine.log.state);
    this.lagging = new LaggingMembers(this.#engine, this.#extras);
    this.pins = new Pins(this.#engine.log, options.pinIdleMsMax);
  }

  static create(database: Database): void {
    const pins = { snapshot: null, backup: null };
    const metadata = {
      configurations: [],
      incomingSnapshot: null,
      consistentIndex: toIndex(0),
      pins,
      differences: [],
    };
    const state = { hardState: { currentTerm: 0, votedFor: null }, sleepState: null, hints: null };
    const extras = { slowestIndex: toIndex(0), records: 0, recordBytes: 0, comparison: null };

    database.transactionSync(() => {
      StorageEngine.create(database, encodeRowState(state, extras));
      database.sql.exec("CREATE TABLE IF NOT EXISTS raft_metadata (data BLOB)");
      database.sql.exec(
        "INSERT INTO raft_metadata VALUES (?)",
        encodeWithChecksum(raftMetadataCodec, metadata),
      );
    });
  }

  /** Deletes some rows without reading them. Returns false once none are left, and `create` may follow. */
  static deleteSome(sql: Sql): boolean {
    const tables = ["wal", "pages", "blobs", "wal_directory", "checkpoint", "raft_metadata"];
    return tables.some((table) => {
      const some = `SELECT rowid FROM ${table} LIMIT ${DELETED_ROWS_MAX}`;
      const deleted = queryColumn(sql, `DELETE FROM ${table} WHERE rowid IN (${some}) RETURNING 1`);
      return deleted.length === DELETED_ROWS_MAX;
    });
  }

  get stored(): StoredRaft {
    const { log } = this.#engine;
    const { incomingSnapshot, consistentIndex } = this.#metadata;
    return {
      ...decodeRowState(log.state),
      lastIndex: log.lastIndex,
      lastTerm: log.term(log.lastIndex) ?? 0,
      snapshot: { ...log.compacted, consistentIndex },
      incomingSnapshot,
    };
  }

  /** Starts the core from what is stored. A host that delays writes passes a `log` that shows them. */
  boot(settings: RaftSettings, now: number, log = this.logReader): Raft {
    const { hints: _, ...stored } = this.stored;
    const { pins } = this.#metadata;
    this.pins.start(pins, now);
    return new Raft({ ...stored, ...settings, pinnedIndex: pins.snapshot, log, map: this.#mapReader() }, now);
  }

  /**
   * The map for a reader who applies the rest of the log on top of it. After a snapshot, `map` is null until
   * the consistent index is applied. This reader applies that entry itself, so it only has to be in the log.
   */
  get baseMap(): MapView | null {
    const { incomingSnapshot, consistentIndex } = this.#metadata;
    return incomingSnapshot === null && this.#engine.log.lastIndex >= consistentIndex
      ? this.#engine.map
      : null;
  }

  /**
   * The committed state. It is null from a snapshot's first chunk until its consistent index is applied. No
   * read and no task may run meanwhile.
   */
  get map(): MapView | null {
    const { incomingSnapshot, consistentIndex } = this.#metadata;
    return incomingSnapshot === null && this.#engine.appliedIndex >= consistentIndex
      ? this.#engine.map
      : null;
  }

  /**
   * Whether new entries must wait for a checkpoint. A snapshot's chunks never do: they go straight to pages.
   */
  get lacksMemory(): boolean {
    return this.#metadata.incomingSnapshot === null && this.#engine.lacksMemory;
  }

  get isBacklogged(): boolean {
    return this.#metadata.incomingSnapshot === null && this.#engine.isBacklogged;
  }

  /** Verifies some rows, unless a snapshot is coming in. The gaps in the old map would look like damage. */
  scrub(pages: number, rows: number, seed: number): void {
    if (this.#metadata.incomingSnapshot === null) this.#engine.scrub(pages, rows, seed);
  }

  /**
   * See `StorageEngine.watch`. `read` is skipped before a snapshot's consistent index, when the map still
   * mixes several indexes.
   */
  watch(index: Index, read: (map: MapView) => void): void {
    this.#engine.watch(index, () => {
      const exact = this.map;
      if (exact !== null) read(exact);
    });
  }

  /** The consistent index of the last snapshot that this node received, or 0. */
  get consistentIndex(): Index {
    return this.#metadata.consistentIndex;
  }

  get comparison(): StoredComparison {
    return this.#extras.comparison ?? firstComparison;
  }

  set comparison(comparison: StoredComparison) {
    this.#extras.comparison = comparison;
  }

  get differences(): readonly Difference[] {
    return this.#metadata.differences;
  }

  writeDifferences(differences: readonly Difference[]): void {
    this.#writeMetadata({ differences });
  }

  // These are the same as in `StorageEngine`, even during a snapshot.

  get pages(): StorageEngine["pages"] {
    return this.#engine.pages;
  }

  get log(): StorageEngine["log"] {
    return this.#engine.log;
  }

  get appliedIndex(): Index {
    return this.#engine.appliedIndex;
  }

  get isVacuuming(): boolean {
    return this.#engine.isVacuuming;
  }

  get arePagesVacuumed(): boolean {
    return this.#engine.arePagesVacuumed;
  }

  get space(): Pick<
    StorageEngine,
    "roomBytes" | "obsoleteBytes" | "trailingBytes" | "duplicateBytes" | "deletions" | "replaySize"
  > {
    return this.#engine;
  }

  readonly requestCheckpoint = (): void => this.#engine.requestCheckpoint();
  readonly requestVacuum = (): void => this.#engine.requestVacuum();
  readonly prepareSleep = (): void => this.#engine.prepareSleep();

  /** What this node has written since it was set up. No restart lowers these numbers. */
  get totals() {
    const { records, recordBytes } = this.#extras;
    return { records, recordBytes, rowsWritten: this.#engine.rowsWritten };
  }

  /** Adds records to `totals`. Call it before their entry is written, so that the same row stores both. */
  countRecords(records: number, bytes: number): void {
    this.#extras.records += records;
    this.#extras.recordBytes += bytes;
  }

  /** Stores what Raft asks for, all of it or none of it. */
  write(persist: Write): void {
    const { snapshot } = persist;
    const configurations = this.#configurationsAfter(persist);
    if (snapshot === undefined && configurations === null) {
      this.#writeLog(persist);
      return;
    }

    this.#database.transactionSync(() => {
      this.#writeLog(persist);
      if (configurations !== null) this.#writeMetadata({ configurations });
      if (snapshot !== undefined) this.#writeSnapshot(snapshot);
    });
  }

  /** Applies the entries up to `index`, unless a snapshot is replacing the map that they belong to. */
  commit(index: Index): void {
    if (this.#metadata.incomingSnapshot === null) this.#engine.commit(index);
  }

  /**
   * Does a bounded part of the background work, and returns false if there was none. This is an input to the
   * core, which learns how far the log is compacted.
   */
  step(raft: Consensus, now: number, vacuumWaitsFor: VacuumWait = "members-up"): boolean {
    const pinned = this.pins.review(raft.state, now);
    const pins = this.pins.changeOf(this.#metadata.pins, raft.state);
    if (pins !== null) this.#writeMetadata({ pins });

    const { incomingSnapshot } = this.#metadata;
    const { stepBytes } = this.#options;
    // No checkpoint may run during a scan. It would write changes of the old map into the new one.
    if (incomingSnapshot !== null) {
      const isDroppingOldMap = incomingSnapshot.next === SCAN_START;
      return isDroppingOldMap && this.#engine.snapshotTarget.dropSome(stepBytes);
    }

    const members = this.lagging.members(raft.state);
    const copy = toIndex(Math.min(this.#engine.appliedIndex, pinned));
    const isAwake = raft.state.sleepState === null;
    const hasWorked = this.#engine.step({ copy, members, vacuumWaitsFor, isAwake });
    raft.compact(this.#engine.log.compacted.index);
    return hasWorked;
  }

  /** Like `step`, for a node that has a snapshot but is no member yet. Nobody needs its entries. */
  stepAlone(): void {
    this.#engine.step();
  }

  #writeLog(write: Write): void {
    const { hardState, sleep, truncateFrom, append: entries } = write;
    const hasState = hardState !== null || sleep !== null;
    if (!hasState && truncateFrom === null && entries.length === 0) return;

    if (hasState) this.#rowState = this.#rowStateAfter(write);
    const state = encodeRowState(this.#rowState, this.#extras);
    this.#engine.write({ entries, state, ...(truncateFrom !== null && { truncateFrom }) });
  }

  #rowStateAfter({ hardState, sleep, hints }: Write): RowState {
    const before = this.#rowState;
    const sleepState = sleep === "awake" ? null : (sleep ?? before.sleepState);
    return {
      hardState: hardState ?? before.hardState,
      sleepState,
      hints: sleep === null ? before.hints : (hints ?? null),
    };
  }

  /** The configurations to store with a write, or null if it neither adds one nor removes one. */
  #configurationsAfter({ truncateFrom, append }: Persist): readonly Entry[] | null {
    const { configurations } = this.#metadata;
    const kept = configurations.filter(({ index }) => index < (truncateFrom ?? Infinity));
    const added = append.filter(({ kind }) => kind === "configuration");
    if (added.length === 0 && kept.length === configurations.length) return null;

    const oldestNeeded = this.#configuration(this.#engine.log.compacted.index)?.index ?? 0;
    return [...kept.filter(({ index }) => index >= oldestNeeded), ...added];
  }

  #configuration(upTo: Index): Entry | null {
    return this.#metadata.configurations.findLast(({ index }) => index <= upTo) ?? null;
  }

  #writeSnapshot(write: SnapshotWrite): void {
    if (write.data !== null)
      this.#engine.snapshotTarget.append(itemsOfChunk(write.data), this.#options.pageBytes);
    if (write.kind === "progress") {
      this.#writeMetadata({ incomingSnapshot: write.incoming });
      return;
    }

    const { index, term, configuration } = write.base;
    const configurations = configuration === null ? [] : [configuration];
    this.#engine.restartAt({ index, term });
    this.#writeMetadata({ configurations, incomingSnapshot: null, consistentIndex: write.consistentIndex });
  }

  #writeMetadata(change: Partial<RaftMetadata>): void {
    this.#metadata = { ...this.#metadata, ...change };
    const data = encodeWithChecksum(raftMetadataCodec, this.#metadata);
    this.#database.sql.exec("UPDATE raft_metadata SET data = ?", data);
  }

  /** The log as the core reads it. */
  get logReader(): LogReader {
    const { log } = this.#engine;
    return {
      term: (index) => log.term(index),
      entries: (from, to, bytesMax) => entriesThatFit(log.entries(from, to), bytesMax),
      configuration: (upTo) => this.#configuration(upTo),
    };
  }

  #mapReader(): MapReader {
    return {
      appliedIndex: () => this.#engine.appliedIndex,
      baseIndex: () => toIndex(Math.min(this.#engine.appliedIndex, this.pins.held)),
      isEmpty: () => this.#engine.snapshotTarget.isEmpty(),
      chunkAt: (start) => scanChunk(this.#engine, start, this.#options.chunkBytes),
    };
  }
}
