import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";

const loader = join(import.meta.dirname, "from-source.ts");

/** A program of `examples/`, or at an absolute path, that runs as a process of its own. */
export class Example {
  /** What it has said so far. */
  readonly lines: string[] = [];
  readonly #process: ChildProcess;
  readonly #end: Promise<unknown[]>;

  /** `variables`: of its environment. */
  constructor(
    variables: Readonly<Record<string, string>>,
    program: string,
    ...parameters: readonly string[]
  ) {
    const path = resolve(import.meta.dirname, "../../examples", program);
    const child = spawn(process.execPath, ["--import", loader, path, ...parameters], {
      env: { ...process.env, ...variables },
      stdio: ["pipe", "pipe", "inherit"],
    });
    createInterface(child.stdout).on("line", (line) => this.lines.push(line));
    this.#process = child;
    this.#end = once(child, "close");
  }

  /** Gives it all of its standard input. */
  feed(text: string): this {
    this.#process.stdin?.end(text);
    return this;
  }

  /** Its exit code, or null if it was killed. */
  async end(): Promise<unknown> {
    const [code] = await this.#end;
    return code;
  }

  /** Ends it at once, as `kill -9` does. */
  async kill(): Promise<void> {
    this.#process.kill("SIGKILL");
    await this.#end;
  }
}
