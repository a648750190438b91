/** A build is a folder with the sources of the chaos Worker. All use the packages that are installed now. */

import { execFileSync } from "node:child_process";
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { MutatedCopy } from "../../../simulation/mutants/mutated-copy.ts";

const root = join(import.meta.dirname, "../../../..");
const sources = ["package.json", "src", "test/e2e/chaos/worker", "test/simulation", "test/support"];

/** The working tree, with its uncommitted changes. */
export const currentBuild = (): MutatedCopy => new MutatedCopy([...sources, "dist/dashboard"]);

/** Throws if Git does not know the commit. */
export function buildAt(ref: string): MutatedCopy {
  const args = ["archive", "--end-of-options", ref, "package.json", "src", "test"];
  const input = execFileSync("git", args, { cwd: root, maxBuffer: Infinity });
  const copy = new MutatedCopy(["dist/dashboard"]);
  execFileSync("tar", ["-xf", "-", "-C", copy.directory], { input });
  return copy;
}

/** The numbers that a build claims. It is the run that shows whether they are true. */
export function formatsOf({ directory }: MutatedCopy): { readonly storage: number; readonly wire: number } {
  const numberIn = (file: string, name: string): number => {
    // An earlier commit may have the file in another folder.
    const [path = file] = globSync(join(directory, "src/**", file));
    const [, number] = new RegExp(`const ${name} = (\\d+);`).exec(readFileSync(path, "utf8")) ?? [];
    if (number === undefined) throw new Error(`${file} has no ${name}`);
    return Number(number);
  };
  return {
    storage: numberIn("node-row.ts", "SCHEMA_VERSION"),
    wire: numberIn("wire-format.ts", "WIRE_FORMAT"),
  };
}

/** Writes the entry point of a Worker with both builds, and returns its path. */
export function joinBuilds(old: MutatedCopy, next: MutatedCopy): string {
  const path = join(next.directory, "both.ts");
  const [oldWorker] = globSync(join(old.directory, "test/{e2e/,}chaos/worker/worker.ts"));
  if (oldWorker === undefined) throw new Error("the earlier build has no chaos Worker");
  const lines = [
    `import * as old from ${JSON.stringify(oldWorker)};`,
    'import * as next from "./test/e2e/chaos/worker/worker.ts";',
    'import { twoBuilds } from "./test/e2e/chaos/worker/two-builds.ts";',
    "const { TimberlineNode, TimberlineRunner, fetch } = twoBuilds(old, next);",
    "export { TimberlineNode, TimberlineRunner };",
    "export default { fetch };",
  ];
  writeFileSync(path, lines.join("\n"));
  return path;
}
