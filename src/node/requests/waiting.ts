import type { LogId } from "../../log/types.ts";
import type { Message } from "../../raft/messages.ts";
import type { Raft } from "../../raft/raft.ts";
import type { ConfirmedRead } from "../../raft/ready.ts";
import { type Index, type Term, toIndex } from "../../raft/types.ts";
import { advanced } from "../../soft-invariant.ts";
import type { Storage } from "../../storage/contract.ts";
import type { Answer } from "../../transport/protocol.ts";
import type { Host } from "../host.ts";
import type { NodeCounters } from "../measures.ts";
import type { Load } from "./load.ts";

/**
 * A request waits for an entry to be committed. `settle` learns whether the entry still has this `term`; null: that is not known
 * any more.
 */
interface EntryWait {
  readonly index: Index;
  readonly term: Term;
  readonly settle: (isCommitted: boolean | null) => void;
}

/** A request waits until this index is committed. */
interface CommitWait {
  readonly index: Index;
  readonly run: () => void;
}

/** A request waits for a log to change. */
interface TailWait {
  readonly log: LogId;
  readonly run: () => void;
}

/** A read that waits for a majority; `index` is null if this node stopped leading before the read was confirmed. */
type ReadWait = (index: Index | null) => void;

/** Everything that waits in one node. It is kept only in memory. */
export class Waiting {
  readonly #entries = new Set<EntryWait>();
  readonly #commits = new Set<CommitWait>();
  readonly #tails = new Set<TailWait>();
  readonly #reads = new Map<number, ReadWait>();

