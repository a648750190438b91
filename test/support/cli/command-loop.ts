/** The process of `reused-process.ts`. It runs the CLI's entry point once for each message of its parent. */
import { once } from "node:events";
import { Readable } from "node:stream";
import { globalOptions } from "../../../src/tools/cli/command.ts";

export interface Invocation {
  readonly args: readonly string[];
  /** A unique text. After the command, it is written to both outputs, followed by the exit code. */
  readonly marker: string;
}

process.on("message", async ({ args, marker }: Invocation) => {
  reset(args);
  // The command is over when a process of its own would end. So one that leaves a timer or a socket behind
  // hangs here too.
  process.channel?.unref();
  // With a new query, Node evaluates the entry point again, but not what that imports.
  await import(`../../../src/tools/cli/cli.ts?${marker}`);
  await once(process, "beforeExit");
  process.channel?.ref();
  for (const output of [process.stdout, process.stderr]) output.write(`${marker}${process.exitCode ?? 0}\n`);
});

/** Undoes what the previous command did to the process. */
function reset(args: readonly string[]): void {
  process.argv.splice(2, Infinity, ...args);
  process.exitCode = undefined;
  process.removeAllListeners("SIGINT").removeAllListeners("SIGTERM");
  for (const event of ["error", "close", "finish", "end"]) process.stdout.removeAllListeners(event);
  Object.defineProperty(process, "stdin", { value: Readable.from([]) });
  for (const name of Object.keys(globalOptions)) Reflect.deleteProperty(globalOptions, name);
}
