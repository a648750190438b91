// The client's types for the status. Their fields and comments come from the API's schemas, so this list only
// gives them names. `z.infer` would lose the comments, and make the client's types depend on the server's.

import { type NamedType, typeFiles } from "./type-files.ts";

const cluster: readonly NamedType[] = [
  ["ClusterStatus", "ClusterStatus", "The status of a cluster, as its nodes report it."],
  [
    "ReplicaComparison",
    "ClusterStatus.comparison",
    "The nodes of a shard compare all their data, in passes.",
  ],
  ["BackupStatus", "ClusterStatus.backup", "The state of the scheduled backups."],
  ["RefusedWrites", "Member.refused_writes", "The valid writes that a member has refused for one reason."],
  ["ShardSummary", "ShardSummary", "One of the shards of a cluster. Each has its own leader and nodes."],
  ["ShardSplit", "ShardSummary.split", "A split that is in progress."],
  ["ShardOverload", "ShardSummary.overload", "Why an overloaded shard does not split automatically."],
  ["ClusterMember", "Member", "A member, as it and its leader report it. Unknown fields are omitted."],
  ["ClusterConfiguration", "Configuration", "The membership of a shard, as recorded in its Raft log."],
  ["MemberReplacement", "Configuration.last_replacement", "A faulty member, and the node that replaces it."],
  ["AccountLimit", "ClusterStatus.account_limit", "A limit that the Cloudflare account has reached."],
  [
    "Region",
    "MembersInput.add.region",
    "A Durable Object location hint, which says where a node should live.",
  ],
];

const handlers: readonly NamedType[] = [
  ["HandlerSummary", "HandlerSummary", "A handler's progress across all its logs."],
  ["HandlerStatus", "Handler", "A handler's summary, and the logs in which it has work."],
  ["HandlerLog", "HandlerLog", "A handler's progress in one log."],
  ["OverdueTimer", "OverdueTimer", "A timer that should have fired a while ago."],
  ["HeldBack", "HeldBack", "A log that keeps records beyond its retention, because a handler needs them."],
  ["SlowLog", "SlowLog", "A log that is behind: its records are handled in order, and each takes time."],
  ["FailedCall", "FailedCall", "A call that ended with `call-failed`. It blocks nothing."],
  ["HandlerError", "HandlerError", "The failure that blocks a handler in a log."],
  ["RecordActivity", "RecordActivity", "A record that a handler emitted, or a call and its outcome."],
  ["HandlerActivity", "HandlerActivity", "The calls and emitted records in a part of a log."],
];

const verdicts: readonly NamedType[] = [
  ["VerdictKind", "Verdict.kind", "What a verdict is about. The incident guide has a section for each."],
  [
    "ClusterVerdict",
    "Verdict",
    `One thing that is wrong with a cluster.
@example
const { verdicts } = await client.cluster().status();
for (const { text, advice, mustAct } of verdicts) if (mustAct) console.error(text, advice);`,
  ],
];

/** The text of each generated file, by its path. */
export const statusTypeFiles = (): ReadonlyMap<string, string> =>
  typeFiles("src/client", {
    "cluster-status.ts": cluster,
    "handler-status.ts": handlers,
    "verdict.ts": verdicts,
  });
