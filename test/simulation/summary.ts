import type { Simulation } from "./replay-command.ts";
import { Coverage } from "./world/trace.ts";

/** What a thread gets for each seed. */
export interface Task {
  readonly simulation: Simulation;
  readonly seed: number;
  readonly events: number;
  /** Whether the run keeps the lines of its trace. */
  readonly readable: boolean;
}

/** The result of one seed. */
export interface Run {
  readonly seed: number;
  readonly events: number;
  /** Only on the simulated platform. */
  readonly workloads?: readonly string[];
  /** Null if nothing was wrong. */
  readonly finding: string | null;
  /** Equal for equal seed, number of events and code. */
  readonly traceHash: string;
  /** Only when asked for. */
  readonly lines: readonly string[];
  readonly coverage: ReadonlyMap<string, number>;
}

/** Adds up many runs. */
export class Summary {
  readonly #coverage = new Map<string, number>();
  /** For each workload, in how many of its seeds each fault has struck. */
  readonly #struck = new Map<string, Coverage>();
  readonly #beganMs = performance.now();
  #seeds = 0;
  #events = 0;
  findings = 0;

  add({ events, finding, coverage, workloads = [] }: Omit<Run, "traceHash" | "lines">): void {
    this.#seeds += 1;
    this.#events += events;
    if (finding !== null) this.findings += 1;
    for (const [name, count] of coverage) this.#coverage.set(name, (this.#coverage.get(name) ?? 0) + count);
    for (const workload of workloads) {
      const struck = this.#struck.get(workload) ?? new Coverage();
      this.#struck.set(workload, struck);
      for (const name of ["seeds", ...coverage.keys()]) struck.count(name);
    }
  }

  /** Faults by workloads. A cell counts the seeds in which the two have met, and is empty if none has. */
  faultsByWorkloads(faults: readonly string[]): string {
    const columns = [...this.#struck].sort(([a], [b]) => (a < b ? -1 : 1));
    if (columns.length === 0) return "";
    const row = (title: string, cellOf: (workload: string, struck: Coverage) => unknown): string =>
      title.padEnd(56) + columns.map((column) => String(cellOf(...column) ?? "").padStart(10)).join("");
    const names = ["seeds", ...faults.map((fault) => `fault: ${fault}`)];
    const rows = names.map((name) => row(name, (_, { counts }) => counts.get(name)));
    return [row("", (workload) => workload), ...rows].join("\n");
  }

  /** How often each fault struck, and each state was reached. */
  table(): string {
    const rows = [...this.#coverage].sort(([a], [b]) => (a < b ? -1 : 1));
    return rows.map(([name, count]) => `${String(count).padStart(12)}  ${name}`).join("\n");
  }

  line(): string {
    const minutes = (performance.now() - this.#beganMs) / 60_000;
    const rate = Math.round(this.#seeds / minutes);
    return `${this.#seeds} seeds, ${this.#events} events, ${rate} seeds a minute, ${this.findings} findings`;
  }
}
