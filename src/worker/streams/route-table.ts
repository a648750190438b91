import type { MiddlewareHandler } from "hono";
import { Problem, problemIn } from "../../protocol/http/problem.ts";
import { prefixOf } from "../../protocol/platform/env.ts";
import { problemCode } from "../../protocol/subscriptions/refusal.ts";
import type { Api } from "../../routing/context.ts";
import { type CorsPolicy, crossOrigin, problemHeaders, requestHeaders } from "../http/cross-origin.ts";
import { type LazyApp, routesIn } from "../http/lazy-app.ts";
import type { AppEnv } from "../http/request-context.ts";
import { headerDocs } from "./header-docs.ts";

const stream = "/v1/stream/{path}";
const keys = "/v1/stream/__ds/jwks.json";
const subscriptions = "/v1/stream/__ds/subscriptions";
const subscription = `${subscriptions}/{id}`;

/** The routes of a stream, in the order of the document. */
const modules = [
  routesIn(() => import("./read-stream.ts"), "streams", {
    readStream: `get ${stream}`,
    headStream: `head ${stream}`,
  }),
  routesIn(() => import("./create-stream.ts"), "streams", { createStream: `put ${stream}` }),
  routesIn(() => import("./append-to-stream.ts"), "streams", { appendToStream: `post ${stream}` }),
  routesIn(() => import("./create-stream.ts"), "streams", { deleteStream: `delete ${stream}` }),
  routesIn(() => import("./request.ts"), "streams", { preflightStream: `options ${stream}` }),
];

const controlRoutes = routesIn(() => import("../subscriptions/routes.ts"), "subscriptions", {
  listWebhookKeys: `get ${keys}`,
  revokeWebhookKeys: `delete ${keys}`,
  putSubscription: `put ${subscription}`,
  listSubscriptions: `get ${subscriptions}`,
  getSubscription: `get ${subscription}`,
  deleteSubscription: `delete ${subscription}`,
  linkStreams: `post ${subscription}/streams`,
  unlinkStream: `delete ${subscription}/streams/{path}`,
  claimWake: `post ${subscription}/claim`,
  answerWake: `post ${subscription}/callback`,
  acknowledgeWake: `post ${subscription}/ack`,
  releaseWake: `post ${subscription}/release`,
});

/** Adds the security headers of §12.7, also to errors. A public stream may hold a web page, which must not run as this origin. */
const secure: MiddlewareHandler = async (c, next) => {
  await next();
  // `c.header` copies the answer. One copy is enough.
  c.header("X-Content-Type-Options", "nosniff");
  c.res.headers.set("Content-Security-Policy", "sandbox");
  c.res.headers.set("Cross-Origin-Resource-Policy", "cross-origin");
};

/**
 * The Durable Streams API (§5 of its protocol). A stream is a log, and its path is the log's name. The reserved control routes
 * (§6, §7) come first, because their paths would be stream paths otherwise.
 */
export function streamRoutes(app: LazyApp, api: Api): void {
  const shared = crossOrigin(app, streamsCors);
  app.use("/v1/stream/*", secure, shared);
  const reserved = "/v1/stream/__ds/*";
  app.on("ALL", reserved, protocolErrors);
  controlRoutes(app, api);
  // A slash in a path may also be written %2F.
  app.on("ALL", [reserved, "/v1/stream/:reserved{__ds%2[Ff].*}"], (c) => {
    throw new Problem("route-not-found", `There is no ${c.req.method} ${prefixOf(c.env)}${c.req.path}.`);
  });
  for (const addTo of modules) addTo(app, api);
}

/** The protocol allows all pages, unless the operator names origins. */
const streamsCors: CorsPolicy = {
  allowHeaders: [
    ...requestHeaders,
    "Stream-Closed",
    "Stream-Expires-At",
    "Stream-Fork-Offset",
    "Stream-Fork-Sub-Offset",
    "Stream-Forked-From",
    "Stream-Seq",
    "Stream-TTL",
  ],
  exposeHeaders: [...new Set([...problemHeaders, ...Object.keys(headerDocs)])],
  originsByDefault: "*",
};

/**
 * Gives all errors below `__ds` the protocol's form (Durable Streams §7.1), so that a client finds the reason in one place. A
 * problem keeps its status, headers and fields.
 */
const protocolErrors: MiddlewareHandler<AppEnv> = async (c, next) => {
  await next();
  const { headers, status } = c.res;
  if (headers.get("Content-Type") !== "application/problem+json") return;
  const { kind, message, options } = await problemIn(c.res);
  const error = { code: problemCode(kind), message, ...options.members };
  c.res = new Response(JSON.stringify({ error }), { status, headers });
  c.header("Content-Type", "application/json");
};
