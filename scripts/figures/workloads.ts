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

/** The workloads whose processor time is measured against a yardstick. */
export const timedWorkloads: readonly WorkloadName[] = [
  "append-1",
  "append-64",
  "batch-1000-json",
  "session-1000",
  "get-local",
  "get-linearizable",
  "read-json",
  "read-framed",
];

/** The systems whose appends are compared. */
export const peerTitles: ReadonlyMap<ContenderName, string> = new Map([
  ["timberline", "Timberline, 3 nodes"],
  ["durable-streams", "Durable Streams reference server, 1 copy"],
  ["etcd", "etcd, 3 members"],
  ["nats", "NATS JetStream, 3 copies"],
]);

export const peerWorkloads: readonly WorkloadName[] = ["append-1", "append-64"];

export interface Comparison {
  readonly storage: "on disk" | "in memory";
  readonly rounds: number;
  readonly seconds: number;
  readonly results: readonly Result[];
}

export const resultIn = ({ results }: Comparison, workload: WorkloadName, by: ContenderName = "timberline") =>
  results.find((result) => result.workload === workload && result.contender === by);
