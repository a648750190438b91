import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll } from "vitest";
import { type ClusterOptions, startCluster } from "../../../src/tools/local/cluster.ts";
import { Distance, Platform } from "../../../src/tools/local/requests.ts";
import type { Runtime } from "../../../src/tools/local/runtime.ts";

type Options = Pick<ClusterOptions, "vars" | "bindings" | "entryPoint" | "onLog" | "strict"> & {
  /** Three, if it is not given. */
  readonly nodes?: number;
};

/** A local cluster, with a directory of its own, that runs while the tests of a file do. */
export class LocalCluster {
  /** Of the tests too: the cluster keeps to `data` in it. */
  readonly directory: string;
  readonly #options: Options;
  #runtime: Runtime | null = null;
  #url: string | null = null;

  constructor(options: Options) {
    this.directory = mkdtempSync(join(tmpdir(), "timberline-test-"));
    this.#options = options;
  }

  /** The same through restarts. */
  get url(): string {
    if (this.#url === null) throw new Error("the cluster was never started");
    return this.#url;
  }

  /** The strict runtime under it. A restart forgets its usage, and the conditions that were set. */
  get platform(): Platform {
    return new Platform(this.url, this.#options.vars?.TIMBERLINE_ADMIN_TOKEN);
  }

  /** Only with the variable `TIMBERLINE_DISTANT`. */
  get distance(): Distance {
    return new Distance(this.url, this.#options.vars?.TIMBERLINE_ADMIN_TOKEN);
  }

  get isRunning(): boolean {
    return this.#runtime !== null;
  }

  async start(): Promise<void> {
    const port = this.#url === null ? 0 : Number(new URL(this.#url).port);
    this.#runtime = await startCluster({
      ...this.#options,
      data: join(this.directory, "data"),
      nodes: this.#options.nodes ?? 3,
      port,
    });
    this.#url = this.#runtime.url;
  }

  async stop(): Promise<void> {
    await this.#runtime?.stop();
    this.#runtime = null;
  }

  /** Ends its process at once. */
  async kill(): Promise<void> {
    if (this.#runtime !== null) process.kill(this.#runtime.pid(), "SIGKILL");
    await this.stop();
  }

  /** Removes its directory; it has stopped. */
  remove(): void {
    rmSync(this.directory, { recursive: true });
  }
}

/** Starts a cluster before the tests of this file, and stops it after them. */
export function useCluster(options: Options = {}): LocalCluster {
  const cluster = new LocalCluster(options);
  beforeAll(() => cluster.start());
  afterAll(async () => {
    await cluster.stop();
    cluster.remove();
  });
  return cluster;
}
