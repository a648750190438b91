import { spawn } from "node:child_process";
import { join, resolve } from "node:path";
import { onTestFinished } from "vitest";
import { Run, type Variables } from "../cli/program.ts";

const loader = join(import.meta.dirname, "from-source.ts");

/** Starts a program of `examples/`. It is killed at the end of the test. */
export function startExample(variables: Variables, program: string, ...args: readonly string[]): Run {
  const path = resolve(import.meta.dirname, "../../../examples", program);
  const env = { ...process.env, ...variables };
  const run = new Run(spawn(process.execPath, ["--import", loader, path, ...args], { env }));
  run.child.stderr.pipe(process.stderr);
  onTestFinished(() => run.kill());
  return run;
}
