/**
 * A node's own copy of the logs, as readers see it. It shows only committed entries and never asks another
 * node, so it may lag behind the leader. A caller that needs a fresh result first waits for `readableIndex`
 * to reach the index that it needs.
 */

import { wasUsed } from "../../core/log/forgotten.ts";
import { hasSlot, holds, type Slots, slotOf } from "../../core/log/slot.ts";
import type { LogId } from "../../core/log/types.ts";
import { isMember } from "../../core/raft/configuration.ts";
import type { Index } from "../../core/raft/types.ts";
import type { RateLimiter } from "../../isolate/rate-limiter.ts";
import type { ReaderEnd, ReaderPosition } from "../../protocol/sessions/protocol.ts";
import { MISSING_LOG } from "../../protocol/transport/answers.ts";
import type { PageQuery, PageResult, Query, QueryResult } from "../../protocol/transport/requests.ts";
import type { BlockCache, BlocksReader } from "../archive/block-cache.ts";
import { type BlocksMissing, Reading } from "../archive/reading.ts";
import type { NodeDeps } from "../host.ts";
import { isFault } from "../storage/contract.ts";
import { RecentLogs } from "../storage/recent.ts";
import { changedIn, type WatchKey } from "./changes.ts";
import { resultOf } from "./queries.ts";

type Deps = Pick<NodeDeps, "raft" | "storage" | "splits">;

/** The most logs whose incarnation and tail are cached for readers. */
const REMEMBERED_MAX = 100;

export class Replica {
  /** Shares the node's time between its readers. */
  readonly limiter: RateLimiter;
  /** How many live readers a log has here. The node's `FanOut` sets this, if there is one. */
  readersOf: (log: LogId) => number = () => 0;
  readonly #deps: Deps;
  readonly #cache: BlockCache;
  #last: { readonly upTo: Index; readonly reading: Reading } | null = null;

  constructor(deps: Deps, cache: BlockCache, limiter: RateLimiter) {
    this.limiter = limiter;
    this.#deps = deps;
    this.#cache = cache;
  }

  /** The current term, or null if the node does not know its leader. */
  get ledTerm(): number | null {
    const { leader, currentTerm } = this.#deps.raft.state;
    return leader === null ? null : currentTerm;
  }

  /** Whether the node was removed, and so does not learn of new commits. */
  get isRemoved(): boolean {
    const { role, configuration, id, isRemoved } = this.#deps.raft.state;
    return isRemoved || (role.name !== "leader" && !isMember(configuration, id));
  }

  /**
   * The index as of which reads are served, or null if the node can't serve any yet:
   * - It has received only part of a snapshot, so its rows are not a consistent state.
   * - It has just started. The commit index is not stored, so it restarts at the snapshot index, which may be
   *   far behind. A commit index that the node has learned is always higher, because compaction leaves the
   *   last entries alone.
   */
  get readableIndex(): Index | null {
    const { commitIndex, snapshot } = this.#deps.raft.state;
    const isKnown = commitIndex > snapshot.index && commitIndex >= snapshot.readableIndex;
    return isKnown ? commitIndex : null;
  }

  /** The slots of the node's shard, as of the last commit that the node knows. */
  get slots(): Slots {
    return this.#deps.splits.slotsAt(this.#deps.raft.state.commitIndex);
  }

  /** See `changedIn`. */
  changed(after: Index, upTo: Index, withNames: boolean): readonly WatchKey[] | null {
    return changedIn(this.#deps, after, upTo, withNames);
  }

  /**
   * For a reader whose log does not exist yet: whether a split may have moved the name to another shard. The
   * log would then be created there, and the reader would wait here forever. If an alias led the reader here,
   * the name's slot was never in this shard, so any split since the reader started counts.
   */
  hasLostName({ name, minIndex }: ReaderPosition, upTo: Index): boolean {
    const { splits } = this.#deps;
    return splits.changeIn(minIndex, upTo) && !hasSlot(splits.slotsAt(upTo), slotOf(name));
  }

  /**
   * Whether a live reader has anything to receive: new records, or the news that its log has ended or moved.
   */
  hasUpdate({ name, log, next }: Pick<ReaderPosition, "name" | "log" | "next">, upTo: Index): boolean {
    const { view } = this.#reading(upTo);
    if (log === MISSING_LOG) return wasUsed(name, view);
    const newest = view.incarnation(name);
    const isOver = newest === null || newest.id !== log || newest.deleted || newest.state.closed;
    return isOver || !holds(this.#deps.splits.slotsAt(upTo), newest) || view.tail(log).seq > next;
  }

  /** The next sequence number of a log that was created by the committed entry `upTo`, or earlier. */
  tail(log: LogId, upTo: Index): number {
    return this.#reading(upTo).view.tail(log).seq;
  }

  /** Reads a page, as `result` does. */
  page(query: Omit<PageQuery, "kind" | "waitMs">, upTo: Index): QueryResult | BlocksMissing | null {
    return this.result({ kind: "page", ...query, waitMs: 0 }, upTo);
  }

  /**
   * Answers a query as of the readable index `upTo`. If this returns `BlocksMissing`, `fetch` the blocks and
   * try again. It returns null if this node can't find the records, although another node might.
   */
  result(query: Query, upTo: Index): QueryResult | BlocksMissing | null {
    if (query.kind === "pull") return this.#deps.splits.pulled(query, upTo);
    const slots = this.#deps.splits.slotsAt(upTo);
    try {
      return resultOf(query, this.#deps.storage, upTo, this.#cache, slots, this.#reading(upTo));
    } catch (error) {
      if (!isFault(error, "unreadable")) throw error;
      console.error("a read failed:", error);
      return null;
    }
  }

  /**
   * The logs as of a committed entry never change. So all reads between two commits look up a log's
   * incarnation and tail only once.
   */
  #reading(upTo: Index): Reading {
    if (this.#last?.upTo !== upTo) {
      const view = new RecentLogs({ currentTerm: 0, lastIndex: upTo }, this.#deps.storage, REMEMBERED_MAX);
      this.#last = { upTo, reading: new Reading(this.#deps.storage, this.#cache, upTo, view) };
    }
    return this.#last.reading;
  }

  /** See `BlockCache.fetch`. */
  fetch({ locations }: BlocksMissing, reader: BlocksReader): void {
    this.#cache.fetch(locations, reader);
  }
}

/** A reader that follows a log. */
export interface LogSubscriber {
  /** The tenant that is charged for the time spent on this reader. */
  readonly tenant: string;
  readonly position: ReaderPosition;
  /** How many bytes may be sent now. This can be less than `position.credit` on a shared connection. */
  readonly credit: number;
  /** The readers to blame when `credit` is used up: either this one, or others on its connection. */
  readonly heldUpBy: readonly LogSubscriber[];
  /** Stores the reader's new position. */
  move(position: ReaderPosition): void;
  /** Sends a page that starts at the reader's position. Returns how many bytes of credit it used. */
  send(page: PageResult): number;
  end(why: ReaderEnd): void;
}
