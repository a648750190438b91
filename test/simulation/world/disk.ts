/**
 * A simulated node's disk: the production storage, with injected faults.
 *
 * Beside it, the simulator keeps two images of its own: what the node has written, and what is already
 * durable. The oracle relies on these images, so it does not have to trust the storage under test.
 */

import type { LogId } from "../../../src/core/log/types.ts";
import type { LogView, MetadataEntry } from "../../../src/core/log/view.ts";
import { decodeConfiguration, type Identity } from "../../../src/core/raft/configuration.ts";
import type { Persist } from "../../../src/core/raft/ready.ts";
import type { IndexedConfiguration } from "../../../src/core/raft/state.ts";
import {
  type Entry,
  type HardState,
  type Index,
  noSnapshot,
  type SleepState,
  type SnapshotMetadata,
  type Term,
} from "../../../src/core/raft/types.ts";
import type {
  BatchRange,
  Boot,
  LogHead,
  LogUsage,
  MetadataRange,
  NameRange,
  Storage,
} from "../../../src/node/storage/contract.ts";
import { SqliteStorage } from "../../../src/node/storage/sqlite.ts";
import { type Chain, ChainedLog, chainOf, type Link } from "../checks/chain.ts";
import { require } from "../checks/finding.ts";
import { requireWhole } from "../checks/transactions.ts";
import { BaseDisk, DiskFault, type Fault, MigratedStorage } from "./base-disk.ts";

/** One write, with the chains of the entries that it adds. */
export interface Written {
  readonly persist: Persist;
  /**
   * The entries that a snapshot stands for: all committed ones after the end of the log, up to the snapshot's
   * index.
   */
  readonly filled: readonly Link[];
  readonly chains: readonly Chain[];
}

/**
 * What a node has written, or the part of it that is on disk. Kept beside the storage under test, not read
 * from it.
 */
export class Image {
  readonly log = new ChainedLog();
  hardState: HardState = { currentTerm: 0, votedFor: null };
  sleepState: SleepState | null = null;
  /** The configurations of the log, in order. */
  configurations: IndexedConfiguration[] = [];
  snapshot: SnapshotMetadata = noSnapshot;

  apply({ persist, filled, chains }: Written): void {
    if (persist.hardState !== null) this.hardState = persist.hardState;
    if (persist.sleep !== null) this.sleepState = persist.sleep === "awake" ? null : persist.sleep;
    const { truncateFrom, snapshot } = persist;
    if (truncateFrom !== null) {
      this.log.truncate(truncateFrom);
      this.configurations = this.configurations.filter(({ index }) => index < truncateFrom);
    }
    if (snapshot !== null) this.snapshot = snapshot.metadata;
    for (const { entry, chain } of filled) this.log.push(entry.term, chain);
    this.configurations.push(...configurationsIn(filled.map(({ entry }) => entry)));
    for (const [i, entry] of persist.append.entries()) this.log.push(entry.term, chains[i] as Chain);
    this.configurations.push(...configurationsIn(persist.append));
  }

  become(other: Image): void {
    this.hardState = other.hardState;
    this.snapshot = other.snapshot;
    this.sleepState = other.sleepState;
    this.log.become(other.log);
    this.configurations = [...other.configurations];
  }
}

/** The configurations in a list of entries. */
export function configurationsIn(entries: readonly Entry[]): IndexedConfiguration[] {
  return entries
    .filter(({ kind }) => kind === "configuration")
    .map(({ index, data }) => ({ index, configuration: decodeConfiguration(data) }));
}

/** Watches writes, and which of them become durable. */
export interface DiskObserver {
  /** The committed entry at an index. */
  committed(index: number): Link;
  /** Before `written` is applied to `image`. */
  writing(image: Image, written: Written): void;
  /** After `written` was applied to what is on disk. */
  durable(written: Written): void;
}

interface PendingUnit {
  readonly unit: number;
  readonly writes: readonly Written[];
}

/** A node's storage in the simulation of the core. The oracle sees each write, and when it is durable. */
export class Disk extends BaseDisk implements Storage {
  #inner = new MigratedStorage(this.database);
  readonly #observer: DiskObserver;
  readonly #drawFault: () => Fault;
  readonly #bytesMax: number;
  readonly written = new Image();
  readonly onDisk = new Image();
  #pending: PendingUnit[] = [];
  #open: Written[] | null = null;
  /** Counts the writes that consensus asked for. */
  persisted = 0;
  /** The index of the last snapshot for which it reported that no obsolete rows are left. */
  #cleanTo = 0;
  #checkedUnit = 0;

