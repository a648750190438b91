// Every reason for which a request to a node can fail, and what it means for the caller (decision 72). The
// reasons are the keys of the table, so none can exist without a row.

interface FailureRule {
  /** What the client gets if this is the last failure of its request. */
  readonly problem: string;
  readonly detail: string | ((cluster: string) => string);
  /** Whether routing tries again in this shard. A read that is not retried still asks each member once. */
  readonly retry: "yes" | "writes" | "no";
  /** Whether the isolate keeps its leader's hint. If the failure names another leader, that one counts. */
  readonly keepsHint: boolean;
  /**
   * Whether it counts as shedding: the isolate lowers its `ConcurrencyLimit`, and retries a write at the same
   * node. With `at-leader`, it only does if it comes from the known leader, or from every member.
   */
  readonly shrinksLimit: "yes" | "at-leader" | "no";
  /** Whether later requests name the node as a suspect, so that its followers check on it. */
  readonly makesSuspect: boolean;
  /** Whether it spends the retry budget. Once that is gone, requests share one `LeaderSearch`. */
  readonly startsSearch: boolean;
  /** Who sends it again after a pause. Routing sees neither a session's requests, nor a restore's steps. */
  readonly repeatedBy: "session" | "restore" | null;
  /** Whether a valid write can meet it at the right node, which then lists it in its status. */
  readonly isInStatus: boolean;
}

/** This node can't serve the request, but another one may. */
const elsewhere = {
  problem: "no-leader",
  detail: (cluster) => `No leader of the cluster ${cluster} answered in time. Check the status of its nodes.`,
  retry: "yes",
  keepsHint: false,
  shrinksLimit: "no",
  makesSuspect: false,
  startsSearch: false,
  repeatedBy: null,
  isInStatus: false,
} as const satisfies FailureRule;

/** The node works, but has no room for the request. */
const atLimit = {
  problem: "too-many-requests",
  retry: "no",
  keepsHint: true,
  shrinksLimit: "no",
  makesSuspect: false,
  startsSearch: false,
  repeatedBy: null,
  isInStatus: true,
} as const satisfies Omit<FailureRule, "detail">;

