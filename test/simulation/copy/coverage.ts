/** What the tests of this simulation must reach. A check proves nothing about a case that never occurs. */

import { expect } from "vitest";
import { replayCommand, simulations } from "../replay-command.ts";
import { simulateCopies } from "./simulate.ts";

/** Every few seeds have these. */
export const commonCases = [
  "reached: a backup ends",
  "reached: a chunk comes too early",
  "reached: a chunk for a node that has B",
  "reached: a later copy replaces half a map",
  "reached: a new leader continues a copy",
  "reached: a receiver loses unsynced writes",
  "reached: a receiver's write fails",
  "reached: a restart between B and E",
  "reached: a restart during the scan",
  "reached: a restart with a pin",
  "reached: a scan ends with E after B",
  "reached: a vote during the scan",
  "reached: a write waits for a copy",
  "reached: several chunks in one cycle",
  "reached: the recovery begins with half a map",
  "fault: storage lost",
];

export const rareCases = [
  "reached: a backup is refused before E",
  "reached: a backup loses its pin",
  "reached: a chunk of an earlier copy",
  "reached: a copy in a joint configuration",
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
  const { events } = simulations.copy;
  const runs = seeds.map((seed) => simulateCopies(seed, events));
  for (const { seed, finding } of runs) expect(finding, replayCommand(seed, events, "copy")).toBeNull();
  return cases.filter((name) => !runs.some(({ coverage }) => coverage.has(name)));
}
