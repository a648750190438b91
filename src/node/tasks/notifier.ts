import { SUBSCRIPTION_PREFIX, SUBSCRIPTIONS_LOG } from "../../core/log/limits.ts";
import type { Raft } from "../../core/raft/raft.ts";
import type { Index } from "../../core/raft/types.ts";
import type { Host, NodeDeps } from "../host.ts";
import type { BackgroundTask } from "./task.ts";

/** Delay before another try, if the dispatcher could not be told, ms. */
const againMs = 1_000;

/** After this time without an answer, a notification counts as lost, ms. */
const lostAfterMs = 10_000;

/** The most names in a notification. With more names, the notification says that any log may have changed. */
const namesMax = 1_000;

/** If a look for subscriptions skips more deleted ones than this, the next look is delayed: no tenant pays for this work. */
const removedMax = 100;
const lookPauseMs = 10_000;

interface Hints {
  /** Whether the dispatcher has heard of all changes. */
  readonly isHeard?: boolean;
}

/**
 * Tells the dispatcher of the cluster's subscriptions which logs have changed, once the changes are committed. The leader sends
 * one notification at a time, and repeats it until it is heard. A new leader first says that any log may have changed, because
 * its predecessor may have died before it sent a notification.
 *
 * A cluster without subscriptions sends nothing. The leader looks for subscriptions only when it is new, or after a metadata entry was
 * written.
 */
export class Notifier implements BackgroundTask {
  readonly #raft: Raft;
  readonly #host: Host;
  readonly #answered: () => void;
  /** Only the first shard has the subscriptions. In a later one, their log shows that the cluster has had some. */
  readonly #isFirstShard: boolean;
  /** The last entry that the dispatcher has heard of. Null: this node has told the dispatcher nothing in this term. */
  #heard: Index | null = null;
  /** The term in which this node leads; 0: it does not lead. */
  #term = 0;
  /** Whether there are subscriptions; null: not known yet. */
  #isWatched: boolean | null = null;
  /** Once this index is committed, look whether there are subscriptions. */
  #lookIndex: Index | null = null;
  /** The earliest time to check whether the last subscription is gone, ms since the epoch. */
  #looksAt = 0;
  #isTelling = false;
  /** When to tell again, or to check whether the last notification was lost, ms since the epoch. */
  #againAt: number | null = null;

  /** The dispatcher's answer, or its absence, causes a cycle. */
  constructor({ raft, host, splits, enter }: NodeDeps, hints: Hints) {
    this.#raft = raft;
    this.#host = host;
    this.#answered = () => enter(() => {});
    this.#isFirstShard = splits.slotsAt(raft.state.lastIndex).from === 0;
    if (hints.isHeard !== true) return;
    const { currentTerm, commitIndex } = raft.state;
    this.#begin(currentTerm, commitIndex);
    this.#done(commitIndex);
  }

  /** Without hints, each instance would make the dispatcher look at all logs. */
  sleep(): Hints {
    return { isHeard: this.#heard === this.#raft.state.commitIndex };
  }

  /** If this node dies while it notifies the dispatcher, the other nodes must be awake to do that instead. */
  get isBusy(): boolean {
    return this.#isTelling || this.alarmAt !== null;
  }

  get alarmAt(): number | null {
    return this.#term === 0 ? null : this.#againAt;
  }

  /** A metadata entry was appended at `index`: once committed, it may be the first subscription, or remove the last. */
  metadataChanged(index: Index, isRemoval: boolean): void {
    // If the look after a removal is still to come, this metadata entry may be the only subscription.
    if (isRemoval || this.#isWatched !== true || this.#lookIndex !== null) this.#lookIndex = index;
  }

  /** The log of the subscriptions was created at `index`. A later shard then looks again whether it is watched. */
  marked(index: Index): void {
    if (!this.#isFirstShard) this.#begin(this.#term, index);
  }

  beforeReplication(): void {
    const { role, currentTerm: term, commitIndex, lastIndex } = this.#raft.state;
    if (role.name !== "leader") {
      this.#term = 0;
      return;
    }
    if (term !== this.#term) this.#begin(term, lastIndex);
    if (commitIndex === this.#heard || this.#isTelling || this.#isTooSoon()) return;
    this.#lookForWatchers(commitIndex);
    if (this.#isWatched === true) this.#tell(commitIndex);
    else if (this.#isWatched === false) this.#done(commitIndex);
  }

  /** A new leader learns how much of its log is committed only when an entry of its own term is committed. */
  #begin(term: number, lastIndex: Index): void {
    this.#term = term;
    this.#heard = null;
    this.#isWatched = null;
    this.#lookIndex = lastIndex;
    this.#againAt = null;
  }

  #isTooSoon(): boolean {
    return this.#againAt !== null && this.#host.now() < this.#againAt;
  }

  /** Looks for a subscription. Until `#lookIndex` is committed, finding none proves nothing. */
  #lookForWatchers(commitIndex: Index): void {
    if (this.#lookIndex === null || (this.#isWatched === true && this.#host.now() < this.#looksAt)) return;
    const { storage } = this.#host;
    const incarnation = storage.view(commitIndex).incarnation(SUBSCRIPTIONS_LOG);
    const range = { prefix: SUBSCRIPTION_PREFIX, after: null, limit: 1, upTo: commitIndex };
    let removed = 0;
    const isThere =
      incarnation !== null &&
      (!this.#isFirstShard ||
        storage.listMetadata({ ...range, log: incarnation.id, onRemoved: () => removed++ }).length > 0);
    if (removed > removedMax) this.#looksAt = this.#host.now() + lookPauseMs;
    const isFinal = commitIndex >= this.#lookIndex;
    if (isThere || isFinal) this.#isWatched = isThere;
    if (isFinal) this.#lookIndex = null;
  }

  #tell(commitIndex: Index): void {
    const names = this.#heard === null ? null : this.#namesAfter(this.#heard, commitIndex);
    if (names?.length === 0) {
      this.#done(commitIndex);
      return;
    }
    const term = this.#term;
    this.#isTelling = true;
    this.#againAt = this.#host.now() + lostAfterMs;
    this.#host.tell(names, (isHeard) => {
      this.#isTelling = false;
      // A new term begins from scratch.
      if (term === this.#term) {
        if (isHeard) this.#done(commitIndex);
        else {
          this.#againAt = this.#host.now() + againMs;
          this.#host.wakeAt(this.#againAt);
        }
      }
      this.#answered();
    });
  }

  /** Nothing up to here needs to be told. */
  #done(commitIndex: Index): void {
    this.#heard = commitIndex;
    this.#againAt = null;
  }

  /** The names of the logs that entries in (heard, commitIndex] changed, without internal logs. Null: there are too many. */
  #namesAfter(heard: Index, commitIndex: Index): readonly string[] | null {
    const logs = this.#host.storage.touched(heard, commitIndex);
    if (logs.length > namesMax) return null;
    const view = this.#host.storage.view(commitIndex);
    const names = new Set(logs.flatMap((log) => view.incarnationOf(log)?.name ?? []));
    return [...names].filter((name) => !name.startsWith("_"));
  }
}
