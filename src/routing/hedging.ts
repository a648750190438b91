import type { Env } from "../http/env.ts";
import type { NodeId } from "../raft/types.ts";
import type { NodeAddress } from "../transport/protocol.ts";
import { ELECTION_TIMEOUT_MS, isDistant, type SlowCall } from "../transport/time.ts";
import type { Cluster } from "./cluster.ts";

/**
 * How long a node may be silent before another one is asked too, ms: 400 by default, two round trips between continents (decision 33).
 * Where all nodes share one thread, a slow node only shows that all of them are busy.
 */
export const hedgeMsOf = (env: Env): number =>
  isDistant(env) ? Number(env.ELECTION_TIMEOUT_MS ?? ELECTION_TIMEOUT_MS) / 5 : 3_000;

/** The calls of one request that are in flight, at most one to each node: a hedged request (Dean and Barroso, "The Tail at Scale"). */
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
  get hasNews(): boolean {
    return this.#events.length > 0;
  }

  /** The result of the next call that ends, or the news that a call is slow. */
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
const probeEveryMs = 1_000;
/** How long all members of a group must be silent or without a leader before one request looks for others, ms. An election or a deployment is over by then. */
const surveyMs = 5_000;

/** How a node has served the requests that need a leader. */
interface Service {
  /** When it last served one, ms. */
  at: number;
  /** A moving average of how long they took, ms. */
  usualMs: number;
}

/**
 * Nodes that did not answer when last asked, and their regions, so that each group need not find out again. Other nodes are asked
 * first. Only a probe finds out whether a silent node is back: no client waits for that.
 */
export class SilentNodes {
  /** When the next probe is due, by the name of a node or a region. */
  readonly #probeAt = new Map<string, number>();
  /** Nodes that knew no leader when last asked. One that has missed its removal never finds one. */
  readonly #leaderless = new Set<string>();
  /** When the next survey is due, for each group whose members are all silent or know no leader. */
  readonly #surveyAt = new Map<string, number>();
  readonly #services = new Map<string, Service>();

  missed(node: NodeAddress, now: number): void {
    for (const key of [nameOf(node), node.region]) this.#probeAt.set(key, now + probeEveryMs);
  }

  /** `isLeaderless` is null if the answer does not show that. */
  answered(node: NodeAddress, isLeaderless: boolean | null): void {
    this.#probeAt.delete(nameOf(node));
    this.#probeAt.delete(node.region);
    if (isLeaderless === null) return;
    if (isLeaderless) this.#leaderless.add(nameOf(node));
    else this.#leaderless.delete(nameOf(node));
  }

  /** A node has served a request that needs a leader, so its group has one. `tookMs` counts only up to `hedgeMs`, so that one outage delays no later hedge. */
  served(node: NodeAddress, now: number, tookMs: number, hedgeMs: number): void {
    for (const name of this.#leaderless)
      if (name.startsWith(`${node.cluster}/`)) this.#leaderless.delete(name);
    const { usualMs = 0 } = this.#services.get(nameOf(node)) ?? {};
    this.#services.set(nameOf(node), {
      at: now,
      usualMs: usualMs + (Math.min(tookMs, hedgeMs) - usualMs) / 8,
    });
  }

  /**
   * When a call counts as slow: after twice the node's usual time, and not while the node serves other requests. So a node that is
   * only busy causes no hedges. `waitMs` is how long the call may wait for records.
   */
  watch(node: NodeAddress, hedgeMs: number, waitMs: number, now: () => number, onSlow: () => void): SlowCall {
    const service = (): Service | undefined => this.#services.get(nameOf(node));
    const patienceMs = Math.max(hedgeMs, 2 * (service()?.usualMs ?? 0));
    const notify = (): number => {
      const quietMs = now() - (service()?.at ?? Number.NEGATIVE_INFINITY);
      if (quietMs >= 0 && quietMs + 1 < patienceMs) return patienceMs - quietMs;
      this.missed(node, now());
      onSlow();
      return 2 * patienceMs;
    };
    return { afterMs: waitMs + (this.isSuspect(node) ? hedgeMs / 8 : patienceMs), notify };
  }

  has(node: NodeAddress): boolean {
    return this.#probeAt.has(nameOf(node));
  }

  /** Whether a node or its region is silent. */
  isSuspect(node: NodeAddress): boolean {
    return this.#probeAt.size > 0 && (this.has(node) || this.#probeAt.has(node.region));
  }

  /** The members that did not seem to lead when last asked. A node that follows one of them should ping it. */
  suspectsIn({ members }: Cluster): readonly NodeId[] {
    if (this.#probeAt.size + this.#leaderless.size === 0) return [];
    return members
      .filter((one) => this.isSuspect(one) || this.#leaderless.has(nameOf(one)))
      .map(({ id }) => id);
  }

  /** Whether to probe a node now. True once in `probeEveryMs` for a silent region, or for a silent node in a region that answers. */
  takeProbe(node: NodeAddress, now: number): boolean {
    if (!this.isSuspect(node)) return false;
    const key = this.#probeAt.has(node.region) ? node.region : nameOf(node);
    if (now < (this.#probeAt.get(key) ?? 0)) return false;
    this.#probeAt.set(key, now + probeEveryMs);
    return true;
  }

  /** Whether to survey a group. True once in `surveyMs`, while all its members are silent or know no leader. */
  takeSurvey({ name, members }: Cluster, now: number): boolean {
    if (!members.every((member) => this.has(member) || this.#leaderless.has(nameOf(member)))) {
      this.#surveyAt.delete(name);
      return false;
    }
    const at = this.#surveyAt.get(name);
    if (at !== undefined && now < at) return false;
    this.#surveyAt.set(name, now + surveyMs);
    return at !== undefined;
  }

  /** The same nodes, but those in silent regions come later, and the silent ones last. */
  last(nodes: readonly NodeAddress[]): readonly NodeAddress[] {
    if (this.#probeAt.size === 0) return nodes;
    const rank = (node: NodeAddress): number => Number(this.isSuspect(node)) + Number(this.has(node));
    return nodes.toSorted((a, b) => rank(a) - rank(b));
  }
}

const nameOf = ({ cluster, id }: NodeAddress): string => `${cluster}/${id}`;
