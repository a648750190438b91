import { describe, expect, onTestFinished, test } from "vitest";
import type { Mutant } from "../mutants/mutant.ts";
import { MutatedCopy } from "../mutants/mutated-copy.ts";
import { raftMutants } from "../mutants/raft-mutants.ts";
import { splitMutants } from "../mutants/split-mutants.ts";
import { none } from "./bounds.ts";
import { explore } from "./exploration.ts";
import { exploreCopy } from "./mutants.ts";
import { startOf } from "./start.ts";

const proposed = { start: "asleep", terms: 1, timeouts: 0, transactions: 1, delegations: 1, crashes: 1 };
const inherited = { start: "rival-transactions", terms: 4, timeouts: 1 };

test.each([
  ["a follower commits it, or a node crashes", proposed, 2_824],
  ["a new leader spreads it, or truncates it", inherited, 56_984],
])("a transaction stays whole if %s", (_, { start, ...bounds }, states) => {
  const report = explore(startOf(start, 3), { ...none, ...bounds }, { depth: 1_000, states: 1_000_000 });
  expect(report).toMatchObject({ finding: null, isExhausted: true, states });
});

/** Plain Raft would allow both, so only the checks of transactions can find them. */
const partialSteps: readonly Mutant[] = [
  {
    name: "transaction: the leader commits one entry at a time",
    file: "src/raft/answers.ts",
    original: "state.commitIndex = toIndex(held);",
    fault: "state.commitIndex = toIndex(Math.max(leader.termStart, state.commitIndex + 1));",
  },
  {
    name: "transaction: a follower that truncates takes only one entry",
    file: "src/raft/receive.ts",
    original: "const lastNewIndex =",
    fault: `if (message.prevIndex < state.lastIndex)
        message = { ...message, entries: message.entries.slice(0, 1) };
      const lastNewIndex =`,
  },
];

describe("a known fault is found", () => {
  const mutants = [...raftMutants, ...splitMutants, ...partialSteps];

  test.each([
    ["a message ends inside it", proposed, "has entry 3"],
    ["a message grows only once", proposed, "has entry 4"],
    ["the leader commits one entry at a time", proposed, "commits entry 3"],
    ["a later leader cuts it", inherited, "has entry 2"],
    ["a follower that truncates takes only one entry", inherited, "has entry 2"],
  ])("%s", (fault, scenario, finding) => {
    const mutant = mutants.find(({ name }) => name === `transaction: ${fault}`);
    if (mutant === undefined) throw new Error("there is no such fault");
    const args = Object.entries(scenario).map(([name, value]) => `--${name}=${value}`);
    const copy = new MutatedCopy();
    onTestFinished(() => copy.remove());
    const { found } = copy.with(mutant, () => exploreCopy(copy.directory, args));
    expect(found?.finding).toContain(`${finding} without the rest of its transaction`);
  });
});
