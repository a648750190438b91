import type { Mutant, TestedMutant } from "./mutant.ts";

const turns = "src/handlers/leader/turns";

/** Faults that some tests of a file in test/unit/handlers/fairness must find. */
const foundByNamed = (file: string, named: string, mutants: readonly Mutant[]): TestedMutant[] =>
  mutants.map((mutant) => ({ ...mutant, tests: `test/unit/handlers/fairness/${file}.test.ts`, named }));

export const fairnessMutants: readonly TestedMutant[] = [
  ...foundByNamed("shares", "finds memory", [
    {
      name: "fairness: one handler may take all memory",
      file: `${turns}/shares.ts`,
      original: "* 2) / 3",
      fault: "* 3) / 3",
    },
    {
      name: "fairness: a tenant gets a share of memory for each handler",
      file: `${turns}/shares.ts`,
      original: "hasHalf || ",
      fault: "",
    },
    {
      name: "fairness: a crowd closes another handler, in which one tenant hangs",
      file: `${turns}/shares.ts`,
      original: "this.#tenants.size < 2",
      fault: "false",
    },
  ]),
  ...foundByNamed("generated.slow", "a tenant hangs", [
    {
      name: "fairness: jobs that are expected to compute fill a small pool",
      file: `${turns}/pool.ts`,
      original: "<= capacity / 2",
      fault: "> 0",
    },
    {
      name: "fairness: a scan waits for a tenant that hangs",
      file: "src/handlers/leader/cursors/discovery.ts",
      original: "this.#lastScanned.clear();",
      fault: "return;",
    },
  ]),
  ...foundByNamed("generated.slow", "has timed out", [
    {
      name: "fairness: a quick failure waits among those that hang",
      file: `${turns}/turn-context.ts`,
      original: "const HUNG_MS = 3_000;",
      fault: "const HUNG_MS = 0;",
    },
  ]),
  ...foundByNamed("generated.slow", "a full tenant", [
    {
      name: "fairness: accepted work has no reserve",
      file: "src/node/requests/quotas.ts",
      original: " + reserveOf(bytes)",
      fault: "",
    },
  ]),
  ...foundByNamed("generated.slow", "limit on appends", [
    {
      name: "fairness: a batch of outputs counts as one append",
      file: `${turns}/turn-context.ts`,
      original: "sum + count",
      fault: "sum + 1",
    },
    {
      name: "fairness: a job emits beyond its allowance",
      file: "src/handlers/runner/job.ts",
      original: " && !isAtLimit",
      fault: "",
    },
  ]),
  ...foundByNamed("generated.slow", "too late", [
    {
      name: "fairness: timers in the past fire in the order in which they were set",
      file: `${turns}/commit.ts`,
      original: "timeOf(a) - timeOf(b)",
      fault: "0",
    },
  ]),
  ...foundByNamed("generated.slow", "the leader moves", [
    {
      name: "fairness: runs outlive their term",
      file: "src/handlers/leader/term.ts",
      original: "this.#controller.abort();",
      fault: "",
    },
  ]),
  ...foundByNamed("rare-cases.slow", "with new logs", [
    {
      name: "fairness: a tenant that has hung is forgotten with its log",
      file: `${turns}/turn-context.ts`,
      original: "hungTenants.has(tenant)",
      fault: "false",
    },
  ]),
  ...foundByNamed("rare-cases.slow", "after a sleep", [
    {
      name: "fairness: a quick failure counts as a hang once its cursor has left memory",
      file: "src/handlers/leader/cursors/cursors.ts",
      original: "this.#notHung.delete(log)",
      fault: "false",
    },
  ]),
  ...foundByNamed("rare-cases.slow", "the next check", [
    {
      name: "fairness: a new record waits for bytes that are free",
      file: `${turns}/early-retry.ts`,
      original: "mayHaveQuotaAgain(turn) || ",
      fault: "",
    },
  ]),
  ...foundByNamed("rare-cases.slow", "an eviction", [
    {
      name: "fairness: an eviction forgives a tenant's debt",
      file: "src/node/requests/quotas.ts",
      original: "hints.debts ?? []",
      fault: "[]",
    },
  ]),
  ...foundByNamed("rare-cases.slow", "take turns", [
    {
      name: "fairness: a log that has waited its turn must wait again",
      file: `${turns}/tenant-limits.ts`,
      original: 'before?.reason === "tenant-rate"',
      fault: "false",
    },
  ]),
];
