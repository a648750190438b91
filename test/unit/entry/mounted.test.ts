import { cpSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { createWholeApp, mountableApp, type ServerOptions } from "../../../src/entry/timberline.ts";
import { handlerApi } from "../../../src/handlers/api/routes.ts";
import type { Permissions } from "../../../src/protocol/auth/grant.ts";
import { configuredRegions } from "../../../src/protocol/platform/placement.ts";
import type { Api } from "../../../src/routing/context.ts";
import { createApp } from "../../../src/worker/api/app.ts";
import { Harness, type Vars } from "../../support/worker/api/harness.ts";

const upgrade = { Upgrade: "websocket", Connection: "Upgrade" };

describe("below a prefix", () => {
  const api = new Harness().within("/sites/:site/log");
  const root = "/sites/a/log";

  test("a log is made, appended to and read", async () => {
    expect((await api.send("PUT", `${root}/v1/logs/a%2Fb`)).status).toBe(201);
    const headers = { "Content-Type": "text/plain" };
    const appended = await api.send("POST", `${root}/v1/logs/a%2Fb/records`, { headers, body: "x" });
    expect(appended).toMatchObject({ status: 200, json: { start: 0 } });
    expect(await api.send("GET", `${root}/v1/logs/a%2Fb/records`)).toMatchObject({
      json: { records: [{ data: "x" }] },
    });
    expect((await api.send("GET", "/v1/logs/a%2Fb")).status).toBe(404);
  });

  test.each(["", "/"])("the root, with %j at its end, has links that lead somewhere", async (end) => {
    const { json } = await api.send("GET", root + end);
    expect(Object.keys(json.links)).toContain(`${root}/openapi.json`);
    const page = await api.send("GET", root + end, { headers: { Accept: "text/html" } });
    expect(page.text).toContain(`<a href="${root}/v1/logs">`);
  });

  test("the dashboard loads its files from below the prefix", async () => {
    const page = await api.send("GET", root, { headers: { Accept: "text/html" } });
    const files = [...page.text.matchAll(/(?:src|href)="([^"]*\/dashboard\/[^"]*)"/g)].map(
      ([, file = ""]) => file,
    );
    expect(files).toHaveLength(2);
    for (const file of files) expect((await api.send("GET", file)).status).toBe(200);
  });

  test("the type of a problem leads to its meaning", async () => {
    const { json } = await api.send("GET", `${root}/v1/logs/none`);
    expect(json.type).toBe(`${root}/problems/log-not-found`);
    expect(await api.send("GET", json.type)).toMatchObject({ status: 200, json: { type: json.type } });
  });

  test("a request without a route gets a hint that has the prefix", async () => {
    const { json } = await api.send("GET", `${root}/logs`);
    expect(json.detail).toBe(`There is no ${root}/logs. Did you mean ${root}/v1/logs?`);
  });

  test("the document names its server", async () => {
    expect((await api.send("GET", `${root}/openapi.json`)).json.servers).toEqual([{ url: root }]);
    expect((await new Harness().send("GET", "/openapi.json")).json.servers).toEqual([{ url: "/" }]);
  });

  test("a session is opened, and its node told the prefix", async () => {
    expect((await api.request("GET", `${root}/v1/sessions`, { headers: upgrade })).status).toBe(101);
    expect(api.nodes.sockets.at(-1)).toMatchObject({ opening: { prefix: root } });
  });

  test("streams have their URLs and paths with it", async () => {
    const type = { "Content-Type": "text/plain" };
    const made = await api.send("PUT", `${root}/v1/stream/s`, { headers: type });
    expect(made.headers.get("Location")).toBe(`http://timberline.localhost${root}/v1/stream/s`);
    const fork = (source: string) =>
      api.send("PUT", `${root}/v1/stream/f`, { headers: { "Stream-Forked-From": source } });
    expect((await fork("/v1/stream/s")).status).toBe(400);
    expect((await fork(`${root}/v1/stream/s`)).status).toBe(201);
  });
});

test("without variables, the cluster is where wrangler.toml says", () => {
  const regions = configuredRegions({});
  expect(readFileSync("wrangler.toml", "utf8")).toContain(`TIMBERLINE_REGIONS = "${regions.join(",")}"`);
});

describe("with a login of the site", () => {
  /** A site that knows its callers by their cookies. */
  function site(callers: Readonly<Record<string, Permissions>>, more: ServerOptions<Vars> = {}): Harness {
    const authorize = ({ headers }: Request) =>
      callers[headers.get("Cookie") ?? headers.get("Authorization") ?? ""] ?? null;
    const api = new Harness({ TIMBERLINE_ADMIN_TOKEN: "t" }).within("/log", { authorize, ...more });
    api.nodes.sockets.length = 0;
    return api;
  }
  const admin: Permissions = { subject: null, actions: ["read", "append", "admin"], prefix: "" };
  const own: Permissions = { subject: null, actions: ["read"], prefix: "u/ann/", expiresAt: 9e12 };
  const as = (name: string) => ({ Cookie: name });

  test("each caller may do what it says, and nobody else anything", async () => {
    const api = site({ root: admin, ann: own });
    const put = (name: string, headers: Record<string, string>) =>
      api.send("PUT", `/log/v1/logs/${encodeURIComponent(name)}`, { headers });
    const get = (name: string, headers: Record<string, string>) =>
      api.send("GET", `/log/v1/logs/${encodeURIComponent(name)}/records`, { headers });
    expect((await put("u/ann/a", as("root"))).status).toBe(201);
    expect((await put("u/bob/a", as("root"))).status).toBe(201);
    expect((await put("u/ann/b", as("ann"))).status).toBe(403);
    expect((await get("u/ann/a", as("ann"))).status).toBe(200);
    expect((await get("u/bob/a", as("ann"))).status).toBe(403);
    expect((await get("u/ann/a", {})).status).toBe(401);
  });

  test("the operator keeps the admin token, even while the login fails, and a refusal says so", async () => {
    const broken = site({}, { authorize: () => Promise.reject(new Error("the database is down")) });
    const put = (api: Harness, token: string) =>
      api.send("PUT", "/log/v1/logs/a", { headers: { Authorization: `Bearer ${token}` } });
    expect((await put(broken, "t")).status).toBe(201);
    expect(await put(site({}), "other")).toMatchObject({
      status: 401,
      json: { detail: expect.stringMatching(/`authorize`.*TIMBERLINE_ADMIN_TOKEN/) },
    });
    const inQuery = await site({}).request("GET", "/log/v1/sessions?access_token=t", { headers: upgrade });
    expect(inQuery.status).toBe(403);
  });

  test("a session and a live reader are for that caller too", async () => {
    const api = site({ root: admin, ann: own });
    await api.send("PUT", "/log/v1/logs/u%2Fann%2Fa", { headers: as("root") });
    const open = (path: string, headers: Record<string, string>) =>
      api.request("GET", path, { headers: { ...upgrade, ...headers } });
    expect((await open("/log/v1/sessions", as("ann"))).status).toBe(101);
    const events = await api.request("GET", "/log/v1/logs/u%2Fann%2Fa/records", {
      headers: { ...as("ann"), Accept: "text/event-stream" },
    });
    await events.body?.cancel();
    const grant = { prefix: "u/ann/", expiresAt: 9e12 };
    const reader = { prefix: "u/ann/a", expiresAt: 9e12 };
    expect(api.nodes.sockets).toMatchObject([{ opening: { grant } }, { opening: { grant: reader } }]);
    expect((await open("/log/v1/sessions", {})).status).toBe(401);
  });

  test("pages of other origins are refused, because the browser would add its cookie", async () => {
    const api = site({ root: admin }, { origins: ["https://app.example"] });
    const from = async (origin: string) =>
      (await api.send("GET", "/log/v1/logs", { headers: { ...as("root"), Origin: origin } })).status;
    expect(await from("https://evil.example")).toBe(403);
    expect(await from("null")).toBe(403);
    expect(await from("http://timberline.localhost")).toBe(200);
  });

  test("the cookie does not count for a page of another origin that may use the API", async () => {
    const api = site({ root: admin }, { origins: ["https://evil.example"] });
    const status = async (headers: Record<string, string>) =>
      (await api.request("GET", "/log/v1/sessions", { headers: { ...upgrade, ...headers } })).status;
    const Origin = "https://evil.example";
    expect(await status({ ...as("root"), Origin })).toBe(401);
    expect(await status({ Authorization: "root", Origin })).toBe(101);
    expect(await status(as("root"))).toBe(101);
  });

  test("a cache keeps no answer for another caller", async () => {
    const api = site({ root: admin });
    const headers = as("root");
    await api.send("PUT", "/log/v1/stream/s", { headers: { ...headers, "Content-Type": "text/plain" } });
    const type = { ...headers, "Content-Type": "text/plain" };
    for (const body of ["a", "b"]) await api.send("POST", "/log/v1/stream/s", { headers: type, body });
    for (const path of ["/log/v1/stream/s?offset=-1", "/log/v1/logs/s/records?from=0&limit=1"]) {
      const answer = await api.send("GET", path, { headers });
      expect([answer.status, answer.headers.get("Cache-Control")]).toEqual([200, "private, no-cache"]);
      const unchanged = { ...headers, "If-None-Match": answer.headers.get("ETag") ?? "" };
      expect((await api.send("GET", path, { headers: unchanged })).status).toBe(304);
    }
    for (const path of ["/log/v1/logs", "/log/v1/logs/s/consumers", "/log/v1/cluster", "/log/metrics"]) {
      const answer = await api.send("GET", path, { headers });
      expect([path, answer.headers.get("Cache-Control")]).toEqual([path, "no-store"]);
    }
  });

  test("a page in a log gets neither the login nor the scripts of the site, and other sites can't show it", async () => {
    const api = site({ root: admin });
    const headers = { ...as("root"), "Content-Type": "text/html" };
    await api.send("PUT", "/log/v1/stream/page", { headers, body: "<script>steal()</script>" });
    for (const path of ["/log/v1/stream/page?offset=-1", "/log/v1/logs/page/records?from=0"]) {
      const answer = await api.send("GET", path, { headers: { ...as("root"), Accept: "*/*" } });
      expect(answer.status).toBe(200);
      expect(answer.headers.get("Content-Security-Policy")).toBe("sandbox");
      expect(answer.headers.get("Cross-Origin-Resource-Policy")).toBe("same-origin");
    }
    const root = await api.send("GET", "/log", { headers: { Accept: "text/html" } });
    expect(root.headers.get("Content-Security-Policy")).toContain("default-src 'none'");
  });

  test("if it fails, nobody is admitted", async () => {
    const log = vi.spyOn(console, "error").mockReturnValue();
    const authorize = () => Promise.reject(new Error("the database is down"));
    const api = new Harness({ TIMBERLINE_LOCAL: "on" }).within("/", { authorize });
    expect((await api.send("PUT", "/v1/logs/a")).status).toBe(500);
    expect(api.nodes.touched.size).toBe(0);
    expect(log).toHaveBeenCalled();
    log.mockRestore();
  });
});

test("a Worker may have another copy of Hono than the package", async () => {
  const copy = mkdtempSync(join(tmpdir(), "timberline-hono-"));
  onTestFinished(() => rmSync(copy, { recursive: true }));
  cpSync("node_modules/hono", copy, { recursive: true });
  const other = (await import(join(copy, "dist/index.js"))) as typeof import("hono");
  const inner = { fetch: (_request: Request, env?: unknown) => Response.json(Object(env).mount) };
  const app = new other.Hono().route("/a/:site", mountableApp(inner, {}));
  const answer = await app.request("/a/b/v1/logs");
  expect(await answer.json()).toEqual({ prefix: "/a/b", path: "/v1/logs" });
});

describe("a base path", () => {
  const inner = { fetch: (_request: Request, env?: unknown) => Response.json(Object(env).mount) };

  test.each(["/api/log", "/api/log/"])("%s mounts the API in a Worker without Hono", async (basePath) => {
    const { fetch } = mountableApp(inner, { basePath });
    const get = async (path: string) => fetch(new Request(`https://site.test${path}`), {});
    expect(await (await get("/api/log/v1/logs")).json()).toEqual({ prefix: "/api/log", path: "/v1/logs" });
    expect(await (await get("/api/log")).json()).toEqual({ prefix: "/api/log", path: "/" });
    for (const other of ["/v1/logs", "/api/login"]) expect((await get(other)).status).toBe(404);
  });

  test.each(["log", "/log/*", "https://site.test/log"])("%s is refused", (basePath) => {
    expect(() => mountableApp(inner, { basePath })).toThrow("basePath must be a path");
  });
});

test("the app behind the Worker's own client has each route that a client can ask for", () => {
  const routesOf = (create: typeof createWholeApp) =>
    create({} as Api)
      .routes.filter(({ path }) => /^\/(metrics|v1\/(?!stream\/))/.test(path))
      .map(({ method, path }) => `${method} ${path}`);
  expect(routesOf((api) => createApp(api, handlerApi))).toContain("GET /metrics");
  expect(routesOf((api) => createApp(api, handlerApi))).toEqual(routesOf(createWholeApp));
});
