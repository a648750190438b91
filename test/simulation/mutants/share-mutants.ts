import { foundBy, type TestedMutant } from "./mutant.ts";

/** Faults in how users share their tenant's part (decision 75). */
export const shareMutants: readonly TestedMutant[] = [
  {
    name: "user shares: a user can take all permits of the tenant",
    file: "src/isolate/permit-pool.ts",
    original: "ofUser === 0 ? 0 : ofUser + amount",
    fault: "0",
    tests: "test/unit/isolate/permit-pool.test.ts",
    named: "a user leaves as much",
  },
  {
    name: "user shares: a victim of a crowd is listed",
    file: "src/isolate/permit-pool.ts",
    original: "held > ofTenantMax / 8",
    fault: "held > 0",
    tests: "test/unit/isolate/permit-pool.test.ts",
    named: "who holds little",
  },
  ...foundBy("test/unit/isolate/rate-limiter.test.ts", [
    {
      name: "user shares: everybody waits for one user's debt",
      file: "src/isolate/time-balance.ts",
      original: "this.#paidAt - excusedMs",
      fault: "this.#paidAt",
      named: "hardly wait",
    },
    {
      name: "user shares: busy users excuse each other",
      file: "src/isolate/time-balance.ts",
      original: " - this.#debtOf(user?.owesUntil ?? now, now)",
      fault: "",
      named: "subjects buy",
    },
    {
      name: "user shares: one user can use all of a leader",
      file: "src/isolate/time-balance.ts",
      original: "? 0 : sharedMs",
      fault: "? 0 : 0",
      named: "beside other users",
    },
    {
      name: "user shares: nobody passes a user who waits",
      file: "src/isolate/rate-limiter.ts",
      original: "if (waitOf() > 0) return waitOf();",
      fault: "return waitMs;",
      named: "hardly wait",
    },
  ]),
  {
    name: "user shares: a busy user's readers stay in front",
    file: "src/node/reading/fan-out.ts",
    original: "limiter.isBusyUser({ tenant, subject })",
    fault: "false",
    tests: "test/unit/node/tenants.slow.test.ts",
    named: "in front of it",
  },
  {
    name: "user shares: a user can take all memory of the tenant",
    file: "src/worker/http/held-bytes.ts",
    original: "ofUser.length - small.length <= 1",
    fault: "true",
    tests: "test/unit/worker/http/held-bytes.slow.test.ts",
    named: "a user leaves half",
  },
];
