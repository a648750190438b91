/**
 * Ends a backoff whose cause may be gone. Suppose that a log has waited a day for a deployment or for its
 * tenant's bytes, so it is hardly ever retried. Once that is repaired, a new call must not wait for so long.
 */

import type { HandlerSource } from "../../rules/position.ts";
import { mayHaveQuotaAgain } from "./tenant-limits.ts";
import type { TurnContext } from "./turn-context.ts";

/** How often new records can make a log look for newer code. */
const NEW_CODE_CHECK_MS = 3_000;

export function mayRetryEarly(turn: TurnContext, source: HandlerSource): boolean {
  if (!turn.item.cursor.retry?.backoff) return false;
  return mayHaveQuotaAgain(turn) || mayHaveNewCode(turn, source);
}

/**
 * Whether a log that waits for newer code should try again. Only running a job shows whether that code has
 * arrived, and we require a new record first. Elapsed time is not enough: each failure queues another turn,
 * so a thousand such logs would keep each other retrying without end.
 */
function mayHaveNewCode({ item, deps }: TurnContext, { incarnation }: HandlerSource): boolean {
  const { retry } = item.cursor;
  if (retry?.reason !== "version" && retry?.reason !== "state") return false;

  const hasNewRecord = item.tail > 0 && deps.logs.tail(incarnation.id).timestamp > retry.at;
  return hasNewRecord && deps.host.now() - retry.at >= NEW_CODE_CHECK_MS;
}
