import { execFile } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll } from "vitest";
import { bundleWorker } from "../../../../src/tools/local/bundle.ts";
import { useCluster } from "../../../support/cluster/local-cluster.ts";

const run = promisify(execFile);

/** Without the tools of this project, `node` is the machine's own: the oldest that has to work. */
const PATH = (process.env.PATH ?? "")
  .split(delimiter)
  .filter((directory) => !directory.includes("node_modules"))
  .join(delimiter);

/** Runs a scenario by its name. `timeoutMs` is also for all that it leaves behind. */
type RunScenario = (name: string, timeoutMs: number) => Promise<void>;

/**
 * Runs scenarios in a runtime that has a command line, with a cluster of their own for the tests of this
 * block. One fails if it throws, if a rejection is not handled, or if its process does not end by itself.
 */
export function useRuntime(...command: readonly string[]): RunScenario {
  const cluster = useCluster();
  const directory = mkdtempSync(join(tmpdir(), "timberline-client-"));
  const script = join(directory, "scenarios.mjs");
  beforeAll(async () =>
    writeFileSync(script, await bundleWorker(join(import.meta.dirname, "process-entry.ts"))),
  );
  afterAll(() => rmSync(directory, { recursive: true }));
  return async (name, timeout) => {
    const [program = "", ...options] = command;
    const given = JSON.stringify({ url: cluster.url });
    const env = { ...process.env, PATH, NO_COLOR: "1" };
    const { stdout } = await run(program, [...options, script, name, given], { timeout, env });
    if (stdout.trim() !== "passed") throw new Error(stdout);
  };
}