const table = {
  /** This node does not lead, and knows no leader or could not reach it. */
  "not-leader": { ...elsewhere, makesSuspect: true, startsSearch: true, repeatedBy: "session" },
  /** An entry of another leader has replaced the proposal. */
  superseded: { ...elsewhere, repeatedBy: "session" },
  /** Too many bytes are in flight, from this tenant or from all tenants together. */
  busy: {
    ...atLimit,
    detail: "The node has too many writes in flight, from this tenant or from all.",
    repeatedBy: "restore",
  },
  /** Writers have outrun a snapshot, a split or a backup, or its pinned log fills the storage. */
  "waits-for-copy": {
    ...atLimit,
    detail:
      "Writes are held back so that a copy can end: a node's snapshot, a split or a backup. " +
      "Check the cluster's status.",
    repeatedBy: "restore",
  },
  /** The leader has no memory for more changes until a checkpoint has written the earlier ones. */
  "waits-for-checkpoint": {
    ...atLimit,
    detail: "Writes are held back until the leader's checkpoint ends.",
    repeatedBy: "restore",
  },
  /** The leader is behind with the requests that it has, and has shed this one. */
  overloaded: {
    ...atLimit,
    detail: (cluster) => `The cluster ${cluster} gets more requests than it can serve.`,
    retry: "yes",
    shrinksLimit: "yes",
    repeatedBy: "session",
  },
  /**
   * Cloudflare has refused the RPC with "Durable Object is overloaded". The node may be a follower. No node
   * sends this reason: a follower whose leader is refused answers `overloaded`.
   */
  "platform-overloaded": {
    ...atLimit,
    detail: (cluster) => `Cloudflare reports that a node of the cluster ${cluster} is overloaded.`,
    retry: "writes",
    shrinksLimit: "at-leader",
    isInStatus: false,
  },
  /** The storage of a member has no room for more records or logs. */
  "storage-full": {
    ...atLimit,
    problem: "storage-full",
    detail: (cluster) => `The storage of the cluster ${cluster} has no room for this.`,
  },
  /** With all that it changes, the command's entry would not fit into a row. */
  "entry-too-large": {
    ...atLimit,
    problem: "too-large",
    detail: "This changes more than a node can store at once. Send less.",
    isInStatus: false,
  },
  /** The tenant has reached one of its `TenantLimits`. */
  "appends-limit": { ...atLimit, detail: "This tenant has reached its limit of appends per second." },
  "bytes-limit": {
    ...atLimit,
    problem: "quota-exceeded",
    detail: "This would exceed the tenant's storage limit. Trim or delete logs.",
  },
  "logs-limit": {
    ...atLimit,
    problem: "quota-exceeded",
    detail: "This tenant has reached its limit of logs. Delete some.",
  },
  /** The user has exceeded their `CallRate`. The shard is healthy, so only `tenants` shows it. */
  "calls-limit": {
    ...atLimit,
    detail: "This user has reached their rate of calls, or of bytes in calls.",
    isInStatus: false,
  },
  /** The platform refuses, because the account has reached a limit. */
  "account-limit": {
    ...elsewhere,
    problem: "account-limit",
    detail: "The request can't be served right now.",
    retry: "no",
  },
  /**
   * A node runs an older version that does not know this request, or has not said yet which version it runs.
   */
  "upgrade-in-progress": {
    ...elsewhere,
    problem: "unavailable",
    detail: "Some nodes don't run the new version yet, or don't answer, so their version is not known.",
    isInStatus: true,
  },
  /**
   * The tenant has used its quota of this node's permits for requests (see `PermitPool`), or its quota of the
   * node's time.
   */
  "too-many-requests": { ...atLimit, detail: "The node has too many requests from this user or tenant." },
  /** Too many reads wait (see `PermitPool`), at this node or at the leader that this node asked. */
  "too-many-readers": {
    ...atLimit,
    detail: "The nodes have too many readers from this user or tenant.",
    isInStatus: false,
  },
  /** Too many calls of this log or tenant wait for their results. */
  "too-many-calls": { ...atLimit, detail: "Too many calls wait for this log, handler, user or tenant." },
  /** A read was not confirmed in time. */
  timeout: {
    ...elsewhere,
    detail: (cluster) => `No majority of the cluster ${cluster} answered in time to confirm the read.`,
    makesSuspect: true,
    startsSearch: true,
    isInStatus: true,
  },
  /** This node can't find the records in its map. Another node may. */
  unreadable: {
    ...elsewhere,
    problem: "unreadable",
    detail: "The nodes that were asked can't read these records from their storage.",
  },
  /** The records are in the archive, which can't be read now. */
  "archive-unavailable": {
    ...elsewhere,
    problem: "unavailable",
    detail: "The records are in the archive, which can't be read now.",
    retry: "writes",
  },
  /**
   * The log has changed within the last minute, so the caller must say when the request began: see
   * `dating.ts`.
   */
  undated: elsewhere,
  /** The leader does not know all ids after the append's `afterIndex`, so it has not run this copy. */
  "unknown-ids": elsewhere,
  /** The request of a session that should precede this one is not in the leader's log. */
  "out-of-order": { ...elsewhere, repeatedBy: "session" },
  /** The proposal may be committed, now or later. */
  "outcome-unknown": {
    ...elsewhere,
    problem: "outcome-unknown",
    detail: "The answer was lost: this may have happened, or may still happen.",
    startsSearch: true,
    isInStatus: true,
  },
  /** The node is not a member, so it can't become the leader. */
  "no-such-peer": elsewhere,
  /** The leader does not hear from the member that should take over. */
  "silent-peer": {
    ...elsewhere,
    problem: "unavailable",
    detail: "That node does not answer the leader, so it can't take over.",
    retry: "no",
    keepsHint: true,
  },
  /** The log's slot belongs to another shard. */
  moved: {
    ...elsewhere,
    problem: "moved",
    detail: "The log is in another shard.",
    retry: "no",
    keepsHint: true,
  },
  /** This node belongs to no shard. */
  "no-such-cluster": { ...elsewhere, makesSuspect: true, startsSearch: true },
} as const satisfies Readonly<Record<string, FailureRule>>;

export type FailureReason = keyof typeof table;

/** The problems keep their exact names, so that `failureProblem` compiles only if the API has them all. */
type Rule = FailureRule & Pick<(typeof table)[FailureReason], "problem">;

export const failureRules: Readonly<Record<FailureReason, Rule>> = table;

export const failureReasons = Object.keys(table) as readonly FailureReason[];

type ReasonInStatus = {
  [R in FailureReason]: (typeof table)[R]["isInStatus"] extends true ? R : never;
}[FailureReason];

export const reasonsInStatus = failureReasons.filter(
  (reason): reason is ReasonInStatus => table[reason].isInStatus,
);
