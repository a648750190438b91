import { foundBy, type TestedMutant } from "./mutant.ts";

/** Known faults in how a leader stores cursors and finds work. */
export const cursorMutants: readonly TestedMutant[] = [
  ...foundBy("test/unit/handlers/leader/unprocessed.test.ts", [
    {
      name: "cursors: a cursor takes a log with uncommitted records off the list",
      file: "src/handlers/leader/cursors/cursors.ts",
      original: "tail?.seq ?? 0);",
      fault: "item.tail);",
      named: "uncommitted",
    },
    {
      name: "cursors: a deleted log stays listed as unprocessed",
      file: "src/handlers/leader/cursors/unprocessed.ts",
      original: 'entry.kind === "delete"',
      fault: "false",
      named: "deleted log",
    },
    {
      name: "cursors: a trim leaves a position in memory",
      file: "src/handlers/leader/cursors/lifecycle.ts",
      original: "isChanged && saved.position < earliest",
      fault: "false",
      named: "only in memory",
    },
  ]),
  {
    name: "cursors: a log that finds no room in the queue is forgotten",
    file: "src/handlers/leader/cursors/cursors.ts",
    original: "else this.hasMissed = true;",
    fault: "",
    tests: "test/unit/handlers/leader/many-logs.slow.test.ts",
    named: "more failing logs",
  },
  {
    name: "cursors: a new pattern has no pass",
    file: "src/handlers/leader/cursors/discovery.ts",
    original: 'this.#pattern, after: ""',
    fault: "this.#pattern, after: null",
    tests: "test/unit/handlers/leader/sources.slow.test.ts",
    named: "gains it again",
  },
  {
    name: "cursors: a call waits for a shared cycle",
    file: "src/handlers/leader/turns/turn-context.ts",
    original: " || cursors.expectsCall(item.log)",
    fault: "",
    tests: "test/unit/handlers/leader/shared-cycles.slow.test.ts",
    named: "a call",
  },
  {
    name: "cursors: a backlog waits for shared cycles",
    file: "src/handlers/leader/turns/turn-context.ts",
    original: "hasWork(effects.cursor, item.tail) || ",
    fault: "",
    tests: "test/unit/handlers/leader/shared-cycles.slow.test.ts",
    named: "last job",
  },
];
