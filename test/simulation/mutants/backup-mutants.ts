import type { TestedMutant } from "./mutant.ts";

const salvaged = "src/store/salvaged-store.ts";
const source = "src/worker/api/backup/backup-source.ts";

/** Faults in backups and salvages. Those of a backup's pin are in `snapshot-mutants.ts`. */
export const backupMutants: readonly TestedMutant[] = [
  {
    name: "salvage, rule 4: a damaged page passes for empty, which resets its states",
    file: salvaged,
    original: "yield { from, until }",
    fault: "yield* []",
    tests: "test/e2e/cli/salvaged-states.slow.test.ts",
    named: "a damaged state",
  },
  {
    name: "salvage, rule 4: it ends inside a transaction",
    file: salvaged,
    original: " && !machine.continues(entry)",
    fault: "",
    tests: "test/unit/backup/transactions.test.ts",
    named: "a salvage",
  },
  {
    name: "salvage: damaged entries are skipped without a word",
    file: "src/node/backup.ts",
    original: "      this.#skipTo(toIndex(entry.index - 1));\n",
    fault: "",
    tests: "test/unit/backup/salvage.slow.test.ts",
    named: "a damaged row of the log",
  },
  {
    name: "salvage: an old log is applied to half of a snapshot",
    file: salvaged,
    original: "incomingSnapshot === null ? nullIfDamaged",
    fault: "true ? nullIfDamaged",
    tests: "test/unit/backup/salvage.slow.test.ts",
    named: "receiving a snapshot",
  },
  {
    name: "backup: one shard's turn outlasts the pins of the others",
    file: source,
    original: "isCurrent || isOver",
    fault: "isCurrent",
    tests: "test/unit/backup/load.slow.test.ts",
    named: "take turns",
  },
  {
    name: "backup: it begins again although another node could continue",
    file: source,
    original: ".find(continues)",
    fault: ".find(() => false)",
    tests: "test/unit/backup/load.slow.test.ts",
    named: "without the pin",
  },
];
