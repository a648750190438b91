// The live readers of one session. A *subscription* is one `follow` at the node. Readers at the same position
// of the same log share one, so each record crosses the network once.
//
// Invariants:
// - Each reader has its own inbox, and a subscription runs at the pace of its fastest reader. A reader that
//   falls far behind is detached, and subscribes again when it has emptied its inbox.
// - An overdraft is repaid at once, because the node holds up all readers when their total credit is gone.
// - The total credit stays within the session's limit. Half of it is divided evenly among the most
//   subscriptions that a session can have, and the other half is lent to busy ones.
// - The reader of a state has a subscription of its own. Its mailbox never fills, so it repays on receipt.

import { parseWithRecords } from "../codec.ts";
import { type Connection, logPath } from "../connection.ts";
import type { Problem } from "../errors.ts";
import { pause, whenAborted } from "../pause.ts";
import {
  fetchWirePage,
  type LiveEnd,
  type LiveUpdate,
  type LiveUpdates,
  positionAfter,
  type ResumePoint,
} from "../reading.ts";
import type { Mailbox, StatePush, StateTarget } from "../state-mailbox.ts";
import type { NodeMessage, SharedSession } from "./session.ts";

/** How far a reader may fall behind the fastest one of its subscription. */
const LAG_BYTES_MAX = 1_048_576;

/** The most credit that a state borrows. On a slow link, more would only queue up old states. */
const STATE_LOAN_BYTES_MAX = 16_384;

/** Caps the interval between renewals, because timers overflow at 2^31 ms. */
const RENEWAL_MS_MAX = 86_400_000;

/** What has arrived for one reader. */
class Inbox {
  readonly items: (LiveUpdate | LiveEnd)[] = [];
  bytes = 0;
  subscription: Subscription | undefined;
  /** The reader joined another's subscription, and no record has shown yet that both mean the same log. */
  isGuest = false;
  wake: () => void = () => {};

  add(item: LiveUpdate | LiveEnd): void {
    this.items.push(item);
    if (typeof item !== "string") this.bytes += item.bytes ?? 0;
    this.wake();
  }
}

class Subscription {
  readonly id: number;
  readonly log: string;
  readonly inboxes = new Set<Inbox>();
  /** Set instead of `inboxes` if this follows a state. */
  state: { readonly path: string; readonly mailbox: Mailbox } | undefined;
  readonly over = new AbortController();
  next: number;
  epoch: number | undefined;
  /** The log's tail in the latest message, or null until the node has confirmed the subscription. */
  tail: number | null = null;
  /** In bytes. The node's figure is never higher. */
  credit: number;
  receivedBytes = 0;

  constructor(id: number, log: string, { next, epoch }: ResumePoint, credit: number) {
    this.id = id;
    this.log = log;
    this.next = next;
    this.epoch = epoch;
    this.credit = credit;
  }

  /** The bytes that the fastest reader has not handled yet. */
  get unreadBytes(): number {
    return this.state ? 0 : Math.min(...Array.from(this.inboxes, ({ bytes }) => bytes));
  }

  get hasReaders(): boolean {
    return this.state ? !this.state.mailbox.ended.aborted : this.inboxes.size > 0;
  }

  attach(inbox: Inbox): void {
    inbox.subscription = this;
    this.inboxes.add(inbox);
  }
}

export class Subscriptions {
  /** Whether new readers need another session. */
  isFull = false;
  readonly #connection: Connection;
  readonly #session: SharedSession;
  /** A subscription without readers stays until the node has ended it, because its credit counts. */
  readonly #all = new Map<number, Subscription>();
  readonly #baseCredit: number;

