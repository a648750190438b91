import fc from "fast-check";
import { Hono } from "hono";
import { sign } from "hono/jwt";
import { expect, test } from "vitest";
import { hotRoute } from "../../src/api/hot-route.ts";
import type { AppEnv } from "../../src/http/env.ts";
import { mediaTypes } from "../../src/http/media-type.ts";
import { commonReadQuery, readQuery } from "../../src/http/records-out/read-parameters.ts";
import { Harness, type Vars } from "./harness.ts";

const ADMIN_TOKEN = "an-admin-token";
const JWT_SECRET = "a-secret";
const site = "https://app.example";

/** Gives `usual` in most cases, so that many requests have nothing unusual. */
const mostly = <T>(usual: T, ...others: readonly T[]): fc.Arbitrary<T> =>
  fc.oneof({ arbitrary: fc.constant(usual), weight: 6 }, fc.constantFrom(...others));

const signed = (claims: object) => sign({ actions: ["read", "append"], ...claims }, JWT_SECRET, "HS256");

const tokens = await Promise.all([
  ADMIN_TOKEN,
  "not-a-token",
  signed({ prefix: "" }),
  signed({ prefix: "a/" }),
  signed({ prefix: "a/", limits: { bytes: 100 } }),
  signed({ prefix: "", actions: ["read"] }),
  signed({ prefix: "", actions: ["append"] }),
  signed({ prefix: "", cluster: "other" }),
  signed({ prefix: "", exp: 1 }),
]);
const shortLived = await signed({ prefix: "", exp: Math.floor(Date.now() / 1_000) + 3_000 });

const deployments = fc.record({
  vars: fc
    .tuple(
      fc.record(
        { GROUPS: fc.constant("4"), PUBLIC_LOGS: fc.constant("on"), TENANT_SHARE: fc.constant("0.001") },
        { requiredKeys: [] },
      ),
      mostly<Vars>({}, { CORS_ORIGINS: site }, { CORS_ORIGINS: "*" }, { CORS_ORIGINS: "?" }),
    )
    .map((all): Vars => Object.assign({}, ...all)),
  place: mostly("root", "mounted", "site's login", "foreign host"),
});

/** Numbers at the edges of what parameters accept. */
const numbers = fc.oneof(
  fc.nat(5).map(String),
  fc.constantFrom("00", "01", "-0", "-1", "1.5", "", "9999", "10001", "29999", "30000", "30001", "99999"),
  fc.constantFrom("999999999999999", "9007199254740991", "9007199254740992", "-9007199254740992"),
);

const readQueries = fc
  .record(
    {
      from: fc.oneof(numbers, fc.constantFrom("earliest", "tail", "snapshot", "time:0", "-2")),
      limit: numbers,
      wait: numbers,
      consistency: fc.constantFrom("local", "linearizable", "cached", "other"),
      min_index: numbers,
    },
    { requiredKeys: [] },
  )
  .map((query) => Object.entries(query).map((pair) => pair.join("=")));

const reads = fc.record({
  method: mostly("GET", "HEAD"),
  query: fc.oneof(
    fc.constantFrom(["from=0"], ["from=0", "limit=1"], ["from=-1", "consistency=local"]),
    readQueries.map((query) => query.filter((part) => !part.startsWith("wait="))),
  ),
  own: fc.record({
    Accept: mostly("*/*", mediaTypes.ndjson, mediaTypes.raw, mediaTypes.framed, "image/png"),
    "If-None-Match": mostly("", 'W/"1.0..1.1048576.json"'),
  }),
  body: fc.constant(null),
});

const appends = fc.record({
  method: mostly("POST", "PUT", "OPTIONS"),
  query: mostly<string[]>([], ["expected_seq=2"], ["close=true"]),
  own: fc
    .tuple(
      fc.constantFrom("text/plain", mediaTypes.json),
      mostly({}, { "Producer-Id": "p", "Producer-Epoch": "0", "Producer-Seq": "0" }, { "Producer-Id": "p" }),
    )
    .map(([type, producer]) => ({ "Content-Type": type, ...producer })),
  body: mostly('{"records":[{"json":1},{"data":"x"}]}', "", "{"),
});

const requests = fc.record({
  kind: fc.oneof(reads, appends),
  cluster: mostly("", "/clusters/other", "/clusters/none", "/clusters/_"),
  log: fc.constantFrom("a%2Fx", "a%2Fx", "b", "public", "none", "%20"),
  token: fc.option(fc.constantFrom(...tokens)),
  more: mostly<string[]>([], ["from=0"], ["unknown=1"], [`access%5Ftoken=${shortLived}`]),
  headers: mostly({}, { Origin: site }, { Origin: "http://localhost" }, { Upgrade: "other" }),
});

