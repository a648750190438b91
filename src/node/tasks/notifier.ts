import { SUBSCRIPTION_PREFIX, SUBSCRIPTIONS_LOG } from "../../core/log/limits.ts";
import type { Raft } from "../../core/raft/raft.ts";
import type { Index } from "../../core/raft/types.ts";
import { type Declaration, fingerprintOf, handles } from "../../protocol/subscriptions/declarations.ts";
import type { Host, NodeDeps } from "../host.ts";
import type { BackgroundTask } from "./task.ts";

/** Delay before another try, if the dispatcher could not be notified, ms. */
const retryMs = 1_000;

/** After this time without an answer, a notification counts as lost, ms. */
const lostAfterMs = 10_000;

/** The most names in a notification. With more names, the notification says that any log may have changed. */
const namesMax = 1_000;

/** If a check for subscriptions skips more deleted ones than this, the next check is delayed: no tenant pays for this work. */
const removedMax = 100;
const checkPauseMs = 10_000;

interface Hints {
  /** Whether the dispatcher has heard of all changes. */
  readonly isHeard?: boolean;
  /** The fingerprint of the handlers at that time. Other handlers may want changes that were not reported. */
  readonly handlers?: number;
}

/**
 * Tells the dispatcher of the cluster's subscriptions which logs have changed, once the changes are committed. The leader sends
 * one notification at a time, and repeats it until it is heard. A new leader first says that any log may have changed, because
 * its predecessor may have died before it sent a notification.
 *
 * A cluster without subscriptions reports only the logs of its handlers. The leader looks for subscriptions only when it is new, or
 * after a metadata entry was written.
 */
export class Notifier implements BackgroundTask {
  readonly #raft: Raft;
  readonly #host: Host;
  readonly #handlers: readonly Declaration[];
  readonly #answered: () => void;
  /** Only the first shard has the subscriptions. In a later one, their log shows that the cluster has had some. */
  readonly #isFirstShard: boolean;
  /** The last entry that the dispatcher has heard of. Null: this node has told the dispatcher nothing in this term. */
  #heard: Index | null = null;
  /** The term in which this node leads; 0: it does not lead. */
  #term = 0;
  /** Whether there are subscriptions; null: not known yet. */
  #hasSubscriptions: boolean | null = null;
  /** Once this index is committed, check whether there are subscriptions. */
  #checkIndex: Index | null = null;
  /** The earliest time to check whether the last subscription is gone, ms since the epoch. */
  #checkAt = 0;
  #isInFlight = false;
  /** When to retry, or to check whether the last notification was lost, ms since the epoch. */
  #retryAt: number | null = null;

