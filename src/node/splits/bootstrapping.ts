// The new shard's side of a split (decision 25). Each new node pulls a snapshot of the old shard's state, and
// the entries up to the `split` step (`reading/pulls.ts`). It is then initialized as a sleeping member in the
// next term, with the leader that the step names, so no election is needed.
//
// Invariants:
// - Until it is initialized, it neither votes nor serves requests.
// - The result depends only on the old shard's log. Late, lost or duplicated RPCs can only delay it.
// - A node that has been abandoned is never initialized.

import { firstSlotsOf } from "../../log/slot.ts";
import type { NodeOptions } from "../../protocol/platform/node-options.ts";
import type {
  Answer,
  BootstrapAnswer,
  BootstrapRequest,
  PulledPart,
  Request,
} from "../../protocol/transport/requests.ts";
import { encodeConfiguration, type Identity, type SplitOrigin } from "../../raft/configuration.ts";
import { createEntry, isIntact, snapshotChecksum } from "../../raft/messages.ts";
import { SCAN_START, type SnapshotWrite } from "../../raft/snapshot.ts";
import { type Entry, type Index, type NodeId, type Term, toIndex } from "../../raft/types.ts";
import type { Write } from "../../store/raft-store.ts";
import type { BootState } from "../database/node-tables.ts";
import type { Host } from "../host.ts";
import { Load } from "../requests/load.ts";
import { rpcTimeoutMs } from "../timeouts.ts";

/**
 * A node that gets no RPCs still pulls at this interval, in election timeouts. That is how it finds out that
 * its split was cancelled.
 */
const CHECK_EVERY_TIMEOUTS = 10;
/** The pause after an empty or failed pull, as a fraction of the heartbeat interval. */
const RETRY_PAUSE = 1 / 10;

/** An RPC that waits until the node has the entries up to `index`, or is initialized, or is abandoned. */
interface Wait {
  readonly index: number;
  readonly end: () => void;
}

/** A node of a new shard that has not been initialized yet. */
export class BootstrappingNode {
  readonly #host: Host;
  readonly #options: NodeOptions;
  readonly #identity: Identity;
  readonly #origin: SplitOrigin;
  readonly #onInitialized: () => void;
  readonly #waits = new Set<Wait>();
  readonly #load: Load;
  /** The members of the old shard, in the order in which they are asked. */
  #sources: SplitOrigin["members"];
  /** The number of empty or failed pulls. Each one moves on to the next source. */
  #misses = 0;
  /**
   * An alarm asks each source in turn, until one has news. The object is evicted before its next alarm, and
   * forgets its misses. If the first source has been replaced, it would otherwise never ask another.
   */
  #missesAtAlarm = Number.NEGATIVE_INFINITY;
  /** How many sources in a row have said that they belong to no shard. */
  #unknownAnswers = 0;
  #isPulling = false;
  /** Whether an abandoned node has rows left to delete. */
  #isEmptying: boolean;
  /** `abandoned` is a durable promise never to be initialized. */
  state: Exclude<BootstrapAnswer["state"], "absent">;

  /** `onInitialized` is called once the storage is ready to be loaded as a member's. */
  constructor(
    host: Host,
    options: NodeOptions,
    boot: BootState,
    origin: SplitOrigin,
    onInitialized: () => void,
  ) {
    this.#host = host;
    this.#options = options;
    this.#identity = boot.identity;
    this.#origin = origin;
    this.#onInitialized = onInitialized;
    this.#load = new Load(options);
    this.#sources = origin.members;
    this.#isEmptying = boot.isEmptying;
    this.state = boot.isEmptying || boot.hardState.isRemoved ? "abandoned" : "pulling";
  }

  /** The last entry that the node has. 0 until its scan has ended, and once it is abandoned. */
  get upTo(): Index {
    return this.state === "abandoned" ? toIndex(0) : this.#host.storage.store.log.lastIndex;
  }

  /** Where the scan goes on, or null if it is over. */
  get scannedTo(): string | null {
    if (this.state !== "pulling" || this.upTo > 0) return null;
    return this.#host.storage.store.stored.incomingSnapshot?.next ?? SCAN_START;
  }

  /**
   * Serves an RPC from the old shard's leader. Calls `done` once the node has the entries up to `index`, or
   * after `timeoutMs`.
   */
  called({ members, index }: BootstrapRequest, timeoutMs: number, done: () => void): void {
    this.#sources = members;
    if (this.upTo >= index) done();
    else this.wait(timeoutMs, done, index);
  }

