import type { MiddlewareHandler } from "hono";
import { ProblemError } from "../../protocol/http/problem.ts";
import type { Api } from "../../routing/context.ts";
import { type ApiApp, moduleRoutes } from "../http/api-app.ts";
import { type CorsPolicy, crossOrigin, problemHeaders, requestHeaders } from "../http/cross-origin.ts";
import * as appendToStream from "./append-to-stream.ts";
import * as createStream from "./create-stream.ts";
import { headerDocs } from "./header-docs.ts";
import * as readStream from "./read-stream.ts";
import * as request from "./request.ts";

const STREAM = "/v1/stream/{path}";

const NO_SUBSCRIPTIONS =
  "Paths below __ds/ are reserved for subscriptions, which Timberline does not have. " +
  "To run code or call a webhook when records arrive, declare a handler: see docs/reference/handlers.md.";

/** The routes of a stream, in the order of the OpenAPI document. */
const modules = [
  moduleRoutes(readStream, "streams", {
    readStream: `get ${STREAM}`,
    headStream: `head ${STREAM}`,
  }),
  moduleRoutes(createStream, "streams", { createStream: `put ${STREAM}` }),
  moduleRoutes(appendToStream, "streams", { appendToStream: `post ${STREAM}` }),
  moduleRoutes(createStream, "streams", { deleteStream: `delete ${STREAM}` }),
  moduleRoutes(request, "streams", { preflightStream: `options ${STREAM}` }),
];

/**
 * Adds the security headers of §12.7, even to errors. A public stream may hold a web page, which must not run
 * as this origin.
 */
const secure: MiddlewareHandler = async (c, next) => {
  await next();
  // `c.header` copies the response, so we can set the other headers directly.
  c.header("X-Content-Type-Options", "nosniff");
  c.res.headers.set("Content-Security-Policy", "sandbox");
  c.res.headers.set("Cross-Origin-Resource-Policy", "cross-origin");
};

/**
 * The Durable Streams API (§5 of its protocol). A stream is a log, and its path is the log's name. The paths
 * that are reserved for subscriptions (§6, §7) come first, because they would be stream paths otherwise.
 */
export function streamRoutes(app: ApiApp, api: Api): void {
  const shared = crossOrigin(app, streamsCors);
  app.use("/v1/stream/*", secure, shared);
  // A slash in a path may also be written %2F.
  app.on("ALL", ["/v1/stream/__ds/*", "/v1/stream/:reserved{__ds%2[Ff].*}"], () => {
    throw new ProblemError("route-not-found", NO_SUBSCRIPTIONS);
  });
  for (const addTo of modules) addTo(app, api);
}

/** By default the protocol allows all origins. `TIMBERLINE_CORS_ORIGINS` restricts them. */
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
