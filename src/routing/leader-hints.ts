import { failureRules } from "../protocol/transport/failures.ts";
import type { Answer, Failure, NodeAddress } from "../protocol/transport/requests.ts";
import type { Index } from "../raft/types.ts";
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
   * Whether a command got no answer, so the leader may be down. The followers may not have noticed, and would
   * keep redirecting us to that leader. So we let a follower forward the next command, which is how it finds
   * out.
   */
  readonly isDoubtful: boolean;
}

/**
 * How long a commit index is used. Suppose that an isolate was idle while others wrote a lot, and its next
 * append goes to a region that hangs. With its old index, the next leader could not take the repeat.
 */
const COMMIT_INDEX_MS = 5_000;

const RECHECK_MS = 1_000;

const noHint: Hint = { leader: null, isDoubtful: false };

/**
 * Remembers the last known leader of each shard. This is only a hint: a node that no longer leads refuses the
 * command, and names the leader if it knows one.
 */
export class LeaderHints {
  readonly #hints = new Map<string, Hint>();
  readonly #commits = new Map<string, { readonly index: Index; readonly at: number }>();
  readonly #recheckedAt = new Map<string, number>();
  readonly #silent: SilentNodes;

  constructor(silent: SilentNodes) {
    this.#silent = silent;
  }

  leader(shard: Shard): NodeAddress | null {
    const { leader } = this.#of(shard);
    return shard.members.find((member) => member.id === leader) ?? null;
  }

  /** Chooses the first target of a command. `order` lists the members by preference. */
  first(shard: Shard, order: () => readonly NodeAddress[]): Target {
    const leader = this.leader(shard);
    if (leader !== null) return { node: leader, mayForward: false };
    const [node] = this.#silent.last(order());
    if (node === undefined) throw new Error("a shard has no members");
    return { node, mayForward: this.#of(shard).isDoubtful };
  }

  /** The commit index that was last heard, or null if it is better to ask for a new one. */
  commitIndex({ name, members }: Shard, now: number): Index | null {
    const commit = this.#commits.get(name);
    if (commit === undefined) return null;
    // Asking a lone node first would double the time of an append, and it has no other region to go to.
    return members.length === 1 || Math.abs(now - commit.at) < COMMIT_INDEX_MS ? commit.index : null;
  }

  heardCommit({ name }: Shard, index: Index, now: number): void {
    this.#commits.set(name, { index, at: now });
  }

  /**
   * Records that a target has served a command. That proves it to be the leader only if it was not allowed to
   * forward the command.
   */
  answered(shard: Shard, { node, mayForward }: Target, { commit }: Answer): void {
    const leader = commit?.leader ?? (mayForward ? null : node.id);
    this.#hints.set(shard.name, { leader, isDoubtful: false });
  }

  /** Whether to check a hint that its own node can't confirm. Returns true once per `RECHECK_MS`. */
  takeRecheck({ name }: Shard, now: number): boolean {
    if (Math.abs(now - (this.#recheckedAt.get(name) ?? Number.NEGATIVE_INFINITY)) < RECHECK_MS) return false;
    this.#recheckedAt.set(name, now);
    return true;
  }

  /** Records the leader that a node has named. */
  named(shard: Shard, leader: number | null): void {
    this.#hints.set(shard.name, { leader, isDoubtful: this.#of(shard).isDoubtful });
  }

  /**
   * Records a failure and returns the next target. That is the leader named in the failure, unless a command
   * was lost and that leader is silent. Otherwise it is the next node in `order`, which may forward.
   */
  failed(shard: Shard, order: readonly NodeAddress[], target: Target, failure: Failure): Target {
    const isLost = failure.reason === "outcome-unknown";
    const isDoubtful = isLost || this.#of(shard).isDoubtful;
    const named = shard.members.find((member) => member.id === failure.leader);
    const isNamed = named !== undefined && named.id !== target.node.id;
    if (isNamed && !(isDoubtful && this.#silent.has(named))) {
      this.#hints.set(shard.name, { leader: named.id, isDoubtful });
      return { node: named, mayForward: false };
    }
    if (!failureRules[failure.reason].keepsHint) this.#hints.set(shard.name, { leader: null, isDoubtful });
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