  /**
   * Pulls until the node has the entries up to `index`, is initialized or is abandoned. Then calls `done`.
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
    // The members that the last RPC listed may all be gone, and no leader may ask again. Also try the
    // original members, since one of them may know the current ones.
    this.#addSources(this.#origin.members);
    this.#missesAtAlarm = this.#misses;
    if (this.#isEmptying) this.#abandon();
    else this.#pull();
  }

  #addSources(members: SplitOrigin["members"]): void {
    const added = members.filter(({ id }) => !this.#sources.some((source) => source.id === id));
    this.#sources = [...this.#sources, ...added];
  }

  #pull(): void {
    if (this.state !== "pulling") return;
    const { electionTimeoutMs, heartbeatMs } = this.#options;
    this.#host.wakeAt(this.#host.now() + CHECK_EVERY_TIMEOUTS * electionTimeoutMs);
    const source = this.#sources[this.#misses % this.#sources.length];
    if (this.#isPulling || source === undefined) return;
    this.#isPulling = true;
    if (this.upTo > 0 && !this.#applyEntries()) {
      this.#host.after(0, () => {
        this.#isPulling = false;
        this.#pull();
      });
      return;
    }
    const asked = [...this.#waits].map(({ index }) => index).filter(Number.isFinite);
    const minIndex = toIndex(Math.max(this.#origin.index, ...asked));
    const place = this.scannedTo ?? this.upTo;
    const query = { kind: "pull", at: firstSlotsOf(this.#identity).from, place } as const;
    // The first pull is linearizable. If this node was wiped after the `split` step, the source has to know
    // of that step to turn it away (see `answerPull`), and a lagging follower might not.
    const consistency = place === SCAN_START ? "linearizable" : "local";
    const request: Request = { kind: "query", query, consistency, minIndex };
    // One source that hangs must cost little. But once each has missed, they may all be slow.
    const timeoutMs = this.#misses < this.#sources.length ? electionTimeoutMs : rpcTimeoutMs(this.#options);
    this.#host.ask({ shard: this.#origin.shard, ...source }, request, timeoutMs, (answer) => {
      this.#isPulling = false;
      const hasMore = this.#handlePulled(answer);
      const hasUnasked = this.#misses - this.#missesAtAlarm < this.#sources.length;
      if (hasMore) this.#pull();
      else if (this.#waits.size > 0 || hasUnasked)
        this.#host.after(heartbeatMs * RETRY_PAUSE, () => this.#pull());
    });
  }

  /** Takes a step of a checkpoint, and applies what was pulled. Returns whether there is memory for more. */
  #applyEntries(): boolean {
    const { store } = this.#host.storage;
    store.stepAlone();
    store.commit(this.upTo);
    return !store.lacksMemory;
  }

  /** Handles the answer to a pull. Returns whether to pull again immediately. */
  #handlePulled(answer: Answer | null): boolean {
    if (this.state !== "pulling") return false;
    const part = answer?.kind === "result" && answer.result.kind === "pulled" ? answer.result.part : null;
    // Keep up with the old shard's members. After a cancellation no leader sends RPCs, and all the members
    // that this node knows might be replaced before it finds out.
    this.#addSources(answer?.voters ?? []);
    this.#unknownAnswers =
      answer?.kind === "failure" && answer.reason === "no-such-cluster" ? this.#unknownAnswers + 1 : 0;
    // If no source belongs to a shard, a delayed RPC has set up this node after its cluster was erased.
    // Giving up is safe until the scan has ended, because no split can depend on the node yet.
    const isOrphan = this.upTo === 0 && this.#unknownAnswers >= this.#sources.length;
    if (isOrphan || part?.kind === "over") this.#abandon();
    else if (part?.kind === "released") this.#startBehind(part.term);
    else if (part === null || !(part.kind === "chunk" ? this.#storeChunk(part) : this.#storeEntries(part))) {
      this.#misses += 1;
      return false;
    }
    this.#missesAtAlarm = Number.NEGATIVE_INFINITY;
    this.#endWaits();
    return answer?.kind === "result" && (this.upTo < answer.index || this.#waits.size > 0);
  }

  /** Returns false if the chunk was damaged on its way. */
  #storeChunk({ base, chunk, checksum }: Extract<PulledPart, { kind: "chunk" }>): boolean {
    if (checksum !== snapshotChecksum(base, chunk)) return false;
    const { storage } = this.#host;
    const { next, asOf, data } = chunk;
    const consistentIndex = toIndex(
      Math.max(asOf, storage.store.stored.incomingSnapshot?.consistentIndex ?? 0),
    );
    const snapshot: SnapshotWrite =
      next === null
        ? { kind: "end", base, consistentIndex, data }
        : { kind: "progress", incoming: { baseIndex: base.index, next, consistentIndex }, data };
    storage.write({ ...noWrite, snapshot });
    return true;
  }

  /** Returns false if there are none, or if one was damaged on its way. */
  #storeEntries({ entries, leader, format }: Extract<PulledPart, { kind: "entries" }>): boolean {
    const last = entries.at(-1);
    if (last === undefined || !entries.every(isIntact)) return false;
    // The old shard's changes of members mean nothing here.
    const append = entries.map((one) => (one.kind === "configuration" ? noop(one.index, one.term) : one));
    if (leader === null) this.#host.storage.write({ ...noWrite, append });
    else this.#startAsleep(append, this.#firstEntry(toIndex(last.index + 1), last.term + 1, format), leader);
    return true;
  }

  /**
   * The new shard's first entry, which records the format of the keys that it has copied. After a rollback, a
   * version that can't read the old shard must refuse this one too.
   */
  #firstEntry(index: Index, term: Term, format: number): Entry {
    const { configuration } = this.#identity;
    if (format === configuration.format) return noop(index, term);
    return createEntry(index, term, "configuration", encodeConfiguration({ ...configuration, format }));
  }

  /**
   * All new nodes start with the same log, so all of it counts as committed. `first` is added because a
   * sleeping shard's log always ends with an entry of its leader's term.
   */
  #startAsleep(entries: readonly Entry[], first: Entry, leader: NodeId): void {
    const { index, term } = first;
    // The shard starts asleep, but its leader has to wake up and clear the logs that stay in the old shard.
    if (leader === this.#identity.id) this.#host.wakeAt(this.#host.now() + this.#options.heartbeatMs);
    // Followers need an alarm too. If the first leader is lost and no request arrives, the layer would stall.
    else if (this.#host.layer.isActive) this.#host.wakeAt(this.#host.now() + this.#options.electionTimeoutMs);
    this.#initialize({
      ...noWrite,
      hardState: { currentTerm: term, votedFor: leader },
      sleep: { term, leader, index, round: 0 },
      append: [...entries, first],
    });
  }

  /**
   * Starts as an ordinary member that lags. Its log is a prefix of the one that a majority began with, so it
   * can't win an election before it has caught up.
   *
   * But the first leader believes that all began with the whole log, and would never send the rest. That
   * leader's term is at most one after the old shard's. So this node starts in a later one, which deposes it.
   */
  #startBehind(oldTerm: Term): void {
    this.#host.wakeAt(this.#host.now() + this.#options.electionTimeoutMs);
    this.#initialize({ ...noWrite, hardState: { currentTerm: oldTerm + 2, votedFor: null } });
  }

  #initialize(write: Write): void {
    const { storage } = this.#host;
    storage.transaction(() => {
      storage.write(write);
      storage.store.commit(this.upTo);
      // The pulled entries may have trimmed records, and no task was running to schedule a vacuum.
      storage.store.requestVacuum();
      storage.start();
    });
    this.state = "initialized";
    this.#onInitialized();
  }

  /** Deletes some rows, and sets the alarm to continue if any are left. */
  #abandon(): void {
    const { storage } = this.#host;
    const hardState = { currentTerm: 0, votedFor: null, isRemoved: true } as const;
    this.state = "abandoned";
    storage.transaction(() => {
      this.#isEmptying = !storage.reset(this.#identity);
      if (!this.#isEmptying) storage.write({ ...noWrite, hardState });
    });
    if (this.#isEmptying) this.#host.wakeAt(this.#host.now());
  }

  #endWaits(): void {
    for (const { index, end } of [...this.#waits]) if (this.state !== "pulling" || index <= this.upTo) end();
  }
}

const noWrite: Write = { hardState: null, sleep: null, truncateFrom: null, append: [] };

const noop = (index: Index, term: Term): Entry => createEntry(index, term, "noop", new Uint8Array(0));
