/** The senders of the guide and its examples, under the faults that it says they survive. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { promisify } from "node:util";
import { transformSync } from "esbuild";
import { sign } from "hono/jwt";
import { convertV4MiniflareOptions, Miniflare } from "miniflare";
import { expect, onTestFinished, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { COMPATIBILITY_DATE } from "../../../src/tools/local/manifest.ts";
import { workerScript } from "../../../src/tools/local/worker-script.ts";
import { Run } from "../../support/cli/program.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";
import { filesOf } from "../../support/docs/page.ts";

const example = (path: string) => readFileSync(join(import.meta.dirname, "../../../examples", path), "utf8");
const files = new Map(filesOf("shipping-logs.md")).set("syslog-ng.conf", example("syslog-ng.conf"));
const vars = { TIMBERLINE_ADMIN_TOKEN: "a".repeat(32), TIMBERLINE_JWT_SECRET: "s".repeat(32) };
const cluster = useCluster({ vars });
const cwd = cluster.directory;
const token = await sign({ actions: ["append"], prefix: "" }, vars.TIMBERLINE_JWT_SECRET);
const env = { ...process.env, PWD: cwd, TIMBERLINE_TOKEN: token };
const polling = { timeout: 90_000, interval: 100 };

const logNamed = <T>(name: string) =>
  new Timberline({ url: cluster.url, token: vars.TIMBERLINE_ADMIN_TOKEN }).log<T>(name);

function save(file: string, url: string): void {
  writeFileSync(join(cwd, file), files.get(file)?.replace("http://127.0.0.1:8787", url) ?? "");
}

/** A gateway in front of the cluster. It gives each request the status that `answer` returns, or hangs up. */
async function startGateway(answer: (forward: () => Promise<number>) => Promise<number>): Promise<string> {
  const forward = async ({ url, headers }: IncomingMessage, body: Uint8Array): Promise<number> => {
    const response = await fetch(cluster.url + url, {
      method: "POST",
      headers: headers as Record<string, string>,
      body: new Uint8Array(body),
    });
    await response.text();
    return response.status;
  };
  const server = createServer((request, response) => {
    buffer(request)
      .then((body) => answer(() => forward(request, body)))
      .then(
        (status) => response.writeHead(status).end("{}"),
        () => response.destroy(),
      );
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server[Symbol.asyncDispose]());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function startSyslogNg(): Run {
  const paths = ["persist-file", "pidfile", "control"].map((name) => `--${name}=${join(cwd, name)}`);
  const flags = ["--foreground", "--stderr", "--no-caps", "--cfgfile=syslog-ng.conf", ...paths];
  const run = new Run(spawn("syslog-ng", flags, { cwd, env, detached: true }));
  onTestFinished(() => run.stop());
  return run;
}

test("syslog-ng ships 30,000 lines through an outage, and none is missing", async () => {
  const log = logNamed<{ message: string }>("servers");
  await log.create();
  const lines = Array.from({ length: 30_000 }, (_, at) => `GET "/café/${at}" took ${at % 900} ms`);
  const write = (some: readonly string[]) => appendFileSync(join(cwd, "app.log"), `${some.join("\n")}\n`);
  const failures: number[] = [];
  save("syslog-ng.conf", await startGateway(async (forward) => failures.shift() ?? forward()));
  write(lines.slice(0, 10_000));
  const syslogNg = startSyslogNg();
  await expect.poll(async () => (await log.describe()).tail, polling).toBeGreaterThan(0);

  await cluster.kill();
  // These are more than syslog-ng's queue holds.
  write(lines.slice(10_000));
  await syslogNg.until("stderr", /error sending HTTP request/);
  failures.push(504, 504, 504, 503, 429);
  await cluster.start();

  const lastMessage = async () => (await log.page({ from: { last: 1 } })).records[0]?.json?.message;
  await expect.poll(lastMessage, polling).toBe(lines.at(-1));
  expect(failures).toEqual([]);
  expect((await log.page()).records[0]?.json).toHaveProperty("host");
  const stored = new Set(await Array.fromAsync(log.read(), ({ json }) => json?.message));
  expect(stored.size).toBe(lines.length);
  expect([...stored]).toEqual(lines);
});

test("the Python sender stores each event once, although its first answer is lost", async () => {
  const log = logNamed<{ ms: number }>("app");
  await log.create();
  const statuses: number[] = [];
  const gateway = await startGateway(async (forward) => {
    const status = await forward();
    if (statuses.push(status) === 1) throw new Error("lost");
    return status;
  });
  save("ship.py", gateway);
  await promisify(execFile)("python3", ["ship.py"], { cwd, env });
  expect(statuses.length).toBeGreaterThan(1);
  expect(await Array.fromAsync(log.read(), ({ json }) => json?.ms)).toEqual([...Array(2_000).keys()]);
});

test("the Tail Worker stores what another Worker prints", async () => {
  const workers = [
    {
      name: "shop",
      script: 'export default { fetch() { console.log("sold"); return new Response(); } };',
      tails: ["log-shipper"],
    },
    {
      name: "log-shipper",
      script: transformSync(example("tail/worker.ts"), { loader: "ts" }).code,
      serviceBindings: { LOG: { name: "timberline", entrypoint: "TimberlineService" } },
    },
    {
      name: "timberline",
      script: await workerScript(),
      routes: ["log/*"],
      durableObjects: { TIMBERLINE_NODES: { className: "TimberlineNode", useSQLite: true } },
      bindings: { ...vars, TIMBERLINE_REGIONS: "wnam" },
    },
  ].map((worker) => ({ ...worker, modules: true, compatibilityDate: COMPATIBILITY_DATE }));
  const miniflare = new Miniflare(convertV4MiniflareOptions({ host: "127.0.0.1", cf: false, workers }));
  onTestFinished(() => miniflare.dispose());

  await (await miniflare.dispatchFetch("http://shop/")).text();
  const headers = { Authorization: `Bearer ${vars.TIMBERLINE_ADMIN_TOKEN}` };
  await expect
    .poll(async () =>
      (await miniflare.dispatchFetch("http://log/v1/logs/workers/records", { headers })).json(),
    )
    .toMatchObject({ records: [{ json: { outcome: "ok", logs: [{ message: ["sold"] }] } }] });
});
