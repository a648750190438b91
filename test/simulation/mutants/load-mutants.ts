import type { Mutant } from "./mutant.ts";

/** Known faults that show only under open load. */
export const loadMutants: readonly Mutant[] = [
  {
    name: "load: each request searches for the leader by itself",
    file: "src/routing/throttle.ts",
    original: "if (search.isOn(now)) {",
    fault: "if (false) {",
  },
  {
    name: "load: a leader sheds nothing",
    file: "src/node/serving/admission.ts",
    original: "mustShed(deps, request)",
    fault: "false",
  },
];
