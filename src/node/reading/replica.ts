/**
 * A node's own copy of the logs, as readers see it. It shows only committed entries and never asks another
 * node, so it may lag behind the leader. A caller that needs a fresh result first waits for `readableIndex`
 * to reach the index that it needs.
 */

import type { RateLimiter } from "../../isolate/rate-limiter.ts";
import type { Sender } from "../../isolate/sender.ts";
import { wasNameUsed } from "../../log/forgotten.ts";
import { hasSlot, type Slots, slotOf, slotsHoldLog } from "../../log/slot.ts";
import type { MapReads } from "../../log/state-machine/reads.ts";
import type { LogId } from "../../log/types.ts";
import type { ReaderEnd, ReaderPosition } from "../../protocol/sessions/protocol.ts";
import { MISSING_LOG } from "../../protocol/transport/answers.ts";
import type { PageQuery, PageResult, Query, QueryResult } from "../../protocol/transport/requests.ts";
import { isMember } from "../../raft/configuration.ts";
import type { Index } from "../../raft/types.ts";
import { isFault } from "../../store/errors.ts";
import type { BlockCache, BlocksReader } from "../archive/block-cache.ts";
import type { BlocksMissing } from "../archive/reading.ts";
import { backupPart } from "../backup.ts";
import type { NodeDeps } from "../host.ts";
import { BackupRate } from "./backup-rate.ts";
import { changedLogs } from "./changed-logs.ts";
import { logsChangedAfter, prefixesChangedAfter, statesChangedAfter, type WatchKey } from "./changes.ts";
import type { LayerStates } from "./layer-states.ts";
import { answerPull } from "./pulls.ts";
import { tryEvaluateQuery } from "./queries.ts";
import { resultCostMs } from "./result-cost.ts";

type Deps = Pick<NodeDeps, "now" | "raft" | "storage" | "splits" | "options">;

export class Replica {
  readonly backupRate: BackupRate;
  /** Shares the node's time between its readers. */
  readonly limiter: RateLimiter;
  readonly states: LayerStates;
  /** How many live readers a log has here. The node's `FanOut` sets this, if there is one. */
  readersOf: (log: LogId) => number = () => 0;
  readonly #deps: Deps;
  readonly #cache: BlockCache;

  constructor(deps: Deps, cache: BlockCache, limiter: RateLimiter, states: LayerStates) {
    this.states = states;
    this.limiter = limiter;
    this.#deps = deps;
    this.backupRate = new BackupRate(deps);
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

  /** See `BufferedStore.readableIndex`. The methods that read need it not to be null. */
  get readableIndex(): Index | null {
    return this.#deps.storage.readableIndex;
  }

  /** The slots of the node's shard, as of its last applied entry. */
  get slots(): Slots {
    return this.#deps.splits.slotsAt(this.#deps.storage.appliedIndex);
  }

  /** The logs as of `readableIndex`. */
  get logs(): MapReads {
    return this.#deps.storage.committed;
  }

  /** See `statesChangedAfter`. */
  changedStates(after: Index): readonly WatchKey[] | null {
    return statesChangedAfter(this.#deps, after);
  }

  /** See `logsChangedAfter`. */
  changed(after: Index): readonly WatchKey[] | null {
    return logsChangedAfter(this.#deps, after);
  }

  /** See `prefixesChangedAfter`. */
  changedPrefixes(after: Index): Iterable<WatchKey> {
    return prefixesChangedAfter(this.#deps, after);
  }

  /**
   * For the watch of a prefix: whether a log under it may have changed or moved since the watch's index. The
   * reader pays for the search.
   */
  hasChangeUnder(reader: LogSubscriber): boolean {
    const { name, minIndex: since } = reader.position;
    const { splits, storage } = this.#deps;
    const range = { prefix: name.slice(0, -1), after: null, limit: 1, since, bytesMax: 0 };
    const result = this.result({ kind: "changed-logs", ...range });
    if (result === null || !("work" in result)) return true;
    this.limiter.charge(reader, resultCostMs(result));
    return (
      result.next !== null ||
      result.upTo < storage.appliedIndex ||
      splits.changeIn(since, storage.appliedIndex)
    );
  }

  /**
   * For a reader whose log does not exist yet: whether a split may have moved the name to another shard. The
   * log would then be created there, and the reader would wait here forever. If an alias led the reader here,
   * the name's slot was never in this shard, so any split since the reader started counts.
   */
  hasLostName({ name, minIndex }: ReaderPosition): boolean {
    const { splits, storage } = this.#deps;
    return splits.changeIn(minIndex, storage.appliedIndex) && !hasSlot(this.slots, slotOf(name));
  }

  /**
   * Whether a live reader has anything to receive: new records, or the news that its log has ended or moved.
   */
  hasUpdate({ name, log, next }: Pick<ReaderPosition, "name" | "log" | "next">): boolean {
    const view = this.#deps.storage.committed;
    if (log === MISSING_LOG) return wasNameUsed(name, view);
    const newest = view.incarnation(name);
    const isOver = newest === null || newest.id !== log || newest.deleted || newest.state.closed;
    return isOver || !slotsHoldLog(this.slots, newest) || view.tail(log).seq > next;
  }

  /** The next sequence number of a log whose creation has been applied. */
  tail(log: LogId): number {
    return this.#deps.storage.committed.tail(log).seq;
  }

  /** Reads a page, as `result` does. */
  page(query: Omit<PageQuery, "kind" | "waitMs">): QueryResult | BlocksMissing | null {
    return this.result({ kind: "page", ...query, waitMs: 0 });
  }

  /**
   * Answers a query as of `readableIndex`. If this returns `BlocksMissing`, `fetch` the blocks and
   * try again. It returns null if this node can't find the records, although another node might.
   */
  result(query: Query): QueryResult | BlocksMissing | null {
    if (query.kind === "pull") return { kind: "pulled", part: answerPull(this.#deps, query) };
    if (query.kind === "backup") {
      const { storage, now } = this.#deps;
      const range = query.withMoved ? query : { ...query, slots: this.slots };
      const part = backupPart(storage.store, range, now());
      if (part !== null) this.backupRate.served(part);
      return part && { kind: "backup", ...part, slots: this.slots, storedBytes: storage.size() };
    }
    try {
      if (query.kind === "changed-logs") return changedLogs(query, this.#deps.storage, this.slots);
      return tryEvaluateQuery(query, this.#deps.storage.committed, this.#cache, this.slots);
    } catch (error) {
      if (!isFault(error, "unreadable")) throw error;
      console.error("a read failed:", error);
      return null;
    }
  }

  /** See `BlockCache.fetch`. */
  fetch({ locations }: BlocksMissing, reader: BlocksReader): void {
    this.#cache.fetch(locations, reader);
  }
}

/** A reader that follows a log. */
export interface LogSubscriber extends Sender {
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
