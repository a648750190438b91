import { batchOf } from "../log/entry-codec.ts";
import { CATALOGUE, TENANTS_LOG } from "../log/limits.ts";
import type { LogEntry } from "../log/types.ts";
import type { LogView } from "../log/view.ts";
import type { Raft } from "../raft/raft.ts";
import type { NodeId } from "../raft/types.ts";
import type { Storage } from "../storage/contract.ts";
import type { Ballast } from "../storage/database.ts";
import { Gauge } from "./gauge.ts";
import { LastResort } from "./last-resort.ts";
import type { Notes } from "./notes.ts";

/** The reserve is this part of the storage … */
const reserveShare = 0.25;
/** … but not more than this, bytes. It has room for what is under way, and for all that frees. */
const reserveBytesMax = 268_435_456;

/** Once a leader has freed this much, its exhausted peers may have room again, bytes. */
const reliefBytes = 131_072;

/**
 * Whether the storage of the members has room for an entry, as the leader decides it. The fullest member counts, of those
 * that keep up with the leader: none may come to a point at which it can't even write what makes room.
 */
export class Room {
  /** Measures the storage of this node. */
  readonly gauge: Gauge;
  /** At this size a storage takes no more records, bytes. */
  readonly mark: number;
  readonly #raft: Raft;
  readonly #reserveBytes: number;
  readonly #lastResort: LastResort | null;
  /** Peers that last said that they are exhausted. Their sizes are forgotten in a sleep, but this must not be: they have no reserve. */
  readonly #exhausted: Set<NodeId>;
  /** What has gone from this storage since the last sleep, while peers were exhausted, bytes. */
  #freedBytes = 0;
  /** The last batch or log had no room. */
  #isFull = false;

  constructor(raft: Raft, storage: Storage, ballast: Ballast | null, bytesMax: number, notes: Notes) {
    this.#exhausted = new Set(notes.exhausted);
    this.#raft = raft;
    this.#reserveBytes = Math.min(bytesMax * reserveShare, reserveBytesMax);
    this.mark = bytesMax - this.#reserveBytes;
    this.#lastResort = ballast && new LastResort(ballast, this.#reserveBytes);
    this.gauge = new Gauge(storage, this.#reserveBytes / 16);
  }

  /** Whether the platform has no more room for this node, whatever its size. */
  get isExhausted(): boolean {
    return this.#lastResort?.isInUse === true;
  }

  /** The size that this node counts as. */
  get bytes(): number {
    return Math.max(this.gauge.bytes, this.isExhausted ? this.#exhaustedBytes : 0);
  }

  /** Called after each group of inputs, when all is written. If exhausted also before, because there may be room again. */
  review(now: number): void {
    const before = this.gauge.bytes;
    this.gauge.review();
    this.#freedBytes += Math.max(0, before - this.gauge.bytes);
    if (this.#lastResort?.review(this.gauge.bytes, now) !== true) return;
    this.gauge.removed();
    this.gauge.review();
  }

  /** Called with each alarm. */
  alarm(): void {
    if (this.#raft.state.leader === null) this.#lastResort?.leaderless();
  }

  /** A peer says which size it counts as. */
  heard(peer: NodeId, bytes: number): void {
    if (this.#exhausted.size === 0) this.#freedBytes = 0;
    if (bytes === this.#exhaustedBytes) this.#exhausted.add(peer);
    else this.#exhausted.delete(peer);
  }

  /** The leader falls asleep. Its peers remove the same rows as it did, but only after their last answer. */
  sleep(): Notes {
    if (this.#freedBytes >= reliefBytes) this.#exhausted.clear();
    this.#freedBytes = 0;
    return { exhausted: [...this.#exhausted] };
  }

  /** The size that an exhausted node reports, unless it is larger. */
  get #exhaustedBytes(): number {
    return this.mark + 1;
  }

  /** `bytes`: the size of the entry. `logs`: without the entry. */
  takes(entry: LogEntry, bytes: number, logs: LogView): boolean {
    if (makesRoom(entry)) return true;
    const after = this.#usedBytes + bytes;
    // Positions of consumers, tokens and seals replace what was there before, which is removed soon.
    if (after > this.#limit && !isGrowth(entry, logs)) return after <= this.mark + this.#reserveBytes / 2;
    this.#isFull = after > this.#limit;
    return !this.#isFull;
  }

  /** Whether the leader refuses records and logs. */
  get isFull(): boolean {
    return this.#usedBytes > this.#limit;
  }

  /** Whether little is left here until records are refused. */
  get isShort(): boolean {
    return this.bytes > this.mark - this.#reserveBytes;
  }

  /** Once full, it stays so until there is room for more than one batch. */
  get #limit(): number {
    return this.mark - (this.#isFull ? this.#reserveBytes / 8 : 0);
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

function makesRoom(entry: LogEntry): boolean {
  return entry.kind === "delete" || (entry.kind === "alter" && entry.trims && entry.batch === null);
}

/** Whether it brings records, or a new log or document, such as a consumer. */
function isGrowth(entry: LogEntry, logs: LogView): boolean {
  // The ways out of a full cluster stay open: to limit a tenant, and to make another cluster.
  const name = "name" in entry ? entry.name : logs.lifeOf(entry.log)?.name;
  if (name === TENANTS_LOG || name === CATALOGUE) return false;
  if (entry.kind === "document") return entry.value !== null && logs.document(entry.log, entry.key) === null;
  return entry.kind === "create" || batchOf(entry) !== null;
}