  constructor(observer: DiskObserver, bytesMax: number, drawFault: () => Fault) {
    super();
    this.#observer = observer;
    this.#bytesMax = bytesMax;
    this.#drawFault = drawFault;
  }

  override markNextDurable(): void {
    super.markNextDurable();
    const next = this.#pending[0];
    if (next === undefined || next.unit > this.durableUnit) return;
    this.#pending.shift();
    for (const write of next.writes) {
      this.onDisk.apply(write);
      this.#observer.durable(write);
    }
  }

  override crash(kept: number): void {
    super.crash(kept);
    this.#inner = new MigratedStorage(this.database);
    this.#pending = [];
    this.#open = null;
    this.#cleanTo = 0;
    this.written.become(this.onDisk);
  }

  /** The storage as it is now. Later writes do not show in it. */
  copy(): Storage {
    return new SqliteStorage(this.database.copy());
  }

  /** Whether the storage gives back what was written. */
  isSound(): boolean {
    const boot = this.#inner.load();
    const { log, hardState, sleepState, snapshot } = this.onDisk;
    if (boot === null) return log.lastIndex === 0;
    return (
      boot.snapshot.index === snapshot.index &&
      boot.snapshot.term === log.terms[snapshot.index] &&
      boot.snapshot.readableIndex === snapshot.readableIndex &&
      boot.hardState.currentTerm === hardState.currentTerm &&
      boot.hardState.votedFor === hardState.votedFor &&
      isSameSleep(boot.sleepState, sleepState) &&
      boot.lastIndex === log.lastIndex &&
      boot.lastTerm === log.terms[log.lastIndex]
    );
  }

  write(persist: Persist): void {
    this.transaction(() => {
      this.#stage(persist);
      this.#inner.write(persist);
    });
  }

  #stage(persist: Persist): void {
    this.persisted += 1;
    const { log } = this.written;
    const from = persist.truncateFrom ?? log.lastIndex + 1;
    const filled: Link[] = [];
    for (let i = from; i <= (persist.snapshot?.metadata.index ?? 0); i++)
      filled.push(this.#observer.committed(i));
    let chain = filled.at(-1)?.chain ?? (log.chains[from - 1] as Chain);
    const chains = persist.append.map((entry) => {
      chain = chainOf(chain, entry);
      return chain;
    });
    const written = { persist, filled, chains };
    this.#observer.writing(this.written, written);
    this.written.apply(written);
    this.#open?.push(written);
  }

