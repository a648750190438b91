import { mkdirSync } from "node:fs";
import { fileURLToPath } from "node:url";
import getPort from "get-port";
import { fetchUntilOk } from "../../../src/tools/local/requests.ts";
import type { Contender, Server } from "../contender.ts";
import { RECORD, singleAppends } from "../works.ts";
import { startProgram } from "./program.ts";

const SERVER = fileURLToPath(new URL("./durable-streams/server.ts", import.meta.url));
const STREAM = "/bench";
const contentType = "text/plain";

/** The reference server of the protocol: one process of Node, with its streams in files. */
export const durableStreams: Contender = {
  start: startServer,
  works: singleAppends({ method: "POST", path: STREAM, body: RECORD, contentType }),
};

async function startServer(data: string): Promise<Server> {
  mkdirSync(data, { recursive: true });
  const port = await getPort();
  const program = startProgram(process.execPath, [SERVER, String(port), data]);
  const url = `http://127.0.0.1:${port}`;
  await fetchUntilOk(new URL(STREAM, url), { method: "PUT", headers: { "content-type": contentType } });
  return { url, pids: () => [program.pid], stop: () => program.end("SIGTERM") };
}