type Drawn<A> = A extends fc.Arbitrary<infer T> ? T : never;

/** All that clients and nodes see of some requests to a new cluster. Each request also gets the parameters `added`. */
async function seen(
  { vars, place }: Drawn<typeof deployments>,
  all: readonly Drawn<typeof requests>[],
  added: readonly string[],
) {
  const root = new Harness(vars);
  const admin = { Authorization: `Bearer ${ADMIN_TOKEN}` };
  for (const path of ["logs/a%2Fx", "logs/b", "clusters/other", "clusters/other/logs/b"])
    await root.send("PUT", `/v1/${path}`, { headers: admin });
  await root.sendJson("PUT", "/v1/logs/public", { public: true }, admin);
  for (const log of ["a/x", "a/x", "public"]) await root.append(log, '{"records":[{"json":0}]}', admin);
  const authorize = () => ({ actions: ["read"] as const, prefix: "a/" });
  const prefix = place === "mounted" || place === "site's login" ? "/log" : "";
  const host = place === "foreign host" ? "http://localhost.example:8787" : "http://localhost:8787";
  const api = prefix === "" ? root.at(host) : root.within(prefix, place === "mounted" ? {} : { authorize });
  const answers = [];
  for (const { kind, cluster, log, token, more, headers } of all) {
    const path = `${prefix}/v1${cluster}/logs/${log}/records?${[...kind.query, ...more, ...added].join("&")}`;
    const sent = { ...kind.own, ...headers, ...(token !== null && { Authorization: `Bearer ${token}` }) };
    const body = kind.body === null ? null : new Response(kind.body).body;
    const init = { headers: sent, body, duplex: "half" };
    const answer = await api.request(kind.method, path, init as RequestInit);
    const unread = await body?.getReader().read();
    answers.push({ status: answer.status, headers: [...answer.headers], text: await answer.text(), unread });
  }
  return { answers, asked: root.nodes.asked, slept: api.slept };
}

test.each<[string, Vars]>([
  ["without", { LOCAL: "on" }],
  ["with", { ADMIN_TOKEN, JWT_SECRET }],
])("clients and nodes see the same on the hot route and on the general way, %s tokens", async (_, access) => {
  const statuses = new Set<number>();
  await fc.assert(
    fc.asyncProperty(
      deployments,
      fc.array(requests, { minLength: 40, maxLength: 40 }),
      async ({ vars, place }, all) => {
        const hot = await seen({ vars: { ...vars, ...access }, place }, all, []);
        // With "0.0" no request is logged, but all go through the middleware. With `timeout_ms`, the schema reads each query.
        const general = { ...vars, ...access, LOG_REQUESTS: "0.0" };
        expect(hot).toEqual(await seen({ vars: general, place }, all, ["timeout_ms=10000"]));
        for (const { status } of hot.answers) statuses.add(status);
      },
    ),
    { numRuns: 10 },
  );
  expect(statuses).toContain(200);
});

test.each<[string, Vars, Record<string, string>]>([
  ["hot", { LOCAL: "on", LOG_REQUESTS: "0", CORS_ORIGINS: "" }, {}],
  ["hot", { ADMIN_TOKEN }, { Origin: site }],
  ["general", { ADMIN_TOKEN }, { Upgrade: "websocket" }],
  ["general", { ADMIN_TOKEN, LOG_REQUESTS: "0.0" }, {}],
])("the %s way serves a request with %j and %j", async (way, vars, headers) => {
  const shared = { admit: async () => {}, onError: () => Response.error() };
  const hot = hotRoute(async (c) => c.text("hot"), shared);
  const app = new Hono<AppEnv>().get("/", hot, (c) => c.text("general"));
  expect(await (await app.request("/", { headers }, vars)).text()).toBe(way);
});

test("a common query means the same as its schema says", () => {
  fc.assert(
    fc.property(readQueries, (parts) => {
      const url = new URL(`http://localhost/records?${parts.join("&")}`);
      const common = commonReadQuery(url.href);
      if (common !== null) expect(common).toEqual(readQuery.parse(Object.fromEntries(url.searchParams)));
    }),
    { numRuns: 3_000 },
  );
  const url = "http://localhost/records?from=7&limit=10&wait=30000&consistency=local&min_index=3";
  expect(commonReadQuery(url)).toMatchObject({ from: { seq: 7 }, limit: 10, wait: 30_000, min_index: 3 });
});
