import { foundBy, type TestedMutant } from "./mutant.ts";

/** Faults in the code that works from the table of keys (decision 61). */
export const keyMutants: readonly TestedMutant[] = [
  ...foundBy("test/unit/handlers/leader/key-table.test.ts", [
    {
      name: "keys: those that outlive their log are free",
      file: "src/handlers/map/map-keys.ts",
      original: "? logOfKey(key) :",
      fault: "? null :",
      named: "still count",
    },
    {
      name: "keys: a restore misses the kinds without an id",
      file: "src/handlers/backup/found-handlers.ts",
      original: ": [only]",
      fault: ": []",
      named: "brings back",
    },
    {
      name: "keys: a restored cursor can lie beyond the tail",
      file: "src/handlers/leader/requests/restore.ts",
      original: "firstUnseenSeq(step.cursor) > tail",
      fault: "false",
      named: "does not restore",
    },
  ]),
  {
    name: "keys: the layer does not check the steps of a restore",
    file: "src/worker/api/backup/restore.ts",
    original: "layer.checkStep(step.value)",
    fault: "continue",
    tests: "test/unit/handlers/backup/steps.test.ts",
    named: "could not work with",
  },
  {
    name: "keys: the layer accepts an output from before an erasure",
    file: "src/handlers/rules/fences.ts",
    original: "sender.index < index",
    fault: "false",
    tests: "test/unit/handlers/leader/erasure.slow.test.ts",
    named: "creates no erased log",
  },
];
