// The new shard's side of a split (decision 25). Each new node pulls the old shard's committed rows up to the
// `split` step. It is then initialized as a sleeping member in the next term, with the leader that the step
// names, so no election is needed.
//
// Invariants:
// - This is the only way for such a node to start. Until then, it neither votes nor serves requests.
// - The result depends only on the old shard's log. Late, lost or duplicated calls can only delay it.
// - A node that has been abandoned is never initialized.

import { firstSlotsOf } from "../../core/log/slot.ts";
import type { Identity, Origin } from "../../core/raft/configuration.ts";
import { createEntry, isIntact } from "../../core/raft/messages.ts";
import { type Entry, type HardState, type Index, type NodeId, toIndex } from "../../core/raft/types.ts";
import type { NodeOptions } from "../../protocol/platform/node-options.ts";
import type {
  Answer,
  BootstrapAnswer,
  BootstrapRequest,
  Pulled,
  Request,
} from "../../protocol/transport/requests.ts";
import type { Host } from "../host.ts";
import { Load } from "../requests/load.ts";
import type { Boot, Write } from "../storage/contract.ts";

/**
 * A node that gets no calls still pulls at this interval, in election timeouts. That is how it finds out that
 * its split was cancelled.
 */
const CHECK_EVERY_TIMEOUTS = 10;
/** The pause after an empty or failed pull, as a fraction of the heartbeat interval. */
const RETRY_PAUSE = 1 / 10;
/** How many indexes an abandoned node removes in one step. */
const REMOVED_MAX = 2_000;

/** A call that waits until the node has the rows up to `index`, or is initialized, or is abandoned. */
interface Wait {
  readonly index: number;
  readonly end: () => void;
}

/** A node of a new shard that has not been initialized yet. */
export class Bootstrapping {
  readonly #host: Host;
  readonly #options: NodeOptions;
  readonly #identity: Identity;
  readonly #origin: Origin;
  readonly #onInitialized: () => void;
  readonly #waits = new Set<Wait>();
  readonly #load: Load;
  /**
   * The members of the old shard, in the order in which they are asked. The first is the one that this node
   * copies.
   */
  #sources: Origin["members"];
  /** The number of empty or failed pulls. Each one moves on to the next source. */
  #misses = 0;
  /** How many sources in a row have said that they belong to no shard. */
  #unknownAnswers = 0;
  #isPulling = false;
  /** The node has all rows that it needs up to this index. */
  upTo: Index;
  /** `abandoned` is a durable promise never to be initialized. */
  state: Exclude<BootstrapAnswer["state"], "absent">;

  /** `onInitialized` is called once the storage is ready to be loaded as a member's. */
  constructor(host: Host, options: NodeOptions, boot: Boot, origin: Origin, onInitialized: () => void) {
    this.#host = host;
    this.#options = options;
    this.#identity = boot.identity;
    this.#origin = origin;
    this.#onInitialized = onInitialized;
    this.#load = new Load(options);
    this.#sources = origin.members;
    this.upTo = boot.snapshot.index;
    this.state = boot.hardState.isRemoved ? "abandoned" : "pulling";
  }

  /**
   * Serves a call from the old shard's leader. Calls `done` once the node has the rows up to `index`, or
   * after `timeoutMs`.
   */
  called({ members, index }: BootstrapRequest, timeoutMs: number, done: () => void): void {
    this.#sources = members;
    if (this.upTo >= index) done();
    else this.wait(timeoutMs, done, index);
  }

