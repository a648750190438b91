import type { ContenderName } from "../bench/contenders.ts";
import type { Result } from "../bench/results.ts";
import type { WorkloadName } from "../bench/workloads.ts";

/** The workloads whose rates users see. */
export const rateTitles: ReadonlyMap<WorkloadName, string> = new Map([
  ["append-1", "HTTP, 1 connection, 1 record in each append"],
  ["append-64", "HTTP, 64 connections, 1 record in each append"],
  ["batch-1000-json", "HTTP, 8 connections, 1,000 records in each append"],
  ["session-1", "one session, 1 record in each append"],
  ["session-10", "one session, 10 records in each append"],
  ["read-json", "reading pages of 1,000 records as JSON"],
]);

/** The processor time that a workload should take at most, against its yardstick. */
export const goals: ReadonlyMap<WorkloadName, number> = new Map([
  ["append-1", 1.25],
  ["append-64", 1.3],
  ["batch-1000-json", 1.5],
  ["session-1000", 1.5],
  ["get-local", 1.3],
  ["get-linearizable", 2.5],
  ["read-json", 1.4],
  ["read-framed", 1],
]);

export interface Comparison {
  readonly storage: "on disk" | "in memory";
  readonly rounds: number;
  readonly seconds: number;
  readonly results: readonly Result[];
}

export const resultIn = ({ results }: Comparison, workload: WorkloadName, by: ContenderName = "timberline") =>
  results.find((result) => result.workload === workload && result.contender === by);
