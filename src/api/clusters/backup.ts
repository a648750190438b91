import type { Routes } from "../../http/lazy-app.ts";
import { errorResponses } from "../../http/openapi.ts";
import { clusterName, deadlineQuery, naturalParameter } from "../../http/parameters.ts";
import { Problem } from "../../http/problem.ts";
import { streamOf } from "../../http/records-out/page-response.ts";
import { serve } from "../../http/route.ts";
import { invalidRequest } from "../../http/validation.ts";
import * as z from "../../http/zod.ts";
import { BACKUPS_LOG } from "../../log/limits.ts";
import { isRefused } from "../../log/outcome.ts";
import { createCommand } from "../../log/state.ts";
import { toIndex } from "../../raft/types.ts";
import { type Api, newest, type Visit, visit } from "../../routing/visit.ts";
import { BackupSource } from "./backup-source.ts";

const backupQuery = z.strictObject({
  ...deadlineQuery,
  after: naturalParameter().default(0).openapi({
    description: "Go on with a backup that was cut off: the last index of its last whole part.",
    default: 0,
  }),
});

/** `GET …/clusters/{cluster}/backup`. */
export function backupRoute(routes: Routes, api: Api): void {
  serve(
    routes,
    {
      method: "get",
      path: "/v1/clusters/{cluster}/backup",
      operationId: "backupCluster",
      summary: "Back up a cluster",
      description:
        "All that the cluster has at one index, in parts with checksums. It is whole if it has its last part, `end`. Otherwise ask for the rest with `after`, and leave out the head that comes first: a long backup needs several requests.",
      tags: ["clusters"],
      allows: "admin",
      params: z.object({ cluster: clusterName }),
      query: backupQuery,
      responses: {
        200: {
          description:
            "The backup, or its rest. `timberline backup` and `timberline restore` know the format.",
          content: { "application/vnd.timberline.backup": { schema: { type: "string", format: "binary" } } },
        },
        ...errorResponses,
      },
    },
    async (c, { query }) => {
      const after = toIndex(query.after);
      const source = new BackupSource(() => visit(c, api, query.timeout_ms));
      const first = await source.rowsAfter(after, newest);
      if (after > first.index)
        throw invalidRequest("query", [
          { path: ["after"], message: `is beyond the last index, ${first.index}` },
        ]);
      const since = await firstBackupAt(await visit(c, api, query.timeout_ms));
      return new Response(streamOf(source.partsAfter(after, first, since)), {
        headers: {
          "Content-Type": "application/vnd.timberline.backup",
          "Cache-Control": "no-store",
          "Timberline-Index": String(first.index),
        },
      });
    },
  );
}

/**
 * A cluster has nothing of its own from its beginning, and compaction may remove any row. So its first backup creates a log
 * that is never deleted, and whose time of creation all replicas keep. 0 if there is no room for it: a full cluster must be
 * backed up before it is trimmed.
 */
async function firstBackupAt({ api, call, cluster }: Visit): Promise<number> {
  try {
    const outcome = await api.router.command(call, cluster, createCommand(BACKUPS_LOG));
    return isRefused(outcome) ? 0 : outcome.state.createdAt;
  } catch (error) {
    if (error instanceof Problem && error.kind === "storage-full") return 0;
    throw error;
  }
}
