import type { Quota } from "../../core/log/metadata.ts";
import type { AppendCommand } from "../../core/log/types.ts";
import type { Message } from "../../core/raft/messages.ts";
import type { ConfirmedRead } from "../../core/raft/ready.ts";
import { type Index, type NodeId, type Term, toIndex } from "../../core/raft/types.ts";
import { advanced } from "../../core/soft-invariant.ts";
import type { Answer } from "../../protocol/transport/requests.ts";
import type { NodeDeps } from "../host.ts";
import { changedIn, type WatchKey } from "../reading/changes.ts";
import type { Load } from "./load.ts";

type Deps = Pick<NodeDeps, "raft" | "storage" | "splits">;

/** A follower waits for the answer to a request that it has forwarded. */
interface FollowerWait {
  readonly follower: NodeId;
  readonly pending: PendingRequest;
  readonly give: (answer: Answer) => void;
}

/**
 * A read that waits for a majority; `index` is null if this node stopped leading before the read was
 * confirmed.
 */
type ReadWait = (index: Index | null) => void;

/**
 * Everything that waits in one node: for a confirmed read, a commit, or a change of a log. It is kept only in
 * memory.
 */
export class Waiting {
  readonly #deps: Deps;
  /** Writes that wait for their own entries. */
  readonly entries = new Waits<{ readonly index: Index }>();
  /** Reads that wait for the index that they must see. */
  readonly commits = new Waits<{ readonly index: Index }>();
  /** Long polls that wait for a log to change. */
  readonly tails = new Waits<{ readonly log: WatchKey }>();
  readonly #reads = new Map<number, ReadWait>();
  readonly #followers = new Set<FollowerWait>();
  /** The commit index up to which waits for changed logs were notified. */
  #notifiedIndex: Index = toIndex(0);

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  forRead(context: number, wait: ReadWait): void {
    this.#reads.set(context, wait);
  }

  /**
   * Gives a provisional answer as soon as the follower can commit by itself. The request stays open here
   * until its real answer.
   */
  forFollower(wait: FollowerWait): void {
    this.#followers.add(wait);
    wait.pending.atEnd(() => this.#followers.delete(wait));
  }

  /** Reads that no majority has confirmed. Their requests may be over. */
  get unconfirmed(): number {
    return this.#reads.size;
  }

  /**
   * Ends the waits that are over. Called after a cycle, with the reads that it confirmed.
   *
   * A deposed leader fails its reads at once. Its writes wait on, because the next leader may still commit
   * their entries. `awaitEntry` in `context.ts` chooses their answers.
   */
  settle(reads: readonly ConfirmedRead[]): void {
    for (const { context, index } of reads) {
      const wait = this.#reads.get(context);
      this.#reads.delete(context);
      wait?.(index);
    }
    const { role, commitIndex } = this.#deps.raft.state;
    if (role.name !== "leader") this.#loseReads();
    this.entries.end(({ index }) => index <= commitIndex);
    this.commits.end(({ index }) => index <= commitIndex);
    this.#notifyTails(commitIndex);
    for (const wait of this.#followers) this.#answerEarly(wait);
  }

  #answerEarly(wait: FollowerWait): void {
    const { raft } = this.#deps;
    const expected = wait.pending.ifCommitted();
    if (expected?.term !== raft.state.currentTerm) return;
    const { index, answer } = expected;
    const durable = raft.delegateCommit(wait.follower, index);
    if (durable === null) return;
    this.#followers.delete(wait);
    wait.give({ kind: "provisional", index, answer, durable });
  }

  /** This node does not lead any more, so its reads can't be confirmed. */
  #loseReads(): void {
    const waits = [...this.#reads.values()];
    this.#reads.clear();
    for (const wait of waits) wait(null);
  }

  /** Lets requests read again if their log has changed. A snapshot or a split may have changed any log. */
  #notifyTails(commitIndex: Index): void {
    const notified = this.#notifiedIndex;
    const { snapshot } = this.#deps.raft.state;
    if (commitIndex === notified || commitIndex < snapshot.readableIndex) return;
    this.#notifiedIndex = advanced(notified, commitIndex, "the index that requests know");
    if (this.tails.size === 0) return;
    const withNames = this.tails.count(({ log }) => typeof log === "string") > 0;
    const logs = changedIn(this.#deps, notified, commitIndex, withNames);
    this.tails.end(({ log }) => logs === null || logs.includes(log));
  }
}

type Wait<T> = T & { readonly run: () => void };

class Waits<T> {
  readonly #waits = new Set<Wait<T>>();

  get size(): number {
    return this.#waits.size;
  }

