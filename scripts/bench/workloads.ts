/** Whose work says how fast this machine is: its processor time is the unit for others. */
export interface Yardstick {
  readonly contender: "naive" | "skeleton";
  /** Defaults to the same workload. */
  readonly workload?: "read-json";
}

interface Workload {
  readonly title: string;
  readonly yardstick: Yardstick;
}

const skeleton: Yardstick = { contender: "skeleton" };
const naive: Yardstick = { contender: "naive" };
const naivePages: Yardstick = { contender: "naive", workload: "read-json" };

/**
 * What the contenders are compared by. A name begins with its family, so that `--only append` chooses all of
 * one.
 */
export const workloads = {
  "append-1": { title: "Append 100 bytes, 1 connection", yardstick: skeleton },
  "append-64": { title: "Append 100 bytes, 64 connections", yardstick: skeleton },
  "batch-1000-json": { title: "Append 1,000 × 100 bytes as JSON, 8 connections", yardstick: skeleton },
  "session-1": { title: "One session, 1 record of 100 bytes a message", yardstick: skeleton },
  "session-10": { title: "One session, 10 records of 100 bytes a message", yardstick: skeleton },
  "session-1000": { title: "One session, 1,000 records of 100 bytes a message", yardstick: skeleton },
  "read-json": { title: "Read a million records, pages of 1,000 as JSON", yardstick: naive },
  "read-framed": { title: "Read a million records, pages of 1,000 framed", yardstick: naivePages },
  "get-linearizable": {
    title: "Read one record with all acknowledged appends, 1 connection",
    yardstick: naive,
  },
  "get-local": { title: "Read one record as the server has it, 1 connection", yardstick: naive },
  "get-batch": { title: "Read records one by one from a batch of 1,000", yardstick: naive },
} as const satisfies Readonly<Record<string, Workload>>;

export type WorkloadName = keyof typeof workloads;

/** Who measures this workload, and with which. */
export function yardstickOf(name: WorkloadName): {
  readonly contender: Yardstick["contender"];
  readonly workload: WorkloadName;
} {
  const { yardstick }: Workload = workloads[name];
  return { workload: name, ...yardstick };
}
