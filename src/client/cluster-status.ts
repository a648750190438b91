import type { HandlerSummary } from "./handler-state.ts";

/** The status of a cluster, as its nodes report it. */
export interface ClusterStatus {
  /** The cluster's name: the variable `TIMBERLINE_CLUSTER` of its Worker. */
  readonly name: string;
  /** Only if it has one: its Durable Objects run and store their data only there. */
  readonly jurisdiction?: "eu" | "us" | undefined;
  /** Only with several shards: the shard whose nodes this status shows. */
  readonly shard?: string | undefined;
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
  /** Only if all nodes have lost their storage. The shard never serves again. */
  readonly storageLost?: true | undefined;
  /** Only while a split is in progress. */
  readonly split?: ShardSplit | undefined;
  /** Only if the shard has been over a threshold for minutes, and does not split by itself. */
  readonly overload?: ShardOverload | undefined;
  /** The limit that keeps nodes from answering. */
  readonly accountLimit?: AccountLimit | undefined;
  /** The newest known configuration; null if no node can be reached. */
  readonly configuration: ClusterConfiguration | null;
  /** Whether leadership moves to the region where most appends enter. */
  readonly followsWriters: boolean;
  /**
   * The last transfer of leadership. It began at `at`, ms since the epoch, and may have failed. Its cause is
   * `writers` if most appends entered near that node, and `request` if someone asked for it.
   */
  readonly lastTransfer: {
    readonly to: number;
    readonly cause: "writers" | "request";
    readonly at: number;
  } | null;
  /** The state of each member. */
  readonly members: readonly ClusterMember[];
  /** Only with several shards, and if no shard was named: a summary of each shard. */
  readonly shards?: readonly ShardSummary[] | undefined;
  /** Only if there are handlers: how far each is, in the shards that this status covers. */
  readonly handlers?: readonly HandlerSummary[] | undefined;
}

/** One of the shards of a cluster. Each shard has its own leader and its own nodes. */
export interface ShardSummary
  extends Pick<
    ClusterStatus,
    | "leader"
    | "term"
    | "commitIndex"
    | "asleep"
    | "storageFull"
    | "storageLost"
    | "split"
    | "overload"
    | "configuration"
  > {
  /** The shard's id: one to four hexadecimal digits, such as `8` or `c`. The first shard is `0`. */
  readonly id: string;
  /** Its members, with only the facts that can show trouble. */
  readonly members: readonly ClusterMember[];
}

/** A split that is in progress. */
export interface ShardSplit {
  /** The id of the new shard. That shard shows its own `clearing` too. */
  readonly into: string;
  /**
   * `copying`: the new nodes copy logs. `bootstrapping`: the logs have moved, and not all new nodes have
   * started. `clearing`: the shard deletes its copies of the other shard's logs.
   */
  readonly step: "copying" | "bootstrapping" | "clearing";
  /** The time since the split's last step, ms. */
  readonly stepMs: number;
  /** The nodes of the new shard that the leader waits for. */
  readonly waitsFor: readonly { readonly id: number; readonly region: string }[];
}

/** Why a shard does not split by itself, although it needs relief. */
export interface ShardOverload {
  /** `load`: more than 300 writes a second. `storage`: half of it is used. */
  readonly threshold: "load" | "storage";
  /**
   * `uneven`: a split would not help, as with one busy log. `shards-max`: the shard is as small as a shard
   * can be.
   */
  readonly reason: "uneven" | "shards-max";
}

