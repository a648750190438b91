import type { Context } from "hono";
import { authorize } from "../http/auth/auth.ts";
import type { AppEnv } from "../http/env.ts";
import type { Routes } from "../http/lazy-app.ts";
import { errorResponses } from "../http/openapi.ts";
import { type Api, carryOut } from "../routing/visit.ts";
import { append, appendRoute } from "./append-to-stream.ts";
import { create, createRoute } from "./create-stream.ts";
import { text } from "./header-docs.ts";
import { headRoute, read, readRoute } from "./read-stream.ts";
import { describeRoute, type Route, serveRoute, streamName, streamParams, visitStreams } from "./request.ts";

/** The routes of a stream. */
export function streamRoutes(routes: Routes, api: Api): void {
  serveRoute(routes, readRoute, (c) => read(c, api));
  describeRoute(routes, headRoute);
  serveRoute(routes, createRoute, (c) => create(c, api));
  serveRoute(routes, appendRoute, (c) => append(c, api));
  serveRoute(routes, removeRoute, (c) => remove(c, api));
  describeRoute(routes, preflightRoute);
}

const removeRoute: Route = {
  method: "delete",
  path: "/stream/{path}",
  operationId: "deleteStream",
  security: [{ bearer: ["admin"] }],
  summary: "Delete a stream and its messages",
  description: "Its forks keep the messages that they share with it.",
  tags: ["streams"],
  params: streamParams,
  responses: { 204: { description: "The stream is deleted." }, ...errorResponses },
};

/** `DELETE` (§5.4). */
async function remove(c: Context<AppEnv>, api: Api): Promise<Response> {
  const name = streamName(c);
  await authorize(c, "admin", name);
  await carryOut(await visitStreams(c, api), { kind: "delete", name });
  return c.body(null, 204);
}

/** The answer to a preflight, for all paths below a stream root. */
const preflightRoute: Route = {
  method: "options",
  path: "/stream/{path}",
  operationId: "preflightStream",
  summary: "What a page of another origin may do",
  description: "Open to all, unless `CORS_ORIGINS` names origins. Needs no token.",
  tags: ["streams"],
  security: [],
  params: streamParams,
  responses: {
    204: {
      description: "The answer (Fetch Standard, CORS).",
      headers: {
        "Access-Control-Allow-Origin": text("`*`, or the origin, if it is one of `CORS_ORIGINS`."),
        "Access-Control-Allow-Methods": text("The methods that the path takes."),
        "Access-Control-Allow-Headers": text("The headers that a page may send."),
        "Access-Control-Max-Age": text("How long this may be cached, s."),
      },
    },
  },
};
