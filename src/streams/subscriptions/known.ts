import { isMatched } from "./links.ts";
import type { RegistryParts } from "./registry.ts";
import type { Link } from "./state.ts";
import type { Stored } from "./store.ts";
import { dueAt } from "./wake-transitions.ts";

/** Streams that may have unchecked records; "all": any stream may. */
export type ChangedLogs = ReadonlySet<string> | "all";

/** With more news than this, any stream may have records. */
const newsMax = 1_000;

/** One subscription in the memory of the deliverer. All but `stored` can be lost without harm. */
export class KnownSubscription {
  /** The host of its webhook; null: it has none. */
  readonly host: string | null;
  /** When the delivery under way is over at the latest, ms since the epoch; null: there is none. */
  deliveringUntil: number | null = null;
  /** Whether it waits for another call to a webhook to end. */
  isQueued = false;
  /** The wake that has waited in that queue, until its call begins. Its lease does not run meanwhile. */
  queuedWakeId: string | null = null;
  /** Whether a look at it is under way that its alarm did not wait for, because the turn was taken. It may hold the news. */
  hasLateLook = false;
  /**
   * Of the subscriptions that are due, the lowest rank comes first. It is the time when an alarm last took this one up. A new object
   * may have to look at all of them, and begins with those that it has news of.
   */
  rank = 0;
  #stored: Stored;
  #news: ChangedLogs;
  /** Whether a report has named one of its streams in this life of the object. */
  #isBusy = false;

  /** `isChecked`: it has no unchecked news from before. Otherwise any of its streams may have records. */
  constructor(stored: Stored, isChecked = false) {
    const { webhookUrl } = stored.subscription.configuration;
    this.host = webhookUrl === null ? null : new URL(webhookUrl).host;
    this.#stored = stored;
    this.#news = isChecked ? new Set() : "all";
  }

  get stored(): Stored {
    return this.#stored;
  }

  /** It was written or read. Older states that arrive late are ignored. */
  learn(stored: Stored): void {
    if (stored.version > this.#stored.version) this.#stored = stored;
  }

  get id(): string {
    return this.#stored.subscription.id;
  }

  get tenant(): string {
    return this.#stored.subscription.prefix;
  }

  get news(): ChangedLogs {
    return this.#news;
  }

  get hasNews(): boolean {
    return this.#news === "all" || this.#news.size > 0;
  }

  /** Whether it is idle, without news, and likely to stay so. A busy one would enter and leave the note `Checked` with each append. */
  get isQuiet(): boolean {
    return this.#stored.subscription.wake === null && !this.hasNews && !this.hasLateLook && !this.#isBusy;
  }

  /** Takes the news, to check them. */
  takeNews(): ChangedLogs {
    const news = this.#news;
    this.#news = new Set();
    return news;
  }

  /** Streams with its prefix have changed; null: any may have. */
  tell(paths: readonly string[] | null): void {
    const news = paths === null ? "all" : new Set(paths.filter((path) => this.concerns(path)));
    if (news !== "all" && news.size > 0) {
      this.#isBusy = true;
      if (this.rank === 0) this.rank = -1;
    }
    this.addNews(news);
  }

  addNews(news: ChangedLogs): void {
    const merged = mergedNews(this.#news, news);
    this.#news = merged !== "all" && merged.size > newsMax ? "all" : merged;
  }

  /** Whether records of this stream concern the subscription. */
  concerns(path: string): boolean {
    const { configuration, links } = this.#stored.subscription;
    return isMatched(configuration, path) || explicitPathsOf(links).has(path);
  }

  /** When something is due, ms since the epoch; null: nothing is. A delivery under way is not due again. */
  nextAt(): number | null {
    if (this.isQueued) return null;
    const { subscription } = this.#stored;
    if (this.deliveringUntil === null || subscription.wake === null) return dueAt(subscription, this.hasNews);
    return Math.min(this.deliveringUntil, subscription.wake.lease?.until ?? this.deliveringUntil);
  }
}

/** The results of `explicitPathsOf`. Each reported path is looked up in those of all subscriptions of its tenant. */
const explicitPaths = new WeakMap<readonly Link[], ReadonlySet<string>>();

function explicitPathsOf(links: readonly Link[]): ReadonlySet<string> {
  const known = explicitPaths.get(links);
  if (known !== undefined) return known;
  const paths = new Set(links.filter(({ isExplicit }) => isExplicit).map(({ path }) => path));
  explicitPaths.set(links, paths);
  return paths;
}

export function mergedNews(a: ChangedLogs, b: ChangedLogs): ChangedLogs {
  return a === "all" || b === "all" ? "all" : new Set([...a, ...b]);
}

/** The most versions in the note, which is one row. A new object looks at all further subscriptions. */
const versionsMax = 50_000;

/**
 * The note of the subscriptions that are idle and have no unchecked news, so that a new object need not look at their streams
 * (decision 9). It lists their versions. A version is the index of a write, so each write takes its subscription out of the note.
 */
export class Checked {
  readonly #around: Pick<RegistryParts, "note" | "noted">;
  /** What the note says now. */
  #versions: ReadonlySet<number>;
  /** The versions that the previous life has checked, until the subscriptions are read. */
  #inherited: ReadonlySet<number>;

  constructor(around: Pick<RegistryParts, "note" | "noted">) {
    this.#around = around;
    this.#versions = new Set<number>(JSON.parse(around.noted("checked") ?? "[]"));
    this.#inherited = this.#versions;
  }

  /** Whether this version had no unchecked news when this life began. */
  wasChecked(version: number): boolean {
    return this.#inherited.has(version);
  }

  /** The subscriptions were read. What the previous life has checked does not count for a later read. */
  loaded(): void {
    this.#inherited = new Set();
  }

  /** News have come that can't be matched yet. `areKept`: this life remembers them until it has read the subscriptions. */
  suspend(areKept: boolean): void {
    this.#write([]);
    if (!areKept) this.#inherited = new Set();
  }

  /** Takes those of these subscriptions out of the note that have news. */
  dropWithNews(subscriptions: readonly KnownSubscription[]): void {
    const versions = subscriptions.filter(({ hasNews }) => hasNews).map(({ stored }) => stored.version);
    const dropped = new Set(versions.filter((version) => this.#versions.has(version)));
    if (dropped.size > 0) this.#write([...this.#versions].filter((version) => !dropped.has(version)));
  }

  /** Pick<RegistryParts, "note" | "noted"> the quiet ones of all subscriptions. No look may be under way, because a look holds the news that it checks. */
  renew(subscriptions: readonly KnownSubscription[]): void {
    const versions = subscriptions.filter(({ isQuiet }) => isQuiet).map(({ stored }) => stored.version);
    this.#write(versions.slice(0, versionsMax));
  }

  #write(versions: readonly number[]): void {
    const isSame =
      versions.length === this.#versions.size && versions.every((version) => this.#versions.has(version));
    if (isSame) return;
    this.#around.note("checked", JSON.stringify(versions));
    this.#versions = new Set(versions);
  }
}