  forEntry(wait: EntryWait): () => void {
    return join(this.#entries, wait);
  }

  forCommit(wait: CommitWait): () => void {
    return join(this.#commits, wait);
  }

  forTail(wait: TailWait): () => void {
    return join(this.#tails, wait);
  }

  forRead(context: number, wait: ReadWait): void {
    this.#reads.set(context, wait);
  }

  /** Reads that no majority has confirmed. Their requests may be over. */
  get unconfirmed(): number {
    return this.#reads.size;
  }

  get hasEntries(): boolean {
    return this.#entries.size > 0;
  }

  get hasCommits(): boolean {
    return this.#commits.size > 0;
  }

  get hasTails(): boolean {
    return this.#tails.size > 0;
  }

  confirmRead(context: number, index: Index): void {
    const wait = this.#reads.get(context);
    this.#reads.delete(context);
    wait?.(index);
  }

  /** This node does not lead any more, so its reads can't be confirmed. */
  loseReads(): void {
    const waits = [...this.#reads.values()];
    this.#reads.clear();
    for (const wait of waits) wait(null);
  }

  /** Ends the waits up to `commitIndex`. `isOfTerm` says whether the committed entry at an index has this term. */
  committed(commitIndex: Index, isOfTerm: (index: Index, term: Term) => boolean | null): void {
    for (const wait of leave(this.#entries, ({ index }) => index <= commitIndex)) {
      wait.settle(isOfTerm(wait.index, wait.term));
    }
    for (const wait of leave(this.#commits, ({ index }) => index <= commitIndex)) wait.run();
  }

  allChanged(): void {
    for (const wait of leave(this.#tails, () => true)) wait.run();
  }

  changed(logs: readonly LogId[]): void {
    for (const wait of leave(this.#tails, ({ log }) => logs.includes(log))) wait.run();
  }
}

function join<T>(waits: Set<T>, wait: T): () => void {
  waits.add(wait);
  return () => waits.delete(wait);
}

/** Removes and returns the waits that are over. All are removed first, because running one may add a new wait. */
function leave<T>(waits: Set<T>, isOver: (wait: T) => boolean): readonly T[] {
  const over = [...waits].filter(isOver);
  for (const wait of over) waits.delete(wait);
  return over;
}

/** One request under way: answered exactly once, in time or by its deadline. */
export class Ticket {
  /** The answer if the request's time runs out now. */
  ifLate: () => Answer;
  readonly #give: (answer: Answer) => void;
  readonly #atEnd: (() => void)[] = [];
  #answered = false;

  constructor(give: (answer: Answer) => void, ifLate: () => Answer) {
    this.#give = give;
    this.ifLate = ifLate;
  }

  get isAnswered(): boolean {
    return this.#answered;
  }

  /** Runs `cleanUp` when the request gets any answer, or at once if it already has one. */
  atEnd(cleanUp: () => void): void {
    if (this.#answered) cleanUp();
    else this.#atEnd.push(cleanUp);
  }

  answer(answer: Answer): void {
    if (this.#answered) return;
    this.#answered = true;
    for (const cleanUp of this.#atEnd) cleanUp();
    this.#give(answer);
  }
}

/** Tells waiting requests of confirmed reads, commits, and changes of logs. */
export class Settlement {
  readonly #raft: Raft;
  readonly #storage: Storage;
  readonly #waiting: Waiting;
  /** The commit index up to which waits for changed logs were notified. */
  #toldCommit: Index = toIndex(0);

  constructor(raft: Raft, storage: Storage, waiting: Waiting) {
    this.#raft = raft;
    this.#storage = storage;
    this.#waiting = waiting;
  }

  /** Called after a cycle, with the reads that it confirmed. */
  settle(reads: readonly ConfirmedRead[]): void {
    for (const { context, index } of reads) this.#waiting.confirmRead(context, index);
    const { role, commitIndex } = this.#raft.state;
    if (role.name !== "leader") this.#waiting.loseReads();
    this.#waiting.committed(commitIndex, (index, term) => this.#raft.isOfTerm(index, term));
    this.#tellTails(commitIndex);
  }

  /** Lets requests read again if their log has changed. A snapshot may have changed any log. */
  #tellTails(commitIndex: Index): void {
    const told = this.#toldCommit;
    const { snapshot } = this.#raft.state;
    if (commitIndex === told || commitIndex < snapshot.readableIndex) return;
    this.#toldCommit = advanced(told, commitIndex, "the index that requests know");
    if (told < snapshot.index) this.#waiting.allChanged();
    else if (this.#waiting.hasTails) this.#waiting.changed(this.#storage.touched(told, commitIndex));
  }
}

interface Parts {
  readonly raft: Raft;
  readonly host: Host;
  readonly load: Load;
  readonly waiting: Waiting;
  readonly counters: NodeCounters;
}

/**
 * Lets a follower hear of commits at once while readers wait at that follower. Without readers it costs nothing. Each answer to
 * the leader says whether readers wait, so the leader learns of new readers with the next entry. If readers wait for entries that
 * this node already holds, the node asks the leader for a read index. That round tells the leader of the readers, and this node
 * of the commit.
 */
export class Readers {
  readonly #parts: Parts;
  /** How long the leader may take to answer, ms. */
  readonly #timeoutMs: number;
  /** Whether tails follow logs here. */
  #hasTails = false;
  /** Whether the leader knows that readers wait here. */
  #isTold = false;

  constructor(parts: Parts, timeoutMs: number) {
    this.#parts = parts;
    this.#timeoutMs = timeoutMs;
  }

  /** Call this before consensus handles messages. The answers to them tell the leader whether readers wait. */
  report(messages: readonly Message[]): void {
    const { raft, load, waiting } = this.#parts;
    const hasReaders = this.#hasTails || load.readers > 0 || waiting.hasEntries;
    raft.expectCommits(hasReaders);
    if (messages.some(({ type }) => type === "AppendEntries")) this.#isTold = hasReaders;
  }

  /** Call this whenever tails may have come or gone. */
  followed(hasTails: boolean): void {
    this.#hasTails = hasTails;
    this.review();
  }

  /** Call this after each cycle. */
  review(): void {
    const { raft, host, counters } = this.#parts;
    const { leader, id } = raft.state;
    if (this.#isTold || leader === null || leader === id || !this.#isKeptWaiting()) return;
    this.#isTold = true;
    counters.calls += 1;
    host.forward(leader, { kind: "read-index" }, this.#timeoutMs, () => {});
  }

  /** Whether readers wait here for an entry that the leader may have committed already. */
  #isKeptWaiting(): boolean {
    const { raft, waiting } = this.#parts;
    const { sleepMark, lastIndex, commitIndex } = raft.state;
    if (sleepMark !== null) return false;
    return waiting.hasCommits || (lastIndex > commitIndex && (this.#hasTails || waiting.hasTails));
  }
}
