import { memoize } from "../protocol/platform/memoize.ts";
import { isMatched } from "../protocol/subscriptions/links.ts";
import type { Link } from "../protocol/subscriptions/state.ts";
import { dueAt } from "../protocol/subscriptions/wake-transitions.ts";
import type { Stored } from "../routing/subscription-store.ts";
import type { DispatcherHost } from "./host.ts";

/** Streams that may have unchecked records; "all": any stream may. */
export type ChangedLogs = ReadonlySet<string> | "all";

/** The most changed streams that are remembered. With more, `notified` becomes "all". */
const notificationsMax = 1_000;

/** One subscription in the memory of the dispatcher. Everything but `stored` can be lost without harm. */
export class KnownSubscription {
  /** The host of its webhook; null: it has none. */
  readonly host: string | null;
  /** When the delivery in flight is over at the latest, ms since the epoch; null: there is none. */
  deliveringUntil: number | null = null;
  /** Whether it waits for another call to a webhook to end. */
  isQueued = false;
  /** The id of the wake that has been queued, kept until its call begins. Its lease does not run meanwhile. */
  queuedWakeId: string | null = null;
  /**
   * Whether a scan is in progress that the alarm did not wait for, because another step of this subscription was running. That scan
   * may have taken the notifications.
   */
  hasLateScan = false;
  /**
   * The order among due subscriptions, lowest first: the time when an alarm last processed this subscription. A new instance may
   * have to scan all subscriptions, and begins with the subscriptions that have notifications.
   */
  rank = 0;
  #stored: Stored;
  #notified: ChangedLogs;
  /** Whether a report has named one of its streams since this instance started. */
  #isBusy = false;
  /** The earliest time to repeat a scan that had a gap, ms since the epoch. A report ends this pause. */
  #scansAgainAt = 0;

  /** `isChecked`: it has no unchecked notifications from before. Otherwise any of its streams may have records. */
  constructor(stored: Stored, isChecked = false) {
    const { webhookUrl } = stored.subscription.configuration;
    this.host = webhookUrl === null ? null : new URL(webhookUrl).host;
    this.#stored = stored;
    this.#notified = isChecked ? new Set() : "all";
  }

  get stored(): Stored {
    return this.#stored;
  }

