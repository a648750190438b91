/** What `timberline rehearse` and its Worker agree on. */

import type { Log } from "../client/log.ts";

/** The Worker's objects: binding name to class name. */
export const trialObjects = {
  NODES: "TimberlineNode",
  DELIVERERS: "TimberlineDeliverer",
  PROBES: "Probe",
} as const;

export const trialPaths = { probe: "/rehearsal/probe", reset: "/rehearsal/reset" } as const;

/** The log in which latencies are measured. */
export const probedLog = "latency";

/** A request of a client, whose latency is measured. */
export type Act = "append" | "linearizable" | "local";

/**
 * A probe in `region` does one thing, and answers how long that took, ms. If `act` is a number, the probe only calls that node.
 */
export interface ProbeOrder {
  readonly region: string;
  readonly act: Act | number;
}

/** The size of each record in a rehearsal. */
export const recordBytes = 100;

export function perform(log: Log, act: Act, signal?: AbortSignal): Promise<unknown> {
  if (act === "append") return log.append({ data: "x".repeat(recordBytes) }, { signal });
  return log.page({ from: { last: 1 }, consistency: act, signal });
}
