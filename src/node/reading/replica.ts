import { hasSlot, holds, type Slots, slotOf } from "../../core/log/slot.ts";
import type { LogId } from "../../core/log/types.ts";
import { isMember } from "../../core/raft/configuration.ts";
import type { Index } from "../../core/raft/types.ts";
import type { ReaderEnd, ReaderPosition } from "../../protocol/sessions/protocol.ts";
import { MISSING_LOG } from "../../protocol/transport/answers.ts";
import type { RateLimiter } from "../../protocol/transport/rate-limiter.ts";
import type { PageQuery, PageResult, Query, QueryResult } from "../../protocol/transport/requests.ts";
import type { BlockCache, BlocksReader } from "../archive/block-cache.ts";
import { type BlocksMissing, Reading } from "../archive/reading.ts";
import type { NodeDeps } from "../host.ts";
import { isFault } from "../storage/contract.ts";
import { changedIn, type WatchKey } from "./changes.ts";
import { resultOf } from "./queries.ts";
import { RecentLogs } from "./recent.ts";

type Deps = Pick<NodeDeps, "raft" | "storage" | "splits">;

/** The most logs whose incarnation and tail are remembered for readers. */
const REMEMBERED_MAX = 100;

/** Serves reads at once, from the node's own rows. */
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

  /** Whether the node was removed, and so does not learn of new commits. */
  get isRemoved(): boolean {
    const { role, configuration, id, isRemoved } = this.#deps.raft.state;
    return isRemoved || (role.name !== "leader" && !isMember(configuration, id));
  }

  /**
   * The last committed index that can be read. Null: the node has an incomplete snapshot, or has just started
   * and knows no commit yet. A known commit always lies after the snapshot, because compaction leaves the
   * last entries.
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

  /** As `changedIn`. */
  changed(after: Index, upTo: Index, withNames: boolean): readonly WatchKey[] | null {
    return changedIn(this.#deps, after, upTo, withNames);
  }

  /**
   * Whether a split may have taken the name for whose log a reader waits. No row tells that. A reader that an
   * alias has led here never had its name's slot here, so any split since its start counts.
   */
  hasLostName({ name, minIndex }: ReaderPosition, upTo: Index): boolean {
    const { splits } = this.#deps;
    return splits.changeIn(minIndex, upTo) && !hasSlot(splits.slotsAt(upTo), slotOf(name));
  }

  /**
   * Whether there is an update for a live reader at record `next` of an incarnation, as of `upTo`: records,
   * or the end of the log here.
   */
  hasUpdate({ name, log, next }: Pick<ReaderPosition, "name" | "log" | "next">, upTo: Index): boolean {
    const { view } = this.#reading(upTo);
    const newest = view.incarnation(name);
    if (log === MISSING_LOG) return newest !== null;
    const isOver = newest === null || newest.id !== log || newest.deleted || newest.state.closed;
    return isOver || !holds(this.#deps.splits.slotsAt(upTo), newest) || view.tail(log).seq > next;
  }

  /** Reads a page, as `result` does. */
  page(query: Omit<PageQuery, "kind" | "waitMs">, upTo: Index): QueryResult | BlocksMissing | null {
    return this.result({ kind: "page", ...query, waitMs: 0 }, upTo);
  }

  /**
   * Answers a query as of the readable index `upTo`, from rows and cached blocks of segments. Null: this node
   * can't find the records, and another node may. If blocks are missing, `fetch` them first.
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

  /** As `BlockCache.fetch`. */
  fetch({ locations }: BlocksMissing, reader: BlocksReader): void {
    this.#cache.fetch(locations, reader);
  }
}

/** A reader that follows a log. */
export interface LogSubscriber {
  /** The tenant whose quota of the node's time the live reader uses. */
  readonly tenant: string;
  readonly position: ReaderPosition;
  /** Bytes that may be sent now: the credit of its position, or less if it shares a connection. */
  readonly credit: number;
  /**
   * If nothing may be sent to this live reader: who lacks credit. That is the live reader itself, or others
   * on its connection.
   */
  readonly heldUpBy: readonly LogSubscriber[];
  /** Stores its new position. */
  move(position: ReaderPosition): void;
  /**
   * Sends the records of a page, starting at the live reader's position. Returns the credit that this takes,
   * bytes.
   */
  send(page: PageResult): number;
  end(why: ReaderEnd): void;
}
