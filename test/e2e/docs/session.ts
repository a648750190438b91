import { spawn } from "node:child_process";
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { startCluster } from "../../../src/tools/local/cluster.ts";
import { Run } from "../../support/cli/program.ts";
import { standIns } from "./packages.ts";

/** The commands that start a cluster. */
const starts = /\b(timberline dev|wrangler dev|npm start)\b( --(?= ))?/g;

/** Ends a script that hangs shortly before its test would time out, so that its output is shown. */
const timeoutMs = 500_000;

const manifest = '{ "private": true, "type": "module", "scripts": { "start": "timberline dev" } }';

/** What a reader has while following a page: a project, a terminal in it, and a cluster on this machine. */
export class Session {
  readonly #home: string;
  readonly #port: number;
  readonly #env: NodeJS.ProcessEnv;
  readonly #endless: { stop(): Promise<void> }[] = [];

  /** `home`: a folder that does not exist yet, in one with `node_modules`. */
  constructor(home: string, port: number) {
    this.#home = home;
    this.#port = port;
    const packages = join(home, "../node_modules");
    const inherited = Object.entries(process.env).filter(
      ([name]) => !/^(TIMBERLINE|XDG|npm|VITE)/.test(name),
    );
    this.#env = {
      ...Object.fromEntries(inherited),
      HOME: home,
      PACKAGES: packages,
      // `timberline` is a link, so esbuild would not find its peers, such as React.
      NODE_PATH: packages,
      PATH: [standIns, join(packages, ".bin"), process.env.PATH].join(":"),
      TIMBERLINE_URL: `http://127.0.0.1:${port}`,
      npm_config_update_notifier: "false",
    };
    mkdirSync(join(home, "project"), { recursive: true });
    // As on a terminal.
    writeFileSync(join(home, ".curlrc"), "no-progress-meter");
    this.save("package.json", manifest);
  }

  /** The text with the address of this session's cluster, which also stands in for a saved deployment. */
  here(text: string): string {
    return text
      .replaceAll("prod --url https://my-app.YOUR-NAME.workers.dev", "prod --url http://127.0.0.1:8787")
      .replaceAll("127.0.0.1:8787", `127.0.0.1:${this.#port}`);
  }

  save(file: string, text: string): void {
    const path = join(this.#directory, file);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, this.here(text));
  }

  /** Copies a folder into the project. */
  copy(folder: string): void {
    const filter = (path: string) => basename(path) !== "node_modules";
    cpSync(folder, join(this.#directory, basename(folder)), { recursive: true, filter });
  }

  /** Runs a script to its end, and returns what it printed. Throws, with that, if it fails. */
  async run(script: string): Promise<string> {
    // A new project brings its own cluster.
    if (this.#endless.length === 0 && !script.includes("timberline init")) await this.#startCluster();
    const remember = `trap 'declare -p > "$HOME/variables"; pwd > "$HOME/directory"' EXIT`;
    const run = this.#bash(`${remember}\n${script}`);
    const { code, stdout } = await withWatchdog(run, run.ended);
    if (code === 0) return stdout;
    throw new Error(`${code === null ? "It did not end" : `It ended with ${code}`}, and printed:\n${stdout}`);
  }

  /** Starts a script that does not end by itself, and waits until it has printed this. */
  async leaveRunning(script: string, shown: RegExp | null): Promise<void> {
    const startsCluster = script.search(starts) >= 0;
    // Both would use the same port.
    if (startsCluster) await this.close();
    else if (this.#endless.length === 0) await this.#startCluster();
    const run = this.#bash(script);
    this.#endless.push(run);
    await withWatchdog(run, run.until("stdout", shown ?? (startsCluster ? /Ready/ : /^/)));
  }

  /** Ends all that runs. The cluster goes last, or a program could fail just before we stop it. */
  async close(): Promise<void> {
    for (const run of this.#endless.splice(0).reverse()) await run.stop();
  }

  /** Starts the cluster that `timberline dev` would, without loading Miniflare again for each page. */
  async #startCluster(): Promise<void> {
    this.#endless.push(await startCluster({ data: join(this.#home, "cluster"), nodes: 3, port: this.#port }));
  }

  /** Where the last script ended. */
  get #directory(): string {
    const noted = join(this.#home, "directory");
    return existsSync(noted) ? readFileSync(noted, "utf8").trim() : join(this.#home, "project");
  }

  /** With the directory and the variables of the last script. */
  #bash(script: string): Run {
    const port = `--port ${this.#port}`;
    const own = this.here(script).replace(starts, (_, start) =>
      start === "npm start" ? `npm start -- ${port}` : `${start} ${port}`,
    );
    const lines = [
      "exec 2>&1",
      '[ ! -e "$HOME/variables" ] || . "$HOME/variables" 2> /dev/null',
      "set -e",
      own,
    ];
    // A process group of its own, so that all that it starts ends with it.
    const options = { cwd: this.#directory, env: this.#env, detached: true };
    const run = new Run(spawn("bash", ["-c", lines.join("\n")], options));
    run.child.stdin.end();
    return run;
  }
}

/** Ends the run if it takes too long. */
async function withWatchdog<T>(run: Run, result: Promise<T>): Promise<T> {
  const watchdog = setTimeout(() => run.stop(), timeoutMs);
  try {
    return await result;
  } finally {
    clearTimeout(watchdog);
  }
}
