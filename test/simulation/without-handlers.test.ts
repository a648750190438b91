// The log stands alone: its simulations run in a copy of the project that has no `src/handlers/`.

import { execFile } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { MutatedCopy } from "./mutants/mutated-copy.ts";

let copy: MutatedCopy;
beforeAll(() => {
  copy = new MutatedCopy();
  rmSync(join(copy.directory, "src/handlers"), { recursive: true });
});
afterAll(() => copy.remove());

async function simulate(flags: readonly string[]): Promise<string> {
  const command = ["test/simulation/sim.ts", ...flags, "--seeds", "2", "--jobs", "1"];
  const { stdout } = await promisify(execFile)(process.execPath, command, { cwd: copy.directory });
  return stdout;
}

test.each([
  ["one shard", []],
  ["splits", ["--splits"]],
  ["snapshots", ["--snapshots"]],
])("the simulation of %s is clean without handlers", async (_, flags) => {
  expect(await simulate(flags)).toMatch(/^2 seeds, \d{3,} events, .* 0 findings$/m);
});

test("the simulation of handlers can't start there", async () => {
  await expect(simulate(["--handlers"])).rejects.toThrow(/Cannot find module .*src\/handlers\//);
});
