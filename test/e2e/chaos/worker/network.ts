/** The Worker's endpoint in the network; the nodes have their numbers. */
export const WORKER = 0;

/** The endpoint of all nodes outside the shard whose links are cut. */
export const OTHER_SHARDS = -1;

/** A one-way link. */
export interface Link {
  readonly from: number;
  readonly to: number;
}

export const bothWays = (one: number, other: number): readonly Link[] => [
  { from: one, to: other },
  { from: other, to: one },
];

/** What happens to calls between nodes, and between the Worker and nodes, and to the clock. */
export interface Network {
  /** The links that drop every call. */
  readonly cuts: readonly Link[];
  /**
   * Whether the cuts wait until the Worker sets up a new node. A membership change first confirms the leader,
   * so with earlier cuts it would wait for the next one.
   */
  readonly waitsForNewNode?: boolean;
  /** The id of the shard whose links are cut; by default the first. */
  readonly shard?: string;
  /** Probability, for each call, that it is late, and that it is sent twice. A tenth as often it is lost. */
  readonly faultRate: number;
  /** Calls to the archive fail, but half of them take effect. */
  readonly losesArchive?: boolean;
  /** How far the clock of the whole process is ahead. */
  readonly aheadMs?: number;
}

/** How often each kind of fault has hit a call. */
export type CallFaultCounts = Record<"lost" | "late" | "doubled", number>;
