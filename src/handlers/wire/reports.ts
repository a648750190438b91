/** How a runner's reports reach the leader. Each is a frame in the response body, behind its length. */

import { packWire, unpackWire } from "../../protocol/transport/wire-format.ts";
import type { Invocation, JobResult, RunnerReport } from "../rules/invocation.ts";

const LENGTH_BYTES = 4;

export function encodeReportFrame(report: RunnerReport): Uint8Array {
  const value = packWire([report]);
  const frame = new Uint8Array(LENGTH_BYTES + value.length);
  new DataView(frame.buffer).setUint32(0, value.length);
  frame.set(value, LENGTH_BYTES);
  return frame;
}

/** Returns a function that takes the chunks of a body. It joins the reports that arrive together. */
export function reportReader(onReport: (report: RunnerReport) => void): (chunk: Uint8Array) => void {
  const length = new Uint8Array(LENGTH_BYTES);
  // The part that is being filled: a length and a value in turn.
  let part = length;
  let filled = 0;
  return (chunk) => {
    const reports: RunnerReport[] = [];
    for (let at = 0; at < chunk.length; ) {
      const piece = chunk.subarray(at, at + part.length - filled);
      part.set(piece, filled);
      at += piece.length;
      filled += piece.length;
      if (filled < part.length) break;
      if (part !== length) reports.push(unpackWire(part)[0] as RunnerReport);
      part = part === length ? new Uint8Array(new DataView(length.buffer).getUint32(0)) : length;
      filled = 0;
    }
    if (reports.length > 0) onReport(reports.flat());
  };
}

/** Passes on the reports of an invocation, so that each job is reported once however the RPC ends. */
export class PendingJobs {
  readonly #jobs: Set<number>;
  readonly #send: (report: RunnerReport) => void;

  constructor({ jobs }: Invocation, send: (report: RunnerReport) => void) {
    this.#jobs = new Set(jobs.keys());
    this.#send = send;
  }

  report(report: RunnerReport): void {
    if (this.#jobs.size > 0) this.#send(report.filter(([job]) => this.#jobs.delete(job)));
  }

  /** Gives this result to each job that has none yet. */
  end(result: JobResult): void {
    this.report(Array.from(this.#jobs, (job) => [job, result]));
  }
}
