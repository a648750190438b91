/**
 * Connects the Raft core to the store, and does the I/O at both ends of a copy (`core/raft/copy.ts`).
 *
 * The host starts the core with `boot`. It passes each `Persist` to `write`, and the commit index to
 * `commit`. In the background, it calls `step`. If one of them throws, it opens this and the core again.
 */

import type { RaftInit } from "../../core/raft/boot.ts";
import { type CopyWrite, type MapReader, SCAN_START } from "../../core/raft/copy.ts";
import type { Progress } from "../../core/raft/progress.ts";
import { Raft } from "../../core/raft/raft.ts";
import type { Persist } from "../../core/raft/ready.ts";
import { type Entry, type Index, type LogReader, toIndex } from "../../core/raft/types.ts";
import { type Database, firstValue } from "../storage/database.ts";
import { readChecked, withChecksum } from "./checksums.ts";
import { firstEntries, itemsOfChunk, scanChunk } from "./chunks.ts";
import type { MapView } from "./keys.ts";
import type { StoreMemory } from "./memory.ts";
import { type CopyOptions, PulledCopy } from "./pulled-copy.ts";
import { decodeRowState, encodeRowState, type RaftMetadata, raftMetadataCodec } from "./raft-state.ts";
import { defaultStoreOptions, type StateMachine, Store, type StoreOptions } from "./store.ts";

export type RaftStoreOptions = StoreOptions & CopyOptions;

export const defaultRaftStoreOptions: RaftStoreOptions = {
  ...defaultStoreOptions,
  chunkBytes: defaultStoreOptions.stepBytes,
  pinBytesMax: 268_435_456,
  pinIdleMsMax: 60_000,
};

/** What the core needs besides its storage. */
type RaftSettings = Pick<RaftInit, "id" | "options" | "base" | "continues" | "random" | "trace">;

type Consensus = Pick<Raft, "state" | "compact">;

const peersOf = ({ state: { role } }: Consensus): readonly Progress[] =>
  role.name === "leader" ? [...role.peers.values()] : [];

/** One failed call does not count, because giving up on a member costs it a copy. */
const isUp = ({ isAbsent, fault }: Progress): boolean => !isAbsent && fault === null;

export class RaftStore {
  readonly #database: Database;
  readonly #options: RaftStoreOptions;
  readonly #store: Store;
  #metadata: RaftMetadata;
  #pulled: readonly PulledCopy[] = [];

  /** Writes nothing. Throws `StorageError`. */
  constructor(
    database: Database,
    machine: StateMachine,
    memory: StoreMemory,
    options = defaultRaftStoreOptions,
  ) {
    this.#database = database;
    this.#options = options;
    this.#store = new Store(database, machine, memory, options);
    const stored = firstValue(database.sql, "SELECT data FROM raft_metadata");
    this.#metadata = readChecked(raftMetadataCodec, stored, "Raft's metadata");
  }

  static create(database: Database): void {
    const metadata = { configurations: [], incomingCopy: null, readableIndex: toIndex(0) };
    const state = { hardState: { currentTerm: 0, votedFor: null }, sleepState: null };
    database.transactionSync(() => {
      Store.create(database, encodeRowState(state));
      database.sql.exec("CREATE TABLE raft_metadata (data BLOB)");
      database.sql.exec("INSERT INTO raft_metadata VALUES (?)", withChecksum(raftMetadataCodec, metadata));
    });
  }

  /** Starts the core from what is stored. */
  boot(settings: RaftSettings, now: number): Raft {
    const { log } = this.#store;
    const { incomingCopy, readableIndex } = this.#metadata;
    const stored = {
      ...decodeRowState(log.state),
      lastIndex: log.lastIndex,
      lastTerm: log.term(log.lastIndex) ?? 0,
      snapshot: { ...log.compacted, readableIndex },
      incomingCopy,
    };
    return new Raft({ ...settings, ...stored, log: this.logReader, map: this.#mapReader() }, now);
  }

  /** Null from the first chunk of a copy until E is applied. No read and no task may run meanwhile. */
  get map(): MapView | null {
    const { incomingCopy, readableIndex } = this.#metadata;
    return incomingCopy === null && this.#store.appliedIndex >= readableIndex ? this.#store.map : null;
  }

  /** Whether new entries must wait for a checkpoint. A scan has none, and its chunks need no memory. */
  get lacksMemory(): boolean {
    return this.#metadata.incomingCopy === null && this.#store.lacksMemory;
  }

  /** The rest of the store's interface, which is the same during a copy. */
  get store(): Omit<Store, "map" | "lacksMemory" | "write" | "commit" | "step" | "copyTarget" | "restartAt"> {
    return this.#store;
  }

  /** Stores all of it or none of it. */
  write(persist: Persist): void {
    const { copy } = persist;
    const configurations = this.#configurationsAfter(persist);
    if (copy === undefined && configurations === null) {
      this.#writeLog(persist);
      return;
    }
    this.#database.transactionSync(() => {
      this.#writeLog(persist);
      if (configurations !== null) this.#writeMetadata({ configurations });
      if (copy !== undefined) this.#writeCopy(copy);
    });
  }

