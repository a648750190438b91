#!/usr/bin/env node
import { CommanderError } from "commander";
import { exitCodeOf, exitCodes, explainError } from "./failure.ts";
import { say } from "./output.ts";
import { makeProgram } from "./program.ts";
import { useProxy } from "./proxy.ts";

// EPIPE: a reader such as `head` has seen enough. Any other error, such as a full disk, is a failure.
process.stdout.on("error", (error: NodeJS.ErrnoException) => {
  if (error.code === "EPIPE") process.exit(exitCodes.done);
  say(error.message);
  process.exit(exitCodes.failed);
});

try {
  await useProxy();
  await makeProgram().parseAsync();
} catch (error) {
  // Commander has already said what was wrong with the command line.
  if (!(error instanceof CommanderError)) say(explainError(error));
  process.exitCode = exitCodeOf(error);
}
