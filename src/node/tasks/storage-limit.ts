import { batchOf } from "../../core/log/entry-codec.ts";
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
/** The largest reserve, bytes. It has space for entries in flight, and for entries that free storage. */
const RESERVE_BYTES_MAX = 268_435_456;

/** Once a leader has freed this much, its exhausted peers may have space again, bytes. */
const RELIEF_BYTES = 131_072;

interface Hints {
  /** The peers for which the platform had no more space. */
  readonly exhausted?: readonly NodeId[];
}

/**
 * Decides at the leader whether the members have space for an entry. Among the members that keep up, the
 * fullest one counts: no member may get so full that it can't write an entry that frees storage.
 */
export class StorageLimit implements BackgroundTask {
  /** Measures the storage of this node. */
  readonly gauge: Gauge;
  /** At this size a storage takes no more records, bytes. */
  readonly highWaterMark: number;
  readonly #raft: Raft;
  readonly #reserveBytes: number;
  readonly #keeper: BallastKeeper | null;
  /**
   * Peers whose last report said that they are exhausted. The sizes of peers are forgotten in a sleep, but
   * this set must be kept, because these peers have no reserve.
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

  /** The size that this node reports, bytes. An exhausted node counts as full. */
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

  /** Notes the size that a peer reports. */
  heard(peer: NodeId, bytes: number): void {
    if (this.#exhausted.size === 0) this.#freedBytes = 0;
    if (bytes === this.#exhaustedBytes) this.#exhausted.add(peer);
    else this.#exhausted.delete(peer);
  }

  /** The peers free the same rows as their leader, but their last answers don't show that. */
  sleep(): Hints {
    if (this.#freedBytes >= RELIEF_BYTES) this.#exhausted.clear();
    this.#freedBytes = 0;
    return { exhausted: [...this.#exhausted] };
  }

  /** The size that an exhausted node reports, unless its real size is larger. */
  get #exhaustedBytes(): number {
    return this.highWaterMark + 1;
  }

  /** Whether there is space for an entry of `bytes`. `logs` are the logs before the entry. */
  takes(entry: LogEntry, bytes: number, logs: LogView): boolean {
    if (freesSpace(entry)) return true;
    const after = this.#usedBytes + bytes;
    // A consumer's position, a fencing token or a close replaces an older row, which is removed soon.
    if (after > this.#limit && !isGrowth(entry, logs))
      return after <= this.highWaterMark + this.#reserveBytes / 2;
    this.#isFull = after > this.#limit;
    return !this.#isFull;
  }

  /** Whether the leader refuses records and logs. */
  get isFull(): boolean {
    return this.#usedBytes > this.#limit;
  }

  /** Whether this node is close to refusing records. */
  get isShort(): boolean {
    return this.bytes > this.highWaterMark - this.#reserveBytes;
  }

  /**
   * The size at which records are refused. A full storage stays full until it has space for more than one
   * batch.
   */
  get #limit(): number {
    return this.highWaterMark - (this.#isFull ? this.#reserveBytes / 8 : 0);
  }

  get #usedBytes(): number {
    const { role } = this.#raft.state;
    const peers = role.name === "leader" ? [...role.peers] : [];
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
  return entry.kind === "delete" || (entry.kind === "alter" && entry.trims && entry.batch === null);
}

/** Whether an entry brings records, a new log, new metadata such as a consumer, or a larger snapshot. */
function isGrowth(entry: LogEntry, logs: LogView): boolean {
  // The ways out of a full shard stay open: to limit a tenant, and to back up before a trim.
  const name = "name" in entry ? entry.name : logs.incarnationOf(entry.log)?.name;
  if (name === TENANTS_LOG || name === BACKUPS_LOG) return false;
  if (entry.kind === "metadata") return metadataGrowth(entry, logs) > 0;
  return entry.kind === "create" || batchOf(entry) !== null;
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

  /** The size is read again after `stepBytes` were written. */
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

  /** Called after each cycle, when all is written. */
  review(): void {
    if (!this.#hasShrunk && this.#writtenBytes < this.#stepBytes) return;
    this.#readBytes = this.#storage.size();
    this.#writtenBytes = 0;
    this.#hasShrunk = false;
  }
}

/** The ballast's approximate size, as a share of the data. */
const BALLAST_SHARE = 1 / 8;
/** The smallest ballast, bytes. */
const BALLAST_BYTES_MIN = 131_072;
/**
 * Up to this size the ballast is twice the data, bytes. Dropping it must free more than a batch, which can be
 * 1 MiB.
 */
const BATCH_SPACE_BYTES = 2_097_152;
/** The largest ballast, bytes: as much as a leader can have in flight. */
const BALLAST_BYTES_MAX = 16_777_216;

/** How often a node without ballast checks whether the platform has space again, ms. */
const RETRY_MS = 60_000;

/**
 * Keeps a node working if the platform has no more space before the node reaches its own limit. The node then
 * drops its ballast, and counts as full until it can write the ballast again.
 */
class BallastKeeper {
  readonly #ballast: Ballast;
  readonly #bytesMax: number;
  /** The size of the ballast. Null: it was dropped. */
  #held: number | null;
  /** When the platform last had no space, and the size of the data then. Null: never in this instance. */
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
   * Without a leader a node writes nothing. So it would never drop its ballast, although the other nodes may
   * need that space to vote.
   */
  leaderless(): void {
    if (this.#held !== null) this.#ballast.touch();
  }

  /** Fits the ballast to a storage of this size, in few large steps. Returns whether it wrote. */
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
    if (refused !== null && now < refused.at + RETRY_MS && dataBytes > refused.dataBytes - wanted)
      return false;
    this.#ballast.take(wanted);
    this.#held = this.#ballast.read();
    this.#refused = this.#held === null ? { at: now, dataBytes } : null;
    return true;
  }
}
