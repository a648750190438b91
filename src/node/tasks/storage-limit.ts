// Keeps a shard from filling up so far that it can't recover. Freeing space takes a trim or a deletion, which
// is itself an entry, so every member must always have room for one. Two mechanisms ensure that:
//
// - The leader refuses new records at a high-water mark, which leaves a reserve below the configured size.
// - The platform may run out of space before that. For this case each node keeps a ballast of filler data,
//   which it then deletes. Such a node is called exhausted, and reports itself as full.

import { BACKUPS_LOG, TENANTS_LOG } from "../../core/log/limits.ts";
import { metadataGrowth } from "../../core/log/metadata.ts";
import type { LogEntry } from "../../core/log/types.ts";
import type { LogView } from "../../core/log/view.ts";
import type { Raft } from "../../core/raft/raft.ts";
import type { Persist } from "../../core/raft/ready.ts";
import type { NodeId } from "../../core/raft/types.ts";
import type { NodeDeps } from "../host.ts";
import type { Storage } from "../storage/contract.ts";
import type { Ballast } from "../storage/database.ts";
import { ROW_BYTES } from "../storage/row.ts";
import type { BackgroundTask } from "./task.ts";

type Deps = Pick<NodeDeps, "host" | "raft" | "storage" | "options">;

/** The reserve's share of the storage. */
const RESERVE_SHARE = 0.25;
/** The maximum size of the reserve, which holds entries in flight and entries that free space. */
const RESERVE_BYTES_MAX = 268_435_456;

/** Once a leader has freed this much, it assumes that its exhausted peers may have space again. */
const RELIEF_BYTES = 131_072;

interface Hints {
  /** The peers for which the platform had no more space. */
  readonly exhausted?: readonly NodeId[];
}

/** Decides at the leader whether an entry fits on the fullest of the members that are keeping up. */
export class StorageLimit implements BackgroundTask {
  /** Measures the storage of this node. */
  readonly gauge: Gauge;
  /** The size in bytes above which new records are refused. */
  readonly highWaterMark: number;
  readonly #raft: Raft;
  readonly #reserveBytes: number;
  readonly #keeper: BallastKeeper | null;
  /**
   * The peers that last reported being exhausted. The leader forgets its peers' sizes during a sleep, but
   * keeps this set, because these peers have no reserve to absorb a write that is accepted by mistake.
   */
  readonly #exhausted: Set<NodeId>;
  /** The bytes that this node has freed since its last sleep, while peers were exhausted. */
  #freedBytes = 0;
  /** Whether the last batch or new log was refused for lack of space. */
  #isFull = false;

