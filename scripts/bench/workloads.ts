/** Whose work says how fast this machine is: its processor time is the unit for others. */
export interface Yardstick {
  readonly contender: "naive" | "skeleton";
  /** Defaults to the same workload. */
  readonly workload?: "append-64" | "read-json";
}

interface Workload {
  readonly title: string;
  /**
   * Absent if the workload waits for an event. Then only its time means anything, not the rate or the
   * work.
   */
  readonly yardstick?: Yardstick;
}

const skeleton: Yardstick = { contender: "skeleton" };
const skeletonAt64: Yardstick = { contender: "skeleton", workload: "append-64" };
const naive: Yardstick = { contender: "naive" };
const naivePages: Yardstick = { contender: "naive", workload: "read-json" };

/**
 * What the contenders are compared by. A name begins with its family, so that `--only append` chooses all of
 * one.
 */
export const workloads = {
  "append-1": { title: "Append 100 bytes, 1 connection", yardstick: skeleton },
  "append-16": { title: "Append 100 bytes, 16 connections", yardstick: skeleton },
  "append-64": { title: "Append 100 bytes, 64 connections", yardstick: skeleton },
  "append-256": { title: "Append 100 bytes, 256 connections", yardstick: skeleton },
  "batch-100-json": { title: "Append 100 × 100 bytes as JSON, 8 connections", yardstick: skeleton },
  "batch-100-ndjson": { title: "Append 100 × 100 bytes as NDJSON, 8 connections", yardstick: skeleton },
  "batch-100-framed": { title: "Append 100 × 100 bytes framed, 8 connections", yardstick: skeleton },
  "batch-1000-json": { title: "Append 1,000 × 100 bytes as JSON, 8 connections", yardstick: skeleton },
  "batch-1000-ndjson": { title: "Append 1,000 × 100 bytes as NDJSON, 8 connections", yardstick: skeleton },
  "batch-1000-framed": { title: "Append 1,000 × 100 bytes framed, 8 connections", yardstick: skeleton },
  "session-1": { title: "One session, 1 record of 100 bytes a message", yardstick: skeleton },
  "session-10": { title: "One session, 10 records of 100 bytes a message", yardstick: skeleton },
  "session-1000": { title: "One session, 1,000 records of 100 bytes a message", yardstick: skeleton },
  "read-json": { title: "Read a million records, pages of 1,000 as JSON", yardstick: naive },
  "read-ndjson": { title: "Read a million records, pages of 1,000 as NDJSON", yardstick: naivePages },
  "read-framed": { title: "Read a million records, pages of 1,000 framed", yardstick: naivePages },
  "get-linearizable": {
    title: "Read one record with all acknowledged appends, 1 connection",
    yardstick: naive,
  },
  "get-local": { title: "Read one record as the server has it, 1 connection", yardstick: naive },
  "get-rows": { title: "Read records one by one, each from a batch of its own", yardstick: naive },
  "get-batch": { title: "Read records one by one from a batch of 1,000", yardstick: naive },
  "follow-1": { title: "Delay of a record to one live reader, 20 records a second", yardstick: naive },
  "follow-100": {
    title: "Delay of a record to each of 100 live readers, 100 records a second",
    yardstick: naive,
  },
  "follow-1000": {
    title: "Delay of a record to each of 1,000 live readers, 20 records a second",
    yardstick: naive,
  },
  "follow-append": { title: "Append 100 bytes beside 1,000 live readers, 20 a second", yardstick: naive },
  "logs-10000": { title: "Append 100 bytes to 10,000 logs in turn, 64 connections", yardstick: skeletonAt64 },
  failover: { title: "From the crash of the leader until an append is answered" },
  wake: { title: "An append to a cluster that sleeps" },
} as const satisfies Readonly<Record<string, Workload>>;

export type WorkloadName = keyof typeof workloads;

/** Who measures this workload, and with which. Null if it has no yardstick. */
export function yardstickOf(
  name: WorkloadName,
): { readonly contender: Yardstick["contender"]; readonly workload: WorkloadName } | null {
  const { yardstick }: Workload = workloads[name];
  return yardstick === undefined ? null : { workload: name, ...yardstick };
}
