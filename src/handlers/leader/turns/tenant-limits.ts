/**
 * Applies the stored limits of a log's tenant to its jobs (decision 64). Limits only decide whether a job
 * begins. What it emits is always stored, and a timer that is stored fires on time.
 */

import { retryUnlessResumed } from "../../rules/plan.ts";
import type { HandlerSource } from "../../rules/position.ts";
import { cursorOnlyEffects, retryAfterOutage } from "../../rules/results.ts";
import type { Coroutine, TurnContext } from "./turn-context.ts";

const BEYOND_RATE =
  "Outputs and timers have exceeded the tenant's appends per second. The log waits its turn.";

const BEYOND_BYTES =
  "The tenant has used up its bytes and their reserve. Free some or raise the limit, and then resume.";

/** About 4 seconds and 35 minutes. */
const CHECK_MS_MIN = 2 ** 12;
const CHECK_MS_MAX = 2 ** 21;

/** Returns how many records the log's next job may emit. With 0, this turn must end without a job. */
export function* admitJob(turn: TurnContext, source: HandlerSource): Coroutine<number> {
  const { quotas } = turn.deps;
  const { log, cursor } = turn.item;
  const allowance = quotas.allowance(log);
  if (allowance === "counting") return 0;
  const isFull = allowance === "full";
  if (!isFull && allowance > 0) return allowance;

  // Suppose that another log of the tenant emits without end, and always has the turn before this one. If
  // this log had to find the bucket refilled, it would never run.
  const before = retryUnlessResumed(cursor.retry, source.control);
  if (!isFull && before?.reason === "tenant-rate") return 1;

  const context = turn.resultContext(source);
  const failed = retryAfterOutage(before, isFull ? BEYOND_BYTES : BEYOND_RATE, context);
  const ms = isFull ? untilNextCheck(failed.since, context.now) : quotas.reserveTurn(log);
  const reason = isFull ? "tenant-bytes" : "tenant-rate";
  const retry = { ...failed, reason, backoff: { until: context.now + ms, ms } } as const;
  yield* turn.finish((latest) => cursorOnlyEffects({ ...latest, retry }));
  return 0;
}

/** Whether a log waits for bytes that its tenant may have by now. */
export const mayHaveQuotaAgain = ({ item: { log, cursor }, deps }: TurnContext): boolean =>
  cursor.retry?.reason === "tenant-bytes" && deps.quotas.allowance(log) !== "full";

/**
 * A full tenant is checked ever more rarely. The intervals are powers of two, and have no jitter. So all its
 * logs come due together, and the shard can sleep in between.
 */
function untilNextCheck(since: number, now: number): number {
  const wantedMs = Math.min(CHECK_MS_MAX, Math.max(CHECK_MS_MIN, (now - since) / 4));
  const intervalMs = 2 ** Math.floor(Math.log2(wantedMs));
  return Math.ceil(intervalMs - (now % intervalMs));
}
