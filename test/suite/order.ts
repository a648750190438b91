import { BaseSequencer, type TestSpecification } from "vitest/node";

/** These take minutes, and mostly wait. So they run beside the tests that only compute. */
const longest = ["chaos/chaos", "client/runtimes/runtimes"];

/** These take half a minute or more. One that started late would keep the run going while the other workers have nothing to do. */
const long = [
  "conformance/conformance",
  "docs/docs",
  "simulation/simulation",
  "cluster/archive",
  "package/init",
  "cli/backup",
  "client/runtimes/minute",
  "api/costs",
  "package/package",
  "cli/append-read",
  "cluster/start",
  "cli/commands",
  "docs/agents",
];

/** Starts the long files early. The files of `core` stay together, because a process is kept only for a next file of that project. */
export class LongFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    const named = (names: readonly string[]) =>
      names.flatMap((name) => sorted.filter(({ moduleId }) => moduleId.endsWith(`/test/${name}.test.ts`)));
    const core = sorted.filter(({ project }) => project.name === "core");
    return [...new Set([...named(longest), ...core, ...named(long), ...sorted])];
  }
}
