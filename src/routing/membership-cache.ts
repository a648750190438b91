import { clusterNameOf, firstSlotOf, shardNameAt } from "../log/slot.ts";
import type { SplitPoint } from "../log/splits.ts";
import type { Status } from "../protocol/transport/status.ts";
import { type Members, votersWithRegions } from "../raft/configuration.ts";
import { type Index, toIndex } from "../raft/types.ts";
import { initialShards, type Shard, shardFromSplit } from "./shard.ts";

/** Lies before every configuration, so a node replies with its members even if they have never changed. */
const NONE_KNOWN = toIndex(-1);

/**
 * Caches which shards a cluster has, and the members of each.
 *
 * Every request says which configuration its caller knows, and a node that knows a newer one includes it in
 * the reply. Removed nodes do that too. So a caller can start at any former member, and find the current
 * members step by step.
 *
 * Until the first reply, the members are a guess from `TIMBERLINE_REGIONS`, which may have been reordered or
 * changed since the bootstrap.
 */
export class MembershipCache {
  readonly #newest = new Map<string, { readonly shard: Shard; readonly index: Index }>();
  /**
   * The shards of a cluster in the order of their slots, by the name of any of them. The map is replaced in
   * one step. If a request were stopped between two names, the next one would add a shard a second time.
   */
  #shards: ReadonlyMap<string, readonly Shard[]> = new Map();

  /**
   * The known shards of a cluster in slot order, or null if no node has answered yet. A shard may have split
   * since, which its next answer will reveal. The array is replaced only when it changes, so callers can
   * detect a change with `===`.
   */
  shards(shard: Shard): readonly Shard[] | null {
    return this.#shards.get(shard.name) ?? null;
  }

  /** Whether the cluster is known to have more than one shard. */
  hasSeveral(shard: Shard): boolean {
    return (this.shards(shard)?.length ?? 1) > 1;
  }

  /** Corrects the configured number of initial shards to the real one, once a node has reported it. */
  exact(shard: Shard): Shard {
    return { ...shard, shards: this.shards(shard)?.[0]?.shards ?? shard.shards };
  }

  /** Records what a node has reported: the cluster's initial number of shards, and the splits since. */
  learnShards(shard: Shard, count: number, splitPoints: readonly SplitPoint[] = []): void {
    if (splitPoints.length === 0 && this.#shards.has(shard.name)) return;
    const first = clusterNameOf(shard.name);
    const known = this.#shards.get(first);
    const fresh = splitPoints.filter(({ at }) => !this.#shards.has(shardNameAt(first, at)));
    if (known !== undefined && fresh.length === 0) return;
    const added = fresh.map((point) => shardFromSplit({ ...shard, shards: count }, point));
    const shards = [...(known ?? initialShards(shard, count)), ...added];
    shards.sort((a, b) => firstSlotOf(a.name) - firstSlotOf(b.name));
    this.#shards = new Map([...this.#shards, ...shards.map(({ name }) => [name, shards] as const)]);
  }

  /**
   * Returns the shard with its newest known members. Each membership change produces a new object, so callers
   * can detect it with `===`.
   */
  present(shard: Shard): Shard {
    const newest = this.#newest.get(shard.name);
    const isGuessRight = newest?.index === 0 && hasSameRegions(newest.shard, shard);
    return newest === undefined || isGuessRight ? shard : newest.shard;
  }

  /** The index of the configuration that `present` comes from. */
  configurationIndex({ name }: Shard): Index {
    return this.#newest.get(name)?.index ?? NONE_KNOWN;
  }

  /** Whether a node has reported the shard's members, or a split of its cluster. */
  hasChanges(shard: Shard): boolean {
    return this.#newest.has(shard.name) || (this.shards(shard) ?? []).some(({ isSplitOff }) => isSplitOff);
  }

  /** Goes back to the shards and members of the bootstrap, because the whole cluster was wiped. */
  forgetChanges(shard: Shard): void {
    const { shards: count } = this.exact(shard);
    const all = this.shards(shard) ?? [shard];
    for (const { name } of all) this.#newest.delete(name);
    this.#shards = new Map([...this.#shards].filter(([, shards]) => shards !== all));
    this.learnShards(all[0] ?? shard, count);
  }

  /** Records the members that a node's status reports. */
  learnFromStatus(shard: Shard, status: Status): void {
    // Suppose that a deposed leader has an uncommitted configuration at index 100, while its successor
    // commits another at 90. If we remembered 100, we would ignore the real members as outdated. So we cap
    // the index just above the commit index (see also `lowestConfigurationIndex`).
    const configurationIndex = toIndex(Math.min(status.configurationIndex, status.commitIndex + 1));
    this.learn(shard, { members: votersWithRegions(status.configuration), configurationIndex });
  }

  /** Records the members that a node has reported, unless we already know newer ones. */
  learn(shard: Shard, { members, configurationIndex: index }: Members): void {
    if (index <= this.configurationIndex(shard)) return;
    const addresses = members.map((member) => ({ shard: shard.name, ...member }));
    this.#newest.set(shard.name, { shard: { ...shard, members: addresses }, index });
  }
}

const hasSameRegions = ({ members }: Shard, other: Shard): boolean =>
  members.length === other.members.length &&
  members.every(({ region }, at) => region === other.members[at]?.region);
