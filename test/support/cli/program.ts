import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { isNightly } from "../suite/nightly.ts";
import { runInReusedProcess } from "./reused-process.ts";

/** The program's file. */
export const entry = join(import.meta.dirname, "../../../src/tools/cli/cli.ts");

export type Variables = Readonly<Record<string, string>>;

/** How a run ended, and all that it wrote. */
export interface Ended {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** The program, where nothing names a cluster but these variables. Its settings are in `directory`. */
export class Program {
  readonly #env: NodeJS.ProcessEnv;

  constructor(directory: string, variables: Variables = {}) {
    const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("TIMBERLINE_"));
    this.#env = { ...Object.fromEntries(inherited), XDG_CONFIG_HOME: directory, ...variables };
  }

  start(...args: readonly string[]): Run {
    return new Run(spawn(process.execPath, [entry, ...args], { env: this.#env }));
  }

  /** Runs it to its end, without any input. Only the nightly run starts a new process each time. */
  run(...args: readonly string[]): Promise<Ended> {
    return isNightly ? this.pipe("", ...args) : runInReusedProcess(args, this.#env);
  }

  /** Runs it to its end with this input. */
  pipe(input: string | Uint8Array, ...args: readonly string[]): Promise<Ended> {
    return this.start(...args).feed(input).ended;
  }
}

/** A program while it runs. */
export class Run {
  readonly child: ChildProcessWithoutNullStreams;
  readonly ended: Promise<Ended>;
  readonly #written = { stdout: "", stderr: "" };

  constructor(child: ChildProcessWithoutNullStreams) {
    this.child = child;
    for (const name of ["stdout", "stderr"] as const)
      child[name].setEncoding("utf8").on("data", (chunk: string) => {
        this.#written[name] += chunk;
      });
    // It may have ended before it reads its input.
    child.stdin.on("error", () => undefined);
    this.ended = once(child, "close").then(([code]) => ({ code, ...this.#written }));
  }

  /** Gives it all of its standard input. */
  feed(input: string | Uint8Array): this {
    this.child.stdin.end(input);
    return this;
  }

  /** Ends it at once, as `kill -9` does. */
  async kill(): Promise<void> {
    this.child.kill("SIGKILL");
    await this.ended;
  }

  /** Ends it with all that it has started. It must have a process group of its own (`detached`). */
  async stop(): Promise<void> {
    const { pid, exitCode, signalCode } = this.child;
    try {
      if (pid !== undefined && exitCode === null && signalCode === null) process.kill(-pid);
    } catch (error) {
      // It has just ended by itself, and Node has not told us yet.
      if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
    }
    await this.ended;
  }

  /** Waits until it has written this, and returns what was found. Throws if it ends before. */
  async until(name: "stdout" | "stderr", pattern: RegExp): Promise<RegExpExecArray> {
    let hasEnded = false;
    const end = this.ended.then(() => {
      hasEnded = true;
    });
    for (;;) {
      const found = pattern.exec(this.#written[name]);
      if (found !== null) return found;
      if (hasEnded) throw new Error(`It ended before it wrote ${pattern}: ${JSON.stringify(this.#written)}`);
      await Promise.race([once(this.child[name], "data"), end]);
    }
  }
}
