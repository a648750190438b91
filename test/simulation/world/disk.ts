/**
 * A simulated node's disk: the production storage, with injected faults.
 *
 * Beside it, the simulator keeps two images of its own: what the node has written, and what is already
 * durable. The oracle relies on these images, so it does not have to trust the storage under test.
 */

import { isDeepStrictEqual } from "node:util";
import { hasSchema } from "../../../src/node/database/node-row.ts";
import { decodeConfiguration } from "../../../src/raft/configuration.ts";
import type { Persist } from "../../../src/raft/ready.ts";
import type { IncomingSnapshot } from "../../../src/raft/snapshot.ts";
import type { IndexedConfiguration } from "../../../src/raft/state.ts";
import type { Entry, HardState, SleepState } from "../../../src/raft/types.ts";
import { damageRow } from "../../support/node/database/simulated-damage.ts";
import { logsWithBatches } from "../../support/node/database/stored.ts";
import { type Chain, ChainedLog, chainOf, type Link } from "../checks/chain.ts";
import { require } from "../checks/finding.ts";
import { BaseDisk } from "./base-disk.ts";
import type { StorageSetup } from "./instance-storage.ts";
import type { Random } from "./random.ts";

/** One write, with the chains of the entries that it adds. */
export interface Written {
  readonly persist: Persist;
  /** If it ends the scan of a snapshot: all committed entries up to the base. They replace the log. */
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
  incomingSnapshot: IncomingSnapshot | null = null;
  /** The consistent index of the last snapshot whose scan has ended. */
  consistentIndex = 0;

  /** False from the first chunk of a snapshot until the log has reached the consistent index. */
  get isComplete(): boolean {
    return this.incomingSnapshot === null && this.log.lastIndex >= this.consistentIndex;
  }

  apply({ persist, filled, chains }: Written): void {
    if (persist.hardState !== null) this.hardState = persist.hardState;
    if (persist.sleep !== null) this.sleepState = persist.sleep === "awake" ? null : persist.sleep;
    const { snapshot } = persist;
    const truncateFrom = snapshot?.kind === "end" ? 1 : persist.truncateFrom;
    if (truncateFrom !== null) {
      this.log.truncate(truncateFrom);
      this.configurations = this.configurations.filter(({ index }) => index < truncateFrom);
    }
    if (snapshot) this.incomingSnapshot = snapshot.kind === "progress" ? snapshot.incoming : null;
    if (snapshot?.kind === "end") this.consistentIndex = snapshot.consistentIndex;
    for (const { entry, chain } of filled) this.log.push(entry.term, chain);
    this.configurations.push(...configurationsIn(filled.map(({ entry }) => entry)));
    for (const [i, entry] of persist.append.entries()) this.log.push(entry.term, chains[i] as Chain);
    this.configurations.push(...configurationsIn(persist.append));
  }

  become(other: Image): void {
    this.hardState = other.hardState;
    this.incomingSnapshot = other.incomingSnapshot;
    this.consistentIndex = other.consistentIndex;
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

/** A node's disk. The oracle sees each write, and when it is durable. */
export class Disk extends BaseDisk {
  readonly written = new Image();
  readonly onDisk = new Image();
  /** Counts the writes that consensus asked for. */
  persisted = 0;
  readonly #observer: DiskObserver;
  #bytesMax: number;
  /** The size of the last entry that was written at each index. */
  readonly #entryBytes: number[] = [];
  /** The writes that are not durable yet, by their units. */
  readonly #pending = new Map<number, Written>();

  constructor(setup: StorageSetup, observer: DiskObserver, bytesMax = Number.MAX_SAFE_INTEGER) {
    super(setup);
    this.#observer = observer;
    this.#bytesMax = bytesMax;
  }

  override markNextDurable(): void {
    super.markNextDurable();
    const written = this.#pending.get(this.durableUnit);
    if (written === undefined) return;
    this.#pending.delete(this.durableUnit);
    this.onDisk.apply(written);
    this.#observer.durable(written);
  }

  override crash(kept: number): void {
    super.crash(kept);
    this.#pending.clear();
    this.written.become(this.onDisk);
  }

  /** Whether a new instance reads back what was written. */
  isSound(): boolean {
    const boot = this.storage.load();
    const { log, hardState, sleepState, incomingSnapshot, consistentIndex } = this.onDisk;
    if (boot === null) return log.lastIndex === 0;
    return (
      isDeepStrictEqual(boot.incomingSnapshot, incomingSnapshot) &&
      boot.snapshot.term === log.terms[boot.snapshot.index] &&
      boot.snapshot.consistentIndex === consistentIndex &&
      boot.hardState.currentTerm === hardState.currentTerm &&
      boot.hardState.votedFor === hardState.votedFor &&
      isSameSleep(boot.sleepState, sleepState) &&
      boot.lastIndex === log.lastIndex &&
      boot.lastTerm === log.terms[log.lastIndex]
    );
  }

  /** The incarnations that have records in rows here. */
  get incarnationsWithRecords(): readonly number[] {
    return hasSchema(this.database.sql) ? logsWithBatches(this.database) : [];
  }

  /** Flips a bit in a row, and returns where. Returns null if there is none, or a write is in flight. */
  damage(random: Random): string | null {
    if (this.unsyncedUnits > 0) return null;
    const where = damageRow(this.database.sql, random);
    if (where !== null) this.markNextDurable();
    return where;
  }

  protected wrote(persist: Persist): void {
    const { truncateFrom, snapshot, append } = persist;
    if (truncateFrom !== null) this.#allowForTruncation(truncateFrom);
    for (const { index, data } of append) this.#entryBytes[index] = data.byteLength;
    if (append.length > 0) this.#requireRoom();
    const { log } = this.written;
    const length = snapshot?.kind === "end" ? snapshot.base.index : 0;
    const filled = Array.from({ length }, (_, at) => this.#observer.committed(at + 1));
    let chain = log.chains[(truncateFrom ?? log.lastIndex + 1) - 1] as Chain;
    const chains = append.map((entry) => {
      chain = chainOf(chain, entry);
      return chain;
    });
    const written = { persist, filled, chains };
    this.#observer.writing(this.written, written);
    this.written.apply(written);
    this.#pending.set(this.database.latestUnit, written);
    this.persisted += 1;
  }

  /**
   * Truncated entries keep their space until the log is compacted, beside those that replace them. With the
   * default limits, a leader's uncommitted entries fit into the reserve many times. On a tiny disk they may
   * take all of it. So the disk grows by any truncation that takes more than half of the reserve.
   */
  #allowForTruncation(from: number): void {
    if (this.#bytesMax === Number.MAX_SAFE_INTEGER) return;
    const truncated = this.#entryBytes.slice(from, this.written.log.lastIndex + 1);
    const bytes = truncated.reduce((sum, one) => sum + one, 0);
    if (bytes > this.#bytesMax / 8) this.#bytesMax += bytes;
  }

  /** The reserve is never used up, so that what makes room can always be written. */
  #requireRoom(): void {
    if (this.#bytesMax === Number.MAX_SAFE_INTEGER) return;
    const bytes = this.storage.size();
    require(bytes <= this.#bytesMax, "room for what makes room", () =>
      `an entry was added, and ${bytes} bytes are more than ${this.#bytesMax}`);
  }
}

function isSameSleep(a: SleepState | null, b: SleepState | null): boolean {
  if (a === null || b === null) return a === b;
  return (
    a.term === b.term &&
    a.leader === b.leader &&
    a.index === b.index &&
    a.round === b.round &&
    String(a.absent ?? []) === String(b.absent ?? [])
  );
}