  /** The dispatcher's answer, or its absence, causes a cycle. */
  constructor({ raft, host, splits, enter }: NodeDeps, hints: Hints) {
    this.#raft = raft;
    this.#host = host;
    this.#handlers = host.handlers ?? [];
    this.#answered = () => enter(() => {});
    this.#isFirstShard = splits.slotsAt(raft.state.lastIndex).from === 0;
    if (hints.isHeard !== true || hints.handlers !== fingerprintOf(this.#handlers)) return;
    const { currentTerm, commitIndex } = raft.state;
    this.#begin(currentTerm, commitIndex);
    this.#done(commitIndex);
  }

  /** Without hints, each instance would make the dispatcher look at all logs. */
  sleep(): Hints {
    return { isHeard: this.#heard === this.#raft.state.commitIndex, handlers: fingerprintOf(this.#handlers) };
  }

  /** If this node dies while it notifies the dispatcher, the other nodes must be awake to do that instead. */
  get isBusy(): boolean {
    return this.#isInFlight || this.alarmAt !== null;
  }

  get alarmAt(): number | null {
    return this.#term === 0 ? null : this.#retryAt;
  }

  /** A metadata entry was appended at `index`: once committed, it may be the first subscription, or remove the last. */
  metadataChanged(index: Index, isRemoval: boolean): void {
    // If the check after a removal is still to come, this metadata entry may be the only subscription.
    if (isRemoval || this.#hasSubscriptions !== true || this.#checkIndex !== null) this.#checkIndex = index;
  }

  /** The log of the subscriptions was created at `index`. A later shard then checks again for subscriptions. */
  logCreated(index: Index): void {
    if (!this.#isFirstShard) this.#begin(this.#term, index);
  }

  beforeReplication(): void {
    const { role, currentTerm: term, commitIndex, lastIndex } = this.#raft.state;
    if (role.name !== "leader") {
      this.#term = 0;
      return;
    }
    if (term !== this.#term) this.#begin(term, lastIndex);
    if (commitIndex === this.#heard || this.#isInFlight || this.#isTooSoon()) return;
    this.#checkSubscriptions(commitIndex);
    if (this.#hasSubscriptions === null) return;
    if (this.#hasSubscriptions || this.#handlers.length > 0) this.#notify(commitIndex);
    else this.#done(commitIndex);
  }

  /** A new leader learns how much of its log is committed only when an entry of its own term is committed. */
  #begin(term: number, lastIndex: Index): void {
    this.#term = term;
    this.#heard = null;
    this.#hasSubscriptions = null;
    this.#checkIndex = lastIndex;
    this.#retryAt = null;
  }

  #isTooSoon(): boolean {
    return this.#retryAt !== null && this.#host.now() < this.#retryAt;
  }

  /** Looks for a subscription. Until `#checkIndex` is committed, finding none proves nothing. */
  #checkSubscriptions(commitIndex: Index): void {
    if (this.#checkIndex === null || (this.#hasSubscriptions === true && this.#host.now() < this.#checkAt))
      return;
    const { storage } = this.#host;
    const incarnation = storage.view(commitIndex).incarnation(SUBSCRIPTIONS_LOG);
    const range = { prefix: SUBSCRIPTION_PREFIX, after: null, limit: 1, upTo: commitIndex };
    let removed = 0;
    const isThere =
      incarnation !== null &&
      (!this.#isFirstShard ||
        storage.listMetadata({ ...range, log: incarnation.id, onRemoved: () => removed++ }).length > 0);
    if (removed > removedMax) this.#checkAt = this.#host.now() + checkPauseMs;
    const isFinal = commitIndex >= this.#checkIndex;
    if (isThere || isFinal) this.#hasSubscriptions = isThere;
    if (isFinal) this.#checkIndex = null;
  }

  #notify(commitIndex: Index): void {
    const names = this.#heard === null ? null : this.#namesAfter(this.#heard, commitIndex);
    if (names?.length === 0) {
      this.#done(commitIndex);
      return;
    }
    const term = this.#term;
    this.#isInFlight = true;
    this.#retryAt = this.#host.now() + lostAfterMs;
    this.#host.tell(names, (isHeard) => {
      this.#isInFlight = false;
      // A new term begins from scratch.
      if (term === this.#term) {
        if (isHeard) this.#done(commitIndex);
        else {
          this.#retryAt = this.#host.now() + retryMs;
          this.#host.wakeAt(this.#retryAt);
        }
      }
      this.#answered();
    });
  }

  /** Nothing up to here needs a notification. */
  #done(commitIndex: Index): void {
    this.#heard = commitIndex;
    this.#retryAt = null;
  }

  /** The names of the logs that entries in (heard, commitIndex] changed, without internal logs. Null: there are too many. */
  #namesAfter(heard: Index, commitIndex: Index): readonly string[] | null {
    const logs = this.#host.storage.touched(heard, commitIndex);
    if (logs.length > namesMax) return null;
    const view = this.#host.storage.view(commitIndex);
    const names = new Set(logs.flatMap((log) => view.incarnationOf(log)?.name ?? []));
    if (!this.#hasSubscriptions)
      return [...names].filter((name) => this.#handlers.some((one) => handles(one, name)));
    return [...names].filter((name) => !name.startsWith("_"));
  }
}
