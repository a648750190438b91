/**
 * A request that is stopped at any point leaves its isolate usable (decision 71). `ctx.abort()` stops code as
 * the processor limit does. Each request is stopped at the first point that its isolate has never passed, and
 * sent again until it gets through. So every function and loop is interrupted in its very first run.
 */
import { convertV4MiniflareOptions, Miniflare } from "miniflare";
import { afterAll, expect, test } from "vitest";
import { COMPATIBILITY_DATE } from "../../../src/tools/local/manifest.ts";
import {
  admin,
  arrange,
  operations,
  type Probe,
  probesOf,
  tenant,
  vars,
} from "../../support/accounting/walk.ts";
import { withPoints } from "./points.ts";

// On a busy machine, the stops compute for nearly two minutes.

/** Longer than any request may make others wait. */
const EXPIRY_MS = 15_000;

/** Two copies of the application. The host name says which one serves, and whether it is stopped. */
const script = `import * as platform from "cloudflare:workers";
const start = ${await withPoints(`${import.meta.dirname}/worker/application.ts`)};
const passed = new Set();
let doomed = null;
function atPoint(point) {
  if (doomed === null || passed.has(point)) return;
  passed.add(point);
  const ctx = doomed;
  doomed = null;
  ctx.abort();
  for (;;);
}
class LaterDate extends Date {
  static now = () => Date.now() + passed.size * ${EXPIRY_MS};
}
const healthy = start(() => {}, () => platform, Date);
const victim = start(atPoint, () => platform, LaterDate);
const placeholders = new Set();
const { defineProperty } = Object;
Object.defineProperty = (object, key, property) => {
  if ("value" in property && property.value === undefined) placeholders.add(key);
  return defineProperty(object, key, property);
};
export const { TimberlineNode, TimberlineRunner } = healthy;
export class Doomed extends platform.WorkerEntrypoint {
  async fetch(request) {
    doomed = this.ctx;
    const response = await victim.serve(request, this.env, this.ctx);
    await response.body?.getReader().read();
    doomed = null;
    return new Response();
  }
}
async function stopAgainAndAgain(request, { exports }) {
  const init = { method: request.method, headers: request.headers, body: request.body && await request.bytes() };
  for (let before = -1; before < passed.size; ) {
    before = passed.size;
    await exports.Doomed.fetch(request.url, init).catch(() => {});
  }
  doomed = null;
  return Response.json(passed.size);
}
export default {
  fetch(request, env, ctx) {
    if (request.url.endsWith("/placeholders")) return Response.json([...placeholders]);
    const application = { healthy, victim }[new URL(request.url).hostname];
    return application ? application.serve(request, env, ctx) : stopAgainAndAgain(request, ctx);
  },
};`;

const miniflare = new Miniflare(
  convertV4MiniflareOptions({
    host: "127.0.0.1",
    cf: false,
    handleStructuredLogs: () => {},
    script,
    modules: true,
    compatibilityDate: COMPATIBILITY_DATE,
    compatibilityFlags: ["experimental", "enable_request_signal"],
    durableObjects: {
      TIMBERLINE_NODES: { className: "TimberlineNode", useSQLite: true },
      TIMBERLINE_RUNNERS: { className: "TimberlineRunner", useSQLite: true },
    },
    bindings: { ...vars, TIMBERLINE_REGIONS: "wnam", TIMBERLINE_SHARDS: "2" },
  }),
);
afterAll(() => miniflare.dispose());

type Host = "healthy" | "victim" | "stopping";

const send = async (host: Host, { path, ...init }: Probe): Promise<Response> =>
  (await miniflare.dispatchFetch(`http://${host}${path}`, init)) as unknown as Response;

const signed = await tenant("t");
const get = (path: string, headers = {}): Probe => ({ method: "GET", path, headers });

let logs = 0;

/** These are sent with a tenant's token and refused, so that the cluster and its handler stay as they are. */
const disruptive = /^(purgeCluster|changeMembers|splitShard|eraseLogs|holdOutputs|(delete|replay)Handler)$/;

/** One request for each operation, and some that take other paths. */
async function* requests(): AsyncGenerator<readonly [string, Probe]> {
  const prepare = (probe: Probe) => send("healthy", probe);
  for (const operation of operations) {
    const { operationId, path } = operation;
    const log = path.includes("/handlers") ? "town" : `t-${logs++}`;
    await arrange(prepare, "POST", `logs/${log}/records?create=untyped`, { records: [{ json: 1 }] });
    const caller = disruptive.test(operationId) || /^.v1.(logs|stream)/.test(path) ? signed : admin;
    const ofBilling = { ...operation, path: path.replace("{handler}", "billing") };
    const [probe, ...others] = probesOf(ofBilling, { log, caller, text: "1" });
    if (probe !== undefined) yield [operationId, probe];
    for (const other of others) if ("Content-Encoding" in other.headers) yield ["gzip", other];
  }
  for (const name of ["append", "page", "producer", "call"]) yield [name, get(`/own/${name}`)];
  yield ["events", get("/v1/logs/town/records?from=0", { ...signed, Accept: "text/event-stream" })];
  yield ["invalid", get("/v1/logs/town/records?limit=x", signed)];
  yield ["anonymous", get("/v1/logs/town/records")];
  yield ["unknown", get("/v2")];
}

async function answersOf(host: Host): Promise<Record<string, unknown>> {
  const answers: Record<string, unknown> = {};
  for await (const [name, probe] of requests()) {
    const response = await send(host, probe);
    answers[name] = name === "openapi" ? await response.json() : response.status;
    if (!response.bodyUsed) await response.body?.cancel();
  }
  return answers;
}

test("an isolate whose requests were stopped at every new point answers like any other", async () => {
  const expected = await answersOf("healthy");
  expect(expected).toMatchObject({ appendRecords: 200, callHandler: 200, readyz: 200, producer: 200 });
  expect(expected).toMatchObject({ ingestRecords: 200, gzip: 200 });

  let stops = 0;
  for await (const [, probe] of requests()) stops = Number(await (await send("stopping", probe)).text());

  expect(await answersOf("victim")).toEqual(expected);
  expect(stops).toBeGreaterThan(1_000);
});

// All schemas share Zod's code, so the test above interrupts only the first of them.
test("no request makes Zod put a placeholder into a schema: see `prepare`", async () => {
  await answersOf("healthy");
  expect(await (await send("healthy", get("/placeholders"))).json()).toEqual([]);
});
