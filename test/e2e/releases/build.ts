/** A version of Timberline with its own local cluster, command line and client. */

import { execFileSync, spawn } from "node:child_process";
import { cpSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type * as client from "../../../src/client/index.ts";
import type * as local from "../../../src/tools/local/cluster.ts";
import { type Ended, Run } from "../../support/cli/program.ts";
import { runInReusedProcess } from "../../support/cli/reused-process.ts";
import type { Release } from "../../support/releases/releases.ts";

const root = join(import.meta.dirname, "../../..");
/** Loads a module with Node itself, because Vitest would transform each file of each version. */
const load = createRequire(import.meta.url);

export const ADMIN_TOKEN = "the-admin-token-of-the-tests-of-releases";

export interface StartOptions {
  /** The data folder, which also holds the archive's bucket. Another build may start on it later. */
  readonly data: string;
  /**
   * A Worker of this repository, such as `test/e2e/releases/worker/worker.ts`. Its folder is copied into the
   * build, with `test/support/releases`. So its imports of `src/` get that version's code.
   */
  readonly worker?: string;
  readonly nodes?: number;
  readonly vars?: Readonly<Record<string, string>>;
}

/** A running cluster, with the tools of the build that runs it. */
export interface Running extends AsyncDisposable {
  readonly url: string;
  /** It has today's types, so an older client may lack a method. */
  readonly client: client.Timberline;
  /** What the Worker has logged. */
  readonly logged: readonly string[];
  cli(...args: readonly string[]): Promise<Ended>;
  stop(): Promise<void>;
}

/** All builds use the packages that are installed now. */
export class Build implements Disposable {
  readonly directory: string;

  private constructor(directory: string) {
    this.directory = directory;
  }

  /** The working tree. */
  static readonly current = new Build(root);

  /** Unpacks a release. Throws if Git does not have its commit, as in a shallow clone. */
  static of({ commit }: Release): Build {
    const input = execFileSync("git", ["archive", commit, "package.json", "src"], {
      cwd: root,
      maxBuffer: Infinity,
    });
    const directory = mkdtempSync(join(tmpdir(), "timberline-release-"));
    execFileSync("tar", ["-xf", "-", "-C", directory], { input });
    // The Worker imports the dashboard, which stores nothing.
    cpSync(join(root, "dist/dashboard"), join(directory, "dist/dashboard"), { recursive: true });
    symlinkSync(join(root, "node_modules"), join(directory, "node_modules"));
    return new Build(directory);
  }

  /** Starts a cluster, and waits until it serves. Requests need `ADMIN_TOKEN`. */
  async start({ data, worker, nodes = 3, vars }: StartOptions): Promise<Running> {
    const { startCluster } = this.load<typeof local>("src/tools/local/cluster.ts");
    const logged: string[] = [];
    const { url, stop } = await startCluster({
      data,
      nodes,
      port: 0,
      vars: { TIMBERLINE_ADMIN_TOKEN: ADMIN_TOKEN, ...vars },
      entryPoint: worker === undefined ? undefined : this.#adopt(worker),
      onLog: ({ message }) => logged.push(message),
    });
    let stopped: Promise<void> | null = null;
    const stopOnce = (): Promise<void> => {
      stopped ??= stop();
      return stopped;
    };
    return {
      url,
      client: this.client(url),
      logged,
      cli: (...args) => this.cli(url, ...args),
      stop: stopOnce,
      [Symbol.asyncDispose]: stopOnce,
    };
  }

  client(url: string): client.Timberline {
    const { Timberline } = this.load<typeof client>("src/client/index.ts");
    return new Timberline({ url, token: ADMIN_TOKEN });
  }

  /** Runs the command line to its end, against the cluster at `url`. */
  cli(url: string, ...args: readonly string[]): Promise<Ended> {
    const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("TIMBERLINE_"));
    const env = {
      ...Object.fromEntries(inherited),
      // This folder does not exist, so the contexts of whoever runs the tests don't apply.
      XDG_CONFIG_HOME: join(this.directory, "dist/no-settings"),
      TIMBERLINE_URL: url,
      TIMBERLINE_TOKEN: ADMIN_TOKEN,
    };
    if (this.directory === root) return runInReusedProcess(args, env);
    const program = join(this.directory, "src/tools/cli/cli.ts");
    return new Run(spawn(process.execPath, [program, ...args], { env })).feed("").ended;
  }

  /** A module of this version, by its path in the repository. */
  load<Module>(path: string): Module {
    return load(join(this.directory, path));
  }

  [Symbol.dispose](): void {
    if (this.directory !== root) rmSync(this.directory, { recursive: true });
  }

  #adopt(worker: string): string {
    if (this.directory !== root)
      for (const folder of [dirname(worker), "test/support/releases"])
        cpSync(join(root, folder), join(this.directory, folder), { recursive: true });
    return join(this.directory, worker);
  }
}
