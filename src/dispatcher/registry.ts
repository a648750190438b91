import { Problem } from "../protocol/http/problem.ts";
import { memoize } from "../protocol/platform/memoize.ts";
import { LINK_CHARACTERS, LINKS_MAX, PREFIX_LINKS_MAX } from "../protocol/subscriptions/configuration.ts";
import type { Subscription } from "../protocol/subscriptions/state.ts";
import { afterQueue, expired, isStopped } from "../protocol/subscriptions/wake-transitions.ts";
import type { RateLimiter } from "../protocol/transport/rate-limiter.ts";
import type { RequestHeader } from "../protocol/transport/requests.ts";
import type { SubscriptionDelays } from "../protocol/transport/status.ts";
import type { Store, Stored } from "../routing/subscription-store.ts";
import type { DispatcherHost } from "./host.ts";
import { type Checked, KnownSubscription } from "./known.ts";

/** How often a change is tried again if another writer was faster. */
const attemptsMax = 10;

/** The delay of the alarm that checks whether this object was lost during a write, ms. It is longer than a write may take. */
const safetyMs = 60_000;

/**
 * The longest pause for a tenant's quota, ms. In a longer pause without events, the object would lose its memory, and begin the
 * same work again.
 */
const pausedMsMax = 2_000;

/** The pause before a scan that had a gap is repeated, ms. */
const gapMs = 2_000;

/**
 * A step of a subscription, computed from its current state. It may be computed several times, and is written once. If it
 * throws, nothing is written.
 */
export type Step = (
  subscription: Subscription,
  now: number,
  random: number,
) => Subscription | Promise<Subscription>;

/**
 * The replicated subscriptions of one cluster. One object writes them, and so has them in memory. Each write expects
 * the version that it was decided on, in case the platform has started another instance of this object.
 */
export class Registry {
  readonly #store: Store;
  readonly #host: DispatcherHost;
  readonly #limiter: RateLimiter;
  readonly #checked: Checked;
  readonly #known = new Map<string, KnownSubscription>();
  /** Steps of one subscription run one at a time, because concurrent ones would only conflict. */
  readonly #mutex = new KeyedMutex<KnownSubscription>();
  /** How many writes are in flight. */
  #writing = 0;
  readonly #unwritten = new Set<Subscription>();
  #loading: Promise<void> | null = null;
  #isLoaded = false;

  constructor(store: Store, host: DispatcherHost, limiter: RateLimiter, checked: Checked) {
    this.#checked = checked;
    this.#limiter = limiter;
    this.#store = store;
    this.#host = host;
  }

  get isLoaded(): boolean {
    return this.#isLoaded;
  }

  /** `SubscriptionDelays` as JSON, as they were after the last write. */
  get delays(): string {
    return this.#host.saved("delays") ?? JSON.stringify(delaysOf([]));
  }

  /** How many subscriptions each tenant has: pairs of prefix and number, as JSON. */
  get owners(): string {
    return this.#host.saved("owners") ?? "[]";
  }