/** A member, as it and the leader report it. What is not known is left out. */
export interface ClusterMember {
  /** The member's number. It is never used again. */
  readonly id: number;
  /** Its location hint. */
  readonly region: string;
  /**
   * `learner`: it receives the log, and does not count yet. `outgoing`: it counts until the change is
   * complete.
   */
  readonly suffrage: "voter" | "learner" | "outgoing";
  /**
   * `prepared`: it waits for the bootstrap or a split to start it. `absent`: it has no storage, or a split
   * will never start it. `damaged`: it has found a bad checksum, and takes no part. The leader replaces an
   * `absent` or `damaged` member.
   */
  readonly state: "started" | "prepared" | "absent" | "damaged" | "unreachable";
  /** Why it is `unreachable`, with the platform's message. */
  readonly error?: string | undefined;
  /** Its role in Raft. */
  readonly role?: "follower" | "pre-candidate" | "candidate" | "leader" | undefined;
  /** Whether it sleeps until it is needed. */
  readonly asleep?: boolean | undefined;
  /** Its term. */
  readonly term?: number | undefined;
  /** The last entry that it knows to be committed. */
  readonly commitIndex?: number | undefined;
  /** Its last entry. */
  readonly lastIndex?: number | undefined;
  /**
   * The term of its last entry. The newest log has the highest last term, and then the highest last index.
   */
  readonly lastTerm?: number | undefined;
  /** Its log is compacted up to this entry. */
  readonly snapshotIndex?: number | undefined;
  /** The newest format of entries that it understands. An older version has a lower one. */
  readonly format?: number | undefined;
  /**
   * Its clock when it answered, ms since the epoch. Timestamps, leases and times to live follow the leader's
   * clock.
   */
  readonly clock?: number | undefined;
  /** Alarms fired, calls to peers made and rows written since its object started. */
  readonly counters?: { readonly alarms: number; readonly calls: number; readonly rows: number } | undefined;
  /** Requests in flight in it. */
  readonly requests?: number | undefined;
  /** Reads that wait in it: for a majority, a commit, or the next record. */
  readonly waitingReaders?: number | undefined;
  /** Bytes of its unanswered commands. */
  readonly queuedBytes?: number | undefined;
  /** Bytes that it has proposed as the leader, and not committed yet. */
  readonly uncommittedBytes?: number | undefined;
  /** The size of its database. */
  readonly storageBytes?: number | undefined;
  /** At this size of its database, its leader takes no more records and logs. */
  readonly storageLimitBytes?: number | undefined;
  /** About how many of its bytes are trimmed or deleted, and will be removed soon. */
  readonly storageObsoleteBytes?: number | undefined;
  /** Whether the platform has no more room for it, even below its limit. */
  readonly storageExhausted?: boolean | undefined;
  /** Why it is `damaged`. */
  readonly damage?: string | undefined;
  /** Entries that arrived damaged and were dropped, since its object started. */
  readonly corruptEntries?: number | undefined;
  /** Whether one of its calls to the archive failed within the last minute. */
  readonly archiveFailing?: boolean | undefined;
  /** Its log matches the leader's up to this entry. */
  readonly matchIndex?: number | undefined;
  /** Entries that it lacks, as the leader sees it. */
  readonly lag?: number | undefined;
  /** Only for a learner: whether it keeps up with new entries. */
  readonly caughtUp?: boolean | undefined;
  /** How the leader sends to it: probes, entries, or a snapshot. Null for the leader. */
  readonly mode?: "probe" | "replicate" | "snapshot" | null | undefined;
  /** The time since its last answer to the leader. Null for the leader. */
  readonly silentMs?: number | null | undefined;
  /** The shortest of the leader's last 16 calls to it. Missing if the last call got no answer. */
  readonly roundTripMs?: number | undefined;
  /** The share of the recent appends that entered near it. */
  readonly appendShare?: number | undefined;
}

/** The members of a shard, as its Raft log names them. */
export interface ClusterConfiguration {
  /** The `expectedIndex` of the next change. */
  readonly index: number;
  /** `learning`: new members receive the log; `joint`: the old and the new voters decide together. */
  readonly state: "stable" | "learning" | "joint";
  /** Voters elect the leader, and a majority of them stores each record. */
  readonly voters: readonly number[];
  /** While `joint`: the old voters. */
  readonly outgoing: readonly number[];
  /** Learners become voters by themselves once they have caught up. */
  readonly learners: readonly number[];
  /** Voters that leave when the learners become voters. */
  readonly leaving: readonly number[];
  /** How many voters may fail while the others continue to serve. */
  readonly faultTolerance: number;
  /** Only if a leader has ever replaced a member by itself: the last such replacement. */
  readonly lastReplacement?: MemberReplacement | undefined;
}

/** A member that was damaged or had lost its storage, and the node that the leader has put in its place. */
export interface MemberReplacement {
  /** The faulty member. */
  readonly node: number;
  /** What that member said. */
  readonly fault: "damaged" | "storage-lost";
  /** The new node, in the same region. */
  readonly by: number;
  /** After `failed`, the leader tries again. */
  readonly state: "running" | "done" | "failed";
  /** When it began, ms since the epoch. */
  readonly at: number;
}

/** A limit that the Cloudflare account has reached. */
export interface AccountLimit {
  /** `spending`, or a daily limit of the free plan. */
  readonly name: "requests" | "duration" | "rows-read" | "rows-written" | "spending";
  /** Its end, ms since the epoch; null: not known. */
  readonly until: number | null;
  /** The limit in words. */
  readonly detail: string;
}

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
