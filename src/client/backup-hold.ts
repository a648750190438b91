import type { Connection } from "./connection.ts";
import { isProblem, isRefusal } from "./errors.ts";

/**
 * Runs `read` while the shards hold their outputs to each other, for at most `ms` (decision 47). Returns
 * whether the hold is known to have lasted. Throws the errors of `read`, and `TimberlineError` if the cluster
 * refuses.
 */
export async function whileOutputsHeld(
  connection: Connection,
  ms: number,
  read: () => Promise<unknown>,
): Promise<boolean> {
  const hold = await askOnce<object>(connection, "hold", { hold_ms: ms });
  if (hold === null) return false;
  const release = () => askOnce<{ readonly intact: boolean }>(connection, "release", hold);
  await read().catch(async (error: unknown) => {
    await Promise.allSettled([release()]);
    throw error;
  });
  return (await release())?.intact === true;
}

/**
 * Sends a request without retries, and returns null if it fails. While one shard is down, each retry would
 * renew the hold in all others.
 */
async function askOnce<T>(connection: Connection, action: string, json: object): Promise<T | null> {
  try {
    return await connection.ask<T>("POST", `cluster/backup/${action}`, { json, retryForMs: 0 });
  } catch (error) {
    if (isProblem(error, "storage-full") || (isRefusal(error) && !isProblem(error, "overtaken"))) throw error;
    return null;
  }
}