  load(): Promise<void> {
    this.#loading ??= this.#loadAll().catch((error: unknown) => {
      this.#loading = null;
      throw error;
    });
    return this.#loading;
  }

  all(): readonly KnownSubscription[] {
    return [...this.#known.values()];
  }

  /**
   * All subscriptions except `id`, as they will be after the writes in flight. If these writes did not count, many concurrent
   * creations would all find room.
   */
  others(id: string): readonly Subscription[] {
    const all = [...this.all().map(({ stored }) => stored.subscription), ...this.#unwritten];
    return [...new Map(all.map((one) => [one.id, one])).values()].filter((one) => one.id !== id);
  }

  /** How many streams a subscription may have, given what the other subscriptions of its tenant use. */
  linksMax({ id, prefix }: Pick<Subscription, "id" | "prefix">): number {
    const others = this.others(id).filter((other) => other.prefix === prefix);
    const taken = others.reduce((sum, other) => sum + weightOf(other), 0);
    return Math.min(LINKS_MAX, Math.max(0, PREFIX_LINKS_MAX - taken));
  }

  find(id: string): KnownSubscription | null {
    return this.#known.get(id) ?? null;
  }

  /** Runs a step, after ending the wake if its lease has expired. Null if there is no such subscription. */
  async change(id: string, step: Step): Promise<Subscription | null> {
    const known = this.find(id);
    return known && this.#mutex.run(known, () => untilWritten(() => this.#change(id, step)));
  }

  isLocked(known: KnownSubscription): boolean {
    return this.#mutex.isLocked(known);
  }

  async #change(id: string, step: Step): Promise<Subscription | null | "conflict"> {
    const known = this.find(id);
    if (known === null) return null;
    const { subscription: before, version } = known.stored;
    const now = this.#host.now();
    const random = this.#host.random();
    const current = expired(afterQueue(before, known.queuedWakeId, now), now, random);
    if (current.wake === null && before.wake !== null) known.addNotifications("all");
    const after = await step(current, now, random);
    // Work that a wake has left undone is checked again after the pause.
    if (current.wake !== null && after.wake === null && after.retry !== null) known.addNotifications("all");
    return after === before || (await this.#write(known, after, version)) ? after : "conflict";
  }

  /** Creates a subscription. False if there is one with this id already. `header` names the tenant whose limits apply. */
  async add(subscription: Subscription, header?: RequestHeader): Promise<boolean> {
    const version = await this.#put(subscription, 0, header);
    if (version === null) {
      await this.#reload(subscription.id);
      return false;
    }
    if (subscription.overflows) warnOfOverflow(subscription.id);
    this.#learn({ subscription, version });
    this.#saveMetrics();
    return true;
  }

  /** Ends a subscription, and all its tokens. */
  remove(id: string): Promise<null> {
    return untilWritten(async () => {
      const known = this.find(id);
      if (known === null) return null;
      const { version } = known.stored;
      if ((await this.#guarded(() => this.#store.put(id, null, version))) !== null) this.#forget(known);
      else await this.#reload(id);
      this.#saveMetrics();
      return this.find(id) && "conflict";
    });
  }

  /** Sets the alarm that checks on a write in flight. It must be set again whenever an alarm has fired. */
  guard(): void {
    if (this.#writing > 0) this.#host.arm(this.#host.now() + safetyMs);
  }

  /** Makes sure that due work of this subscription is done, once its tenant's quota allows it. */
  arm(known: KnownSubscription): void {
    this.#checked.dropNotified([known]);
    // A late scan does the work that is due. Until the scan ends, the alarm is only needed if this object is lost.
    const at = known.hasLateScan ? this.#host.now() + pausedMsMax : known.nextAt();
    const waitMs = Math.min(pausedMsMax, this.#limiter.waitMs(known.tenant));
    if (at !== null) this.#host.arm(waitMs === 0 ? at : Math.max(at, this.#host.now() + waitMs));
  }

  /** Makes sure that a scan with a gap is repeated. The shard may have sent its notification already, and will not do so again. */
  scanAgain(id: string): void {
    const known = this.find(id);
    known?.missed(this.#host.now() + gapMs);
    if (known !== null) this.arm(known);
  }

  async #write(known: KnownSubscription, subscription: Subscription, version: number): Promise<boolean> {
    const { id } = subscription;
    const written = await this.#put(subscription, version);
    if (written === null) await this.#reload(id);
    else {
      if (subscription.overflows && !known.stored.subscription.overflows) warnOfOverflow(id);
      known.learn({ subscription, version: written });
    }
    this.arm(known);
    this.#saveMetrics();
    return written !== null;
  }

  #put(subscription: Subscription, version: number, header?: RequestHeader): Promise<number | null> {
    this.#unwritten.add(subscription);
    const written = this.#guarded(() => this.#store.put(subscription.id, subscription, version, header));
    return written.finally(() => this.#unwritten.delete(subscription));
  }

  /**
   * Sets the alarm, and runs a write. If this instance is lost right after the write, only that alarm starts the work that
   * follows from the write.
   */
  async #guarded<T>(write: () => Promise<T>): Promise<T> {
    this.#writing += 1;
    this.guard();
    try {
      return await write();
    } catch (error) {
      // The write may have happened, or may still happen, so everything is read again: at the latest when the alarm fires.
      if (error instanceof Problem && error.kind === "outcome-unknown") {
        this.#loading = null;
        this.#isLoaded = false;
      }
      throw error;
    } finally {
      this.#writing -= 1;
    }
  }

  async #loadAll(): Promise<void> {
    const before = this.all();
    const there = await this.#store.all();
    const ids = new Set(there.map(({ subscription }) => subscription.id));
    for (const known of before) if (!ids.has(known.id)) this.#forget(known);
    for (const stored of there) this.#learn(stored);
    // No notification arrives when other subscriptions make room, so check for that here.
    for (const known of this.all())
      if (this.#hasGainedLinks(known.stored.subscription)) known.addNotifications("all");
    this.#checked.loaded();
    this.#saveMetrics();
    this.#isLoaded = true;
  }

  #hasGainedLinks(subscription: Subscription): boolean {
    return subscription.overflows !== false && subscription.links.length < this.linksMax(subscription);
  }

  /** Saves the delays and owners, so that `GET /metrics` reads no subscription and wakes no sleeping cluster. */
  #saveMetrics(): void {
    const delays = JSON.stringify(delaysOf(this.all().map(({ stored }) => stored.subscription)));
    if (delays !== this.delays) this.#host.save("delays", delays);
    const counts = new Map<string, number>();
    for (const { tenant } of this.#known.values()) counts.set(tenant, (counts.get(tenant) ?? 0) + 1);
    const owners = JSON.stringify([...counts].sort());
    if (owners !== this.owners) this.#host.save("owners", owners);
  }

  async #reload(id: string): Promise<void> {
    const known = this.find(id);
    const stored = await this.#store.get(id);
    if (stored !== null) this.#learn(stored);
    else if (known !== null) this.#forget(known);
  }

  /** Takes a stored state. A subscription that was created again under the same id replaces the old one. */
  #learn(stored: Stored): void {
    const { id, incarnation } = stored.subscription;
    const known = this.find(id);
    if (known !== null && known.stored.version >= stored.version) return;
    if (known?.stored.subscription.incarnation === incarnation) {
      known.learn(stored);
      // Work may follow from a write whose answer was lost, or that another instance has made.
      known.addNotifications("all");
    } else this.#known.set(id, new KnownSubscription(stored, this.#checked.wasChecked(stored.version)));
  }

  /** Forgets a subscription, unless a new one has taken its id. */
  #forget(known: KnownSubscription): void {
    if (this.find(known.id) === known) this.#known.delete(known.id);
  }
}

