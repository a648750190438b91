import type { Env } from "../protocol/platform/env.ts";
import { backUpOnSchedule } from "../worker/scheduled-backups.ts";
import { serveOwnRequest } from "./own-client.ts";

/**
 * The handler for a cron trigger: it backs up the cluster into the bucket `TIMBERLINE_BACKUPS`, and removes
 * that trigger's oldest backups. It rejects if the bucket is not bound, or if the backup fails. The cluster's
 * status then reports the failure, until a backup succeeds.
 * @example export default { fetch: app.fetch, scheduled };
 */
export async function scheduled({ scheduledTime, cron }: ScheduledController, env: object): Promise<void> {
  await backUpOnSchedule(env as Env, scheduledTime, cron, serveOwnRequest);
}
