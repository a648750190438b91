import { copyStart } from "../../../backup/changes.ts";
import { toReadableStream } from "../../../client/stream-of.ts";
import { BACKUPS_LOG } from "../../../log/limits.ts";
import { isRefused } from "../../../log/outcome.ts";
import { createCommand } from "../../../log/state.ts";
import { assertAllowed } from "../../../protocol/auth/grant.ts";
import { naturalParameter, shardQuery } from "../../../protocol/http/parameters.ts";
import { ProblemError } from "../../../protocol/http/problem.ts";
import { invalidParameter } from "../../../protocol/http/validation.ts";
import * as z from "../../../protocol/http/zod.ts";
import { toIndex } from "../../../raft/types.ts";
import type { RequestContext } from "../../../routing/context.ts";
import { binaryBodyDoc, queryWithTimeout, route } from "../../http/api-route.ts";
import { scopeOf } from "../../http/request-context.ts";
import { contextForShard } from "../cluster/cluster-status.ts";
import { BackupSource } from "./backup-source.ts";
import { SalvageSource } from "./salvage-source.ts";
import { findShardById } from "./survivors.ts";

const BACKUP_TYPE = "application/vnd.timberline.backup";

const backupQuery = queryWithTimeout({
  after: naturalParameter().optional().meta({
    description: "Continues a backup. Pass the index at which its last section of changes ends.",
  }),
  key: z
    .string()
    .regex(/^[ -~]+$/)
    .optional()
    .meta({ description: "The key at which that section ends, if it has one." }),
  ...shardQuery,
  salvage: z
    .enum(["true", "false"])
    .default("false")
    .meta({
      description:
        "If the shard has no leader, read the surviving node with the newest log, up to its last " +
        "whole transaction. The result may lack acknowledged records, and contain unacknowledged ones. " +
        "Nothing is written.",
    }),
});

/** `GET /v1/cluster/backup`. */
export const backupCluster = route({
  summary: "Back up a cluster",
  description:
    "A backup contains the cluster's entire state, in checksummed sections. Each response continues " +
    "one shard for a while. Use `timberline backup`, which reads the shards in rounds and takes a " +
    "hold for the last one. A backup contains all records, so the token also needs `read`.",
  allows: "admin",
  problems: ["not-found"],
  query: backupQuery,
  responses: {
    200: {
      description:
        "The backup, or the rest of it. `timberline backup` and `timberline restore` use this format.",
      content: { [BACKUP_TYPE]: binaryBodyDoc() },
    },
  },
  async handle({ c, api, query, grant, context }) {
    assertAllowed(grant, "read", "");
    const from =
      query.after === undefined ? copyStart : { index: toIndex(query.after), key: query.key ?? null };
    const isSalvage = query.salvage === "true";
    const ctx = await context();
    const shard = isSalvage
      ? await findShardById(ctx, query.shard)
      : (await contextForShard(ctx, query.shard)).shard;
    const inShard = (): RequestContext => ({ api, shard, scope: scopeOf(c, api.world, query.timeout_ms) });
    const source = isSalvage ? new SalvageSource(inShard) : new BackupSource(inShard);
    const first = await source.firstPart(from);
    if (from.index > first.index)
      throw invalidParameter("query", "after", `is beyond the last index, ${first.index}`);
    const head =
      source instanceof SalvageSource
        ? { since: 0, salvagedFrom: source.from }
        : { since: await firstBackupAt(inShard()) };
    return c.body(toReadableStream(source.sections(first, head), 1), 200, {
      "Content-Type": BACKUP_TYPE,
      "Cache-Control": "no-store",
      "Timberline-Size": String(first.result.storedBytes),
    });
  },
});

/**
 * The time of the shard's first backup. It distinguishes the backups of two clusters with the same name. No
 * ordinary log can provide this time, because a client may delete it. So the first backup creates a log
 * that is never deleted, and all replicas keep the time of that log's creation. Each shard has this log, so
 * that no backup of a shard needs another shard. Returns 0 if even the reserve has no room for that log: it
 * must be possible to back up a full cluster before trimming it.
 */
async function firstBackupAt({ api, scope, shard }: RequestContext): Promise<number> {
  try {
    const outcome = await api.router.command(scope, shard, createCommand(BACKUPS_LOG));
    return isRefused(outcome) ? 0 : outcome.state.createdAt;
  } catch (error) {
    if (error instanceof ProblemError && error.kind === "storage-full") return 0;
    throw error;
  }
}