  /** Takes a state that was written or read. Older states that arrive late are ignored. */
  learn(stored: Stored): void {
    if (stored.version > this.#stored.version) this.#stored = stored;
  }

  get id(): string {
    return this.#stored.subscription.id;
  }

  get tenant(): string {
    return this.#stored.subscription.prefix;
  }

  get notified(): ChangedLogs {
    return this.#notified;
  }

  get hasNotifications(): boolean {
    return this.#notified === "all" || this.#notified.size > 0;
  }

  /**
   * Whether the subscription is idle, without notifications, and likely to stay so. A busy subscription would enter and leave the hint
   * `Checked` with each append.
   */
  get isQuiet(): boolean {
    return (
      this.#stored.subscription.wake === null && !this.hasNotifications && !this.hasLateScan && !this.#isBusy
    );
  }

  /** Returns the notifications and clears them. The caller must check them. */
  takeNotifications(): ChangedLogs {
    const notified = this.#notified;
    this.#notified = new Set();
    return notified;
  }

  /** Notes that these streams of its tenant have changed; null: any stream may have. */
  notify(paths: readonly string[] | null): void {
    const notified = paths === null ? "all" : new Set(paths.filter((path) => this.concerns(path)));
    if (notified !== "all" && notified.size > 0) {
      this.#isBusy = true;
      if (this.rank === 0) this.rank = -1;
    }
    if (notified === "all" || notified.size > 0) this.#scansAgainAt = 0;
    this.addNotifications(notified);
  }

  /** Notes that a scan had a gap. All streams are checked again at `at`, or at once if another notification comes. */
  missed(at: number): void {
    if (!this.hasNotifications) this.#scansAgainAt = at;
    this.addNotifications("all");
  }

  addNotifications(notified: ChangedLogs): void {
    const merged = unionOf(this.#notified, notified);
    this.#notified = merged !== "all" && merged.size > notificationsMax ? "all" : merged;
  }

  /** Whether records of this stream concern the subscription. */
  concerns(path: string): boolean {
    const { configuration, links } = this.#stored.subscription;
    return isMatched(configuration, path) || explicitPathsOf(links).has(path);
  }

  /** When something is due, ms since the epoch; null: nothing is. A delivery in progress is not due again. */
  nextAt(): number | null {
    if (this.isQueued) return null;
    const { subscription } = this.#stored;
    const at = dueAt(subscription, this.hasNotifications);
    if (subscription.wake === null) return at === null ? null : Math.max(at, this.#scansAgainAt);
    if (this.deliveringUntil === null) return at;
    return Math.min(this.deliveringUntil, subscription.wake.lease?.until ?? this.deliveringUntil);
  }
}

/** Memoized, because each reported path is looked up in every subscription of its tenant. */
const explicitPathsOf = memoize(
  (links: readonly Link[]) => new Set(links.filter((link) => link.isExplicit).map(({ path }) => path)),
);

export function unionOf(a: ChangedLogs, b: ChangedLogs): ChangedLogs {
  return a === "all" || b === "all" ? "all" : new Set([...a, ...b]);
}

/** The most versions in the hint, which is one row. A new instance scans the subscriptions that did not fit. */
const versionsMax = 50_000;

/**
 * A stored hint that lists the versions of the subscriptions that are idle and have no unchecked notifications. A new instance need not
 * scan their streams (decision 9). A version is the index of a write, so each write takes its subscription out of the hint.
 */
export class Checked {
  readonly #host: Pick<DispatcherHost, "save" | "saved">;
  /** What the hint says now. */
  #versions: ReadonlySet<number>;
  /** The versions that the previous instance has checked. They are kept until the subscriptions are read. */
  #inherited: ReadonlySet<number>;

  constructor(host: Pick<DispatcherHost, "save" | "saved">) {
    this.#host = host;
    this.#versions = new Set<number>(JSON.parse(host.saved("checked") ?? "[]"));
    this.#inherited = this.#versions;
  }

  /** Whether this version had no unchecked notifications when this instance started. */
  wasChecked(version: number): boolean {
    return this.#inherited.has(version);
  }

  /** Called once the subscriptions are read. The checks of the previous instance do not count for a later read. */
  loaded(): void {
    this.#inherited = new Set();
  }

  /**
   * Empties the hint, because a notification has come that can't be matched yet. `areKept`: this instance remembers it until it
   * has read the subscriptions.
   */
  suspend(areKept: boolean): void {
    this.#write([]);
    if (!areKept) this.#inherited = new Set();
  }

  /** Takes each subscription with notifications out of the hint. */
  dropNotified(subscriptions: readonly KnownSubscription[]): void {
    const versions = subscriptions
      .filter(({ hasNotifications }) => hasNotifications)
      .map(({ stored }) => stored.version);
    const dropped = new Set(versions.filter((version) => this.#versions.has(version)));
    if (dropped.size > 0) this.#write([...this.#versions].filter((version) => !dropped.has(version)));
  }

  /**
   * Rewrites the hint from all subscriptions. No scan may be in progress, because a scan takes the notifications out of its subscription.
   */
  renew(subscriptions: readonly KnownSubscription[]): void {
    const versions = subscriptions.filter(({ isQuiet }) => isQuiet).map(({ stored }) => stored.version);
    this.#write(versions.slice(0, versionsMax));
  }

  #write(versions: readonly number[]): void {
    const isSame =
      versions.length === this.#versions.size && versions.every((version) => this.#versions.has(version));
    if (isSame) return;
    this.#host.save("checked", JSON.stringify(versions));
    this.#versions = new Set(versions);
  }
}
