import type { Context } from "hono";
import { allows } from "../../http/auth/auth.ts";
import { type AppEnv, isLocal } from "../../http/env.ts";
import type { Routes } from "../../http/lazy-app.ts";
import { clusterNameIn, type Scope } from "../../http/scope.ts";
import type * as z from "../../http/zod.ts";
import type { Api } from "../../routing/visit.ts";
import { authorizeSubscription, authorizeTargets, idOf, readableSubscriptions } from "./access.ts";
import type { KnownKeys } from "./caller-keys.ts";
import { subscriptionInput, targetsOf } from "./configuration.ts";
import { deleteRoute, getRoute, linkRoute, listRoute, putRoute, unlinkRoute } from "./control-docs.ts";
import { linkedPath, streamsInput } from "./input.ts";
import { notFound } from "./operation.ts";
import type { subscriptionOutput } from "./output.ts";
import {
  documentsOf,
  jsonBody,
  operate,
  parsed,
  SubscriptionRefused,
  serveControl,
  streamRootOf,
  subscriptionInPath,
} from "./request.ts";
import { Store } from "./store.ts";
import { listedOf, subscriptionOf } from "./view.ts";
import { webhookUrlFault } from "./webhook-url.ts";

/** The routes that create, show and end subscriptions, and link streams to them (Durable Streams §6). */
export function controlRoutes(routes: Routes, api: Api, scope: Scope, known: KnownKeys): void {
  serveControl(routes, scope, putRoute, async (c) => {
    const response = await put(c, api);
    // The first subscription makes the first keys.
    known.forget(c);
    return response;
  });
  serveControl(routes, scope, listRoute, (c) => list(c, api));
  serveControl(routes, scope, getRoute, (c) => get(c, api, known));
  serveControl(routes, scope, deleteRoute, async (c) => {
    const id = await authorizeSubscription(c, api, "admin");
    return operate(c, api, { kind: "delete", id });
  });
  serveControl(routes, scope, linkRoute, async (c) => {
    const id = await authorizeSubscription(c, api, "admin");
    const { streams: paths } = await jsonBody(c, streamsInput);
    await authorizeTargets(c, "admin", paths);
    return operate(c, api, { kind: "link", id, paths });
  });
  serveControl(routes, scope, unlinkRoute, async (c) => {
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
  if (fault !== null) throw new SubscriptionRefused("WEBHOOK_URL_REJECTED", `webhook.url ${fault}`);
  const wanted = {
    id,
    prefix: grant.prefix,
    limits: grant.limits,
    configuration,
    streamRoot: streamRootOf(c),
  };
  const response = await operate(
    c,
    api,
    acks === null ? { kind: "put", ...wanted } : { kind: "begin", ...wanted, acks },
  );
  if (!response.ok) return response;
  // It may be there already, with streams that others have linked.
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
  const stored = await new Store(documentsOf(c, api)).get(id);
  if (stored === null) {
    const { code, message } = notFound(id);
    throw new SubscriptionRefused(code, message);
  }
  const isWebhook = stored.subscription.configuration.type === "webhook";
  const [key] = isWebhook ? (await known.of(c, 0)).published : [];
  return c.json(subscriptionOf(stored.subscription, key?.kid ?? null), 200, {
    "Cache-Control": "no-store",
  });
}
