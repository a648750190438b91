/** Decides whether a runner has the right code for an invocation, while versions mix (decision 48). */
import type { Declaration, Invocation } from "../rules/invocation.ts";
import { handles } from "../rules/plan.ts";

/**
 * How long a deployment may take to reach every location. An object that starts later has the version that
 * Cloudflare means it to have. If that is an older one, there was a rollback, or the deployment is gradual.
 */
export const ROLLOUT_MS = 60_000;

/** What one instance of a runner has. */
interface RunningCode {
  readonly handler: Declaration | undefined;
  /** 0 if it is unknown. */
  readonly version: number;
  readonly uptimeMs: number;
}

/** Returns why the code must not run the invocation, or null if it may. */
export function mismatchOf({ expected, jobs }: Invocation, code: RunningCode): string | null {
  const { handler, version, uptimeMs } = code;
  if (version < expected.version && expected.knownForMs - uptimeMs < ROLLOUT_MS)
    return "Newer code has written to the shard. The handler waits until its runner has that code too.";
  if (handler === undefined) return null;
  // Suppose that a deployment adds `state`, and reaches the runner first. The leader would send no state, so
  // each job would start from the initial one.
  const hasOtherState = handler.hasState !== expected.hasState;
  const hasOtherLogs = handler.pattern !== expected.pattern && jobs.some(({ log }) => !handles(handler, log));
  return hasOtherState || hasOtherLogs
    ? "The handler's option logs or state has changed. It waits until all objects have the new code."
    : null;
}
