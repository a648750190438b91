import type { NodeAddress } from "../transport/calls.ts";
import type { Failure } from "../transport/protocol.ts";
import type { Cluster } from "./cluster.ts";
import type { SilentNodes } from "./silent-nodes.ts";

/** The node to send a command to, and how. */
export interface Target {
  readonly node: NodeAddress;
  /** It may hand the command on to the leader that it knows. Otherwise it answers itself, or names the leader. */
  readonly mayHandOn: boolean;
}

interface Hint {
  /** The last known leader. */
  readonly leader: number | null;
  /**
   * A command was lost, maybe together with the leader. The other nodes may still consider that node the leader. They find
   * out only by a command that they hand on. Once such a command is carried out, they know better.
   */
  readonly isDoubtful: boolean;
}

const noHint: Hint = { leader: null, isDoubtful: false };

/**
 * The leaders of clusters, as this isolate last heard. Only a hint. A node that answers a direct request must be the
 * leader; a node that hands on need not be.
 */
export class LeaderHints {
  readonly #hints = new Map<string, Hint>();
  readonly #silent: SilentNodes;

  constructor(silent: SilentNodes) {
    this.#silent = silent;
  }

  /** The last known leader of a cluster. */
  leader(cluster: Cluster): NodeAddress | null {
    const { leader } = this.#of(cluster);
    return cluster.members.find((member) => member.id === leader) ?? null;
  }

  /** Where a command goes first. `order` gives the members, the preferred one first. */
  first(cluster: Cluster, order: () => readonly NodeAddress[]): Target {
    const leader = this.leader(cluster);
    if (leader !== null) return { node: leader, mayHandOn: false };
    const [node] = this.#silent.forCommand(order());
    if (node === undefined) throw new Error("a cluster has no members");
    return { node, mayHandOn: this.#of(cluster).isDoubtful };
  }

  /** `target` carried out a command. */
  answered(cluster: Cluster, { node, mayHandOn }: Target): void {
    this.#hints.set(cluster.name, { leader: mayHandOn ? null : node.id, isDoubtful: false });
  }

  /** `target` did not carry it out. Returns where the command may go next. */
  failed(cluster: Cluster, order: readonly NodeAddress[], target: Target, failure: Failure): Target {
    const isLost = failure.reason === "outcome-unknown";
    const isDoubtful = isLost || this.#of(cluster).isDoubtful;
    const named = cluster.members.find((member) => member.id === failure.leader);
    const isNamed = !isLost && named !== undefined && named.id !== target.node.id;
    if (isNamed && !(isDoubtful && this.#silent.has(named))) {
      this.#hints.set(cluster.name, { leader: named.id, isDoubtful });
      return { node: named, mayHandOn: false };
    }
    this.#hints.set(cluster.name, { leader: null, isDoubtful });
    return { node: this.#after(target.node, order), mayHandOn: true };
  }

  #after(node: NodeAddress, order: readonly NodeAddress[]): NodeAddress {
    const at = order.findIndex(({ id }) => id === node.id);
    return this.#silent.forCommand([...order.slice(at + 1), ...order.slice(0, at)])[0] ?? node;
  }

  #of(cluster: Cluster): Hint {
    return this.#hints.get(cluster.name) ?? noHint;
  }
}
