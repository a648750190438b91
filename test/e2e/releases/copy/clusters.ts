/** The two clusters of a copy, and the script between them. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Run } from "../../../support/cli/program.ts";
import { ADMIN_TOKEN, Build, type Running } from "../build.ts";

export const newFolder = (): string => mkdtempSync(join(tmpdir(), "copy-"));

export function startWithHandlers(
  build: Build,
  vars: Readonly<Record<string, string>> = {},
): Promise<Running> {
  const TIMBERLINE_CLUSTER = build === Build.current ? "after" : "before";
  const worker = "test/support/workers/copied-application.ts";
  return build.start({ data: newFolder(), worker, vars: { TIMBERLINE_CLUSTER, ...vars } });
}

export function startCopy(from: { url: string }, to: { url: string }, fromToken = ADMIN_TOKEN): Run {
  const script = join(Build.current.directory, "scripts/copy-cluster.ts");
  const env = { ...process.env, TIMBERLINE_FROM_TOKEN: fromToken, TIMBERLINE_TO_TOKEN: ADMIN_TOKEN };
  return new Run(spawn(process.execPath, [script, "--from", from.url, "--to", to.url], { env })).feed("");
}

export type Headers = Readonly<Record<string, string>>;

/** Sends a request without a client, so that both versions get the same bytes. */
export function send({ url }: Running, method: string, path: string, body?: BodyInit, headers: Headers = {}) {
  const all = { Authorization: `Bearer ${ADMIN_TOKEN}`, "Content-Type": "application/json", ...headers };
  return fetch(`${url}/v1/${path}`, { method, headers: all, body: body ?? null });
}

/** Forwards each request to a cluster, once `before` has resolved for it. */
export async function proxyTo({ url }: Running, before: (method: string, path: string) => unknown) {
  const server = createServer(async (incoming, outgoing) => {
    const { method = "", url: path = "", headers } = incoming;
    await before(method, path);
    const forwarded = request(url + path, { method, headers }, (answer) => {
      answer.pipe(outgoing.writeHead(answer.statusCode ?? 502, answer.headers));
    });
    incoming.pipe(forwarded.on("error", () => outgoing.destroy()));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  };
}
