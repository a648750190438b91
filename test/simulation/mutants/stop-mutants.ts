import type { TestedMutant } from "./mutant.ts";

/** Faults that only show when a request is stopped, or outlived by what it made (decision 71). */
export const stopMutants: readonly TestedMutant[] = [
  {
    name: "stops: a request is the first to read a schema's shape",
    file: "src/protocol/http/prepare.ts",
    original: 'if ("shape" in schema) prepare(schema.shape);',
    fault: "",
    tests: "test/e2e/stops/requests.slow.test.ts",
    named: "stopped at every new point",
  },
  {
    name: "stops: a torn cache is used again",
    file: "src/base/rebuildable.ts",
    original: "this.#cache = null;",
    fault: "",
    tests: "test/e2e/stops/worker/structures.slow.test.ts",
    named: "a stopped node",
  },
  {
    name: "stops: an outdated page stays after the shared cache was rebuilt",
    file: "src/store/page-table.ts",
    original: "this.#cached.use((tree) => tree.delete(from));",
    fault: "",
    tests: "test/unit/store/cached-pages.slow.test.ts",
    named: "its neighbor was stopped",
  },
  {
    name: "stops: a torn tree of pages is used again",
    file: "src/store/page-table.ts",
    original: "() => cached.use((tree) => tree.delete(page.from))",
    fault: "() => cached.use((tree) => tree).delete(page.from)",
    tests: "test/unit/store/cached-pages.slow.test.ts",
    named: "while it evicts pages",
  },
  {
    name: "stops: a client keeps stopped requests in memory",
    file: "src/client/in-worker.ts",
    original: "isWeak ?",
    fault: "false ?",
    tests: "test/unit/client/stopped-requests.isolated.slow.test.ts",
    named: "lets go of stopped requests",
  },
];