  /** Faults strike only transactions that write. */
  transaction<T>(body: () => T): T {
    if (this.#open !== null) return body();
    const writes: Written[] = [];
    this.#open = writes;
    let fault = "none" as Fault;
    const result = this.#inner.transaction(() => {
      const done = body();
      requireWhole(writes.at(-1)?.persist.append ?? [], "a write");
      if (writes.length > 0) fault = this.#drawFault();
      if (writes.some(({ persist }) => persist.append.length > 0)) this.#requireRoom();
      if (fault === "before") throw new DiskFault("before the write");
      return done;
    });
    this.#open = null;
    if (writes.length > 0) this.#pending.push({ unit: this.unit, writes });
    if (fault === "after") throw new DiskFault("after the write");
    return result;
  }

  /**
   * The reserve is never used up, so that what makes room can always be written. A snapshot may need more:
   * the rows that it replaces go only once all of it is there, a few at a time.
   */
  #requireRoom(): void {
    const bytes = this.#inner.size();
    const hasOldRows = this.#cleanTo < this.written.snapshot.readableIndex;
    require(hasOldRows || bytes <= this.#bytesMax, "room for what makes room", () =>
      `an entry was added, and ${bytes} bytes are more than ${this.#bytesMax}`);
  }

  collectGarbage(rowsMax: number): boolean {
    const isClean = this.#inner.collectGarbage(rowsMax);
    if (isClean) this.#cleanTo = this.written.snapshot.index;
    return isClean;
  }

  /**
   * Whether it reported that no obsolete rows are left, or null if a half-received snapshot can't tell which
   * rows are obsolete.
   */
  get isClean(): boolean | null {
    const { index, readableIndex } = this.written.snapshot;
    return index < readableIndex ? null : index === this.#cleanTo;
  }

  load(): Boot | null {
    return this.#inner.load();
  }

  assertCurrent(): void {
    this.#inner.assertCurrent();
  }

  size(): number {
    return this.#inner.size();
  }

  prepare(identity: Identity): void {
    this.#inner.prepare(identity);
  }

  start(): void {
    this.#inner.start();
  }

  /** Rows are not checked again until the next write. */
  check(after: Index, upTo: Index, bytesMax: number, countMax: number): Index {
    if (this.#checkedUnit === this.unit) return after;
    this.#checkedUnit = this.unit;
    return this.#inner.check(after, upTo, bytesMax, countMax);
  }

  markDamaged(reason: string): void {
    this.#inner.markDamaged(reason);
  }

  logNameOf(index: Index): string | null {
    return this.#inner.logNameOf(index);
  }

  keys(range: MetadataRange): readonly string[] {
    return this.#inner.keys(range);
  }

  lastFreeing(after: Index, upTo: Index): Index | null {
    return this.#inner.lastFreeing(after, upTo);
  }

  obsoleteBytes(upTo: Index): number {
    return this.#inner.obsoleteBytes(upTo);
  }

  view(upTo: Index): LogView {
    return this.#inner.view(upTo);
  }

  batchEntries(range: BatchRange): readonly Entry[] {
    return this.#inner.batchEntries(range);
  }

  steps(): readonly MetadataEntry[] {
    return this.#inner.steps();
  }

  hasSegments(): boolean {
    return this.#inner.hasSegments();
  }

  names(range: NameRange): readonly string[] {
    return this.#inner.names(range);
  }

  forkNames(source: LogId, limit: number, upTo: Index): readonly string[] {
    return this.#inner.forkNames(source, limit, upTo);
  }

  usages(range: NameRange): readonly LogUsage[] {
    return this.#inner.usages(range);
  }

  heads(names: readonly string[], upTo: Index): readonly LogHead[] {
    return this.#inner.heads(names, upTo);
  }

  listMetadata(range: MetadataRange): readonly MetadataEntry[] {
    return this.#inner.listMetadata(range);
  }

  readonly reset: Storage["reset"] = (identity) => this.#inner.reset(identity);
  readonly largeLogs: Storage["largeLogs"] = (...args) => this.#inner.largeLogs(...args);
  readonly sweeps: Storage["sweeps"] = () => this.#inner.sweeps();

  freed(after: Index, upTo: Index): readonly LogId[] {
    return this.#inner.freed(after, upTo);
  }

  readonly keySizes: Storage["keySizes"] = (range) => this.#inner.keySizes(range);
  readonly firstState: Storage["firstState"] = (...args) => this.#inner.firstState(...args);
  readonly scan: Storage["scan"] = (...args) => this.#inner.scan(...args);
  readonly inventory: Storage["inventory"] = (...args) => this.#inner.inventory(...args);
  readonly presentKeys: Storage["presentKeys"] = (range) => this.#inner.presentKeys(range);
  readonly due: Storage["due"] = (range) => this.#inner.due(range);
  readonly endAt: Storage["endAt"] = (log, upTo) => this.#inner.endAt(log, upTo);
  readonly changes: Storage["changes"] = (range) => this.#inner.changes(range);

  claimed(after: Index, upTo: Index): readonly string[] {
    return this.#inner.claimed(after, upTo);
  }

  touched(after: Index, upTo: Index): readonly LogId[] {
    return this.#inner.touched(after, upTo);
  }

  term(index: Index): Term | null {
    return this.#inner.term(index);
  }

  configuration(upTo: Index): Entry | null {
    return this.#inner.configuration(upTo);
  }

  rows(from: Index, to: Index, bytesMax: number, countMax: number): readonly Entry[] {
    return this.#inner.rows(from, to, bytesMax, countMax);
  }

  entries(from: Index, to: Index, bytesMax: number): readonly Entry[] {
    return this.#inner.entries(from, to, bytesMax);
  }
}

function isSameSleep(a: SleepState | null, b: SleepState | null): boolean {
  if (a === null || b === null) return a === b;
  return (
    a.term === b.term &&
    a.leader === b.leader &&
    a.index === b.index &&
    a.round === b.round &&
    String(a.absent) === String(b.absent)
  );
}
