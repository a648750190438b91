/** Runs the cluster of `timberline dev`, from locking its data directory to a clean shutdown. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import getPort from "get-port";
import { requiresToken } from "../../protocol/auth/asks-for-token.ts";
import { formatCount } from "../../wording/text.ts";
import { DISTANCE_PATH } from "../distance/protocol.ts";
import { type ClusterOptions, requestedShardCount, startLocked } from "./cluster.ts";
import { lockDataDirectory } from "./data-lock.ts";
import { bearerHeaders, currentLeader, fetchUntilOk } from "./requests.ts";

const DEFAULT_PORT = 8787;
const PARENT_POLL_MS = 100;

type Vars = Readonly<Record<string, string>>;

interface ServeOptions {
  /** The user's own Worker, if any. */
  readonly worker: Pick<ClusterOptions, "entryPoint" | "path">;
  /** 0 for any free port. Null for the default port, or a free one if that is in use. */
  readonly port: number | null;
  readonly data: string;
  /** The number of nodes, or null to use the stored number (3 for a new directory). */
  readonly nodes: number | null;
  /** Whether to require an admin token, which is generated and printed on the first start. */
  readonly generatesToken: boolean;
  readonly vars: Vars;
  /** Whether commands use this address by default. */
  readonly isTarget: (url: string) => boolean;
}

/** Runs a cluster until this program is interrupted, and prints what its user needs to know. */
export async function serveLocally(options: ServeOptions): Promise<void> {
  const signal = interruption();
  const path = resolve(options.data);
  const shards = requestedShardCount(options.vars);
  // Lock before choosing a port. If the cluster is already running, the error should say so instead of
  // blaming the port.
  const data = lockDataDirectory(path, options.nodes, shards);
  try {
    if (shards !== undefined && shards !== data.shards)
      throw new Error(
        `${path} holds a cluster that began with ${formatCount(data.shards, "shard")}, not ${shards}: ` +
          `start it with --shards ${data.shards}, or use another --data directory`,
      );
    const port = await choosePort(options.port);
    const each = data.shards === 1 ? "" : `${data.shards} shards of `;
    const nodes = data.nodes === 1 ? "1 node" : `${data.nodes} nodes`;
    const which = data.isNew ? `a new cluster of ${each}${nodes}` : "the cluster";
    console.log(`Starting ${which} in ${options.data}`);
    const vars = {
      ...options.vars,
      ...(options.generatesToken ? { TIMBERLINE_ADMIN_TOKEN: adminToken(path) } : {}),
    };
    console.log(modeOf(vars));
    const cluster = await startLocked(
      { ...options.worker, nodes: data.nodes, vars, port, signal, onLate },
      data,
    );
    try {
      if (options.vars.TIMBERLINE_DISTANT === "on") console.log(distanceAdvice(new URL(cluster.url).origin));
      console.log(await welcome(cluster.url, vars.TIMBERLINE_ADMIN_TOKEN, options));
      if (!signal.aborted) await once(signal, "abort");
    } finally {
      await cluster.stop();
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    data.unlock();
  }
}

const distanceAdvice = (
  url: string,
): string => `Latency between regions is simulated. To make a region hang, and then heal it:

  curl -X PUT -d hang ${url}${DISTANCE_PATH}faults/wnam
  curl -X DELETE ${url}${DISTANCE_PATH}faults/wnam
`;

function onLate(url: string): void {
  console.log(`There is no leader yet. \`npx timberline status --url ${url}\` says why.`);
}

/** A signal that is aborted when this program must end. */
function interruption(): AbortSignal {
  const interrupted = new AbortController();
  for (const name of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(name, () => interrupted.abort());
  // npm forwards signals to its shell, but some shells exit without forwarding them to us. So also stop when
  // the parent process changes.
  if (process.env.npm_lifecycle_event !== undefined) {
    const parent = process.ppid;
    setInterval(() => process.ppid !== parent && interrupted.abort(), PARENT_POLL_MS).unref();
  }
  return interrupted.signal;
}

/**
 * The admin token in a data directory. The first start creates it in a file that only its owner can read, and
 * prints it.
 */
function adminToken(directory: string): string {
  const file = join(directory, "admin-token");
  const kept = existsSync(file) ? readFileSync(file, "utf8").trim() : "";
  // An empty token would turn authorization off.
  const token = kept || randomBytes(32).toString("base64url");
  if (kept === "") writeFileSync(file, `${token}\n`, { mode: 0o600 });
  console.log(kept === "" ? `The admin token, kept in ${file}: ${token}` : `The admin token is in ${file}`);
  return token;
}

function modeOf(vars: Vars): string {
  const authorized = requiresToken(vars) ? "authorization is on" : "authorization is off";
  return `Local mode: ${authorized}, and nodes can be crashed by request. Do not expose it publicly.`;
}

async function choosePort(wanted: number | null): Promise<number> {
  // The runtime chooses the port, so that no other program can take it first.
  if (wanted === 0) return 0;
  const port = await getPort({ host: "127.0.0.1", port: wanted ?? DEFAULT_PORT });
  if (wanted !== null && port !== wanted) throw new Error(`Port ${wanted} is in use.`);
  if (wanted === null && port !== DEFAULT_PORT) {
    console.log(`Port ${DEFAULT_PORT} is in use; using ${port}`);
  }
  return port;
}

async function welcome(url: string, token: string | undefined, { isTarget }: ServeOptions): Promise<string> {
  const { leader, term } = await currentLeader(url, bearerHeaders(token));
  const status = new URL(`${url}/v1/cluster`);
  const { shards } = await fetchUntilOk<{ shards?: readonly unknown[] }>(status, {
    headers: bearerHeaders(token),
  });
  const led =
    shards === undefined
      ? `led by node ${leader} in term ${term}`
      : `with a leader in each of ${shards.length} shards`;
  const lines = [
    ...(isTarget(url) ? [] : [`export TIMBERLINE_URL=${url}`]),
    ...(token === undefined ? [] : ["export TIMBERLINE_TOKEN=…   # the admin token"]),
    "echo 'first light' | npx timberline append hello",
    "npx timberline tail hello -f",
  ];
  return `Ready at ${url}, ${led}

In another terminal, append a record and follow the log:

${lines.map((line) => `  ${line}`).join("\n")}

Stop with Ctrl-C.`;
}
