import type { TestedMutant } from "./mutant.ts";

const tests = "test/node/comparison/comparison.test.ts";
const rules = "test/node/comparison/rules.test.ts";

/** Known faults in the comparison of replicas (decision 57). */
export const comparisonMutants: readonly TestedMutant[] = [
  {
    name: "comparison: a hash leaves out the values",
    file: "src/node/comparison/range-hash.ts",
    original: "hash = crc32c(value, hash);",
    fault: "",
    tests,
    named: "a wrong byte",
  },
  {
    name: "comparison: the cache hides an old page",
    file: "src/node/comparison/participant.ts",
    original: "store.pages.pastCache(() => hashRange(map, range))",
    fault: "hashRange(map, range)",
    tests,
    named: "an older version",
  },
  {
    name: "comparison: a node hashes before it has reached the index",
    file: "src/node/store/store.ts",
    original: "if (index === this.#appliedIndex) run();",
    fault: "run();",
    tests: rules,
    named: "exactly its index",
  },
  {
    name: "comparison: a copy is hashed while it replays",
    file: "src/node/store/raft-store.ts",
    original: "const exact = this.map;",
    fault: "const exact = this.#store.map;",
    tests: rules,
    named: "before its replay",
  },
  {
    name: "comparison: nodes that disagree outvote a third",
    file: "src/node/comparison/divergence.ts",
    original: ".filter(isCredible)",
    fault: "",
    tests: rules,
    named: "agreeing majority",
  },
  {
    name: "comparison: a diverged leader proposes",
    file: "src/node/propose.ts",
    original: 'if (deps.divergence.hasDiverged) return "not-leader";',
    fault: "",
    tests,
    named: "decides nothing",
  },
  {
    name: "comparison: leadership moves to a diverged node",
    file: "src/node/tasks/placement.ts",
    original: "divergedNodes.includes(to)",
    fault: "false",
    tests,
    named: "near the writers",
  },
  {
    name: "comparison: the shard sleeps before the odd node knows",
    file: "src/node/comparison/comparison.ts",
    original: "add(differences)) this.#cancelSleep();",
    fault: "add(differences)) return;",
    tests,
    named: "before the shard sleeps",
  },
  {
    name: "comparison: no pass follows a snapshot",
    file: "src/node/comparison/participant.ts",
    original: "comparison.checkedCopy < lastCopyEnd",
    fault: "false",
    tests,
    named: "each snapshot",
  },
  {
    name: "comparison: a bookmark keeps a name",
    file: "src/node/comparison/participant.ts",
    original: "withoutNames(next)",
    fault: "next",
    tests,
    named: "stores no name",
  },
  {
    name: "comparison: a bookmark forgets its page",
    file: "src/node/comparison/participant.ts",
    original: "? start : prefix",
    fault: "? prefix : prefix",
    tests,
    named: "resumes after",
  },
];
