import type { NodeId } from "../core/raft/types.ts";
import type { Env } from "../protocol/platform/env.ts";
import type { NodeAddress } from "../protocol/transport/requests.ts";
import { ELECTION_TIMEOUT_MS, isDistant, type SlowCall } from "../protocol/transport/time.ts";
import type { Shard } from "./shard.ts";

/**
 * How long a node may be silent before another one is asked too, ms: 400 by default, two round trips between
 * continents (decision 33). Where all nodes share one thread, a slow node only shows that all of them are
 * busy.
 */
export const hedgeMsOf = (env: Env): number =>
  isDistant(env) ? Number(env.TIMBERLINE_ELECTION_TIMEOUT_MS ?? ELECTION_TIMEOUT_MS) / 5 : 3_000;

/**
 * The time between two pings on a socket from the Worker to a node, ms: a second by default. Each waiting
 * reader has such a socket.
 */
export const keepAliveMsOf = (env: Env): number => 2.5 * hedgeMsOf(env);

/**
 * The calls of one request that are in flight, at most one to each node: a hedged request (Dean and Barroso,
 * "The Tail at Scale").
 */
export class HedgedCalls<T> {
  readonly #nodes = new Set<NodeId>();
  readonly #events: (Promise<T> | "slow")[] = [];
  #notify = (): void => {};

  get size(): number {
    return this.#nodes.size;
  }

  has({ id }: NodeAddress): boolean {
    return this.#nodes.has(id);
  }

  start({ id }: NodeAddress, send: (onSlow: () => void) => Promise<T>): void {
    this.#nodes.add(id);
    const sent = send(() => this.#add("slow"));
    const end = (): void => {
      this.#nodes.delete(id);
      this.#add(sent);
    };
    sent.then(end, end);
  }

  /** Whether `next` has something to give at once. */
  get hasResult(): boolean {
    return this.#events.length > 0;
  }

  /** The result of the next call that ends, or a signal that a call is slow. */
  async next(): Promise<T | "slow"> {
    for (;;) {
      const event = this.#events.shift();
      if (event !== undefined) return event;
      await new Promise<void>((resolve) => {
        this.#notify = resolve;
      });
    }
  }

  #add(event: Promise<T> | "slow"): void {
    this.#events.push(event);
    this.#notify();
  }
}

/** The time between two probes of a silent node or region, ms. */
const PROBE_EVERY_MS = 1_000;
/**
 * How long all members of a shard must be silent or without a leader before one request looks for others, ms.
 * An election or a deployment is over by then.
 */
const STATUS_CHECK_MS = 5_000;

/** What shows that a node is at work. Times are in ms. */
interface Liveness {
  /**
   * When it last served a request that needs a leader, and a moving average of how long such requests took.
   */
  servedAt: number;
  usualMs: number;
  /** When it last got a probe because a call was slow, and when it last answered one. */
  probedAt: number;
  confirmedAt: number;
}

/** A call whose node is watched. */
interface WatchedCall {
  readonly hedgeMs: number;
  /** How long the call may wait for records, ms. */
  readonly waitMs: number;
  readonly now: () => number;
  readonly onSlow: () => void;
  /**
   * Sends the node a question that it answers at once. True: it did, and knows a leader. Absent: no quota
   * delays the call.
   */
  readonly probe?: (() => Promise<boolean>) | undefined;
}

/**
 * Nodes that did not answer when last asked, and their regions, so that each shard need not find out again.
 * Other nodes are asked first. Only a probe finds out whether a silent node is back: no client waits for
 * that.
 */
export class SilentNodes {
  /** When the next probe is due, by the name of a node or a region. */
  readonly #probeAt = new Map<string, number>();
  /** Nodes that knew no leader when last asked. One that has missed its removal never finds one. */
  readonly #leaderless = new Set<string>();
  /** When the next status check is due, for each shard whose members are all silent or know no leader. */
  readonly #statusCheckAt = new Map<string, number>();
  readonly #liveness = new Map<string, Liveness>();
  readonly #failed = new Set<string>();

  missed(node: NodeAddress, now: number): void {
    this.#failed.add(nameOf(node));
    this.#silence(node, now);
  }

