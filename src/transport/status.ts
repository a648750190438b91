import type { Configuration, Identity, Part, Phase } from "../raft/configuration.ts";
import type { Index, NodeId, Term } from "../raft/types.ts";

/** The state of one member, or of one that is just leaving, as its leader sees it. */
export interface PeerStatus {
  readonly id: NodeId;
  readonly region: string;
  readonly matchIndex: Index;
  readonly part: Part;
  /** Whether a learner keeps up with new entries, so that it can become a voter. True for all others. */
  readonly caughtUp: boolean;
  /** Entries that it lacks, as far as the leader knows. */
  readonly lag: number;
  /** Milliseconds since its last answer; null for the leader itself. */
  readonly silentMs: number | null;
  /** How entries are sent to it (paper figure 2 and §7); null for the leader itself. */
  readonly mode: "probe" | "replicate" | "snapshot" | null;
  /** The share of the appends that entered near it, in the leader's last window: 0 to 1. */
  readonly appendShare: number;
}

/** A hand-over of leadership, without an election timeout. It has begun, and may have failed. */
export interface HandOver {
  readonly to: NodeId;
  /** `writers`: most appends entered near that node; `request`: someone asked for it. */
  readonly cause: "writers" | "request";
  /** Ms since the epoch, on the clock of the old leader. */
  readonly at: number;
}

/** The work under way in a node. */
export interface LoadStatus {
  /** Unanswered requests. */
  readonly requests: number;
  /** Reads, of these requests or of earlier ones, that wait for a majority, a commit or the next record. */
  readonly readers: number;
  /** Bytes of the commands that wait for their turn or have no answer yet. */
  readonly queuedBytes: number;
  /** Bytes of commands that this node, as the leader, has proposed and not committed. */
  readonly uncommittedBytes: number;
}

/** The status of a node. */
export interface Status {
  readonly identity: Identity;
  readonly phase: Phase;
  readonly role: "follower" | "pre-candidate" | "candidate" | "leader";
  readonly currentTerm: Term;
  readonly leader: NodeId | null;
  readonly commitIndex: number;
  readonly lastIndex: number;
  /** Of the last entry: a log whose last term is higher is the newer one, however long (paper §5.4.1). */
  readonly lastTerm: Term;
  /** Up to here entries are compacted, and sent to others as a snapshot. */
  readonly snapshotIndex: number;
  /** The configuration in force at this node, committed or not. */
  readonly configuration: Configuration;
  readonly configurationIndex: Index;
  /** Only from a leader. */
  readonly peers: readonly PeerStatus[];
  /** Entries, and segments of snapshots, that arrived damaged and were dropped, since this object started. */
  readonly corruptEntries: number;
  readonly load: LoadStatus;
  /** Whether this node, while it leads, hands over to where most appends enter. */
  readonly followsWriters: boolean;
  /** The last hand-over that this node began since its object started. */
  readonly handedOver: HandOver | null;
  /** The newest format of entries that it understands. */
  readonly format: number;
  /** Its wall clock, ms since the epoch. */
  readonly clock: number;
  /** The node sleeps: it does nothing until it is needed. */
  readonly asleep: boolean;
  readonly counters: Counters;
  /** Only from a node in its object. */
  readonly measures?: Measures;
}

/** The work of a node since its object started. It does none of it while the cluster sleeps. */
export interface Counters {
  readonly alarms: number;
  /** Calls to peers: messages, and requests that were handed on. */
  readonly calls: number;
  /** Rows that were written; those that were removed, and alarms, not counted. */
  readonly rows: number;
}

/** How long things took: a histogram. */
export interface Durations {
  /** The upper bounds of all ranges but the last, which has none: ms, rising. */
  readonly boundsMs: readonly number[];
  /** How many durations lie in each range. */
  readonly counts: readonly number[];
  readonly sumMs: number;
}

/** Numbers by what they are about, such as a reason or a peer. */
export type Counts = Readonly<Record<string, number>>;

