// The schemas of the verdicts in the status, and of the facts that only they need.

import * as z from "../../../protocol/http/zod.ts";
import { verdictKinds } from "../../../wording/verdicts/kinds.ts";

export const verdictOutput = z
  .object({
    kind: z.enum(verdictKinds).describe("What it is about. Later versions may add kinds."),
    level: z
      .enum(["warning", "down"])
      .describe("At `down`, a shard takes no appends. At `warning`, the cluster is up."),
    must_act: z.boolean().describe("Whether it needs an operator, if it lasts more than a few seconds."),
    shard: z
      .string()
      .optional()
      .describe("The id of the shard. Absent if the verdict is about the account, a handler or the backups."),
    nodes: z.array(z.int()).describe("The ids of the nodes of that shard that it is about, if any."),
    handler: z.string().optional().describe("The handler that it is about."),
    log: z.string().optional().describe("One of the logs that it affects."),
    reason: z.string().optional().describe("Why writes are refused or slowed, or how a node is sick."),
    text: z.string().describe("What is wrong, for people to read."),
    advice: z.string().describe("What to do. Commands are in backticks."),
    runbook: z.string().describe("Its section of the incident guide, such as `a-member-is-down`."),
  })
  .meta(z.openApiName("Verdict"));

export const backupOutput = z
  .object({
    state: z
      .enum(["ok", "failed", "overdue", "unknown"])
      .describe("`unknown` means that the bucket can't be read."),
    age_ms: z.int().nullable().describe("The age of the last good backup, or null if none is known."),
    error: z.string().nullable().describe("Why the state is `failed` or `unknown`."),
  })
  .meta(z.openApiName("BackupStatus"));

export const writesOutput = z.object({
  state: z.enum(["slowed", "refused"]).describe("What happens to appends."),
  reason: z
    .enum(["copy", "checkpoint", "storage-full"])
    .describe("A `copy` is a snapshot, a split or a backup."),
});

export const erasureOutput = z.object({
  waits_for: z.array(z.int()).describe("The members that still need the entries."),
  until: z.int().describe("When the others stop waiting, in ms since the epoch."),
});