  #silence(node: NodeAddress, now: number): void {
    for (const key of [nameOf(node), node.region]) this.#probeAt.set(key, now + PROBE_EVERY_MS);
  }

  /** `isLeaderless` is null if the answer does not show that. */
  answered(node: NodeAddress, isLeaderless: boolean | null): void {
    const name = nameOf(node);
    this.#probeAt.delete(name);
    this.#probeAt.delete(node.region);
    this.#failed.delete(name);
    if (isLeaderless === null) return;
    if (isLeaderless) this.#leaderless.add(name);
    else this.#leaderless.delete(name);
  }

  /**
   * A node has served a request that needs a leader, so its shard has one. `tookMs` counts only up to
   * `hedgeMs`, so that one outage delays no later hedge.
   */
  served(node: NodeAddress, now: number, tookMs: number, hedgeMs: number): void {
    for (const name of this.#leaderless) if (name.startsWith(`${node.shard}/`)) this.#leaderless.delete(name);
    const liveness = this.#livenessOf(node);
    liveness.servedAt = now;
    liveness.usualMs += (Math.min(tookMs, hedgeMs) - liveness.usualMs) / 8;
  }

  /**
   * When a call counts as slow: after twice the node's usual time, and not while the node serves other
   * requests or answers probes. So a node that is only busy, or lets a tenant wait for its quota, gets one
   * probe at a time instead of a hedge for each request.
   */
  watch(node: NodeAddress, { hedgeMs, waitMs, now, onSlow, probe }: WatchedCall): SlowCall {
    const liveness = this.#livenessOf(node);
    const patienceMs = Math.max(hedgeMs, 2 * liveness.usualMs);
    // A clock may have gone back, and timers round.
    const leftAfter = (at: number, ms: number): number => Math.floor(ms - Math.abs(now() - at));
    const notify = (): number => {
      const confirmedAt = probe === undefined ? Number.NEGATIVE_INFINITY : liveness.confirmedAt;
      const quietInMs = leftAfter(Math.max(liveness.servedAt, confirmedAt), patienceMs);
      if (quietInMs > 0) return quietInMs;
      if (probe !== undefined && leftAfter(liveness.probedAt, patienceMs) <= 0) {
        liveness.probedAt = now();
        void probe().then((isThere) => {
          if (isThere) liveness.confirmedAt = now();
        });
      }
      const silentInMs = leftAfter(confirmedAt, 2 * patienceMs);
      if (silentInMs > 0) return Math.min(silentInMs, patienceMs / 2);
      this.#silence(node, now());
      onSlow();
      return patienceMs;
    };
    return { afterMs: waitMs + (this.isSuspect(node) ? hedgeMs / 8 : patienceMs), notify };
  }

  #livenessOf(node: NodeAddress): Liveness {
    const known = this.#liveness.get(nameOf(node));
    if (known !== undefined) return known;
    const never = Number.NEGATIVE_INFINITY;
    const liveness = { servedAt: never, usualMs: 0, probedAt: never, confirmedAt: never };
    this.#liveness.set(nameOf(node), liveness);
    return liveness;
  }

  /** Whether the last call to a node has failed, and was not only slow. */
  hasFailed(node: NodeAddress): boolean {
    return this.#failed.has(nameOf(node));
  }

  has(node: NodeAddress): boolean {
    return this.#probeAt.has(nameOf(node));
  }

  /** Whether a node or its region is silent. */
  isSuspect(node: NodeAddress): boolean {
    return this.#probeAt.size > 0 && (this.has(node) || this.#probeAt.has(node.region));
  }

  /**
   * The members that did not seem to lead when last asked. A node that follows one of them should ping it.
   */
  suspectsIn({ members }: Shard): readonly NodeId[] {
    if (this.#probeAt.size + this.#leaderless.size === 0) return [];
    return members
      .filter((one) => this.isSuspect(one) || this.#leaderless.has(nameOf(one)))
      .map(({ id }) => id);
  }

  /**
   * Whether to probe a node now. True once in `PROBE_EVERY_MS` for a silent region, or for a silent node in a
   * region that answers.
   */
  takeProbe(node: NodeAddress, now: number): boolean {
    if (!this.isSuspect(node)) return false;
    const key = this.#probeAt.has(node.region) ? node.region : nameOf(node);
    if (now < (this.#probeAt.get(key) ?? 0)) return false;
    this.#probeAt.set(key, now + PROBE_EVERY_MS);
    return true;
  }

  /**
   * Whether to check a shard's status. True once in `STATUS_CHECK_MS`, while all its members are silent or
   * know no leader.
   */
  takeStatusCheck({ name, members }: Shard, now: number): boolean {
    if (!members.every((member) => this.has(member) || this.#leaderless.has(nameOf(member)))) {
      this.#statusCheckAt.delete(name);
      return false;
    }
    const at = this.#statusCheckAt.get(name);
    if (at !== undefined && now < at) return false;
    this.#statusCheckAt.set(name, now + STATUS_CHECK_MS);
    return at !== undefined;
  }

  /** The same nodes, but those in silent regions come later, and the silent ones last. */
  last(nodes: readonly NodeAddress[]): readonly NodeAddress[] {
    if (this.#probeAt.size === 0) return nodes;
    const rank = (node: NodeAddress): number => Number(this.isSuspect(node)) + Number(this.has(node));
    return nodes.toSorted((a, b) => rank(a) - rank(b));
  }
}

const nameOf = ({ shard, id }: NodeAddress): string => `${shard}/${id}`;
