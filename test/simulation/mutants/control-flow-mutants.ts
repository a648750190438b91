import type { TestedMutant } from "./mutant.ts";

/** Faults in how the client treats the errors by which a framework steers a render. */
export const controlFlowMutants: readonly TestedMutant[] = [
  {
    name: "client: a framework's error hides an attempt that got no answer",
    file: "src/client/connection.ts",
    original: "throw result.controlFlow;",
    fault: "history.isUncertain = false; throw result.controlFlow;",
    tests: "test/unit/client/control-flow.isolated.slow.test.ts",
    named: "an earlier attempt may have been stored",
  },
];