function warnOfOverflow(id: string): void {
  console.warn(`the subscription ${id} matches more streams than it may have: some of them cause no wakes`);
}

/** Runs the tasks with the same key one after the other, even if one of them fails. */
export class KeyedMutex<Key> {
  /** The last task of each key, while it is in progress. The promise never rejects. */
  readonly #last = new Map<Key, Promise<void>>();

  run<T>(key: Key, task: () => Promise<T>): Promise<T> {
    const result = (this.#last.get(key) ?? Promise.resolve()).then(task);
    const end = (): void => {
      if (this.#last.get(key) === turn) this.#last.delete(key);
    };
    const turn = result.then(end, end);
    this.#last.set(key, turn);
    return result;
  }

  isLocked(key: Key): boolean {
    return this.#last.has(key);
  }
}

/** How many streams a subscription counts as: more if their names are long. Each wake needs all weights of its tenant. */
const weightOf = memoize(({ links, configuration }: Subscription): number => {
  const names = [...links.map(({ path }) => path), ...configuration.streams];
  const characters = names.reduce((sum, { length }) => sum + length, 0);
  return Math.max(links.length, Math.ceil(characters / LINK_CHARACTERS));
});

/** How many delayed subscriptions are named, so that the metrics stay small even with a thousand subscriptions. */
const namedMax = 10;

/** The subscriptions that wait for a worker, fail, or have stopped. */
export function delaysOf(subscriptions: readonly Subscription[]): SubscriptionDelays {
  return {
    waiting: lateBy(subscriptions, waitsSince),
    failing: lateBy(subscriptions, ({ retry }) => retry?.since ?? null),
    stopped: lateBy(subscriptions, ({ retry }) => (isStopped(retry) ? (retry?.since ?? null) : null)),
  };
}

function lateBy(
  subscriptions: readonly Subscription[],
  sinceOf: (subscription: Subscription) => number | null,
): SubscriptionDelays["waiting"] {
  const late = subscriptions.flatMap((subscription): readonly [id: string, since: number][] => {
    const since = sinceOf(subscription);
    return since === null ? [] : [[subscription.id, since]];
  });
  const longest = late.toSorted(([, a], [, b]) => a - b).slice(0, namedMax);
  return { count: late.length, longest: Object.fromEntries(longest) };
}

/** Since when a delivered wake waits for a worker. A webhook never waits: it either takes its wake at once, or fails. */
function waitsSince({ wake }: Subscription): number | null {
  return wake?.isDelivered && wake.lease === null ? wake.at : null;
}

/** Repeats an attempt while another writer is faster. Throws `too-many-requests` if that goes on: then nothing was written. */
export async function untilWritten<T>(attempt: () => Promise<T | "conflict">): Promise<T> {
  for (let attempts = 0; attempts < attemptsMax; attempts += 1) {
    const result = await attempt();
    if (result !== "conflict") return result;
  }
  throw new Problem("too-many-requests", "Too many changes of the subscription at once.");
}
