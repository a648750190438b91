/**
 * A cluster with one workerd process for each node, and one for the Worker and the runners. They run in
 * workerd's cluster mode, where a write is durable once it is in a bucket. Each has its own prefix there.
 * With a shared one, a survivor would adopt a dead process's node, and two nodes would share a process.
 */

import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import getPort from "get-port";
import { parse } from "smol-toml";
import { bundleWorker } from "../../../../src/tools/local/bundle.ts";
import { fetchUntilOk } from "../../../../src/tools/local/requests.ts";
import { ChaosCluster } from "../world/chaos-cluster.ts";
import { until } from "../world/until.ts";
import { Server } from "./server.ts";

export const NODES = [1, 2, 3];
const places = [0, ...NODES];
const host = "127.0.0.1";
const START_TIMEOUT_MS = 40_000;

const wranglerUrl = new URL("../../../../wrangler.toml", import.meta.url);
const wrangler = parse(readFileSync(wranglerUrl, "utf8"));
/** The one that the project installs, and not that of a tool under `test/`. */
const workerd: string = createRequire(wranglerUrl)("workerd").default;

const vars = {
  TIMBERLINE_REGIONS: "wnam,enam,weur",
  TIMBERLINE_LOCAL: "on",
  TIMBERLINE_PUBLIC_LOGS: "on",
};

const quickTiming = {
  TIMBERLINE_ELECTION_TIMEOUT_MS: "1000",
  TIMBERLINE_HEARTBEAT_MS: "100",
  TIMBERLINE_SLEEP_AFTER_MS: "1000",
};

export const processWorker = fileURLToPath(new URL("../worker/processes/worker.ts", import.meta.url));

const freeAddress = async (): Promise<string> => `${host}:${await getPort({ host })}`;

/** Null if there is no successful answer in time. */
const textAt = (url: string, timeoutMs: number): Promise<string | null> =>
  fetch(url, { signal: AbortSignal.timeout(timeoutMs) })
    .then((response) => (response.ok ? response.text() : null))
    .catch(() => null);

/** It serves one seed. */
export class ProcessCluster extends ChaosCluster {
  readonly #entryPoint: string;
  readonly #timing: object;
  readonly #secret = randomBytes(16).toString("hex");
  readonly #started: Server[] = [];
  readonly #servers = new Map<number, Server>();
  #addresses: readonly string[] = [];
  #bucketUrl = "";
  #isRunning = false;
  #onLog: (message: string) => void = () => undefined;

  /** Throws if MinIO is not installed. */
  constructor(entryPoint: string, { hasDefaultTiming = false } = {}) {
    if (spawnSync("minio", ["--version"]).status !== 0)
      throw new Error("This needs `minio` on the PATH. Install conda-forge's package minio-server.");
    super({ hasBank: true });
    this.#entryPoint = entryPoint;
    this.#timing = hasDefaultTiming ? {} : quickTiming;
  }

  override get url(): string {
    return `http://${this.#addresses[0]}`;
  }

  override get isRunning(): boolean {
    return this.#isRunning;
  }

  override set onLog(hear: (message: string) => void) {
    this.#onLog = hear;
  }

