import type { Status } from "../../../src/protocol/transport/status.ts";
import type { Configuration } from "../../../src/raft/configuration.ts";
import type { NodeId, SleepState } from "../../../src/raft/types.ts";
import type { Disk } from "../world/disk.ts";
import type { Chain } from "./chain.ts";
import { require } from "./finding.ts";

/** What is remembered of one node, across its restarts. */
export interface ObservedNode {
  readonly id: NodeId;
  disk: Disk | null;
  /** What its clock shows, in milliseconds since the epoch. */
  wallNow: () => number;
  /** By the node's last status. Volatile: a restart begins anew. */
  term: number;
  commitIndex: number;
  compactedIndex: number;
  role: Status["role"];
  configuration: Configuration | null;
  /** In its first step since it was restarted: the sleep state that its disk then had. */
  sleepAtBoot: SleepState | null;
  /** A write has just failed. Messages that were sent before may be about entries that it never wrote. */
  isFailing: boolean;
  /** Its own durable votes. */
  readonly votes: Map<number, NodeId | null>;
  /** The chains of all that it ever wrote. */
  readonly everWritten: Set<Chain>;
  /**
   * For (term, index): the chain of the entry that it wrote last, even if it has dropped that entry since.
   */
  readonly lastWritten: Map<number, Chain>;
}

/** One for each node. */
export class ObservedNodes {
  readonly all: ObservedNode[] = [];

  of(id: NodeId): ObservedNode {
    const known = this.all[id - 1];
    if (known !== undefined) return known;
    const made: ObservedNode = {
      id,
      disk: null,
      term: 0,
      commitIndex: 0,
      compactedIndex: 0,
      role: "follower",
      configuration: null,
      sleepAtBoot: null,
      isFailing: false,
      votes: new Map(),
      lastWritten: new Map(),
      everWritten: new Set(),
      wallNow: () => Number.NaN,
    };
    this.all[id - 1] = made;
    return made;
  }

  /** The nodes that have on disk what `node` has written up to `index`. */
  holders(node: ObservedNode, index: number): (id: NodeId) => boolean {
    const chain = diskOf(node).written.log.chains[index];
    return (id) => this.of(id).disk?.onDisk.log.chains[index] === chain;
  }
}

export function diskOf({ disk, id }: ObservedNode): Disk {
  require(disk !== null, "set-up", () => `node ${id} has no disk`);
  return disk;
}
