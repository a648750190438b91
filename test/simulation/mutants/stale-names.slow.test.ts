/**
 * A known fault is text, so a renaming in the source passes it by. It then throws a TypeError, and counts as
 * found, although the check that it was written for has seen nothing. The compiler notices such names.
 */
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { allMutants } from "./all-mutants.ts";
import type { Mutant } from "./mutant.ts";
import { MutatedCopy } from "./mutated-copy.ts";

/**
 * Bad syntax, an unknown name, property, module or export, or a wrong number of arguments. Any other error is
 * fine, because a fault may break the types. TypeScript does not narrow unions in unreachable code, so some
 * faults say `Boolean(0)` for `false`.
 */
const STALE = /error TS(1[01]\d\d|2304|2552|2339|2551|2307|2305|2724|2554):/;

/** Shows that the compiler has run. */
const planted: Mutant = {
  name: "a fault with a stale name",
  file: "src/raft/crc32c.ts",
  original: "export function crc32c(",
  fault: "renamedLongAgo(); export function crc32c(",
};

/** Compiles as many of the faults as fit into one copy. The others change a text that is taken already. */
function compileTogether(mutants: readonly Mutant[]) {
  const copy = new MutatedCopy(["package.json", "tsconfig.json", "dist/dashboard", "src"]);
  try {
    const files = new Set<string>();
    const left: Mutant[] = [];
    for (const mutant of mutants) {
      const edits = [mutant, ...(mutant.also ?? [])];
      if (!edits.every((edit) => copy.applies(edit))) {
        left.push(mutant);
        continue;
      }
      copy.put(mutant);
      for (const { file } of edits) files.add(file);
    }
    const compilerOptions = { lib: ["esnext"], types: ["@cloudflare/workers-types"] };
    const project = { extends: "./tsconfig.json", compilerOptions, files: [...files] };
    writeFileSync(join(copy.directory, "faults.json"), JSON.stringify(project));
    const { stdout } = spawnSync("node_modules/.bin/tsc", ["-p", "faults.json"], {
      cwd: copy.directory,
      encoding: "utf8",
    });
    return { errors: stdout.split("\n").filter((line) => STALE.test(line)), left };
  } finally {
    copy.remove();
  }
}

test("the known faults use only names that the source still has", () => {
  const stale: string[] = [];
  let mutants = [planted, ...allMutants];
  while (mutants.length > 0) {
    const { errors, left } = compileTogether(mutants);
    expect(left.length, `"${left[0]?.name}" does not apply`).toBeLessThan(mutants.length);
    stale.push(...errors);
    mutants = left;
  }
  expect(stale).toEqual([expect.stringContaining("renamedLongAgo")]);
});