  constructor(connection: Connection, session: SharedSession) {
    this.#connection = connection;
    this.#session = session;
    session.readers = this;
    this.#baseCredit = Math.floor(session.welcome.credit_max / 2 / session.welcome.readers_max);
    whenAborted(session.ended, () => {
      for (const subscription of this.#all.values()) this.#end(subscription, "lost");
    });
  }

  get count(): number {
    return this.#all.size;
  }

  async *follow(log: string, from: ResumePoint, allowMissing: boolean, signal: AbortSignal): LiveUpdates {
    const [shared] = this.#at(log, from);
    const request = { kind: "follow", from: positionAfter(from), allow_missing: allowMissing };
    const subscription = shared ?? this.#subscribe(log, from, request);
    if (subscription === null) return yield "lost";
    const inbox = new Inbox();
    inbox.isGuest = shared !== undefined;
    subscription.attach(inbox);
    if (subscription.tail !== null) inbox.add({ records: [], tail: subscription.tail });
    const release = whenAborted(signal, () => this.#detach(inbox));
    // After a logout, the previous user's records must not be delivered any more.
    const releaseLogin = this.#connection.login.whenEnded(() => {
      inbox.items.unshift("failed");
    });
    try {
      for (;;) yield* this.#take(inbox);
    } finally {
      release();
      releaseLogin();
      this.#detach(inbox);
    }
  }

  /**
   * Fills the mailbox until it ends. It sends no `after`: suppose that the cluster was restored since the
   * reader's last read. That read's index would then suppress the signal for a different state.
   */
  followState({ handler, log, path }: StateTarget, mailbox: Mailbox): void {
    const subscription = this.#subscribe(log, { next: 0 }, { kind: "follow-state", handler });
    if (subscription === null) {
      mailbox.end("lost");
      return;
    }
    subscription.state = { path, mailbox };
    whenAborted(mailbox.ended, () => {
      if (subscription.tail !== null && this.#all.has(subscription.id)) this.#unsubscribe(subscription);
    });
  }

  /**
   * Handles a message that is no answer: records, a state, or the end of a subscription. Any other kind comes
   * from a later version, and is ignored.
   */
  receive(message: NodeMessage, text: string): void {
    const { kind, reader } = message;
    const subscription = this.#all.get(reader);
    if (subscription === undefined) return;
    if (kind === "moved") this.#session.refusedLogs.add(subscription.log);
    if (kind === "records") this.#deliver(subscription, message, text);
    else if (kind === "state" || kind === "state-changed") this.#deliverState(subscription, message);
    else if (kind === "closed" || kind === "deleted") this.#end(subscription, kind);
    else if (kind === "moved") this.#end(subscription, "lost");
    else if (["trimmed", "dropped", "unreadable"].includes(kind)) this.#end(subscription, "failed");
  }

  /** Yields the next item of an inbox, and grants credit once the reader has handled it. */
  async *#take(inbox: Inbox): LiveUpdates {
    const item = inbox.items.shift();
    if (item === undefined)
      return await new Promise<void>((resolve) => {
        inbox.wake = resolve;
      });
    yield item;
    if (typeof item !== "string") inbox.bytes -= item.bytes ?? 0;
    if (inbox.subscription?.inboxes.has(inbox)) this.#topUp(inbox.subscription);
  }

