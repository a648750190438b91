import { foundBy, type TestedMutant } from "./mutant.ts";

/** Faults in the rules by which a log waits for an operator or for its target (decisions 49 and 77). */
export const waitingMutants: readonly TestedMutant[] = [
  {
    name: "waiting: a state starts by itself in an imported log",
    file: "src/handlers/rules/position.ts",
    original: "stateStart === null && control.hasState && isImported(incarnation.state)",
    fault: "false",
    tests: "test/unit/handlers/leader/imports.test.ts",
    named: "waits in an import",
  },
  ...foundBy("test/unit/handlers/leader/backpressure.slow.test.ts", [
    {
      name: "waiting: a log that waits takes all outputs",
      file: "src/handlers/leader/cursors/retention.ts",
      original: "!one.isWaiting || backlog < one.backlog",
      fault: "!one.isWaiting",
      named: "stops a chain",
    },
    {
      name: "waiting: full logs wait for each other",
      file: "src/handlers/leader/cursors/retention.ts",
      original: "backlog < one.backlog",
      fault: "true",
      named: "in a circle",
    },
    {
      name: "waiting: the source of a refused timer goes on",
      file: "src/handlers/leader/outputs/timers.ts",
      original: 'verdict.why === "handler-behind"',
      fault: "false",
      named: "chain of timers",
    },
  ]),
];
