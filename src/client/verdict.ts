// Do not edit: `npm run reference` generates this file from the schemas of the HTTP API.

/** What a verdict is about. The incident guide has a section for each. */
export type VerdictKind =
  | "account-limit"
  | "majority-lost"
  | "no-majority"
  | "storage-full"
  | "replicas-differ"
  | "node-crashing"
  | "no-leader"
  | "storage-nearly-full"
  | "node-faulty"
  | "node-down"
  | "node-cut-off"
  | "node-sick"
  | "node-catching-up"
  | "members-changing"
  | "leader-changing"
  | "writes-refused"
  | "writes-slowed"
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
  | "timers-overdue"
  | "dead-letters"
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
  /** Whether it needs an operator, if it lasts more than a few seconds. */
  readonly mustAct: boolean;
  /** The id of the shard. Absent if the verdict is about the account, a handler or the backups. */
  readonly shard?: string | undefined;
  /** The ids of the nodes of that shard that it is about, if any. */
  readonly nodes: readonly number[];
  /** The handler that it is about. */
  readonly handler?: string | undefined;
  /** One of the logs that it affects. */
  readonly log?: string | undefined;
  /** Why writes are refused or slowed, or how a node is sick. */
  readonly reason?: string | undefined;
  /** What is wrong, for people to read. */
  readonly text: string;
  /** What to do. Commands are in backticks. */
  readonly advice: string;
  /** Its section of the incident guide, such as `a-member-is-down`. */
  readonly runbook: string;
}