  /** A reader from before a restore must not join one from after it, because the node would not check it. */
  #at(log: string, { next, epoch }: ResumePoint): readonly Subscription[] {
    return [...this.#all.values()].filter(
      (one) => one.next === next && one.epoch === epoch && one.log === log && one.inboxes.size > 0,
    );
  }

  #subscribe(log: string, from: ResumePoint, request: object): Subscription | null {
    const session = this.#session;
    this.isFull ||= this.count >= session.welcome.readers_max;
    if (this.isFull || session.ended.aborted) return null;
    const id = session.newId();
    const credit = this.#baseCredit;
    const subscription = new Subscription(id, log, from, credit);
    this.#all.set(id, subscription);
    const text = JSON.stringify({ ...request, reader: id, log, credit });
    const onAnswer = (answer: NodeMessage, problem: Problem | null): void => {
      const isFull = problem?.kind === "follow-refused";
      this.isFull ||= isFull;
      if (answer.kind.startsWith("following")) this.#begin(subscription, answer);
      else this.#end(subscription, isFull || problem?.kind === "moved" ? "lost" : "failed");
    };
    session.request({ id, log, text, onAnswer });
    return subscription;
  }

  #begin(subscription: Subscription, { log_tail: tail = 0, ttl_s }: NodeMessage): void {
    subscription.tail = tail;
    for (const inbox of subscription.inboxes) inbox.add({ records: [], tail });
    if (!subscription.hasReaders) this.#unsubscribe(subscription);
    else if (ttl_s !== undefined) void this.#keepRenewing(subscription, ttl_s);
  }

  #deliver(subscription: Subscription, message: NodeMessage, text: string): void {
    const { next, epoch, bytes, log_tail: tail } = message;
    const twin = this.#at(subscription.log, message).find(({ receivedBytes }) => receivedBytes > 0);
    subscription.next = next;
    subscription.epoch = epoch;
    subscription.tail = tail;
    subscription.credit -= bytes;
    subscription.receivedBytes += bytes;
    const bytesMax = subscription.unreadBytes + LAG_BYTES_MAX;
    for (const [at, inbox] of [...subscription.inboxes].entries()) {
      // Each reader gets its own objects, because its loop may change them.
      const { records } = at === 0 ? message : parseWithRecords<NodeMessage>(text);
      inbox.isGuest = false;
      if (inbox.bytes > bytesMax) this.#detach(inbox);
      else inbox.add({ records, epoch, tail, bytes });
    }
    if (subscription.inboxes.size === 0) return;
    if (twin !== undefined && twin !== subscription) this.#merge(subscription, twin);
    else if (subscription.credit < 0) this.#topUp(subscription);
  }

  #deliverState(subscription: Subscription, message: NodeMessage): void {
    subscription.credit -= message.bytes;
    subscription.receivedBytes += message.bytes;
    subscription.state?.mailbox.put(message as StatePush);
    if (subscription.hasReaders) this.#topUp(subscription, STATE_LOAN_BYTES_MAX);
  }

  #merge(subscription: Subscription, twin: Subscription): void {
    for (const inbox of subscription.inboxes) twin.attach(inbox);
    subscription.inboxes.clear();
    this.#unsubscribe(subscription);
  }

  /**
   * Grants credit once half of the window is free. Credit can't be taken back, so the window grows only with
   * what has arrived. Otherwise a few quiet logs would hold all of it.
   */
  #topUp(subscription: Subscription, loanMax = Infinity): void {
    let spare = this.#session.welcome.credit_max / 2;
    for (const other of this.#all.values())
      if (other !== subscription) spare -= Math.max(0, other.credit - this.#baseCredit);
    const window =
      this.#baseCredit + Math.floor(Math.min(4 * subscription.receivedBytes, spare / 2, loanMax));
    const due = Math.max(0, window - subscription.unreadBytes) - subscription.credit;
    if (subscription.credit >= 0 && due < window / 2) return;
    subscription.credit += due;
    this.#session.grant(subscription.id, due);
  }

  #detach(inbox: Inbox): void {
    const { subscription } = inbox;
    if (!subscription?.inboxes.delete(inbox)) return;
    inbox.add("lost");
    if (subscription.inboxes.size === 0 && subscription.tail !== null) this.#unsubscribe(subscription);
  }

  #unsubscribe(subscription: Subscription): void {
    const { id, log } = subscription;
    const text = JSON.stringify({ kind: "unfollow", reader: id });
    this.#session.request({ id, log, text, onAnswer: () => this.#end(subscription, "lost") });
  }

  #end(subscription: Subscription, why: LiveEnd): void {
    this.#all.delete(subscription.id);
    if (subscription.tail !== null) this.isFull = false;
    subscription.over.abort();
    subscription.state?.mailbox.end(why);
    // Suppose that a log is deleted and created again, and a reader of the new log joins before the node has
    // reported the deletion. That end is not the guest's, so it has to ask for itself.
    for (const inbox of subscription.inboxes) inbox.add(inbox.isGuest && why !== "lost" ? "failed" : why);
    subscription.inboxes.clear();
  }

  /** Renews a log's time to live with reads. An idle session does not, because its node is asleep. */
  async #keepRenewing({ log, state, over: { signal } }: Subscription, ttlS: number): Promise<void> {
    while (!signal.aborted) {
      try {
        await pause(Math.min(ttlS * 500, RENEWAL_MS_MAX), signal);
        if (state) await this.#connection.json({ path: state.path, signal });
        else await fetchWirePage(this.#connection, logPath(log, "records"), { from: "tail", signal });
      } catch {
        // If the log is gone, the node reports that.
      }
    }
  }
}