  /** Applies the entries up to `index`. Those of the old log have no map to go to while a copy comes in. */
  commit(index: Index): void {
    if (this.#metadata.incomingCopy === null) this.#store.commit(index);
  }

  /**
   * Does a bounded part of the background work, and returns false if there was none. This is an input to the
   * core, which learns how far the log is compacted.
   */
  step(raft: Consensus, now: number, isErasureOverdue = false): boolean {
    this.#closePulledCopies(raft, now);
    const { incomingCopy } = this.#metadata;
    const { stepBytes } = this.#options;
    // No checkpoint may run during a scan. It would write changes of the old map into the new one.
    if (incomingCopy !== null)
      return incomingCopy.next === SCAN_START && this.#store.copyTarget.dropSome(stepBytes);
    // A leader that was just elected or woken does not know what an absent member has. It may need all.
    const oldest = this.#store.log.compacted.index;
    const members = peersOf(raft).map((peer) => ({ index: peer.matchIndex || oldest, isUp: isUp(peer) }));
    const copy = toIndex(Math.min(this.#store.appliedIndex, ...this.#pins(raft)));
    const hasWorked = this.#store.step({ copy, members, isErasureOverdue });
    raft.compact(this.#store.log.compacted.index);
    return hasWorked;
  }

  /**
   * Whether a leader must refuse commands until a copy has ended. Suppose that it dropped the pin instead.
   * Under the same load, each later attempt would fail at the same point, and no member could be replaced.
   */
  waitsForCopy(raft: Consensus): boolean {
    return this.#pins(raft).some((index) => this.#isFull(index));
  }

  /** Begins a copy for a reader outside the Raft group. Null while this node's own map is not right. */
  openCopy(now: number): PulledCopy | null {
    if (this.map === null) return null;
    const copy = new PulledCopy(this.#store, this.#options, now);
    this.#pulled = [...this.#pulled, copy];
    return copy;
  }

  /** When `step` is next due to end the pin of such a reader, even in a sleep. Infinity if there is none. */
  get pinExpiresAt(): number {
    return Math.min(...this.#openCopies.map(({ expiresAt }) => expiresAt));
  }

  get #openCopies(): readonly PulledCopy[] {
    return this.#pulled.filter(({ isClosed }) => !isClosed);
  }

  #pins(raft: Consensus): readonly Index[] {
    const sent = peersOf(raft).flatMap(({ copy }) => copy ?? []);
    return [...sent, ...this.#openCopies].map(({ baseIndex }) => baseIndex);
  }

  #isFull(pin: Index): boolean {
    const { log } = this.#store;
    return log.sizeOf(pin, log.lastIndex).bytes >= this.#options.pinBytesMax;
  }

  /** Only a leader can slow the log down. So only there is a copy sure to end under any load. */
  #closePulledCopies({ state }: Consensus, now: number): void {
    for (const copy of this.#openCopies) {
      const isOutrun = state.role.name !== "leader" && this.#isFull(copy.baseIndex);
      if (isOutrun || now >= copy.expiresAt) copy.close();
    }
    this.#pulled = this.#openCopies;
  }

  #writeLog({ hardState, sleep, truncateFrom, append: entries }: Persist): void {
    const hasState = hardState !== null || sleep !== null;
    if (!hasState && truncateFrom === null && entries.length === 0) return;
    const state = hasState ? this.#rowStateAfter({ hardState, sleep }) : this.#store.log.state;
    this.#store.write({ entries, state, ...(truncateFrom !== null && { truncateFrom }) });
  }

  #rowStateAfter({ hardState, sleep }: Pick<Persist, "hardState" | "sleep">): Uint8Array {
    const before = decodeRowState(this.#store.log.state);
    const sleepState = sleep === "awake" ? null : (sleep ?? before.sleepState);
    return encodeRowState({ hardState: hardState ?? before.hardState, sleepState });
  }

  /** Null if the write neither adds a configuration nor removes one. */
  #configurationsAfter({ truncateFrom, append }: Persist): readonly Entry[] | null {
    const { configurations } = this.#metadata;
    const kept = configurations.filter(({ index }) => index < (truncateFrom ?? Infinity));
    const added = append.filter(({ kind }) => kind === "configuration");
    if (added.length === 0 && kept.length === configurations.length) return null;
    const oldestNeeded = this.#configuration(this.#store.log.compacted.index)?.index ?? 0;
    return [...kept.filter(({ index }) => index >= oldestNeeded), ...added];
  }

  #configuration(upTo: Index): Entry | null {
    return this.#metadata.configurations.findLast(({ index }) => index <= upTo) ?? null;
  }

  #writeCopy(write: CopyWrite): void {
    for (const copy of this.#pulled) copy.close();
    if (write.data !== null) this.#store.copyTarget.append(itemsOfChunk(write.data), this.#options.pageBytes);
    if (write.kind === "progress") {
      this.#writeMetadata({ incomingCopy: write.copy });
      return;
    }
    const { index, term, configuration } = write.base;
    const configurations = configuration === null ? [] : [configuration];
    this.#store.restartAt({ index, term });
    this.#writeMetadata({ configurations, incomingCopy: null, readableIndex: write.readableIndex });
  }

  #writeMetadata(change: Partial<RaftMetadata>): void {
    this.#metadata = { ...this.#metadata, ...change };
    const data = withChecksum(raftMetadataCodec, this.#metadata);
    this.#database.sql.exec("UPDATE raft_metadata SET data = ?", data);
  }

  /** The log as the core reads it. */
  get logReader(): LogReader {
    const { log } = this.#store;
    return {
      term: (index) => log.term(index),
      entries: (from, to, bytesMax) => firstEntries(log.entries(from, to), bytesMax),
      configuration: (upTo) => this.#configuration(upTo),
      // Compaction leaves no entries behind.
      rows: () => [],
    };
  }

  #mapReader(): MapReader {
    return {
      appliedIndex: () => this.#store.appliedIndex,
      isEmpty: () => this.#store.copyTarget.isEmpty(),
      chunkAt: (start) => scanChunk(this.#store, start, this.#options.chunkBytes),
    };
  }
}
