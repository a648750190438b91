/// <reference lib="esnext.disposable" preserve="true" />
/**
 * The entry point of `timberline/testing`: a cluster for your tests.
 * @module timberline/testing
 */

import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Timberline } from "../client/timberline.ts";
import { startCluster, startConfigured } from "./local/cluster.ts";
import { bearerHeaders, crashNode, currentLeader, moveLeadership } from "./local/requests.ts";
import { isLocalVariable, variableNames } from "./local/variables.ts";

/** The options of a cluster for tests. */
export interface StartOptions {
  /**
   * Your Wrangler configuration, such as `wrangler.jsonc`. Its Worker runs with all its bindings and with
   * empty storage, to which your D1 migrations are applied. It can't be combined with `worker`, `nodes`,
   * `port` or `data`. Assets that Vite builds are not included.
   * @default only Timberline's bindings
   */
  readonly config?: string;
  /**
   * The file of your own Worker, with its routes and handlers. It gets Timberline's bindings and `vars`,
   * which may then have any names.
   * @default a Worker with only the API
   */
  readonly worker?: string;
  /** Where your Worker mounts the API, which it must, such as `/log`. `url` ends with it. @default "/" */
  readonly path?: string;
  /**
   * How many nodes the cluster has. One node starts fastest, but then no other node can take over. @default 3
   */
  readonly nodes?: 1 | 3 | 5;
  /** The bearer token that requests need. It allows everything. @default none; with `config` a random one */
  readonly token?: string;
  /** The port on 127.0.0.1. @default a free port */
  readonly port?: number;
  /** A directory whose logs survive `stop`. @default a temporary directory, which `stop` removes */
  readonly data?: string;
  /** Variables of the Worker, such as `TIMBERLINE_CORS_ORIGINS` or `TIMBERLINE_JWT_SECRET`. @default {} */
  readonly vars?: Readonly<Record<string, string>>;
}

/** A cluster on this machine that runs until it is stopped. */
export interface LocalTimberline extends AsyncDisposable {
  /** The address of the API, such as `http://127.0.0.1:41234`. */
  readonly url: string;
  /** A client with full access. */
  readonly client: Timberline;
  /**
   * The Worker's bindings, to prepare or check its data.
   * @example const { DB } = await timberline.env<Env>();
   */
  env<Bindings = Record<string, unknown>>(): Promise<Bindings>;
  /**
   * Crashes a node, by default the leader. It loses its memory and its open requests, and then restarts
   * automatically. Resolves with the node's ID. With several shards, this acts on the first shard only.
   */
  crash(node?: number): Promise<number>;
  /**
   * Makes a node the leader; by default any other than the current leader. Resolves with the new leader.
   * With several shards, this acts on the first shard only.
   */
  moveLeader(node?: number): Promise<number>;
  /** Stops the cluster. It is safe to call this more than once. */
  stop(): Promise<void>;
}

/** Short timeouts, so that a test does not wait long for the next leader. */
const quick = { TIMBERLINE_ELECTION_TIMEOUT_MS: "500", TIMBERLINE_HEARTBEAT_MS: "50" };

/**
 * Starts a cluster for tests, and resolves once it is ready. It needs `cf` or `wrangler` in the
 * project, and Node 22.13 or newer. Throws if it can't start.
 *
 * @example
 * ```ts
 * await using cluster = await startTimberline();
 * await cluster.client.log("orders").append({ json: { price: 30 } });
 * await cluster.crash(); // the leader
 * ```
 */
export async function startTimberline(options: StartOptions = {}): Promise<LocalTimberline> {
  // A project may have its own secrets or login, so with `config` there is always a token.
  const { config, token = config === undefined ? undefined : crypto.randomUUID() } = options;
  const vars = {
    ...quick,
    ...options.vars,
    ...(token === undefined ? {} : { TIMBERLINE_ADMIN_TOKEN: token }),
  };
  const cluster = await (config === undefined
    ? startOwn(options, vars)
    : startProject(config, options, vars));
  let stopped: Promise<void> | null = null;
  const stop = (): Promise<void> => {
    stopped ??= cluster.stop();
    return stopped;
  };
  const { url } = cluster;
  const headers = bearerHeaders(vars.TIMBERLINE_ADMIN_TOKEN);
  const leader = async (): Promise<number> => (await currentLeader(url, headers)).leader;
  const client = new Timberline({ url, token: vars.TIMBERLINE_ADMIN_TOKEN });
  return {
    url,
    client,
    env: <Bindings>() => cluster.bindings() as Promise<Bindings>,
    stop,
    [Symbol.asyncDispose]: stop,
    async crash(node) {
      const crashed = node ?? (await leader());
      await crashNode(url, crashed, headers);
      return crashed;
    },
    async moveLeader(node) {
      const { members } = await client.cluster().status();
      const next = node ?? ((await leader()) % members.length) + 1;
      await moveLeadership(url, next, headers);
      return next;
    },
  };
}

type Vars = NonNullable<StartOptions["vars"]>;

async function startOwn(options: StartOptions, vars: Vars) {
  const { nodes = 3, port = 0, worker: entryPoint, path } = options;
  const unknown = Object.keys(vars).find((name) => !isLocalVariable(name));
  if (unknown !== undefined && entryPoint === undefined)
    throw new TypeError(`${unknown} is not a variable of the Worker. There are ${variableNames.join(", ")}.`);
  const data = options.data ?? (await mkdtemp(join(tmpdir(), "timberline-")));
  const clean = async (): Promise<void> => {
    if (options.data === undefined) await rm(data, { recursive: true, force: true });
  };
  const starting = startCluster({ data, nodes, port, vars, entryPoint, path, onLog: () => undefined });
  const cluster = await starting.catch((error) => clean().then(() => Promise.reject(error)));
  return { ...cluster, stop: () => cluster.stop().finally(clean) };
}

function startProject(config: string, options: StartOptions, vars: Vars) {
  const other = (["worker", "nodes", "port", "data"] as const).find((name) => options[name] !== undefined);
  if (other !== undefined) throw new TypeError(`The option ${other} can't be combined with config.`);
  return startConfigured(config, { vars, path: options.path });
}
