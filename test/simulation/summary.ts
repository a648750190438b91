/** What a thread gets for each seed. */
export interface Task {
  readonly seed: number;
  readonly events: number;
  /** Whether the run keeps the lines of its trace. */
  readonly readable: boolean;
}

/** The result of one seed. */
export interface Run {
  readonly seed: number;
  readonly events: number;
  /** Null if nothing was wrong. */
  readonly finding: string | null;
  /** Equal for equal seed, number of events and code. */
  readonly traceHash: string;
  /** Only when asked for. */
  readonly lines: readonly string[];
  readonly coverage: ReadonlyMap<string, number>;
}

/** What the search gets to know of a run. */
export type RunReport = Pick<Run, "seed" | "events" | "finding" | "coverage">;

/** Adds up many runs. */
export class Summary {
  readonly #coverage = new Map<string, number>();
  readonly #beganMs = performance.now();
  #seeds = 0;
  #events = 0;
  findings = 0;

  add({ events, finding, coverage }: RunReport): void {
    this.#seeds += 1;
    this.#events += events;
    if (finding !== null) this.findings += 1;
    for (const [name, count] of coverage) this.#coverage.set(name, (this.#coverage.get(name) ?? 0) + count);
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
