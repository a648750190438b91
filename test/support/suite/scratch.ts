import { accessSync, constants, mkdtempSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestProject } from "vitest/node";

const memory = "/dev/shm";
/** Several times what the tests need at once, bytes. */
const roomBytes = 8_000_000_000;

/**
 * Gives a run of the tests one folder for all its temporary files, and removes it at the end. The folder is
 * in memory if the machine has room there, because a cluster syncs each write.
 */
export function setup(project: TestProject): () => void {
  const directory = mkdtempSync(join(hasRoomInMemory() ? memory : tmpdir(), "timberline-"));
  process.env.TMPDIR = directory;
  // The tests start many programs. So each module is compiled only once.
  process.env.NODE_COMPILE_CACHE = join(import.meta.dirname, "../../../node_modules/.cache/node");
  const forgetBundles = (): void => {
    process.env.KEPT_BUNDLES = mkdtempSync(join(directory, "bundles-"));
  };
  forgetBundles();
  project.onTestsRerun(forgetBundles);
  return () => rmSync(directory, { recursive: true, maxRetries: 5 });
}

function hasRoomInMemory(): boolean {
  try {
    // Tests install programs, and containers often forbid to run any from there.
    const program = join(memory, `timberline-${process.pid}`);
    writeFileSync(program, "", { mode: 0o700 });
    try {
      accessSync(program, constants.X_OK);
    } finally {
      rmSync(program);
    }
    const { bavail, bsize } = statfsSync(memory);
    return bavail * bsize >= roomBytes;
  } catch {
    return false;
  }
}
