import { clusterNameOf, firstSlotOf, shardNameAt } from "../core/log/slot.ts";
import type { SplitPoint } from "../core/log/splits.ts";
import type { Members } from "../core/raft/configuration.ts";
import { type Index, toIndex } from "../core/raft/types.ts";
import type { Answer, Failure, NodeAddress } from "../protocol/transport/requests.ts";
import type { SilentNodes } from "./hedging.ts";
import { type Shard, shardsOf, splitOff } from "./shard.ts";

/** The node to send a command to, and how. */
export interface Target {
  readonly node: NodeAddress;
  /** Whether the node may forward the command to the leader that it knows. Otherwise it answers itself, or names the leader. */
  readonly mayForward: boolean;
}

interface Hint {
  /** The last known leader. */
  readonly leader: number | null;
  /**
   * Whether a command was lost, maybe with the leader. The other nodes may still think that the lost node leads. They find out
   * only when they forward a command to it.
   */
  readonly isDoubtful: boolean;
  /** The leader's window (see `RecentRequests`), and when it was heard, ms. */
  readonly window?: { readonly id: string; readonly at: number } | undefined;
}

/** How long a window is used, ms. An idle leader loses its memory after ten seconds, and a window that it lacks costs a round trip. */
const windowMs = 5_000;

const noHint: Hint = { leader: null, isDoubtful: false };

/**
 * The leaders of shards, as this isolate last heard. Only a hint. A node that answers a direct request must be the leader; a
 * node that may forward requests can also be a follower.
 */
export class LeaderHints {
  readonly #hints = new Map<string, Hint>();
  readonly #silent: SilentNodes;

  constructor(silent: SilentNodes) {
    this.#silent = silent;
  }

  /** The last known leader of a shard. */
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
    return window !== undefined && now - window.at < windowMs ? window.id : null;
  }

  /** `target` carried out a command. */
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

  /** `target` did not carry out a command. Returns where the command may go next. */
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

/**
 * The members of shards, as this isolate last heard from their nodes. Each node, even a removed one, tells the members that it
 * knows to a caller that knows only older members. So a caller that knows any node that ever was a member finds the present
 * members, step by step.
 */
export class MembershipCache {
  readonly #newest = new Map<string, { readonly shard: Shard; readonly index: Index }>();
  /** The shards of a cluster in the order of their slots, by the name of any of them. */
  readonly #shards = new Map<string, readonly Shard[]>();

  /**
   * The known shards of a cluster, in the order of their slots. Any of them may have split since: its next answer then says so.
   * Null: no node has answered yet. The list stays the same object until it changes.
   */
  shards(shard: Shard): readonly Shard[] | null {
    return this.#shards.get(shard.name) ?? null;
  }

  /** Whether the cluster is known to have more than one shard. */
  hasSeveral(shard: Shard): boolean {
    return (this.shards(shard)?.length ?? 1) > 1;
  }

  /** The same shard, with the true number of the bootstrap's shards, once one of its nodes has answered. */
  exact(shard: Shard): Shard {
    return { ...shard, shards: this.shards(shard)?.[0]?.shards ?? shard.shards };
  }

  /** A node reported how many shards its cluster had at the bootstrap, and the splits that it knows. */
  learnShards(shard: Shard, count: number, splitPoints: readonly SplitPoint[] = []): void {
    if (splitPoints.length === 0 && this.#shards.has(shard.name)) return;
    const first = clusterNameOf(shard.name);
    const known = this.#shards.get(first);
    const fresh = splitPoints.filter(({ at }) => !this.#shards.has(shardNameAt(first, at)));
    if (known !== undefined && fresh.length === 0) return;
    const added = fresh.map((point) => splitOff({ ...shard, shards: count }, point));
    const shards = [...(known ?? shardsOf(shard, count)), ...added];
    shards.sort((a, b) => firstSlotOf(a.name) - firstSlotOf(b.name));
    for (const { name } of shards) this.#shards.set(name, shards);
  }

  /**
   * The shard with its present members, or those of its bootstrap if nothing newer is known. Each change of members gives a new
   * object.
   */
  present(shard: Shard): Shard {
    return this.#newest.get(shard.name)?.shard ?? shard;
  }

  /** The index of the configuration that `present` comes from. */
  configurationIndex({ name }: Shard): Index {
    return this.#newest.get(name)?.index ?? toIndex(0);
  }

  /** A node reported its members. Late reports of older members are ignored. */
  learn(shard: Shard, { members, configurationIndex: index }: Members): void {
    if (index <= this.configurationIndex(shard)) return;
    const addresses = members.map((member) => ({ shard: shard.name, ...member }));
    this.#newest.set(shard.name, { shard: { ...shard, members: addresses }, index });
  }
}
