import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

const guardPath = fileURLToPath(new URL("../../../../src/tools/local/guard.ts", import.meta.url));

/** A child process that never outlives this one, even if it is stopped and this one is killed. */
export class Server {
  readonly #child: ChildProcess;
  readonly #ended: Promise<string | null>;

  constructor(command: string, args: readonly string[], env: object, onLine: (line: string) => void) {
    // It is detached, because Ctrl-C would otherwise end the guard and leave a stopped server behind.
    const guard = spawn(process.execPath, [guardPath], {
      detached: true,
      stdio: ["pipe", "ignore", "ignore"],
    });
    const child = spawn(command, args, { env: { PATH: process.env.PATH, ...env } });
    guard.stdin.write(`${child.pid}\n`);
    for (const input of [child.stdout, child.stderr]) createInterface({ input }).on("line", onLine);
    this.#child = child;
    this.#ended = new Promise((resolve) =>
      child.once("exit", (_, signal) => {
        guard.kill("SIGKILL");
        resolve(signal);
      }),
    );
  }

  get hasEnded(): boolean {
    return this.#child.exitCode !== null || this.#child.signalCode !== null;
  }

  /** Returns false if the process has ended already. */
  signal(signal: NodeJS.Signals): boolean {
    return this.#child.kill(signal);
  }

  /** Waits for its end. Returns whether this signal was the cause. */
  async kill(): Promise<boolean> {
    return this.signal("SIGKILL") && (await this.#ended) === "SIGKILL";
  }
}