/** What one tenant uses of a node. */
export interface TenantMeasures {
  /** The prefix of its tokens. */
  readonly tenant: string;
  /** The estimated processor time of its work since the object started, ms. */
  readonly workMs: number;
  /** Its requests under way. */
  readonly requests: number;
  /** Its work that waits because it has used its share of the node's time. */
  readonly waiting: number;
  readonly queuedBytes: number;
  /** Its WebSockets and event streams. Only the object around the node knows them. */
  readonly sockets?: number;
}

/** What a member of a cluster has counted since its object started. */
export interface MemberMeasures {
  /** The tenants that caused most work. */
  readonly tenants: readonly TenantMeasures[];
  /** From an append's arrival at the leader until a majority has it. Refusals and failures are not among them. */
  readonly appends: Durations;
  /** From a read's arrival until its answer. Reads that may wait for the next record are not among them. */
  readonly reads: Durations;
  /** Records that it has acknowledged as the leader, without retries. */
  readonly records: number;
  /** The encoded bytes of these records. */
  readonly recordBytes: number;
  /** Commands that a log's state forbade, as the leader decided, by reason. */
  readonly refusals: Counts;
  /** Requests that it could not serve, by reason. If one was handed on, both nodes may count it. */
  readonly failures: Counts;
  /** Elections in which it was a candidate. */
  readonly elections: number;
  /** Terms whose leader it has heard of, after the first. */
  readonly leaderChanges: number;
  /** How long it knew no leader, ms. */
  readonly leaderlessMs: number;
  /** Calls without an answer, by peer. */
  readonly lostCalls: Counts;
  /** Segments of snapshots that it has sent to peers. */
  readonly snapshotSegments: number;
  /** Rows whose data is not as it was written, and that no copy of another member has replaced yet. */
  readonly damagedRows: number;
  /** Rows that such copies have replaced. */
  readonly repairedRows: number;
  /** How often a soft invariant was broken in its isolate. */
  readonly brokenInvariants: number;
  /** Records that are trimmed or deleted, and not removed yet. */
  readonly storageDeadBytes: number;
  /** At this size of its storage, the cluster takes no more records. */
  readonly storageLimitBytes: number;
  /** As the leader, it refuses records and logs, because a member has no room for them. */
  readonly storageIsFull: boolean;
  /** Whether the platform has no more room for it, whatever its size. */
  readonly storageIsExhausted: boolean;
}

/** What only the object around a node can tell. The numbers of work count from its start. */
export interface ObjectMeasures {
  /** Ms since the epoch. */
  readonly startedAt: number;
  readonly storageBytes: number;
  /**
   * By peer: the shortest of its last calls, from the sending of messages until their answer. It has the time of the disks
   * only if all of these calls carried entries.
   */
  readonly roundTripsMs: Counts;
  /** HTTP requests that it received: of the Worker and of peers, for status and metrics too. */
  readonly requests: number;
  /** Messages that it received over WebSockets. */
  readonly socketMessages: number;
  /** Rows that it wrote or removed, with index rows, and each alarm that it set. */
  readonly rowsWritten: number;
  /** Calls to the archive that failed; without one there is no archive. */
  readonly archiveFailures?: number;
  /** One of them was within the last minute. */
  readonly archiveIsFailing?: boolean;
  /** How long it worked or waited for others, ms: what is billed as duration, without the time of open timers. */
  readonly activeMs: number;
}

/** Subscriptions in trouble: how many, and since when the first ten of them are, ms since the epoch, by id. */
interface Delayed {
  readonly count: number;
  readonly longest: Counts;
}

/** The subscriptions of a cluster that do not go on by themselves. */
export interface SubscriptionDelays {
  /** No worker has claimed their wake. */
  readonly waiting: Delayed;
  /** Their last delivery failed, or their last wake ended without progress. */
  readonly failing: Delayed;
  /** Of these, the ones that failed too often: only new records wake them. */
  readonly stopped: Delayed;
}

/** What a node's status says for `GET /metrics`. A prepared node has no work, and lacks those of a member. */
export type Measures = Partial<MemberMeasures & ObjectMeasures>;
