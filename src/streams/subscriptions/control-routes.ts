import type { Context } from "hono";
import { allows } from "../../http/auth/auth.ts";
import { type AppEnv, isLocal } from "../../http/env.ts";
import type { Routes } from "../../http/lazy-app.ts";
import { clusterNameIn } from "../../http/scope.ts";
import type * as z from "../../http/zod.ts";
import type { Api } from "../../routing/visit.ts";
import type { Route } from "../request.ts";
import { subscriptionInput, targetsOf } from "./configuration.ts";
import {
  authorizeSubscription,
  authorizeTargets,
  idOf,
  jsonBody,
  type KnownKeys,
  operate,
  parsed,
  readableSubscriptions,
  serveControl,
  storeOf,
  streamRootOf,
  subscriptionInPath,
} from "./control-request.ts";
import { refusals, shared } from "./docs.ts";
import { linkedPath, streamsInput, subscriptionParams } from "./input.ts";
import { subscriptionOutput, subscriptionsOutput } from "./output.ts";
import { notFound, Refusal } from "./refusal.ts";
import { listedOf, subscriptionOf } from "./view.ts";
import { webhookUrlFault } from "./webhook.ts";

/** The routes that create, show and end subscriptions, and link streams to them (Durable Streams §6). */
export function controlRoutes(routes: Routes, api: Api, known: KnownKeys): void {
  serveControl(routes, putRoute, async (c) => {
    const response = await put(c, api);
    // The first subscription makes the first keys.
    known.forget(c);
    return response;
  });
  serveControl(routes, listRoute, (c) => list(c, api));
  serveControl(routes, getRoute, (c) => get(c, api, known));
  serveControl(routes, deleteRoute, async (c) => {
    const id = await authorizeSubscription(c, api, "admin");
    return operate(c, api, { kind: "delete", id });
  });
  serveControl(routes, linkRoute, async (c) => {
    const id = await authorizeSubscription(c, api, "admin");
    const { streams: paths } = await jsonBody(c, streamsInput);
    await authorizeTargets(c, "admin", paths);
    return operate(c, api, { kind: "link", id, paths });
  });
  serveControl(routes, unlinkRoute, async (c) => {
    const id = await authorizeSubscription(c, api, "admin");
    return operate(c, api, { kind: "unlink", id, path: parsed(linkedPath, c.req.param("path"), "path") });
  });
}

/** Creates a subscription, unless it exists with this configuration (§6.2). */
async function put(c: Context<AppEnv>, api: Api): Promise<Response> {
  // The body of an unauthorized request is not read.
  const grant = await authorizeTargets(c, "admin", []);
  const id = idOf(grant, subscriptionInPath(c));
  const { configuration, acks } = await jsonBody(c, subscriptionInput);
  await authorizeTargets(c, "admin", [
    ...targetsOf(configuration),
    ...(acks ?? []).map(({ stream }) => stream),
  ]);
  const { webhookUrl } = configuration;
  const fault = webhookUrl === null ? null : webhookUrlFault(webhookUrl, isLocal(c.env));
  if (fault !== null) throw new Refusal("WEBHOOK_URL_REJECTED", `webhook.url ${fault}`);
  const { prefix, limits } = grant;
  const streamRoot = streamRootOf(c);
  const response = await operate(c, api, {
    kind: "put",
    id,
    prefix,
    limits,
    configuration,
    streamRoot,
    acks,
  });
  if (!response.ok) return response;
  // The subscription may have existed, with streams that other tokens have linked.
  const made = await response.json<z.infer<typeof subscriptionOutput>>();
  const streams = made.streams.filter(({ path }) => allows(grant, "read", clusterNameIn(c), path));
  return Response.json({ ...made, streams }, { status: response.status });
}

async function list(c: Context<AppEnv>, api: Api): Promise<Response> {
  const readable = await readableSubscriptions(c, api);
  return c.json({ subscriptions: readable.map(listedOf) }, 200, { "Cache-Control": "no-store" });
}

/** Shows a subscription (§6.3), from its replicated state. */
async function get(c: Context<AppEnv>, api: Api, known: KnownKeys): Promise<Response> {
  const id = await authorizeSubscription(c, api, "read");
  const stored = await storeOf(c, api).get(id);
  if (stored === null) throw notFound(id);
  const isWebhook = stored.subscription.configuration.type === "webhook";
  const [key] = isWebhook ? (await known.of(c, 0)).published : [];
  return c.json(subscriptionOf(stored.subscription, key?.kid ?? null), 200, {
    "Cache-Control": "no-store",
  });
}

const path = "/stream/__ds/subscriptions/{id}";
const content = { "application/json": { schema: subscriptionOutput } };

const putRoute: Route = {
  ...shared,
  method: "put",
  path,
  operationId: "putSubscription",
  security: [{ bearer: ["admin"] }],
  summary: "Subscribe to streams",
  description:
    "Idempotent. A webhook is called (see the webhook `wake`); with the type `pull-wake`, a `#/components/schemas/WakeEvent` is appended to the wake stream, and workers claim. Messages that are appended from now on cause wakes, and with `acks` existing messages do too.",
  params: subscriptionParams,
  body: subscriptionInput,
  responses: {
    200: { description: "The subscription exists already, with this configuration.", content },
    201: { description: "The subscription was created.", content },
    ...refusals("WEBHOOK_URL_REJECTED", "SUBSCRIPTION_ALREADY_EXISTS", "QUOTA_EXCEEDED", "INVALID_OFFSET"),
  },
};

const listRoute: Route = {
  ...shared,
  method: "get",
  path: "/stream/__ds/subscriptions",
  operationId: "listSubscriptions",
  security: [{ bearer: ["read"] }],
  summary: "The subscriptions that the token may read",
  params: {},
  responses: {
    200: {
      description: "The subscriptions by id, without their streams.",
      content: { "application/json": { schema: subscriptionsOutput } },
    },
    ...refusals(),
  },
};

const getRoute: Route = {
  ...shared,
  method: "get",
  path,
  operationId: "getSubscription",
  security: [{ bearer: ["read"] }],
  summary: "A subscription, and its cursors",
  params: subscriptionParams,
  responses: { 200: { description: "The subscription.", content }, ...refusals("SUBSCRIPTION_NOT_FOUND") },
};

const deleteRoute: Route = {
  ...shared,
  method: "delete",
  path,
  operationId: "deleteSubscription",
  security: [{ bearer: ["admin"] }],
  summary: "End a subscription",
  params: subscriptionParams,
  responses: { 204: { description: "The subscription was ended, or did not exist." }, ...refusals() },
};

const linkRoute: Route = {
  ...shared,
  method: "post",
  path: `${path}/streams`,
  operationId: "linkStreams",
  security: [{ bearer: ["admin"] }],
  summary: "Link more streams to a subscription, at their ends",
  params: subscriptionParams,
  body: streamsInput,
  responses: { 204: { description: "The streams are linked." }, ...refusals("SUBSCRIPTION_NOT_FOUND") },
};

const unlinkRoute: Route = {
  ...shared,
  method: "delete",
  path: `${path}/streams/{path}`,
  operationId: "unlinkStream",
  security: [{ bearer: ["admin"] }],
  summary: "Unlink a stream that was linked by its name",
  description: "A stream that the pattern matches stays linked.",
  params: { ...subscriptionParams, path: linkedPath },
  responses: {
    204: { description: "The stream is no longer linked by name." },
    ...refusals("SUBSCRIPTION_NOT_FOUND"),
  },
};
