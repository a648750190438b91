import { clusterNameOf, firstSlotOf, shardNameAt } from "../core/log/slot.ts";
import type { SplitPoint } from "../core/log/splits.ts";
import { type Members, votersIn } from "../core/raft/configuration.ts";
import { type Index, toIndex } from "../core/raft/types.ts";
import type { Status } from "../protocol/transport/status.ts";
import { type Shard, shardsOf, splitOff } from "./shard.ts";

/**
 * The members of shards, as this isolate last heard from their nodes. Each node, even a removed one, tells
 * the members that it knows to a caller that knows only older members. So a caller that knows any node that
 * ever was a member finds the present members, step by step.
 */
export class MembershipCache {
  readonly #newest = new Map<string, { readonly shard: Shard; readonly index: Index }>();
  /** The shards of a cluster in the order of their slots, by the name of any of them. */
  readonly #shards = new Map<string, readonly Shard[]>();

  /**
   * The known shards of a cluster, in the order of their slots. Any of them may have split since: its next
   * answer then says so. Null: no node has answered yet. The list stays the same object until it changes.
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
   * The shard with its present members, or those of its bootstrap if nothing newer is known. Each change of
   * members gives a new object.
   */
  present(shard: Shard): Shard {
    return this.#newest.get(shard.name)?.shard ?? shard;
  }

  /** The index of the configuration that `present` comes from. */
  configurationIndex({ name }: Shard): Index {
    return this.#newest.get(name)?.index ?? toIndex(0);
  }

  /** Whether the shard has other members than at the bootstrap, or its cluster has other shards. */
  hasChanges(shard: Shard): boolean {
    return this.#newest.has(shard.name) || (this.shards(shard) ?? []).some(({ isSplitOff }) => isSplitOff);
  }

  /** Goes back to the shards and members of the bootstrap, because the whole cluster was wiped. */
  forgetChanges(shard: Shard): void {
    const { shards: count } = this.exact(shard);
    const all = this.shards(shard) ?? [shard];
    for (const { name } of all) {
      this.#newest.delete(name);
      this.#shards.delete(name);
    }
    this.learnShards(all[0] ?? shard, count);
  }

  /** As `learn`, from a node's status. */
  learnFromStatus(shard: Shard, status: Status): void {
    // The index of an uncommitted configuration proves nothing: see `lowestConfigurationIndex`.
    const configurationIndex = toIndex(Math.min(status.configurationIndex, status.commitIndex + 1));
    this.learn(shard, { members: votersIn(status.configuration), configurationIndex });
  }

  /** A node reported its members. Late reports of older members are ignored. */
  learn(shard: Shard, { members, configurationIndex: index }: Members): void {
    if (index <= this.configurationIndex(shard)) return;
    const addresses = members.map((member) => ({ shard: shard.name, ...member }));
    this.#newest.set(shard.name, { shard: { ...shard, members: addresses }, index });
  }
}
