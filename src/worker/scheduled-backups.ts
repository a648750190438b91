// Scheduled backups to R2. Old backups are only removed after the new one is complete.

import { ByteQueue, encodeFrame } from "../backup/frames.ts";
import { BackupPosition } from "../backup/sections.ts";
import { Connection } from "../client/connection.ts";
import { downloadBackup } from "../client/download-backup.ts";
import { clusterNameFrom } from "../protocol/http/cluster-name.ts";
import type { Env } from "../protocol/platform/env.ts";
import { backupsToKeep } from "../protocol/platform/variables.ts";
import { runAndRecordBackup } from "./backup-record.ts";

/**
 * Backs up the cluster into the bucket `TIMBERLINE_BACKUPS`, and then removes all but its newest
 * `TIMBERLINE_BACKUPS_KEEP` backups.
 * @param at the time of the schedule, in ms since the epoch
 * @param cron the schedule
 * @param serve serves a request to the cluster's API, with all permissions
 */
export async function backUpOnSchedule(
  env: Env,
  at: number,
  cron: string,
  serve: (request: Request, env: Env) => Promise<Response>,
): Promise<void> {
  const { TIMBERLINE_BACKUPS: bucket } = env;
  if (bucket === undefined)
    throw new Error("There is no bucket for backups: bind one as TIMBERLINE_BACKUPS.");
  const cluster = clusterNameFrom(env);
  const connection = new Connection({
    url: "https://timberline",
    fetch: (url, init) => serve(new Request(url, init), env),
  });
  await runAndRecordBackup(bucket, cluster, cron, async () => {
    const kept = backupsToKeep(env);
    await backUp(connection, cluster, bucket, at);
    await removeOld(bucket, cluster, kept);
  });
}

/** R2 requires all parts of an upload except the last to have the same size, of at least 5 MiB. */
const PIECE_BYTES = 8_388_608;

/** Writes a backup to a bucket. It appears there only once it is complete. */
async function backUp(connection: Connection, cluster: string, bucket: R2Bucket, at: number): Promise<void> {
  const upload = await bucket.createMultipartUpload(backupObjectKey(cluster, at));
  const waiting = new ByteQueue();
  const uploaded: R2UploadedPart[] = [];
  const send = async (size: number): Promise<void> => {
    const piece = waiting.take(size);
    if (piece !== null && size > 0) uploaded.push(await upload.uploadPart(uploaded.length + 1, piece));
  };
  const destination = {
    position: new BackupPosition(),
    async append(payload: Uint8Array): Promise<void> {
      waiting.push(encodeFrame(payload));
      while (waiting.length >= PIECE_BYTES) await send(PIECE_BYTES);
    },
  };
  try {
    await downloadBackup(connection, destination);
    await send(waiting.length);
    await upload.complete(uploaded);
  } catch (error) {
    // Otherwise the uploaded parts would be billed until the bucket drops them, after a week.
    await upload.abort();
    throw error;
  }
}

/** The name of a backup in the bucket. The names of one cluster sort by time. */
export const backupObjectKey = (cluster: string, at: number): string =>
  `${cluster}/${new Date(at).toISOString()}.backup`;

/** Whether a key comes from `backupObjectKey`. The bucket may have other objects too. */
const isKey = (key: string): boolean => /^[^/]+\/\d{4}-\d\d-\d\dT[\d:.]+Z\.backup$/.test(key);

/** Removes all but the newest `kept` backups of a cluster. `kept` comes from `backupsToKeep`. */
async function removeOld(bucket: R2Bucket, cluster: string, kept: number): Promise<void> {
  const { objects } = await bucket.list({ prefix: `${cluster}/` });
  const keys = objects.map(({ key }) => key).filter(isKey);
  const old = keys.slice(0, -kept);
  // R2 refuses an empty list of keys.
  if (old.length > 0) await bucket.delete(old);
}
