/** Every kind of response, behind each of Hono's built-in middlewares, in the real runtime. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { sign } from "hono/jwt";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { runDoctorChecks } from "../../../src/tools/cli/commands/status.ts";
import { connect } from "../../../src/tools/cli/connect.ts";
import { startTimberline } from "../../../src/tools/testing.ts";
import { Socket } from "../../support/cluster/sockets.ts";
import { PATIENCE_MS } from "../../support/suite/patience.ts";

const worker = join(import.meta.dirname, "worker/worker-middleware.ts");
const cluster = await startTimberline({ worker, nodes: 1 });
afterAll(() => cluster.stop());

const { exports } = JSON.parse(readFileSync("node_modules/hono/package.json", "utf8"));
const builtIn = Object.keys(exports)
  .filter((path) => JSON.stringify(exports[path]).includes("/middleware/"))
  .map((path) => path.slice("./".length));

type HeaderValues = Record<string, string>;

/** What a request needs to get past the middlewares whose purpose is to refuse some. */
const credentials: Record<string, HeaderValues> = {
  "basic-auth": { Authorization: `Basic ${btoa("ada:secret")}` },
  "bearer-auth": { Authorization: "Bearer secret" },
  jwt: { Authorization: `Bearer ${await sign({}, "secret", "HS256")}` },
  csrf: { Origin: cluster.url },
};

const json = { "Content-Type": "application/json" };
const events = { Accept: "text/event-stream" };
const LONG_RECORDS = 1_200;

beforeAll(async () => {
  const half = Array.from({ length: LONG_RECORDS / 2 }, (_, at) => ({ json: at }));
  for (const batch of [half, half]) await cluster.client.log("long").append(batch);
  await cluster.client.handler("notes").call("notes", { json: "" });
});

/** Reads a response that has no end, until it has sent `wanted`. */
async function expectToSend({ body }: Response, wanted: string): Promise<void> {
  let text = "";
  for await (const part of body?.pipeThrough(new TextDecoderStream()) ?? []) {
    text += part;
    if (text.includes(wanted)) break;
  }
  expect(text).toContain(wanted);
}

test("Hono's package lists its middlewares", () => {
  expect(builtIn).toContain("secure-headers");
});

// For `compress`, see below. `excepted` has it, and skips it as the reference says.
describe.each([...builtIn.filter((name) => name !== "compress"), "excepted"])("behind %s", (name) => {
  const send = (path: string, headers: HeaderValues = {}, init: RequestInit = {}) =>
    fetch(`${cluster.url}/${name}${path}`, {
      ...init,
      headers: { ...credentials[name], ...headers },
      signal: AbortSignal.timeout(PATIENCE_MS),
    });
  const log = cluster.client.log(name);
  const records = `/v1/logs/${name}/records`;
  beforeAll(() => log.append({ json: "first" }));

  test("a socket opens, and carries messages both ways", async () => {
    const socket = new Socket(cluster.url, `/${name}/v1/sessions`, credentials[name]);
    onTestFinished(() => socket.close());
    await socket.until("welcome");
    socket.say({ kind: "ping" });
    await socket.until("pong");
  });

  test("the event streams of both APIs deliver a new record", async () => {
    const streams = [await send(records, events), await send(`/v1/stream/${name}?offset=-1&live=sse`)];
    await log.append({ json: "news" });
    for (const stream of streams) await expectToSend(stream, "news");
  });

  test("an event stream delivers the state after a call", async () => {
    const path = "/v1/handlers/notes/logs/notes";
    const stream = await send(`${path}/state`, events);
    const call = { method: "POST", body: JSON.stringify({ json: name }) };
    expect((await send(`${path}/calls`, { ...json, "Idempotency-Key": name }, call)).status).toBe(200);
    await expectToSend(stream, `"text":"${name}"`);
  });

  test("a long poll gets an append, and no page is stale", async () => {
    const page = async (query = "") => (await send(records + query)).json();
    const { tail } = await page();
    const poll = page(`?from=${tail}&wait=20000`);
    await send(records, json, { method: "POST", body: '{"records":[{"json":"awaited"}]}' });
    expect(await poll).toMatchObject({ records: [{ json: "awaited" }] });
    expect(await page()).toMatchObject({ tail: tail + 1 });
  });

  test("a cached page arrives, and an unchanged one is a 304", async () => {
    const path = "/v1/logs/long/records?from=0&limit=1";
    expect(await (await send(`${path}&consistency=cached`)).json()).toMatchObject({ records: [{ json: 0 }] });
    const tag = (await send(path)).headers.get("ETag") ?? "";
    expect((await send(path, { "If-None-Match": tag })).status).toBe(304);
  });

  test("downloads are whole, and nothing has buffered them for a digest", async () => {
    const read = await send("/v1/logs/long/records?limit=5000", { Accept: "application/x-ndjson" });
    expect((await read.text()).trim().split("\n")).toHaveLength(LONG_RECORDS);
    expect(await (await send(`/v1/logs/${name}/export`)).text()).toContain("first");
    const backup = await send("/v1/cluster/backup");
    expect(await backup.text()).toContain("first");
    for (const { headers } of [read, backup]) expect(`${headers.get("ETag")}`).not.toMatch(/[\da-f]{40}/);
  });

  test("a compressed body is ingested", async () => {
    const init = { method: "POST", body: new Uint8Array(gzipSync("a\nb")) };
    const answer = await send(`/v1/logs/${name}-lines/ingest`, { "Content-Encoding": "gzip" }, init);
    expect(await answer.json()).toMatchObject({ stored: 2 });
  });

  test("a version works as a condition, a deletion is a 204, and a problem keeps its type", async () => {
    const path = `/v1/logs/${name}/consumers/one`;
    const { headers } = await send(path, json, { method: "PUT", body: '{"position":0}' });
    const deleted = await send(path, { "If-Match": headers.get("ETag") ?? "" }, { method: "DELETE" });
    expect(deleted.status).toBe(204);
    expect((await (await send("/v1/logs/missing")).json()).type).toMatch(/log-not-found$/);
  });

  test("the dashboard loads its script", async () => {
    const page = await send("/", { Accept: "text/html" });
    expect(page.headers.get("Content-Security-Policy")).toContain("script-src 'self'");
    const [, script = ""] = new RegExp(`src="/${name}(.+?)"`).exec(await page.text()) ?? [];
    const direct = await (await fetch(cluster.url + script)).text();
    expect((await (await send(script)).text()) === direct).toBe(true);
  });
});

describe("the middlewares that the reference says to keep away from the API", () => {
  test("compress garbles every route of a Worker, because the runtime compresses again", async () => {
    const bytes = await (await fetch(`${cluster.url}/compress/own`)).bytes();
    expect([...bytes.subarray(0, 2)]).toEqual([0x1f, 0x8b]);
  });

  test("appendTrailingSlash replaces each 404", async () => {
    const { status } = await fetch(`${cluster.url}/append-slash/v1/logs/missing`, { redirect: "manual" });
    expect(status).toBe(301);
  });
});

test.each([
  ["secure-headers", "well"],
  ["no-sockets", "warning"],
])("doctor tries a socket at /%s: %s", async (name, level) => {
  const checks = await Array.fromAsync(runDoctorChecks(connect({ url: `${cluster.url}/${name}` }), "0"));
  expect(checks.find(({ what }) => what === "socket")).toMatchObject({ level });
});
