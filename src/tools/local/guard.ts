/**
 * This guard kills another process when the guard's standard input ends. That happens when the guard's parent
 * is gone, for any reason. The last line of the input is the id of the process to kill. If the parent stops
 * that process itself, it kills the guard before it exits.
 */
import { text } from "node:stream/consumers";

const guarded = (await text(process.stdin)).trim().split("\n").at(-1);
// This throws if the process has already ended. Nobody reads the guard's errors.
if (guarded) process.kill(Number(guarded), "SIGKILL");
