import type { TestedMutant } from "./mutant.ts";

export const swappedFields: TestedMutant = {
  name: "deployment: two fields of a row's header are swapped",
  file: "src/store/log-rows.ts",
  original: "  bytes: toNatural,\n  dataChecksum: toNatural,\n",
  fault: "  dataChecksum: toNatural,\n  bytes: toNatural,\n",
  tests: "test/node/golden/golden.test.ts",
  named: "reads the golden database",
};

/** Faults in the rules of decision 56. */
export const deploymentMutants: readonly TestedMutant[] = [
  swappedFields,
  {
    name: "deployment: a mark of damage is never checked again",
    file: "src/node/node.ts",
    original: "marked?.damage !== undefined && storage.recheck()",
    fault: "false",
    tests: "test/node/database/rollback.test.ts",
    named: "swapped two fields",
  },
  {
    name: "deployment: a mark goes although its row still fails",
    file: "src/node/database/node-tables.ts",
    original: " || !passesRecheck(sql, suspect)",
    fault: "",
    tests: "test/node/database/rollback.test.ts",
    named: "still fails",
  },
  {
    name: "deployment: a stale row is checked again",
    file: "src/store/log-rows.ts",
    original: "} is stale`);",
    fault: "} is stale`, rowAt(slot));",
    tests: "test/node/database/rollback.test.ts",
    named: "stale last row",
  },
  {
    name: "deployment: a later mark replaces a final one",
    file: "src/node/database/node-row.ts",
    original: " WHERE damage IS NULL",
    fault: "",
    tests: "test/node/database/rollback.test.ts",
    named: "final mark",
  },
  {
    name: "deployment: a row that can't be decoded only crashes the start",
    file: "src/node/node.ts",
    original: " || error instanceof CodecError",
    fault: "",
    tests: "test/node/database/rollback.test.ts",
    named: "refuses to start",
  },
  {
    name: "deployment: one node that can't start fails requests",
    file: "src/routing/node-calls.ts",
    original: "2 * this.#unusable.length >= this.present.members.length",
    fault: "true",
    tests: "test/routing/unusable-nodes.test.ts",
    named: "go around",
  },
  {
    name: "deployment: a new shard begins with the first format",
    file: "src/node/splits/bootstrapping.ts",
    original: "format === configuration.format",
    fault: "true",
    tests: "test/node/upgrade.test.ts",
    named: "a new shard has",
  },
  {
    name: "deployment: the size of a finished entry is not checked",
    file: "src/node/propose.ts",
    original: "data.length > ENCODED_ENTRY_BYTES_MAX",
    fault: "false",
    tests: "test/node/entry-size.test.ts",
    named: "is refused",
  },
  {
    name: "deployment: the changes that overflow an entry are lost",
    file: "src/node/propose.ts",
    original: "...derived.slice(half), ",
    fault: "",
    tests: "test/node/entry-size.test.ts",
    named: "largest outbox",
  },
];
