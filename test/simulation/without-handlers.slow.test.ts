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

async function run(program: string, ...flags: readonly string[]): Promise<string> {
  const command = [`test/simulation/${program}`, ...flags];
  const { stdout } = await promisify(execFile)(process.execPath, command, { cwd: copy.directory });
  return stdout;
}

const simulate = (...flags: readonly string[]) => run("sim.ts", ...flags, "--seeds", "2", "--jobs", "1");

test.each([
  ["one shard", () => simulate()],
  ["splits", () => run("without-handlers.ts")],
  ["snapshots", () => simulate("--snapshots")],
])("the simulation of %s is clean without handlers", async (_, search) => {
  expect(await search()).toMatch(/^2 seeds, \d{3,} events, .* 0 findings$/m);
});

test("the simulation of handlers can't start there", async () => {
  await expect(simulate("--handlers")).rejects.toThrow(/Cannot find module .*src\/handlers\//);
});
