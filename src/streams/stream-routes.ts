import type { Context } from "hono";
import { authorize } from "../http/auth/auth.ts";
import type { AppEnv } from "../http/env.ts";
import type { Routes } from "../http/lazy-app.ts";
import { errorResponses } from "../http/openapi.ts";
import { describe } from "../http/route.ts";
import * as z from "../http/zod.ts";
import { type Api, carryOut } from "../routing/visit.ts";
import { append, appendRoute } from "./append-to-stream.ts";
import { create, createRoute } from "./create-stream.ts";
import { text } from "./header-docs.ts";
import { headRoute, read, readRoute } from "./read-stream.ts";
import { type Route, streamName, streamParams, visitStreams } from "./request.ts";
import { controlOutput } from "./sse-events.ts";

/** The routes of a stream. Each handler checks its request itself, because the protocol prescribes the answers. */
export function streamRoutes(routes: Routes, api: Api): void {
  const path = "/v1/stream/{path}";
  routes.on("get", path, (c) => read(c, api));
  routes.on("put", path, (c) => create(c, api));
  routes.on("post", path, (c) => append(c, api));
  routes.on("delete", path, (c) => remove(c, api));
  const shared = { path, params: z.object(streamParams), tags: ["streams"] };
  for (const route of [readRoute, headRoute, createRoute, appendRoute, removeRoute])
    describe(routes, { ...shared, ...route, responses: { ...route.responses, ...errorResponses } });
  describe(routes, { ...shared, ...preflightRoute });
  routes.descriptions.push((document) => document.register("StreamControl", controlOutput));
}

const removeRoute: Route = {
  method: "delete",
  operationId: "deleteStream",
  security: [{ bearer: ["admin"] }],
  summary: "Delete a stream and its messages",
  description: "Its forks keep the messages that they share with it.",
  responses: { 204: { description: "The stream is deleted." } },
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
  operationId: "preflightStream",
  summary: "What a page of another origin may do",
  description: "Open to all, unless `CORS_ORIGINS` names origins. Needs no token.",
  security: [],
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
