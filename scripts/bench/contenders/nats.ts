import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import getPort from "get-port";
import type { Contender, Server, Work } from "../contender.ts";
import { type Connection, keepBusy } from "../load.ts";
import { RECORD } from "../works.ts";
import { startProgram } from "./program.ts";

const STREAM = "bench";
const POLL_MS = 100;
const TIMEOUT_MS = 30_000;

/**
 * Three servers, and a stream with a copy in the files of each. They answer before a message is on the disk.
 */
export const nats: Contender = {
  program: { command: "nats-server", package: "nats-server" },
  start: startNats,
  works: {
    "append-1": publish(1),
    "append-64": publish(64),
  },
};

function publish(connections: number): Work {
  const open = async (url: string): Promise<Connection> => {
    const client = await connect({ servers: url });
    const stream = jetstream(client);
    return {
      request: async () => void (await stream.publish(STREAM, RECORD)),
      close: () => client.close(),
    };
  };
  return {
    records: 1,
    async run({ url }, seconds) {
      return keepBusy(await Promise.all(Array.from({ length: connections }, () => open(url))), seconds);
    },
  };
}

async function startNats(data: string): Promise<Server> {
  const servers = [];
  for (const name of ["a", "b", "c"]) servers.push({ name, port: await getPort(), route: await getPort() });
  const routes = servers.map(({ route }) => `nats://127.0.0.1:${route}`).join(",");
  const programs = servers.map(({ name, port, route }) =>
    startProgram(
      "nats-server",
      [
        ["--name", name],
        ["--addr", "127.0.0.1"],
        ["--port", String(port)],
        ["--cluster_name", "bench"],
        ["--cluster", `nats://127.0.0.1:${route}`],
        ["--routes", routes],
        ["--jetstream"],
        ["--store_dir", join(data, name)],
      ].flat(),
    ),
  );
  const urls = servers.map(({ name, port }) => [name, `127.0.0.1:${port}`] as const);
  const leader = await createStream(urls.map(([, url]) => url));
  return {
    url: new Map(urls).get(leader) ?? "",
    pids: () => programs.map(({ pid }) => pid),
    async stop() {
      await Promise.all(programs.map((program) => program.end("SIGKILL")));
    },
  };
}

/**
 * Creates the stream as soon as the servers have found each other. Returns the name of the server that leads
 * it.
 */
async function createStream(servers: string[]): Promise<string> {
  const client = await connect({ servers, waitOnFirstConnect: true });
  const deadline = performance.now() + TIMEOUT_MS;
  for (;;) {
    try {
      const manager = await jetstreamManager(client);
      const { cluster } = await manager.streams.add({ name: STREAM, subjects: [STREAM], num_replicas: 3 });
      if (cluster?.leader !== undefined) return cluster.leader;
    } catch (error) {
      if (performance.now() > deadline) throw error;
    }
    await setTimeout(POLL_MS);
  }
}