  override async start(): Promise<void> {
    this.#isRunning = true;
    writeFileSync(join(this.directory, "worker.js"), await bundleWorker(this.#entryPoint));
    await this.#startMinio();
    this.#addresses = await Promise.all(places.map(freeAddress));
    for (const place of places) this.#launch(place);
    await this.revive();
    await fetchUntilOk(new URL("/v1/logs?limit=1", this.url), {});
  }

  override async stop(): Promise<void> {
    this.#isRunning = false;
    await Promise.all(this.#started.map((server) => server.kill()));
  }

  serverOf(node: number): Server {
    return this.#servers.get(node) as Server;
  }

  directoryOf(node: number): string {
    return join(this.directory, `process${node}`);
  }

  /** The process that a node says it runs in, or null if it does not answer. */
  instanceOf(node: number, timeoutMs: number): Promise<string | null> {
    return textAt(`${this.url}/chaos/instance?node=${node}`, timeoutMs);
  }

  /** Restarts the nodes' processes that have ended. Throws unless each node then answers from its own. */
  async revive(): Promise<void> {
    const isHome = async (node: number): Promise<boolean> => {
      if (this.serverOf(node).hasEnded) this.#launch(node);
      const instance = await this.instanceOf(node, 10_000);
      if (instance !== null && this.#started[Number(instance)] !== this.serverOf(node))
        throw new Error(`node ${node} runs in another process than its own`);
      return instance !== null;
    };
    const areHome = async () => (await Promise.all(NODES.map(isHome))).every(Boolean);
    if (!(await until(areHome, START_TIMEOUT_MS, 200))) throw new Error("a node does not start");
  }

  #spawn(name: string, command: string, args: readonly string[], env: object): Server {
    if (!this.#isRunning) throw new Error("the cluster has stopped");
    const server = new Server(command, args, env, (line) => this.#onLog(`${name}: ${line}`));
    this.#started.push(server);
    return server;
  }

  async #startMinio(): Promise<void> {
    const [address, data] = [await freeAddress(), join(this.directory, "minio")];
    mkdirSync(join(data, "chaos"), { recursive: true });
    this.#spawn("MinIO", "minio", ["server", "--quiet", "--address", address, data], {
      HOME: this.directory,
      MINIO_ROOT_USER: "chaos",
      MINIO_ROOT_PASSWORD: this.#secret,
      MINIO_BROWSER: "off",
      MINIO_UPDATE: "off",
    });
    this.#bucketUrl = `http://${address}`;
    const isReady = async () => (await textAt(`${this.#bucketUrl}/minio/health/cluster`, 1_000)) !== null;
    if (!(await until(isReady, START_TIMEOUT_MS, 100))) throw new Error("MinIO does not start");
  }

  /** The process gets an empty disk, so it only has what had reached the bucket. */
  #launch(place: number): void {
    const disk = join(this.directoryOf(place), "data/do");
    rmSync(disk, { recursive: true, force: true });
    mkdirSync(disk, { recursive: true });
    const config = join(this.directory, `process${place}.capnp`);
    writeFileSync(config, this.#configOf(place, disk));
    const server = this.#spawn(`process ${place}`, workerd, ["serve", "--experimental", config], {
      AWS_ENDPOINT_URL: this.#bucketUrl,
      AWS_REGION: "us-east-1",
      AWS_ACCESS_KEY_ID: "chaos",
      AWS_SECRET_ACCESS_KEY: this.#secret,
      WORKERD_CLUSTER_KEY: this.#secret,
    });
    this.#servers.set(place, server);
  }

  /** A new process waits for its predecessor's lease, which the divisor shortens from 20 s to 5 s. */
  #configOf(place: number, disk: string): string {
    const texts = Object.entries({ ...vars, ...this.#timing, INSTANCE: this.#started.length });
    const namespace = (name: string) =>
      `(className = "${name}", uniqueKey = "timberline-${name}", enableSql = true)`;
    return `using Workerd = import "/workerd/workerd.capnp";
      const config :Workerd.Config = (
        cluster = (bucket = "s3://chaos/${place}", address = "${host}:0", unsafeTimeDivisor = 4),
        sockets = [(name = "http", address = "${this.#addresses[place]}", http = (), service = "main")],
        services = [
          ${this.#addresses.map((to, at) => `(name = "p${at}", external = (address = "${to}", http = ()))`)},
          (name = "do-storage", disk = (path = ${JSON.stringify(disk)}, writable = true)),
          (name = "main", worker = (
            modules = [(name = "worker.js", esModule = embed "worker.js")],
            compatibilityDate = "${wrangler.compatibility_date}",
            compatibilityFlags = ${JSON.stringify(wrangler.compatibility_flags)},
            durableObjectNamespaces = [${["TimberlineNode", "TimberlineRunner"].map(namespace)}],
            durableObjectStorage = (localDisk = "do-storage"),
            bindings = [
              ${texts.map(([name, text]) => `(name = "${name}", text = "${text}")`)},
              ${places.map((at) => `(name = "PROCESS_${at}", service = "p${at}")`)},
              (name = "TIMBERLINE_NODES", durableObjectNamespace = "TimberlineNode"),
              (name = "TIMBERLINE_RUNNERS", durableObjectNamespace = "TimberlineRunner")]))]);`;
  }
}
