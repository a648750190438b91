import { archiveEntryFor } from "../../../../src/log/archive.ts";
import { slotOf } from "../../../../src/log/slot.ts";
import { createCommand } from "../../../../src/log/state.ts";
import { type Command, type Segment, toSeq } from "../../../../src/log/types.ts";
import { toIndex } from "../../../../src/raft/types.ts";
import { Machine, run } from "../../../support/log/state-machine/machine.ts";
import { appendTo } from "../../../support/node/database/fixture.ts";

const pair = appendTo("a", { count: 2 });
/** Of each batch here. */
export const batchBytes = pair.records.length;

/** A log `a` with ten batches of two records, the first appended at 10 and each 10 ms later. */
export function filled(create: Command = createCommand("a")): Machine {
  const machine = new Machine();
  run(machine, [create], { now: 0 });
  for (let i = 1; i <= 10; i += 1) run(machine, [pair], { now: 10 * i });
  return machine;
}

export const segmentOf = (from: number, until: number, term = 1): Segment => {
  const [end, timestamp] = [toSeq(until), 5 * until];
  const blocks = [{ until: end, timestamp, length: 9, checksum: 7 }];
  const bytes = (until / 2) * batchBytes;
  return { slot: slotOf("a"), term, from: toSeq(from), until: end, bytes, timestamp, blocks };
};

/** Writes the entry about a segment of that log. Returns false if it is refused. */
export function archive(machine: Machine, segment: Segment, now = 200): boolean {
  const entry = archiveEntryFor(toIndex(1), segment, machine.view, now);
  if (entry === null) return false;
  machine.propose(entry);
  return true;
}