  count(matches: (wait: T) => boolean): number {
    return [...this.#waits].filter(matches).length;
  }

  /** Returns a function that cancels the wait. */
  add(wait: Wait<T>): () => void {
    this.#waits.add(wait);
    return () => this.#waits.delete(wait);
  }

  /** Runs the waits that are over. All are removed first, because running one may add a new wait. */
  end(isOver: (wait: T) => boolean): void {
    if (this.#waits.size === 0) return;
    const over = [...this.#waits].filter(isOver);
    for (const wait of over) this.#waits.delete(wait);
    for (const wait of over) wait.run();
  }
}

/** The answer that a request gets if the entry at `index` is committed with `term`. */
export interface Expected {
  readonly index: Index;
  readonly term: Term;
  readonly answer: Answer;
}

const notKnown = (): null => null;

/** One request in flight: answered exactly once, in time or by its deadline. */
export class PendingRequest {
  /** The answer if the request's time runs out now. */
  ifLate: () => Answer;
  /** Null: the answer depends on more than one commit. */
  ifCommitted: () => Expected | null = notKnown;
  readonly #give: (answer: Answer) => void;
  readonly #atEnd: ((answer: Answer) => void)[] = [];
  #answer: Answer | null = null;

  constructor(give: (answer: Answer) => void, ifLate: () => Answer) {
    this.#give = give;
    this.ifLate = ifLate;
  }

  get isAnswered(): boolean {
    return this.#answer !== null;
  }

  /** Runs `cleanUp` when the request gets any answer, or at once if it already has one. */
  atEnd(cleanUp: (answer: Answer) => void): void {
    if (this.#answer !== null) cleanUp(this.#answer);
    else this.#atEnd.push(cleanUp);
  }

  answer(answer: Answer): void {
    if (this.#answer !== null) return;
    this.#answer = answer;
    for (const cleanUp of this.#atEnd) cleanUp(answer);
    this.#give(answer);
  }
}

/** An append that waits for others, to share an entry with them. */
export interface CoalescingAppend {
  readonly command: AppendCommand;
  readonly caller: Caller;
}

/** The request that a command came with. */
export interface Caller {
  /** The member nearest to the request's client. Null: not known. */
  readonly near: NodeId | null;
  /** See `RequestHeader`. */
  readonly slot: number | undefined;
  /** The limits of its tenant. */
  readonly quotas: readonly Quota[];
  readonly pending: PendingRequest;
}

interface ReaderDeps extends Pick<NodeDeps, "host" | "raft" | "splits" | "options" | "counters"> {
  readonly load: Load;
  readonly waiting: Waiting;
}

/**
 * Lets a follower hear of commits at once while readers wait at that follower. Without readers it costs
 * nothing. Each answer to the leader says whether readers wait, so the leader learns of new readers with the
 * next entry. If readers wait for entries that this node already holds, the node asks the leader for a read
 * index. That round tells the leader of the readers, and this node of the commit.
 */
export class WaitingReaders {
  readonly #deps: ReaderDeps;
  /** Whether live readers follow logs here. */
  #isFollowed = false;
  /** Whether the leader knows that readers wait here. */
  #isReported = false;

  constructor(deps: ReaderDeps) {
    this.#deps = deps;
  }

  /**
   * Call this before consensus handles messages. The answers to them tell the leader whether readers wait.
   */
  report(messages: readonly Message[]): void {
    const { raft, load, waiting, splits } = this.#deps;
    // The nodes of a new shard will ask for the step `split` as soon as it is committed, and their logs are
    // away until then.
    const isSplitting = splits.openAt(raft.state.lastIndex) !== null;
    const hasReaders = this.#isFollowed || isSplitting || load.readers.total > 0 || waiting.entries.size > 0;
    raft.expectCommits(hasReaders);
    if (messages.some(({ type }) => type === "AppendEntries")) this.#isReported = hasReaders;
  }

  /** Call this whenever live readers may have come or gone. */
  followed(isFollowed: boolean): void {
    this.#isFollowed = isFollowed;
    this.review();
  }

  /** Call this after each cycle. */
  review(): void {
    const { raft, host, counters, options } = this.#deps;
    const { leader, id } = raft.state;
    if (this.#isReported || leader === null || leader === id || !this.#isKeptWaiting()) return;
    this.#isReported = true;
    counters.calls += 1;
    host.forward(leader, { kind: "read-index" }, options.electionTimeoutMs, () => {});
  }

  /** Whether readers wait here for an entry that the leader may have committed already. */
  #isKeptWaiting(): boolean {
    const { raft, waiting } = this.#deps;
    const { sleepState, lastIndex, commitIndex } = raft.state;
    if (sleepState !== null) return false;
    return (
      waiting.commits.size > 0 || (lastIndex > commitIndex && (this.#isFollowed || waiting.tails.size > 0))
    );
  }
}
