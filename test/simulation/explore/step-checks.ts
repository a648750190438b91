import { continues } from "../../support/raft/disk.ts";
import { isSame } from "./history.ts";
import type { Input, NodeState } from "./node-state.ts";
import { checkSnapshot } from "./snapshots.ts";
import { demand } from "./violation.ts";

/** Invariants of one step of one node, regardless of the others. Throws `Violation`. */
export function checkStep(before: NodeState, input: Input, after: NodeState): void {
  const { id, currentTerm, commitIndex, lastIndex } = after.core;
  demand(commitIndex <= lastIndex, () => `node ${id} commits entry ${commitIndex}, which it does not hold`);
  demand(lastIndex === after.written.log.length, () => `node ${id} has a wrong last index`);
  const { sleepState } = after.core;
  demand(
    sleepState === null || (sleepState.index === lastIndex && commitIndex === lastIndex),
    () => `node ${id} sleeps with entries after its sleep index or its commit`,
  );
  checkTransactions(after);
  checkSnapshot(after.core, after.written);
  if (input.kind === "crash") return;
  demand(currentTerm >= before.core.currentTerm, () => `node ${id} goes back to term ${currentTerm}`);
  demand(commitIndex >= before.core.commitIndex, () => `node ${id} goes back to commit index ${commitIndex}`);
  const ledBefore = before.core.role.name === "leader" && before.core.currentTerm === currentTerm;
  const keeps = ledBefore ? before.written.log : before.written.log.slice(0, before.core.commitIndex);
  const why = ledBefore ? "it led" : "it was committed";
  for (const entry of keeps) {
    demand(
      isSame(entry, after.written.log[entry.index - 1]),
      () => `node ${id} removes entry ${entry.index} though ${why}`,
    );
  }
}

/**
 * Each log has all of a transaction or none of it. Other checks show that a committed entry is on a majority
 * of disks, and in the log of every later leader. So the same holds for the rest of its transaction.
 */
function checkTransactions({ core: { id, role, commitIndex }, written: { log } }: NodeState): void {
  for (const [at, entry] of log.entries()) {
    if (!continues(entry)) continue;
    demand(
      log[at + 1]?.term === entry.term,
      () => `node ${id} has entry ${entry.index} without the rest of its transaction`,
    );
    // A follower may learn of the commit in parts. A new leader begins with what it knew as a follower.
    const isOwnCommit = role.name === "leader" && commitIndex >= role.termStart;
    demand(
      !isOwnCommit || commitIndex !== entry.index,
      () => `node ${id} commits entry ${entry.index} without the rest of its transaction`,
    );
  }
}
