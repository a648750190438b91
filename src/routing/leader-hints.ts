import type { Answer, Failure, NodeAddress } from "../protocol/transport/requests.ts";
import type { SilentNodes } from "./hedging.ts";
import type { Shard } from "./shard.ts";

/** The node to send a command to, and how. */
export interface Target {
  readonly node: NodeAddress;
  /**
   * Whether the node may forward the command to the leader that it knows. Otherwise it answers itself, or
   * names the leader.
   */
  readonly mayForward: boolean;
}

interface Hint {
  /** The last known leader. */
  readonly leader: number | null;
  /**
   * Whether a command was lost, maybe with the leader. The other nodes may still think that the lost node
   * leads. They find out only when they forward a command to it.
   */
  readonly isDoubtful: boolean;
  /** The leader's window (see `RecentRequests`), and when it was heard, ms. */
  readonly window?: { readonly id: string; readonly at: number } | undefined;
}

/**
 * How long a window is used, ms. An idle leader loses its memory after ten seconds, and a window that it
 * lacks costs a round trip.
 */
const WINDOW_MS = 5_000;

const noHint: Hint = { leader: null, isDoubtful: false };

/**
 * The leaders of shards, as this isolate last heard. Only a hint. A node that answers a direct request must
 * be the leader; a node that may forward requests can also be a follower.
 */
export class LeaderHints {
  readonly #hints = new Map<string, Hint>();
  readonly #silent: SilentNodes;

  constructor(silent: SilentNodes) {
    this.#silent = silent;
  }

  leader(shard: Shard): NodeAddress | null {
    const { leader } = this.#of(shard);
    return shard.members.find((member) => member.id === leader) ?? null;
  }

  /** Where a command goes first. `order` gives the members, the preferred one first. */
  first(shard: Shard, order: () => readonly NodeAddress[]): Target {
    const leader = this.leader(shard);
    if (leader !== null) return { node: leader, mayForward: false };
    const [node] = this.#silent.last(order());
    if (node === undefined) throw new Error("a shard has no members");
    return { node, mayForward: this.#of(shard).isDoubtful };
  }

  /** The window of the last known leader, if it probably still has it. */
  window(shard: Shard, now: number): string | null {
    const { window } = this.#of(shard);
    return window !== undefined && now - window.at < WINDOW_MS ? window.id : null;
  }

  /** `target` has executed a command. */
  answered(shard: Shard, { node, mayForward }: Target, heard: Answer["window"], now: number): void {
    const before = this.#of(shard);
    const leader = heard?.leader ?? (mayForward ? null : node.id);
    const kept = leader === before.leader ? before.window : undefined;
    this.#hints.set(shard.name, {
      leader,
      isDoubtful: false,
      window: heard ? { id: heard.id, at: now } : kept,
    });
  }

  /** A node has said who leads. */
  named(shard: Shard, leader: number | null): void {
    this.#hints.set(shard.name, { leader, isDoubtful: this.#of(shard).isDoubtful });
  }

  /** `target` did not execute a command. Returns where the command may go next. */
  failed(shard: Shard, order: readonly NodeAddress[], target: Target, failure: Failure): Target {
    const isLost = failure.reason === "outcome-unknown";
    const isDoubtful = isLost || this.#of(shard).isDoubtful;
    const named = shard.members.find((member) => member.id === failure.leader);
    const isNamed = named !== undefined && named.id !== target.node.id;
    if (isNamed && !(isDoubtful && this.#silent.has(named))) {
      this.#hints.set(shard.name, { leader: named.id, isDoubtful });
      return { node: named, mayForward: false };
    }
    this.#hints.set(shard.name, { leader: null, isDoubtful });
    return { node: this.#after(target.node, order), mayForward: true };
  }

  #after(node: NodeAddress, order: readonly NodeAddress[]): NodeAddress {
    const at = order.findIndex(({ id }) => id === node.id);
    return this.#silent.last([...order.slice(at + 1), ...order.slice(0, at)])[0] ?? node;
  }

  #of(shard: Shard): Hint {
    return this.#hints.get(shard.name) ?? noHint;
  }
}
