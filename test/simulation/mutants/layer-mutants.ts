import type { TestedMutant } from "./mutant.ts";

const envelope = "src/handlers/wire/envelope.ts";

/** Faults at the seam between the log and its layer (decision 60). */
export const layerMutants: readonly TestedMutant[] = [
  {
    name: "seam: routing does not learn that a log has moved",
    file: envelope,
    original: ", refusal: body.refusal",
    fault: "",
    tests: "test/unit/handlers/wire/envelope.test.ts",
    named: "follows an alias",
  },
  {
    name: "seam: each write may be sent twice",
    file: envelope,
    original: "isRepeatable: false",
    fault: "isRepeatable: true",
    tests: "test/unit/handlers/api/states.slow.test.ts",
    named: "if its answer is lost",
  },
  {
    name: "seam: the layer does not learn that its term is over",
    file: "src/node/layer/driver.ts",
    original: "before?.layer.end();",
    fault: "",
    tests: "test/unit/handlers/leader/idle.test.ts",
    named: "is replaced meanwhile",
  },
  {
    name: "seam: the nonce of an erasure outlives its term",
    file: "src/node/erasures.ts",
    original: "this.#term !== raft.state.currentTerm",
    fault: "false",
    tests: "test/unit/node/erasure-steps.slow.test.ts",
    named: "an earlier term",
  },
];
