/** What `timberline rehearse` and its Worker agree on. */

import type { Timberline } from "../../client/timberline.ts";

/** The Worker's objects: binding name to class name. */
export const trialObjects = {
  TIMBERLINE_NODES: "TimberlineNode",
  TIMBERLINE_RUNNERS: "TimberlineRunner",
  PROBES: "Probe",
} as const;

export const trialPaths = { probe: "/rehearsal/probe", reset: "/rehearsal/reset" } as const;

/** The log in which latencies are measured. */
export const PROBED_LOG = "latency";

/** The handler of the step "slow handlers", and its logs. */
export const slowHandler = {
  name: "slow",
  /** Twice the six connections that Cloudflare allows. Each call is for one log below the prefix. */
  calls: 12,
  prefix: "slow/",
  begun: "slow-begun",
  /** A record in this log ends the calls. */
  release: "slow-release",
  outputs: "slow-outputs",
} as const;

/** A request of a client, whose latency is measured. */
export type TimedOperation = "append" | "first" | "linearizable" | "local";

/** For a while, all calls to a node and from it hang, or fail at once. */
export interface Outage {
  readonly node: number;
  readonly fault: "hang" | "fail";
  readonly forMs: number;
  /** Whether appends wake the cluster just before. */
  readonly isAwake: boolean;
}

/**
 * A probe in `region` does one thing, and answers how long that took, ms. If `op` is a number, the probe only
 * calls that node. For a burst in a session, and for the requests during an outage, the slowest one counts.
 */
export interface ProbeRequest {
  readonly region: string;
  readonly op: TimedOperation | "burst" | Outage | number;
}

/** The size of each record in a rehearsal. */
export const TRIAL_RECORD_BYTES = 100;

export function perform(
  client: Timberline,
  name: string,
  op: TimedOperation,
  signal?: AbortSignal,
): Promise<unknown> {
  const log = client.log(op === "first" ? `${name}-${crypto.randomUUID()}` : name);
  if (op === "append" || op === "first")
    return log.append({ data: "x".repeat(TRIAL_RECORD_BYTES) }, { signal });
  return log.page({ from: { last: 1 }, consistency: op, signal });
}

/** How long an action takes, ms. */
export async function timed(action: () => Promise<unknown>): Promise<number> {
  const beganAt = performance.now();
  await action();
  return performance.now() - beganAt;
}
