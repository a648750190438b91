import { spawn } from "node:child_process";
import { once } from "node:events";

/** A server that runs as a process of its own. */
interface RunningProgram {
  readonly pid: number;
  /** Ends it with a signal, and resolves when it has ended. */
  end(signal: "SIGTERM" | "SIGKILL"): Promise<void>;
}

/** Starts a program. What it writes to stderr is shown if it ends by itself with a failure. */
export function startProgram(command: string, parameters: readonly string[]): RunningProgram {
  const child = spawn(command, parameters, { stdio: ["ignore", "ignore", "pipe"] });
  const errors: string[] = [];
  child.stderr.setEncoding("utf8").on("data", (text: string) => errors.push(text));
  child.once("exit", (code) => {
    if (code !== null && code !== 0) console.error(`${command} ended with ${code}:\n${errors.join("")}`);
  });
  const kill = (): boolean => child.kill("SIGKILL");
  process.once("exit", kill);
  return {
    pid: child.pid ?? 0,
    async end(signal) {
      process.off("exit", kill);
      if (child.exitCode !== null || child.signalCode !== null) return;
      const ended = once(child, "exit");
      child.kill(signal);
      await ended;
    },
  };
}
