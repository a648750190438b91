/// <reference lib="esnext.disposable" preserve="true" />
/**
 * The entry point of `timberline/testing`: a cluster for your tests.
 * @module timberline/testing
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startCluster } from "./local/cluster.ts";
import { bearer, crashNode, currentLeader, moveLeadership } from "./local/requests.ts";
import { isLocalVariable, variableNames } from "./local/variables.ts";

/** The options of a cluster for tests. */
export interface StartOptions {
  /**
   * The file of your own Worker, with its routes and handlers. It gets Timberline's bindings and `vars`, which may then have any names.
   * @default a Worker with only the API
   */
  readonly worker?: string;
  /** Where that Worker mounts the API, such as `/log`. `url` ends with it. @default "/" */
  readonly path?: string;
  /** How many nodes the cluster has. One node starts fastest, but then no other node can take over. @default 3 */
  readonly nodes?: 1 | 3 | 5;
  /** The bearer token that requests need. It allows everything. @default requests need no token */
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
  /**
   * Crashes a node, or the leader: it loses its memory, and its requests are cut off. It starts again by itself. Resolves
   * with the node's number.
   */
  crash(node?: number): Promise<number>;
  /** Makes a node the leader; by default any other than the current leader. Resolves with the new leader. */
  moveLeader(node?: number): Promise<number>;
  /** Ends the cluster; more calls change nothing. */
  stop(): Promise<void>;
}

/** Short timeouts, so that a test does not wait long for the next leader. */
const quick = { TIMBERLINE_ELECTION_TIMEOUT_MS: "500", TIMBERLINE_HEARTBEAT_MS: "50" };

/**
 * Starts a cluster for tests, and resolves once it serves. It needs `wrangler` (or `miniflare`) in the project, and Node
 * 22.13 or newer. Throws if it can't start.
 *
 * @example
 * ```ts
 * await using cluster = await startTimberline();
 * const client = new Timberline({ url: cluster.url });
 * await cluster.crash(); // the leader
 * ```
 */
export async function startTimberline(options: StartOptions = {}): Promise<LocalTimberline> {
  const { nodes = 3, port = 0, token, worker: entryPoint, path } = options;
  const unknown = Object.keys(options.vars ?? {}).find((name) => !isLocalVariable(name));
  if (unknown !== undefined && entryPoint === undefined)
    throw new TypeError(`${unknown} is not a variable of the Worker. There are ${variableNames.join(", ")}.`);
  const data = options.data ?? (await mkdtemp(join(tmpdir(), "timberline-")));
  const clean = async (): Promise<void> => {
    if (options.data === undefined) await rm(data, { recursive: true, force: true });
  };
  const vars = {
    ...quick,
    ...options.vars,
    ...(token === undefined ? {} : { TIMBERLINE_ADMIN_TOKEN: token }),
  };
  const starting = startCluster({ data, nodes, port, vars, entryPoint, path, onLog: () => undefined });
  const cluster = await starting.catch((error) => clean().then(() => Promise.reject(error)));
  let stopped: Promise<void> | null = null;
  const stop = (): Promise<void> => {
    stopped ??= cluster.stop().finally(clean);
    return stopped;
  };
  const { url } = cluster;
  const headers = bearer(vars.TIMBERLINE_ADMIN_TOKEN);
  const leader = async (): Promise<number> => (await currentLeader(url, headers)).leader;
  return {
    url,
    stop,
    [Symbol.asyncDispose]: stop,
    async crash(node) {
      const crashed = node ?? (await leader());
      await crashNode(url, crashed, headers);
      return crashed;
    },
    async moveLeader(node) {
      const next = node ?? ((await leader()) % nodes) + 1;
      await moveLeadership(url, next, headers);
      return next;
    },
  };
}
