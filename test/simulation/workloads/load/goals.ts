/** What a cluster must achieve under open load, and the figures that show it. */

import { require } from "../../checks/finding.ts";
import type { Scenario } from "./scenario.ts";
import type { Sample } from "./traffic.ts";

export const goals = {
  recoveryMsMax: 5_000,
  /** Calls to nodes for each request without a leader: in a busy isolate, and for a lone request. */
  busyCallsMax: 3,
  loneCallsMax: 20,
  /** What an isolate may spend on its search, in addition to `busyCallsMax` for each request. */
  searchCallsMax: 64,
  /** Even a refusal costs the leader a call. So the isolates must refuse a part of a burst themselves. */
  burstCallsMax: 0.9,
  goodputMin: 0.7,
  refusalMsMax: 1_000,
};

/** What a run has observed. Times are on the scheduler's clock. */
export interface Observations {
  readonly samples: readonly Sample[];
  readonly faultAt: number;
  readonly healedAt: number;
  /** The calls of Workers to nodes during the fault. */
  readonly calls: number;
  /** The terms that began during or after the fault. */
  readonly elections: number;
}

export type Figures = ReturnType<typeof figuresOf>;

const latencyMs = ({ sentAt, endedAt }: Sample): number => endedAt - sentAt;

export function percentileMs(samples: readonly Sample[], fraction: number): number {
  const sorted = samples.map(latencyMs).sort((a, b) => a - b);
  return Math.round(sorted[Math.floor(fraction * sorted.length)] ?? 0);
}

const withOutcome = (samples: readonly Sample[], outcome: Sample["outcome"]): readonly Sample[] =>
  samples.filter((one) => one.outcome === outcome);

export const failedPercent = (samples: readonly Sample[]): number =>
  (100 * (samples.length - withOutcome(samples, "done").length)) / Math.max(1, samples.length);

export function figuresOf({ capacity, faultMs }: Scenario, observed: Observations) {
  const { samples, faultAt, healedAt, calls, elections } = observed;
  const isInFault = (at: number): boolean => at >= faultAt && at < healedAt;
  const during = samples.filter(({ sentAt }) => isInFault(sentAt));
  const acknowledged = withOutcome(samples, "done").filter(({ isAppend }) => isAppend);
  const before = acknowledged.filter(({ endedAt }) => endedAt < faultAt);
  const usualMs = percentileMs(before, 0.95);
  // The next leader may be twice as far from its nearest follower, and an isolate may have yet to find it.
  const unusual = samples.filter(
    (one) => one.outcome === "refused" || one.outcome === "failed" || latencyMs(one) > 3 * usualMs,
  );
  return {
    /** The 95th percentile of the appends before the fault. */
    usualMs,
    /** From the end of the fault until the last request was sent that failed or took unusually long. */
    recoveryMs: Math.round(Math.max(0, ...unusual.map(({ sentAt }) => sentAt - healedAt))),
    /** The requests that were sent during the fault. */
    requests: during.length,
    callsPerRequest: calls / during.length,
    /** The appends that were acknowledged during the fault, as a fraction of the capacity. */
    goodput: acknowledged.filter(({ endedAt }) => isInFault(endedAt)).length / ((capacity * faultMs) / 1_000),
    refusals: withOutcome(during, "refused").length,
    /** The median time of the refusals during the fault. */
    refusalMs: percentileMs(withOutcome(during, "refused"), 0.5),
    /** The requests during the fault that failed without `Retry-After`. */
    failures: withOutcome(during, "failed").length,
    elections,
  };
}

/** Throws a finding if a goal is missed. */
export function checkGoals(scenario: Scenario, figures: Figures): void {
  const { recoveryMs, callsPerRequest, requests, goodput, elections, failures, refusalMs } = figures;
  const describe = (): string => `${JSON.stringify(figures)} in ${JSON.stringify(scenario)}`;
  require(recoveryMs <= goals.recoveryMsMax, "recovery under load", describe);
  if (scenario.fault === "burst") {
    require(elections === 0, "no election under overload", describe);
    require(goodput >= goals.goodputMin, "goodput under overload", describe);
    require(failures === 0 && refusalMs <= goals.refusalMsMax, "quick refusals", describe);
    require(callsPerRequest <= goals.burstCallsMax, "backpressure", describe);
    return;
  }
  const searchCalls = (scenario.isolates * goals.searchCallsMax) / requests;
  const callsMax = Math.min(goals.loneCallsMax, goals.busyCallsMax + searchCalls);
  require(callsPerRequest <= callsMax, "no retry storm", describe);
}

/** A table of the requests by the second in which they were sent. The fault begins at 0. */
export function timelineOf({ samples, faultAt }: Observations): readonly string[] {
  const outcomes = ["done", "refused", "failed", "cancelled"] as const;
  const inOrder = samples.toSorted((a, b) => a.sentAt - b.sentAt);
  const seconds = Map.groupBy(inOrder, ({ sentAt }) => Math.floor((sentAt - faultAt) / 1_000));
  const rows = Array.from(seconds, ([second, sent]) => [
    second,
    ...outcomes.map((outcome) => withOutcome(sent, outcome).length),
    percentileMs(sent, 0.5),
    percentileMs(sent, 0.99),
  ]);
  return [["second", ...outcomes, "p50 ms", "p99 ms"], ...rows].map((row) =>
    row.map((cell) => String(cell).padStart(10)).join(""),
  );
}
