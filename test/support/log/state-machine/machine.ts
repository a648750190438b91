import { layerKeys } from "../../../../src/handlers/map/map-keys.ts";
import { decide } from "../../../../src/log/decide.ts";
import type { Outcome } from "../../../../src/log/outcome.ts";
import { allSlots } from "../../../../src/log/slot.ts";
import { applyLogEntry } from "../../../../src/log/state-machine/apply.ts";
import { withBookkeeping } from "../../../../src/log/state-machine/bookkeeping.ts";
import { CleanupStep } from "../../../../src/log/state-machine/cleanup.ts";
import { withDerivedChanges } from "../../../../src/log/state-machine/derived.ts";
import { MapReads } from "../../../../src/log/state-machine/reads.ts";
import type { Command, LogEntry } from "../../../../src/log/types.ts";
import { defaultForgetting } from "../../../../src/protocol/platform/node-options.ts";
import { toIndex } from "../../../../src/raft/types.ts";
import { Memtable } from "../../../../src/store/map/memtable.ts";

/** The state machine alone, on a map in memory. */
export class Machine {
  readonly map = new Memtable({ get: () => null, scan: () => [] });
  readonly view = new MapReads(this.map);
  now = 1_000;
  /** See `withDerivedChanges`. */
  redactedBytesMax = Infinity;
  lastIndex = toIndex(0);

  run(command: Command): Outcome {
    const decision = decide(command, this.view, this.now);
    if (decision.kind !== "propose") return decision.outcome;
    this.propose(decision.entry);
    return decision.outcome(this.lastIndex, 1);
  }

  propose(entry: LogEntry): void {
    this.lastIndex = toIndex(this.lastIndex + 1);
    const id = { index: this.lastIndex, term: 1 };
    const whole = withDerivedChanges(entry, id, this.map, this.redactedBytesMax);
    for (const change of applyLogEntry(withBookkeeping(whole, id, this.map, layerKeys), id))
      this.map.apply(change);
  }

  /** Runs a whole pass of the cleanup, in steps of `limit` keys. */
  cleanUp(limit: number, afterStep = () => {}): void {
    for (let from: string | null = ""; from !== null; afterStep()) {
      const scope = {
        ...defaultForgetting,
        slots: allSlots,
        now: this.now,
        stepKeys: limit,
        redactedBytesMax: Infinity,
      };
      for (const touch of new CleanupStep(this.map, from, scope).touches.values()) this.propose(touch);
      const { changes, next }: CleanupStep = new CleanupStep(this.map, from, scope);
      for (const change of changes) this.map.apply(change);
      from = next;
    }
  }
}

/** Runs commands at the time `now`. One that only gets an answer makes no entry. */
export function run(machine: Machine, commands: readonly Command[], { now = 1_000 } = {}): void {
  machine.now = now;
  for (const command of commands) machine.run(command);
}
