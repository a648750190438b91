/** What the tests of this simulation must reach. A check proves nothing about a case that never occurs. */

import { expect } from "vitest";
import { replayCommand, simulations } from "../replay-command.ts";
import { simulateSnapshots } from "./simulate.ts";

/** Every few seeds have these. */
export const commonCases = [
  "reached: a backup ends",
  "reached: a chunk comes too early",
  "reached: a chunk for a node that has the base",
  "reached: a later snapshot replaces half a map",
  "reached: a new leader continues a snapshot",
  "reached: a receiver loses unsynced writes",
  "reached: a receiver's write fails",
  "reached: a restart between the base and the consistent index",
  "reached: a restart during the scan",
  "reached: a restart with a pin",
  "reached: a scan ends with the consistent index after the base",
  "reached: a vote during the scan",
  "reached: a write waits for a snapshot",
  "reached: several chunks in one cycle",
  "reached: the recovery begins with half a map",
  "fault: storage lost",
];

export const rareCases = [
  "reached: a backup is refused before the consistent index",
  "reached: a backup loses its pin",
  "reached: a chunk of an earlier snapshot",
  "reached: a snapshot in a joint configuration",
  "reached: a pin ends after a stall",
  "reached: a pin ends for an absent member",
  "reached: a restart while the old map is dropped",
  "fault: chunk damaged",
  "fault: crash, at a sender",
  "fault: disk full, at a receiver",
  "fault: storage lost, at a receiver",
  "fault: storage lost, at a sender",
];

/** Runs seeds that must find nothing, and returns the cases that none of them has reached. */
export function missedBy(seeds: readonly number[], cases: readonly string[]): readonly string[] {
  const events = simulations.snapshots;
  const runs = seeds.map((seed) => simulateSnapshots(seed, events));
  for (const { seed, finding } of runs) expect(finding, replayCommand(seed, events, "snapshots")).toBeNull();
  return cases.filter((name) => !runs.some(({ coverage }) => coverage.has(name)));
}
