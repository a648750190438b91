import { BaseSequencer, type TestSpecification } from "vitest/node";

/** These take minutes, and mostly wait. So they run beside the tests that only compute. */
const longest = ["chaos/chaos", "chaos/healing", "client/runtimes/runtimes"];

/**
 * These take half a minute or more. One that started late would keep the run going while the other workers
 * have nothing to do.
 */
const long = [
  "conformance/conformance",
  "cluster/archive",
  "package/init",
  "package/shop",
  "tools/cli/backup",
  "worker/api/costs",
  "package/package",
  "tools/cli/append-read",
  "cluster/start",
  "tools/cli/commands",
  "docs/agents",
  "browser/failover/failover",
  "browser/dashboard/log",
  "browser/site",
  "browser/shop",
  "browser/dashboard/cluster",
  "browser/ai/ai",
  "browser/dashboard/eye",
  "browser/client",
  "browser/dashboard/rates",
  "browser/llm-stream",
];

/**
 * Starts the long files early, and keeps both processors busy to the end: the projects `cluster` and
 * `workerd` wait much, so each starts after a long file that only computes. The files of a project that
 * shares processes stay together, because a process is kept only for a next file of its project.
 */
export class LongFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    const named = (...names: readonly string[]) =>
      names.flatMap((name) => sorted.filter(({ moduleId }) => moduleId.endsWith(`/test/${name}.test.ts`)));
    const of = (name: string) => sorted.filter(({ project }) => project.name === name);
    const order = [
      [named(...longest), of("core")],
      [named(...long)],
      [named("docs/docs"), of("cluster")],
      [named("simulation/simulation"), of("workerd")],
      // This waits for a minute. Sorted by size, it would start last and hold up the end of the run.
      [named("accounting/sleeping")],
    ];
    return [...new Set([...order.flat(2), ...sorted])];
  }
}
