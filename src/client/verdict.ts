// The verdicts in a cluster's status: what is wrong, where, and what to do.

/** What a verdict is about. The incident guide has a section for each. */
export type VerdictKind =
  | "account-limit"
  | "majority-lost"
  | "no-majority"
  | "no-leader"
  | "storage-full"
  | "storage-nearly-full"
  | "writes-refused"
  | "writes-slowed"
  | "replicas-differ"
  | "node-crashing"
  | "node-down"
  | "node-cut-off"
  | "node-sick"
  | "node-faulty"
  | "node-catching-up"
  | "leader-changing"
  | "members-changing"
  | "too-few-nodes"
  | "damaged-entries"
  | "archive-failing"
  | "erasure-waiting"
  | "split-stuck"
  | "cannot-split"
  | "handler-blocked"
  | "handler-missing"
  | "handler-stopped"
  | "handler-failing"
  | "handler-behind"
  | "retention-held"
  | "dead-letters"
  | "timers-overdue"
  | "backup-failed"
  | "backup-overdue"
  | "backup-unknown";

/**
 * One thing that is wrong with a cluster.
 * @example
 * const { verdicts } = await client.cluster().status();
 * for (const { text, advice, mustAct } of verdicts) if (mustAct) console.error(text, advice);
 */
export interface ClusterVerdict {
  /** What it is about. Later versions may add kinds. */
  readonly kind: VerdictKind;
  /** At `down`, a shard takes no appends. At `warning`, the cluster is up. */
  readonly level: "warning" | "down";
  /** Whether it needs an operator, if it lasts more than a few seconds. Otherwise the cluster copes. */
  readonly mustAct: boolean;
  /** The id of the shard. Absent if the verdict is about the account, a handler or the backups. */
  readonly shard?: string | undefined;
  /** The ids of the nodes of that shard that it is about, if any. */
  readonly nodes: readonly number[];
  /** The handler that it is about. */
  readonly handler?: string | undefined;
  /** One of the logs that it affects. */
  readonly log?: string | undefined;
  /** Why writes are refused or slowed, or how a node is sick, such as `overloaded` or `slow-writes`. */
  readonly reason?: string | undefined;
  /** What is wrong, for people to read. */
  readonly text: string;
  /** What to do. Commands are in backticks. */
  readonly advice: string;
  /** Its section of the incident guide, such as `a-member-is-down`. */
  readonly runbook: string;
}