  constructor({ raft, storage, host: { ballast }, options }: Deps, hints: Hints) {
    this.#exhausted = new Set(hints.exhausted);
    this.#raft = raft;
    this.#reserveBytes = Math.min(options.storageBytesMax * RESERVE_SHARE, RESERVE_BYTES_MAX);
    this.highWaterMark = options.storageBytesMax - this.#reserveBytes;
    this.#keeper = ballast && new BallastKeeper(ballast, this.#reserveBytes);
    this.gauge = new Gauge(storage, this.#reserveBytes / 16);
  }

  /** Whether the platform has no more space for this node, whatever its size. */
  get isExhausted(): boolean {
    return this.#keeper?.isInUse === true;
  }

  /** The size that this node reports to its leader. An exhausted node reports itself as full. */
  get bytes(): number {
    return Math.max(this.gauge.bytes, this.isExhausted ? this.#exhaustedBytes : 0);
  }

  /**
   * Called after each cycle's writes. An exhausted node also calls it before a cycle, because there may be
   * space again.
   */
  review(now: number): void {
    const before = this.gauge.bytes;
    this.gauge.review();
    this.#freedBytes += Math.max(0, before - this.gauge.bytes);
    if (this.#keeper?.review(this.gauge.bytes, now) !== true) return;
    this.gauge.removed();
    this.gauge.review();
  }

  /** Called with each alarm. */
  alarm(): void {
    if (this.#raft.state.leader === null) this.#keeper?.leaderless();
  }

  /** Records the size that a peer reports. */
  heard(peer: NodeId, bytes: number): void {
    if (this.#exhausted.size === 0) this.#freedBytes = 0;
    if (bytes === this.#exhaustedBytes) this.#exhausted.add(peer);
    else this.#exhausted.delete(peer);
  }

  /**
   * Peers free the same rows as their leader, but may do so after their last report. Unless the leader
   * assumes that they did, it would wake up and refuse appends although there is space.
   */
  sleep(): Hints {
    if (this.#freedBytes >= RELIEF_BYTES) this.#exhausted.clear();
    this.#freedBytes = 0;
    return { exhausted: [...this.#exhausted] };
  }

  /** The size that an exhausted node reports, unless its real size is larger. */
  get #exhaustedBytes(): number {
    return this.highWaterMark + 1;
  }

  /** Whether there is space for an entry of this size. `logs` must not include the entry yet. */
  takes(entry: LogEntry, bytes: number, logs: LogView): boolean {
    if (freesSpace(entry)) return true;
    const after = this.#usedBytes + bytes;
    // A consumer's position, a fencing token or a close only replaces an older row, which will soon be
    // removed. Such entries may use half of the reserve.
    if (after > this.#limit && !isGrowth(entry, logs))
      return after <= this.highWaterMark + this.#reserveBytes / 2;
    this.#isFull = after > this.#limit;
    return !this.#isFull;
  }

  /** Whether the leader currently refuses new records and new logs. */
  get isFull(): boolean {
    return this.#usedBytes > this.#limit;
  }

  /** Whether a full shard can still afford a write that lets it free space afterwards. */
  get hasReserve(): boolean {
    return this.#usedBytes <= this.highWaterMark + this.#reserveBytes / 4;
  }

  /** Whether this node is close to refusing records. */
  get isShort(): boolean {
    return this.bytes > this.highWaterMark - this.#reserveBytes;
  }

  /**
   * The size above which records are refused. It is lowered while the storage is full, so that the shard
   * doesn't flip between full and not full with every batch.
   */
  get #limit(): number {
    return this.highWaterMark - (this.#isFull ? this.#reserveBytes / 8 : 0);
  }

  get #usedBytes(): number {
    const { role } = this.#raft.state;
    const peers = role.name === "leader" ? [...role.peers] : [];
    // Ignore peers that aren't keeping up. A member that is silent, or is receiving a snapshot, must not stop
    // the others from accepting records (decision 14).
    const present = peers.filter(([, { mode }]) => mode === "replicate");
    return Math.max(
      this.bytes,
      ...present.map(([id, { storageBytes }]) =>
        this.#exhausted.has(id) ? this.#exhaustedBytes : storageBytes,
      ),
    );
  }
}

function freesSpace(entry: LogEntry): boolean {
  switch (entry.kind) {
    case "delete":
      return true;
    case "alter":
      return entry.trims && entry.batch === null;
    case "create":
    case "append":
    case "metadata":
    case "archive":
      return false;
  }
}

/** Whether an entry adds records, a log, new metadata such as a consumer, or a larger snapshot. */
function isGrowth(entry: LogEntry, logs: LogView): boolean {
  // The operator of a full shard must still be able to limit a tenant, and to take a backup before trimming.
  const name = "name" in entry ? entry.name : logs.incarnationOf(entry.log)?.name;
  if (name === TENANTS_LOG || name === BACKUPS_LOG) return false;
  switch (entry.kind) {
    case "create":
    case "append":
      return true;
    case "alter":
      return entry.batch !== null;
    case "metadata":
      return metadataGrowth(entry, logs) > 0;
    case "delete":
    case "archive":
      return false;
  }
}

/**
 * The size of this node's storage. Reading it costs an SQL statement, so it is estimated between two reads.
 */
class Gauge {
  readonly #storage: Pick<Storage, "size">;
  readonly #stepBytes: number;
  #readBytes: number;
  #writtenBytes = 0;
  #hasShrunk = false;

  /** The real size is read again each time `stepBytes` have been written. */
  constructor(storage: Pick<Storage, "size">, stepBytes: number) {
    this.#storage = storage;
    this.#stepBytes = stepBytes;
    this.#readBytes = storage.size();
  }

  get bytes(): number {
    return this.#readBytes + this.#writtenBytes;
  }

  /** Called with each write. */
  written({ truncateFrom, snapshot, append }: Persist): void {
    if (truncateFrom !== null) this.#hasShrunk = true;
    for (const { data } of append) this.#writtenBytes += data.byteLength + ROW_BYTES;
    for (const { data } of snapshot?.rows ?? []) this.#writtenBytes += data.byteLength + ROW_BYTES;
  }

  /** Called when rows may have been removed. */
  removed(): void {
    this.#hasShrunk = true;
  }

  /** Called after each cycle, once its writes have been flushed. */
  review(): void {
    if (!this.#hasShrunk && this.#writtenBytes < this.#stepBytes) return;
    this.#readBytes = this.#storage.size();
    this.#writtenBytes = 0;
    this.#hasShrunk = false;
  }
}

/** The ballast's approximate size, as a share of the data. */
const BALLAST_SHARE = 1 / 8;
const BALLAST_BYTES_MIN = 131_072;
/**
 * Up to this size, the ballast is twice as large as the data. Dropping it must free more than one batch,
 * which can be 1 MiB.
 */
const BATCH_SPACE_BYTES = 2_097_152;
/** The ballast never needs to be larger than what a leader can have in flight. */
const BALLAST_BYTES_MAX = 16_777_216;

/** How often an exhausted node checks whether the platform has space again. */
const RETRY_MS = 60_000;

/**
 * Keeps a node working if the platform has no more space before the node reaches its own limit. The node then
 * drops its ballast, and counts as full until it can write the ballast again.
 */
class BallastKeeper {
  readonly #ballast: Ballast;
  readonly #bytesMax: number;
  /** The size of the ballast, or null if it has been dropped. */
  #held: number | null;
  /** When this instance last found the platform out of space, and how much data it had then. */
  #refused: { readonly at: number; readonly dataBytes: number } | null = null;
  #mustWait: boolean;

  /** The ballast is at most a quarter of `reserveBytes`. */
  constructor(ballast: Ballast, reserveBytes: number) {
    this.#ballast = ballast;
    this.#bytesMax = Math.min(BALLAST_BYTES_MAX, reserveBytes / 4);
    this.#mustWait = ballast.wasFull;
    if (ballast.wasFull) ballast.drop();
    this.#held = ballast.read();
  }

  get isInUse(): boolean {
    return this.#held === null;
  }

  /**
   * Probes for space with a write. Suppose that the platform is full, and the other nodes can't store their
   * votes. Without a leader this node writes nothing, so it would never notice, and never drop the ballast
   * whose space they need.
   */
  leaderless(): void {
    if (this.#held !== null) this.#ballast.touch();
  }

  /**
   * Resizes the ballast to suit the storage, in powers of two so that this is rare. Returns whether it wrote.
   */
  review(storageBytes: number, now: number): boolean {
    const dataBytes = storageBytes - (this.#held ?? 0);
    if (this.#mustWait) this.#refused = { at: now, dataBytes };
    this.#mustWait = false;
    const enough = Math.max(
      BALLAST_BYTES_MIN,
      Math.min(BATCH_SPACE_BYTES, 2 * dataBytes),
      dataBytes * BALLAST_SHARE,
    );
    const wanted = 2 ** Math.floor(Math.log2(Math.min(this.#bytesMax, enough)));
    if (this.#held !== null && this.#held >= wanted && this.#held <= 2 * wanted) return false;
    const refused = this.#refused;
    const isProbablyStillFull =
      refused !== null && now < refused.at + RETRY_MS && dataBytes > refused.dataBytes - wanted;
    if (isProbablyStillFull) return false;
    this.#ballast.take(wanted);
    this.#held = this.#ballast.read();
    this.#refused = this.#held === null ? { at: now, dataBytes } : null;
    return true;
  }
}
