import type { LoadResult } from "./load.ts";
import type { WorkloadName } from "./workloads.ts";

/** One of the systems that are compared. */
export interface Contender {
  /** A program that must be installed. */
  readonly program?: Program;
  /** Starts it with its storage in the directory `data`. */
  readonly start: (data: string) => Promise<Server>;
  readonly works: Works;
}

interface Program {
  readonly command: string;
  /** Debian's package that has it. */
  readonly package: string;
}

export interface Server {
  readonly url: string;
  /** Its processes. */
  pids(): readonly number[];
  stop(): Promise<void>;
}

/** The workloads that a contender can do. */
export type Works = Readonly<Partial<Record<WorkloadName, Work>>>;

/** How a contender does a workload. */
export interface Work {
  /** Records that one request appends or reads. */
  readonly records: number;
  /** Makes what is read, before the first round. Works that share a function share what it makes. */
  readonly prepare?: (server: Server) => Promise<void>;
  /** Does as much as it can in some seconds. */
  readonly run: (server: Server, seconds: number) => Promise<LoadResult>;
}
