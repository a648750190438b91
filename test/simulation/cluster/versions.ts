import type { Invocation, RunnerReport } from "../../../src/handlers/rules/invocation.ts";
import { decodeRecords } from "../../../src/log/records.ts";
import { require } from "../checks/finding.ts";

const keysOf = (log: string, batch: Uint8Array): readonly string[] =>
  decodeRecords(batch).map(({ value }) => `${log} ${value}`);

/**
 * Knows which version of the code has written each record. A runner may only get one if it knows of that
 * version, and has restarted since its deployment. `test/unit/handlers/deployments/` checks what it does
 * then.
 */
export class VersionAudit {
  /** Whether the conditions of that promise have held so far. */
  isPromised = false;
  readonly #writers = new Map<string, number>();

  /** Several attempts may emit the same bytes. Any of them could be committed, so the oldest counts. */
  wrote(version: number, log: string, batch: Uint8Array): void {
    if (!this.isPromised) return;
    for (const key of keysOf(log, batch))
      this.#writers.set(key, Math.min(version, this.#writers.get(key) ?? version));
  }

  reported(version: number, report: RunnerReport): void {
    for (const [, result] of report) {
      if (result.kind !== "handled") continue;
      for (const { log, records } of [...result.outputs, ...result.timers.map(({ output }) => output)])
        this.wrote(version, log, records);
    }
  }

  /** A runner is about to run these jobs. Throws `Finding`. */
  check(startedUnder: number, { jobs, expected }: Invocation): void {
    if (!this.isPromised) return;
    const version = Math.min(startedUnder, expected.version);
    for (const { log, batches } of jobs)
      for (const key of batches.flatMap(({ records }) => keysOf(log, records)))
        require((this.#writers.get(key) ?? 0) <= version, "old code restarts before a new record", () =>
          `a runner that knows version ${version} gets ${key} from version ${this.#writers.get(key)}`);
  }
}
