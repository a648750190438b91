/**
 * A watchdog process that kills workerd if its parent dies, even by `kill -9`. The parent writes workerd's
 * process ID to the guard's standard input, which closes when the parent is gone. On a clean shutdown, the
 * parent kills the guard first.
 */
import { text } from "node:stream/consumers";

const guarded = (await text(process.stdin)).trim().split("\n").at(-1);
// This throws if the process has already ended. Nobody reads the guard's errors.
if (guarded) process.kill(Number(guarded), "SIGKILL");
