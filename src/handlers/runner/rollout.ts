/**
 * Decides whether a runner has the right code, while versions mix (decisions 48 and 63). A running object
 * keeps its code, so the only way to get the deployed one is to restart.
 */
import type { Declaration, ExpectedCode, Invocation, JobResult } from "../rules/invocation.ts";
import { handlesLog } from "../rules/plan.ts";

/**
 * How long a deployment may take to reach every location. An object that starts later has the version that
 * Cloudflare means it to have. If that is an older one, there was a rollback, or the deployment is gradual.
 */
export const ROLLOUT_MS = 60_000;

/** If a restart has brought the wrong code again, the next one waits this long. */
const RESTART_MS = 2_000;

/** What one instance of a runner is doing. */
interface Instance {
  readonly uptimeMs: number;
  readonly hasRun: boolean;
  readonly isBusy: boolean;
}

const isRecent = ({ knownForMs }: ExpectedCode): boolean => knownForMs < ROLLOUT_MS;

/** What one instance of a runner knows about newer code. */
export class Rollout {
  /** Whether newer code began to write less than a minute ago, and so may still be on its way here. */
  isInProgress = false;
  /** Whether a log has had to wait for newer code. */
  hasHeldUpLog = false;
  /** Whether something other than an invocation has reached this instance, and so may have started it. */
  mayBePrestarted = false;
  readonly #version: number;
  /** What the leader expected when this instance started. */
  #atStart: ExpectedCode | null = null;

  /** `version` is the upload time of this instance's code, or 0 if that is unknown. */
  constructor(version: number) {
    this.#version = version;
  }

  /** See `Runner.refusalOf`. */
  refusalOf(
    handler: Declaration | undefined,
    invocation: Invocation,
    { uptimeMs, hasRun, isBusy }: Instance,
  ): JobResult | "restart" | null {
    const { expected } = invocation;
    const isOlder = this.#version < expected.version;
    this.#atStart ??= this.mayBePrestarted ? expectedAtPrestart(expected, uptimeMs) : expected;
    this.isInProgress = isOlder && isRecent(expected);
    const mustRestart = isOlder && mayGetNewerCode(this.#atStart, expected);
    const error = handler === undefined ? null : whyOptionsMismatch(invocation, handler);

    // A reset would end the runs in flight, which may take minutes. Another runner can take the new jobs.
    if (isBusy) return mustRestart || error !== null ? { kind: "declined" } : null;
    if (mustRestart) return "restart";
    if (error === null) return this.hasHeldUpLog && uptimeMs >= RESTART_MS ? "restart" : null;
    return hasRun || uptimeMs >= RESTART_MS ? "restart" : { kind: "unavailable", error };
  }
}

/**
 * Suppose that a Worker prestarts a runner, and a deployment comes before its first job. That job names the
 * new version, but the runner has had no chance to get it. So it only counts as started under a version whose
 * rollout had ended by then.
 */
const expectedAtPrestart = (now: ExpectedCode, uptimeMs: number): ExpectedCode =>
  now.knownForMs - uptimeMs >= ROLLOUT_MS ? now : { ...now, version: 0 };

/**
 * Suppose that a runner restarts a second after a deployment, and gets the old code again. It would keep that
 * for minutes, and drop new fields once the first minute is over. So it restarts once more at that time.
 */
const mayGetNewerCode = (atStart: ExpectedCode, now: ExpectedCode): boolean =>
  atStart.version < now.version || (isRecent(atStart) && !isRecent(now));

/** Returns why a handler must not get jobs that its leader planned for other options, or null if it may. */
export function whyOptionsMismatch({ expected, jobs }: Invocation, handler: Declaration): string | null {
  // Suppose that a deployment adds `state`, and reaches the runner first. The leader would send no state, so
  // each job would start from the initial one.
  const hasOtherState = handler.hasState !== expected.hasState;
  const hasOtherLogs =
    handler.pattern !== expected.pattern && jobs.some(({ log }) => !handlesLog(handler, log));
  return hasOtherState || hasOtherLogs
    ? "The handler's option logs or state has changed. It waits until all objects have the new code."
    : null;
}
