/** The kind of a log's records: texts, JSON strings, or texts that Durable Streams show as bytes. */
export type LogKind = "text" | "json" | "plain";

export interface LogPlan {
  readonly name: string;
  readonly kind: LogKind;
  /** Whether it is closed after the last record. */
  readonly closes: boolean;
}

export type WriterForm = "session" | "http" | "stream";

export interface WriterPlan {
  readonly name: string;
  readonly form: WriterForm;
  readonly log: LogPlan;
  readonly batches: number;
  /** Records of a batch, at most. */
  readonly recordsMax: number;
  /** Characters of a record, at most. Now and then one is large. */
  readonly charactersMax: number;
  /** Appends that a session has in flight. */
  readonly window: number;
  /** Whether it has a producer: it sends batches without an answer again, and they are stored once. */
  readonly isProducer: boolean;
  /**
   * Probability that a producer begins a new epoch on a new connection, and abandons batches without an
   * answer.
   */
  readonly newEpoch: number;
  /** The most answers after which a session is left, with batches in flight, or null for never. */
  readonly leavesAfterMax: number | null;
  /** Probability that a batch has a condition that can't hold. */
  readonly doomed: number;
  /** The longest pause before a batch. */
  readonly thinkMsMax: number;
}

/** Native: the shared client, a session, events, pages. Durable Streams: events, and long polls. */
export type LiveReaderForm = "client" | "session" | "events" | "poll" | "stream-events" | "stream-poll";

export interface LiveReaderPlan {
  readonly name: string;
  readonly form: LiveReaderForm;
  readonly log: LogPlan;
  /** The number of answered batches at which it begins. */
  readonly joinsAt: number;
  /** The nearest node, or null if its location is not known. */
  readonly near: number | null;
  /** Whether it begins with `consistency=local`. */
  readonly isLocal: boolean;
  /** Where a session's live reader begins. */
  readonly from: "earliest" | "tail";
  /** Credit of a session's live reader, bytes. */
  readonly credit: number;
  /** The most records after which it leaves and comes back, or null if it never leaves by itself. */
  readonly leavesAfterMax: number | null;
}

/** Asks again and again for the end of a log. */
export interface ReaderPlan {
  readonly name: string;
  readonly log: LogPlan;
  /** The longest pause before a read. */
  readonly thinkMsMax: number;
}

/** A consumer of a log, shared by workers that take turns by leases. */
export interface ConsumerPlan {
  readonly name: string;
  readonly log: LogPlan;
  readonly leaseMs: number;
  readonly workers: number;
  /** Probability that a worker that has the lease processes records. */
  readonly diligence: number;
}

export type FaultKind =
  | "crash leader"
  | "crash follower"
  | "crash two"
  | "crash all"
  /** All runners of a shard crash, several times in a row. */
  | "crash runners"
  /** The Worker gets a new version at once, and the objects one after the other. */
  | "deploy"
  | "move leadership"
  | "cut all lines"
  | "sleep"
  | "crash asleep"
  | "kill process"
  | "replace a member"
  /** Records fill the storage until the cluster takes no more, and are deleted. */
  | "fill the storage"
  /** For a while, a node reaches nobody, and nobody reaches it. */
  | "cut off a node"
  /** For a while, a node and its peers don't reach each other; the Worker reaches all. */
  | "cut off from peers"
  /** A follower falls behind. It comes back just as the leader is cut off, and may ask for votes first. */
  | "cut off a follower, then the leader"
  /** A leader that has just lost its followers is asked to replace one. It can reach the new node. */
  | "replace a member in a partition"
  /** For a while, nothing arrives on one way between two nodes. */
  | "cut one way"
  /** For a while, the calls and sockets of all objects in a region hang: in both directions, or in one. */
  | "hang"
  | "hang-in"
  | "hang-out"
  /** For a while, calls are late, lost, or arrive twice. */
  | "rough network"
  /** For a while, alarms come late. */
  | "late alarms"
  /** For a while, calls do not arrive, and the runtime retries them. */
  | "retried calls"
  /** Each node gets a second instance, while its first one still runs. */
  | "two instances"
  /** For a while, the clock is some seconds ahead or behind. */
  | "shift the clock"
  /** The database of one node is deleted. Nobody but the cluster itself replaces the node. */
  | "lose storage"
  /** A bit flips in one row of one node. */
  | "damage a row"
  /** For a while, calls to the archive fail. */
  | "lose the archive"
  /** The nodes of the shard that is being split off crash, initialized or not. */
  | "crash new nodes"
  /** The database of one of them is deleted. */
  | "erase a new node"
  /** For a while, the nodes of a shard and those of all others don't reach each other. */
  | "cut the shards apart"
  | "cancel the split"
  /** The command line makes a backup, and restores it into a new cluster. */
  | "back up";

/** A split that happens beside a fault. */
export interface SplitPlan {
  readonly by: "hand" | "load";
  /** How long before the fault the split begins. It is negative if the fault comes first. */
  readonly leadMs: number;
}

export interface FaultPlan {
  /** The number of answered batches at which it strikes. */
  readonly at: number;
  readonly kind: FaultKind;
  /** The place of the node among the members, if there is a choice; it counts on at the end. */
  readonly place: number;
  /** The id of the shard whose nodes it strikes; by default the first. */
  readonly shard?: string;
  /** With splits it strikes the shard that has this slot by then, whatever `shard` says. */
  readonly slot?: number;
  readonly split?: SplitPlan;
}

/** All that a seed decides. */
export interface Plan {
  readonly seed: number;
  readonly logs: readonly LogPlan[];
  readonly writers: readonly WriterPlan[];
  readonly liveReaders: readonly LiveReaderPlan[];
  readonly readers: readonly ReaderPlan[];
  readonly consumers: readonly ConsumerPlan[];
  readonly faults: readonly FaultPlan[];
  /** Whether connections break and are slow. If not, only faults and the clients end them. */
  readonly isRough: boolean;
  /** The longest pause before a request of the client that uses a log alone; by default a short one. */
  readonly keeperThinkMsMax?: number;
}
