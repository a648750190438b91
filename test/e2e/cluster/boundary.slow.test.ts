/** Requests from outside that an application forwards to our Durable Objects. */
import { mkdtempSync, rmSync } from "node:fs";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { packWire } from "../../../src/protocol/transport/wire-format.ts";
import { bundleWorker } from "../../../src/tools/local/bundle.ts";
import { type Runtime, startRuntime } from "../../../src/tools/local/runtime.ts";
import { batchOf } from "../../support/handlers/rules/records.ts";

const data = mkdtempSync(join(tmpdir(), "timberline-boundary-"));
const objects = {
  TIMBERLINE_NODES: "TimberlineNode",
  TIMBERLINE_RUNNERS: "TimberlineRunner",
  TRIAL_NODES: "TrialNode",
  PROBES: "Probe",
};
let runtime: Runtime;

beforeAll(async () => {
  const script = await bundleWorker(join(import.meta.dirname, "worker/worker-routers.ts"));
  const vars = { TIMBERLINE_ADMIN_TOKEN: "a".repeat(64), TIMBERLINE_REGIONS: "weur" };
  // The strict runtime forwards no RPC.
  runtime = await startRuntime({ name: "routers", script, data, port: 0, objects, vars, strict: false });
});

afterAll(async () => {
  await runtime.stop();
  rmSync(data, { recursive: true });
});

const get = async (path: string) => (await fetch(runtime.url + path)).json();

/** Resolves to the status when the response has ended. Unlike `fetch`, this can send any header. */
function send(path: string, body: string | Uint8Array = "", headers = {}): Promise<number | undefined> {
  const method = "Upgrade" in headers ? "GET" : "POST";
  return new Promise((resolve, reject) => {
    request(runtime.url + path, { method, headers, agent: false })
      .on("response", (response) => response.resume().on("end", () => resolve(response.statusCode)))
      .on("upgrade", ({ statusCode }) => resolve(statusCode))
      .on("error", reject)
      .end(body);
  });
}

const upgrade = {
  Connection: "Upgrade",
  Upgrade: "websocket",
  "Sec-WebSocket-Version": "13",
  "Sec-WebSocket-Key": btoa("sixteen bytes..."),
};

const rewritten = (binding: string, path: string, name = "x") =>
  `/rewrite?${new URLSearchParams({ binding, name, path })}`;

describe.each(Object.keys(objects))("an object of %s", (binding) => {
  test.each(["agents", "parties"])("refuses what the router of /%s forwards", async (prefix) => {
    const path = `/${prefix}/${binding.toLowerCase().replace("_", "-")}/x`;
    expect(await send(path, "{}")).toBe(403);
    expect(await send(path, "{}", { Host: "node" })).toBe(403);
    expect(await send(path, "", upgrade)).toBe(403);
  });

  test("refuses a URL of the caller's choice", async () => {
    for (const path of ["/status", "/erase", "/abort", "/echo", "/class", "//runner/"])
      expect(await send(rewritten(binding, path)), path).toBe(403);
    expect(await send(rewritten(binding, "/socket"), "", upgrade)).toBe(403);
  });

  test("refuses without waiting for the body", async () => {
    expect(await send(rewritten(binding, "/call"), "", { "Content-Length": 100 })).toBe(403);
  });
});

test("a handler gets no forged record", async () => {
  const batches = [{ ...batchOf(["forged"]), start: 0, timestamp: 1 }];
  const job = {
    log: "orders",
    batches,
    attempts: 0,
    emits: true,
    skipsMax: 0,
    secret: "s",
    omitted: [],
    accepted: { versions: [], firstCall: null },
    state: null,
  };
  const expected = { pattern: "orders", hasState: false, version: 0, knownForMs: 0 };
  const forged = { handler: "bill", runner: 0, expected, jobs: [job] };
  await send("/agents/timberline-runners/x", packWire([forged]));
  await send("/parties/timberline-runners/x", packWire([forged]));
  expect(await get("/order")).toEqual(["real"]);
});

test("a node stores nothing, unless the call goes to its own origin", async () => {
  const pin = (origin: string) =>
    send(rewritten("TIMBERLINE_NODES", `${origin}/jurisdiction`, "new"), '{"pin":"eu"}');
  const own = await get("/origin?name=new");
  await send("/agents/timberline-nodes/new");
  for (const origin of ["", await get("/origin?name=other"), `${own}.example.com`]) await pin(origin);
  expect(await get("/stored?name=new")).toEqual({ tables: [], alarm: null });
  expect(await pin(own)).toBe(200);
  expect((await get("/stored?name=new")).tables).not.toEqual([]);
});

// RPC reaches a method even if it is `protected`.
test("a node's storage can't be used over RPC", async () => {
  expect(await get("/open-storage")).toMatch(/serialize|does not implement/);
});
