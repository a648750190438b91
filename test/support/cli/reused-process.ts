/** Runs consecutive commands of the CLI in one process. Loading the CLI takes longer than most of them. */
import { type ChildProcess, fork } from "node:child_process";
import { randomUUID } from "node:crypto";
import { on } from "node:events";
import type { Socket } from "node:net";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { Invocation } from "./command-loop.ts";

/** The process that ran the last command. It ends by itself when this process does. */
let idle: ReusedProcess | null = null;

/** Runs a command without input to its end. Commands that overlap get separate processes. */
export async function runInReusedProcess(args: readonly string[], env: NodeJS.ProcessEnv) {
  const chosen = idle?.canRunWith(env) ? idle : new ReusedProcess(env);
  if (chosen === idle) idle = null;
  const ended = await chosen.run(args);
  idle?.stop();
  idle = chosen;
  return ended;
}

class ReusedProcess {
  readonly #env: NodeJS.ProcessEnv;
  readonly #child: ChildProcess;
  readonly #outputs: readonly [Socket, Socket];
  readonly #exitCode: Promise<number | null>;

  constructor(env: NodeJS.ProcessEnv) {
    this.#env = env;
    this.#child = fork(join(import.meta.dirname, "command-loop.ts"), { env, execArgv: [], silent: true });
    this.#child.stdin?.end();
    this.#outputs = [this.#child.stdout as Socket, this.#child.stderr as Socket];
    this.#exitCode = new Promise((resolve) => this.#child.once("close", resolve));
    // An idle process must not keep a script such as `npm run chaos` from ending.
    this.#child.channel?.unref();
  }

  canRunWith(env: NodeJS.ProcessEnv): boolean {
    return this.#child.connected && isDeepStrictEqual(env, this.#env);
  }

  async run(args: readonly string[]) {
    const marker = randomUUID();
    const handles = [this.#child, ...this.#outputs];
    for (const handle of handles) handle.ref();
    this.#child.send({ args, marker } satisfies Invocation);
    const [out, err] = this.#outputs;
    const [[stdout = "", reported], [stderr = ""]] = await Promise.all([
      splitAt(marker, out),
      splitAt(marker, err),
    ]);
    // A command that crashes or calls `process.exit` takes the process with it.
    const code = reported === undefined ? await this.#exitCode : Number(reported);
    for (const handle of handles) handle.unref();
    return { code, stdout, stderr };
  }

  stop(): void {
    this.#child.kill("SIGKILL");
  }
}

/** Reads until the marker's line or the output ends. Returns the texts before and after the marker. */
async function splitAt(marker: string, output: Socket): Promise<readonly string[]> {
  let text = "";
  for await (const [chunk] of on(output.setEncoding("utf8"), "data", { close: ["close"] })) {
    text += chunk;
    if (chunk.endsWith("\n") && text.includes(marker)) break;
  }
  return text.split(marker);
}
