/**
 * This guard kills another process when the guard's standard input ends. That happens when the guard's parent is gone, for any
 * reason. The last line of the input is the id of the process to kill. If the parent stops that process itself, it kills the
 * guard before it exits.
 */
import { createInterface } from "node:readline";

let guarded: number | undefined;
const lines = createInterface({ input: process.stdin });
lines.on("line", (line) => {
  guarded = Number(line);
});
lines.on("close", () => {
  if (guarded === undefined) return;
  try {
    process.kill(guarded, "SIGKILL");
  } catch {
    // It has already ended.
  }
});
