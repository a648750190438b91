// Slows writers down if they outrun a copy, like RocksDB's delayed writes (decision 54).
//
// A snapshot or a split pins the log, so each new record takes room twice. If writers could fill that room
// at full speed, the shard would then refuse all appends until the copy has ended. So the leader spreads the
// room over the time that a copy takes. The limit falls with the room, so even a slow copy wins in the end.
// The tenants that are writing get equal shares of it.

import { BACKUPS_LOG } from "../../log/limits.ts";
import type { Command } from "../../log/types.ts";
import type { Request } from "../../protocol/transport/requests.ts";
import type { AppendEntriesAccepted } from "../../raft/messages.ts";
import { STALLED_AFTER_TIMEOUTS } from "../../raft/snapshot-sender.ts";
import type { NodeId } from "../../raft/types.ts";
import type { NodeDeps } from "../host.ts";
import { commandBytesOf } from "./load.ts";

interface Deps extends Pick<NodeDeps, "host" | "raft" | "storage" | "options" | "now"> {
  readonly storageLimit: { readonly usedBytes: number; readonly freeBytes: number };
  readonly backupRate: { readonly writeRateMax: number | undefined };
}

/** The speed that we expect of a copy, in bytes a second. */
const COPY_RATE = 12_582_912;

/** A pin slows nobody while it is smaller than this share of the free space. */
const HARMLESS_SHARE = 1 / 8;

/** The commands that add data, and `close`, which must not overtake them. */
const slowedKinds: readonly Command["kind"][] = ["append", "create", "snapshot", "restore", "close"];

function isSlowed(request: Request): boolean {
  if (request.kind !== "command") return request.kind === "commands";
  // Each request of a backup makes sure that this log exists, and must not queue behind the writers.
  return slowedKinds.includes(request.command.kind) && request.command.name !== BACKUPS_LOG;
}

interface TenantQueue {
  readonly waiting: (() => void)[];
  /** When the tenant's writes so far have had their time. */
  nextAt: number;
}

export class WriteThrottle {
  readonly #deps: Deps;
  /** The limits of the backups that followers serve. */
  readonly #reported = new Map<NodeId, number>();
  /** With a single queue, one tenant's large batch would lock all others out, even if it were refused. */
  readonly #queues = new Map<string, TenantQueue>();
  #slowedAt = Number.NEGATIVE_INFINITY;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  heard({ from, writeRateMax }: AppendEntriesAccepted): void {
    if (writeRateMax === undefined) this.#reported.delete(from);
    else this.#reported.set(from, writeRateMax);
  }

  /** Whether a write has had to wait lately. */
  get isSlowing(): boolean {
    const { now, options } = this.#deps;
    return now() - this.#slowedAt < options.electionTimeoutMs;
  }

  /**
   * Calls `enter` in the request's turn, which is usually at once. Returns false instead if the wait would be
   * too long. A write that waits holds memory, and permits that readers need too.
   */
  admit(request: Request, timeoutMs: number, enter: (waitedMs: number) => void): boolean {
    const { host, options, now } = this.#deps;
    const rate = isSlowed(request) ? this.#rate : null;
    const { tenant = "" } = request;
    if (rate !== null) this.#dropIdleQueues(rate);
    if (rate === null || (rate === Infinity && !this.#queues.has(tenant))) {
      enter(0);
      return true;
    }
    const since = now();
    const queue = this.#queues.get(tenant) ?? { waiting: [], nextAt: 0 };
    this.#queues.set(tenant, queue);
    const waitMs = Math.max(0, queue.nextAt - since);
    if (waitMs > 0) this.#slowedAt = since;
    if (waitMs > Math.min(timeoutMs / 2, options.electionTimeoutMs)) return false;
    queue.nextAt = since + waitMs + (1_000 * commandBytesOf(request)) / (rate / this.#queues.size);
    // Each timer lets the oldest write in. So a producer's batches stay in order, even when the limit ends.
    queue.waiting.push(() => enter(now() - since));
    host.after(waitMs, () => queue.waiting.shift()?.());
    return true;
  }

  /** Once the limit has ended, nobody owes any time. */
  #dropIdleQueues(rate: number): void {
    for (const [tenant, queue] of this.#queues) {
      if (rate === Infinity) queue.nextAt = 0;
      if (queue.waiting.length === 0 && queue.nextAt <= this.#deps.now()) this.#queues.delete(tenant);
    }
  }

  /** How many bytes clients may write in a second. */
  get #rate(): number {
    const { raft, backupRate } = this.#deps;
    const { role } = raft.state;
    if (role.name !== "leader") return Infinity;
    let rate = Math.min(this.#rateForRoom, backupRate.writeRateMax ?? Infinity);
    for (const [id, reported] of this.#reported)
      if (role.peers.get(id)?.mode === "replicate") rate = Math.min(rate, reported);
    return rate;
  }

  get #rateForRoom(): number {
    const { raft, storage, storageLimit, options } = this.#deps;
    const pinnedBytes = storage.store.pins.copyBytes(raft.state);
    if (pinnedBytes === 0) return Infinity;
    const { usedBytes, freeBytes } = storageLimit;
    // Without any room, the storage limit refuses a write at once, and says why.
    if (freeBytes <= 0 || pinnedBytes < HARMLESS_SHARE * freeBytes) return Infinity;
    // Even a small copy may stall, and the room must last until that ends its pin.
    const stallSeconds = (STALLED_AFTER_TIMEOUTS * options.electionTimeoutMs) / 1_000;
    return freeBytes / 2 / Math.max(usedBytes / COPY_RATE, stallSeconds);
  }
}