  /**
   * Pulls until the node has the rows up to `index`, is initialized or is abandoned, and then calls `done`.
   * After `timeoutMs`, calls `done` regardless.
   */
  wait(timeoutMs: number, done: () => void, index = Number.POSITIVE_INFINITY): void {
    if (this.state !== "pulling") {
      done();
      return;
    }
    const end = (): void => {
      cancel();
      if (this.#waits.delete(wait)) done();
    };
    const wait = { index, end };
    const cancel = this.#host.after(timeoutMs, end);
    this.#waits.add(wait);
    this.#pull();
  }

  /** Like `wait`, for a request. A member's load limits apply, so that waiting requests can't pile up. */
  hold(request: Request, timeoutMs: number, done: () => void): void {
    if (this.#load.refusal(request, 0) !== null) {
      done();
      return;
    }
    const admitted = this.#load.admit(request);
    this.wait(timeoutMs, () => {
      admitted.served();
      admitted.answered();
      done();
    });
  }

  alarm(): void {
    // The members that the last call listed may all be gone, and no leader may call again. Also try the
    // original members, since one of them may know the current ones.
    this.#addSources(this.#origin.members);
    if (this.state === "abandoned" && this.upTo > 0) this.#removeRows(null);
    else this.#pull();
  }

  #addSources(members: Origin["members"]): void {
    const added = members.filter(({ id }) => !this.#sources.some((source) => source.id === id));
    this.#sources = [...this.#sources, ...added];
  }

  #pull(): void {
    if (this.state !== "pulling") return;
    const { electionTimeoutMs, heartbeatMs, appendBytesMax: bytesMax } = this.#options;
    this.#host.wakeAt(this.#host.now() + CHECK_EVERY_TIMEOUTS * electionTimeoutMs);
    const source = this.#sources[this.#misses % this.#sources.length];
    if (this.#isPulling || source === undefined) return;
    this.#isPulling = true;
    const asked = [...this.#waits].map(({ index }) => index).filter(Number.isFinite);
    const minIndex = toIndex(Math.max(this.#origin.index, ...asked));
    const query = {
      kind: "pull",
      at: firstSlotsOf(this.#identity).from,
      after: this.upTo,
      bytesMax,
      ...(source !== this.#sources[0] && { isSpare: true }),
    } as const;
    // The first pull is linearizable. If this node was wiped after the `split` step, the source has to know
    // of that step to turn it away (see `Splits.pulled`), and a lagging follower might not.
    const consistency = this.upTo === 0 ? "linearizable" : "local";
    const request: Request = { kind: "query", query, consistency, minIndex };
    this.#host.ask({ shard: this.#origin.shard, ...source }, request, electionTimeoutMs, (answer) => {
      this.#isPulling = false;
      const hasMore = this.#handlePulled(answer);
      if (hasMore) this.#pull();
      else if (this.#waits.size > 0) this.#host.after(heartbeatMs * RETRY_PAUSE, () => this.#pull());
    });
  }

  /** Handles the answer to a pull. Returns whether to pull again immediately. */
  #handlePulled(answer: Answer | null): boolean {
    if (this.state !== "pulling") return false;
    const page = answer?.kind === "result" && answer.result.kind === "pulled" ? answer.result : null;
    // Keep up with the old shard's members. After a cancellation no leader calls, and all the members that
    // this node knows might be replaced before it finds out.
    this.#addSources(answer?.voters ?? []);
    this.#unknownAnswers =
      answer?.kind === "failure" && answer.reason === "no-such-cluster" ? this.#unknownAnswers + 1 : 0;
    // If no source belongs to a shard, a delayed call has set up this node after its cluster was erased.
    // Giving up is safe as long as the node has no rows, because no split can depend on it yet.
    const isOrphan = this.upTo === 0 && this.#unknownAnswers >= this.#sources.length;
    if (isOrphan || page?.isOver) {
      this.#abandon();
      return false;
    }
    if (page === null || page.upTo <= this.upTo || !page.entries.every(isIntact)) {
      this.#misses += 1;
      return false;
    }
    this.upTo = page.upTo;
    if (page.leader === null) this.#host.storage.write(snapshotTo(page.upTo, page.entries));
    else this.#initialize(page, page.leader);
    this.#endWaits();
    return answer?.kind === "result" && (page.upTo < answer.index || this.#waits.size > 0);
  }

  /**
   * Turns the copied rows into a member's storage. All new nodes start with the same log, so all of it counts
   * as committed. A no-op is added because a sleeping shard's log always ends with an entry of its leader's
   * term.
   */
  #initialize({ entries, upTo }: Pulled, leader: NodeId): void {
    const { storage } = this.#host;
    const lastTerm = entries.at(-1)?.term ?? 0;
    const index = toIndex(upTo + 1);
    const term = lastTerm + 1;
    storage.transaction(() => {
      storage.write({
        ...snapshotTo(upTo, entries, lastTerm),
        hardState: { currentTerm: term, votedFor: leader },
        sleep: { term, leader, index, round: 0 },
        append: [createEntry(index, term, "noop", new Uint8Array(0))],
      });
      storage.start();
    });
    // The shard starts asleep, but its leader has to wake up and clear the logs that stay in the old shard.
    if (leader === this.#identity.id) this.#host.wakeAt(this.#host.now() + this.#options.heartbeatMs);
    // Followers need an alarm too. If the first leader is lost and no request arrives, handlers would stall.
    else if (this.#host.handlers.declarations.length > 0)
      this.#host.wakeAt(this.#host.now() + this.#options.electionTimeoutMs);
    this.state = "initialized";
    this.#onInitialized();
  }

  #abandon(): void {
    const hardState = { currentTerm: 0, votedFor: null, isRemoved: true } as const;
    this.state = "abandoned";
    this.#removeRows(hardState);
    this.#endWaits();
  }

  /** Removes the newest rows atomically with `hardState`, and sets the alarm to continue if any are left. */
  #removeRows(hardState: HardState | null): void {
    this.upTo = toIndex(Math.max(0, this.upTo - REMOVED_MAX));
    this.#host.storage.write({
      ...snapshotTo(this.upTo, []),
      hardState,
      truncateFrom: toIndex(this.upTo + 1),
    });
    if (this.upTo > 0) this.#host.wakeAt(this.#host.now());
  }

  #endWaits(): void {
    for (const { index, end } of [...this.#waits]) if (this.state !== "pulling" || index <= this.upTo) end();
  }
}

/**
 * A write that adds rows to the snapshot and extends it to `index`. The term matters only in the final write.
 */
function snapshotTo(index: Index, rows: readonly Entry[], term = 0): Write {
  const snapshot = { metadata: { index, term, readableIndex: index }, rows };
  return { hardState: null, sleep: null, truncateFrom: null, snapshot, append: [] };
}
