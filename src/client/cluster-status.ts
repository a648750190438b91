/** Where a node can live: a location hint of the platform. */
export type Region =
  | "wnam"
  | "enam"
  | "sam"
  | "weur"
  | "eeur"
  | "apac"
  | "apac-ne"
  | "apac-se"
  | "oc"
  | "afr"
  | "me";

/** A cluster, as its bootstrap made it. */
export interface ClusterDescription {
  /** Its name. */
  readonly name: string;
  /** The regions of its first nodes. Its status shows the present members. */
  readonly regions: readonly string[];
  /** Of a deleted cluster: when its nodes erase all that they hold, ms since the epoch. */
  readonly erasedAt?: number | undefined;
}

/** The members of a cluster, by its log. */
export interface ClusterConfiguration {
  /** The `expectedIndex` of the next change. */
  readonly index: number;
  /** `learning`: new members receive the log; `joint`: the old and the new voters decide together. */
  readonly state: "stable" | "learning" | "joint";
  /** They elect the leader, and a majority of them stores each record. */
  readonly voters: readonly number[];
  /** While `joint`: the old voters. */
  readonly outgoing: readonly number[];
  /** They become voters by themselves once they have caught up. */
  readonly learners: readonly number[];
  /** Voters that leave when the learners become voters. */
  readonly leaving: readonly number[];
  /** Voters that may fail while the others continue to serve. */
  readonly faultTolerance: number;
  /** The members that a recovery gave up, and when, ms since the epoch; null since the next change. */
  readonly forced: { readonly lost: readonly number[]; readonly at: number } | null;
}

/** A member, as it and the leader report it. What is not known is left out. */
export interface ClusterMember {
  /** Its number, which no other member gets later. */
  readonly id: number;
  /** Where it lives. */
  readonly region: string;
  /** `learner`: it does not count yet; `outgoing`: it counts until the change is complete. */
  readonly part: "voter" | "learner" | "outgoing";
  /** `prepared` waits for the bootstrap to end; `absent` has no storage. */
  readonly state: "started" | "prepared" | "absent" | "unreachable";
  /** Why it is `unreachable`, with the message of the platform. */
  readonly error?: string | undefined;
  /** Its role in consensus. */
  readonly role?: "follower" | "pre-candidate" | "candidate" | "leader" | undefined;
  /** Its term. */
  readonly term?: number | undefined;
  /** It knows that the entries up to here are committed. */
  readonly commitIndex?: number | undefined;
  /** Its last entry. */
  readonly lastIndex?: number | undefined;
  /** The term of its last entry. */
  readonly lastTerm?: number | undefined;
  /** Its log is compacted up to here. */
  readonly snapshotIndex?: number | undefined;
  /** Damaged entries dropped since its object started. */
  readonly corruptEntries?: number | undefined;
  /** Rows of its storage that are damaged, and that no copy of another member has replaced yet. */
  readonly damagedRows?: number | undefined;
  /** True if one of its calls to the archive failed within the last minute. */
  readonly archiveFailing?: boolean | undefined;
  /** Requests under way in it. */
  readonly requests?: number | undefined;
  /** Reads that wait in it, with long polls. */
  readonly waitingReaders?: number | undefined;
  /** Bytes of the commands that have no answer yet. */
  readonly queuedBytes?: number | undefined;
  /** Bytes that it has proposed as the leader, and that no majority has yet. */
  readonly uncommittedBytes?: number | undefined;
  /** Its log is known to match the leader's up to here. */
  readonly matchIndex?: number | undefined;
  /** Entries that it lacks, as the leader sees it. */
  readonly lag?: number | undefined;
  /** Of a learner: it keeps up with new entries. */
  readonly caughtUp?: boolean | undefined;
  /** Its clock when it answered, ms since the epoch. */
  readonly clock?: number | undefined;
  /** It does nothing until it is needed. */
  readonly asleep?: boolean | undefined;
  /** The newest format of entries that it understands. Lower than that of others: it runs an older version. */
  readonly format?: number | undefined;
  /** Alarms, calls to other members, and rows written, since its object started. */
  readonly counters?: { readonly alarms: number; readonly calls: number; readonly rows: number } | undefined;
  /** Time since its last answer to the leader, ms. */
  readonly silentMs?: number | null | undefined;
  /** How the leader sends to it. */
  readonly mode?: "probe" | "replicate" | "snapshot" | null | undefined;
  /** The size of its database, and the size at which the cluster takes no more records. */
  readonly storageBytes?: number | undefined;
  readonly storageLimitBytes?: number | undefined;
  /** The platform has no more room for it, although it may be below its limit. */
  readonly storageExhausted?: boolean | undefined;
  /** Of its size, about how much is trimmed or deleted, and will be removed soon. */
  readonly storageDeadBytes?: number | undefined;
  /** The shortest of the leader's last calls to it. */
  readonly roundTripMs?: number | undefined;
  /** The share of the appends that entered near it, 0 to 1. */
  readonly appendShare?: number | undefined;
}

/** A limit that the Cloudflare account has reached. */
export interface AccountLimit {
  /** `spending`, or a daily limit of the free plan. */
  readonly name: "requests" | "duration" | "rows-read" | "rows-written" | "spending";
  /** Its end, ms since the epoch; null: not known. */
  readonly until: number | null;
  /** The same in words. */
  readonly detail: string;
}

/** The status of a cluster, as its nodes report it. */
export interface ClusterStatus {
  /** Its name. */
  readonly name: string;
  /** The node that leads in the newest term, if one reports that. */
  readonly leader: number | null;
  /** The newest term that a member knows. */
  readonly term: number;
  /** The highest commit index that a member knows. */
  readonly commitIndex: number;
  /** All members sleep: nothing is sent, written or due. */
  readonly asleep: boolean;
  /** The leader refuses records and logs, because a member has no room for them. */
  readonly storageFull: boolean;
  /** The limit that keeps nodes from answering. */
  readonly accountLimit?: AccountLimit | undefined;
  /** Subscriptions that have failed too often, so only new records wake them. At most ten are named. */
  readonly stoppedSubscriptions: readonly string[];
  /** Null if no node can be reached. */
  readonly configuration: ClusterConfiguration | null;
  /** Whether leadership goes to the region where most appends enter. */
  readonly followsWriters: boolean;
  /**
   * The last time that a leader began to hand over, because most appends entered near another node, or because someone asked
   * for it; `at`: ms since the epoch.
   */
  readonly lastTransfer: {
    readonly to: number;
    readonly cause: "writers" | "request";
    readonly at: number;
  } | null;
  /** The state of each. */
  readonly members: readonly ClusterMember[];
}
