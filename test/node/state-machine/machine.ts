import { decide } from "../../../src/core/log/decide.ts";
import type { Outcome } from "../../../src/core/log/outcome.ts";
import type { Command, LogEntry } from "../../../src/core/log/types.ts";
import { toIndex } from "../../../src/core/raft/types.ts";
import { applyLogEntry } from "../../../src/node/state-machine/apply.ts";
import { cleanupStep } from "../../../src/node/state-machine/cleanup.ts";
import { withFrees } from "../../../src/node/state-machine/frees.ts";
import { MapReads } from "../../../src/node/state-machine/reads.ts";
import { Memtable } from "../../../src/node/store/memtable.ts";

/** The state machine alone, on a map in memory. */
export class Machine {
  readonly map = new Memtable({ get: () => null, scan: () => [] });
  readonly view = new MapReads(this.map);
  now = 1_000;
  #index = toIndex(0);

  run(command: Command): Outcome {
    const decision = decide(command, this.view, this.now);
    if (decision.kind !== "propose") return decision.outcome;
    this.propose(decision.entry);
    return decision.outcome(this.#index, 1);
  }

  propose(entry: LogEntry): void {
    this.#index = toIndex(this.#index + 1);
    const id = { index: this.#index, term: 1 };
    for (const change of applyLogEntry(withFrees(entry, id, this.map), id)) this.map.apply(change);
  }

  /** Runs a whole pass of the cleanup, in steps of `limit` keys. */
  cleanUp(limit: number, afterStep = () => {}): void {
    for (let from: string | null = ""; from !== null; afterStep()) {
      const { frees, next } = cleanupStep(this.map, from, limit);
      for (const range of frees) this.map.apply({ kind: "delete-range", ...range });
      from = next;
    }
  }
}
