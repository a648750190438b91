import { foundBy, type TestedMutant } from "./mutant.ts";

/** Faults in a user's rate of calls (decision 76). */
export const callRateMutants: readonly TestedMutant[] = [
  ...foundBy("test/unit/handlers/api/call-rates.test.ts", [
    {
      name: "call rate: no call is charged",
      file: "src/node/serving/serve-command.ts",
      original: "if (rated) deps.callRates.charge(rated);",
      fault: "",
      named: "fill the tenant",
    },
    {
      name: "call rate: an eviction brings a new burst",
      file: "src/node/wiring.ts",
      original: "new CallRates(node, hints)",
      fault: "new CallRates(node, {})",
      named: "waiting for an eviction",
    },
    {
      name: "call rate: a largest call never fits",
      file: "src/node/requests/call-rates.ts",
      original: "Math.max(call.rate.burstBytes, bytes)",
      fault: "call.rate.burstBytes",
      named: "the burst fits",
    },
    {
      name: "call rate: Retry-After is always one second",
      file: "src/protocol/http/problem.ts",
      original: ' && !headers.has("Retry-After")',
      fault: "",
      named: "Retry-After",
    },
  ]),
  {
    name: "call rate: a crowd erases all debts",
    file: "src/node/requests/call-rates.ts",
    original: "this.#largestDebts(USERS_MAX / 2)",
    fault: "",
    tests: "test/unit/node/call-rates.test.ts",
    named: "a crowd",
  },
];
