import type { Context } from "hono";
import { allows, assertAllowed } from "../../protocol/auth/grant.ts";
import * as z from "../../protocol/http/zod.ts";
import { isLocal } from "../../protocol/platform/env.ts";
import { memoize } from "../../protocol/platform/memoize.ts";
import { subscriptionInput, targetsOf } from "../../protocol/subscriptions/configuration.ts";
import { handlerInput, handlersOutput, handlersQuery } from "../../protocol/subscriptions/handler-schemas.ts";
import {
  ackInput,
  claimInput,
  linkedPath,
  streamsInput,
  wakeInput,
} from "../../protocol/subscriptions/input.ts";
import { isMatched } from "../../protocol/subscriptions/links.ts";
import { refusalReply, responseOf } from "../../protocol/subscriptions/operation.ts";
import {
  ackOutput,
  claimOutput,
  publicKeyOutput,
  subscriptionOutput,
  subscriptionsOutput,
} from "../../protocol/subscriptions/output.ts";
import { notFound, Refusal } from "../../protocol/subscriptions/refusal.ts";
import { listedOf, subscriptionOf } from "../../protocol/subscriptions/view.ts";
import type { Api } from "../../routing/context.ts";
import { assertConfigured } from "../auth/auth.ts";
import { json } from "../http/api-route.ts";
import type { Route } from "../http/lazy-app.ts";
import type { AppEnv } from "../http/request-context.ts";
import {
  authorizeSubscription,
  authorizeTargets,
  bearerIn,
  idOf,
  jsonBody,
  KnownKeys,
  operate,
  ownerOf,
  parsed,
  storeOf,
  targetsIn,
} from "./control-request.ts";
import { describeControl, describeWakes, type RouteDocs } from "./docs.ts";
import { webhookUrlFault } from "./webhook-url.ts";

/** A reserved control route of Durable Streams (§6, §7), below `__ds`. */
interface Definition extends RouteDocs {
  /** Checks the request itself, because the protocol prescribes the answers. */
  handle(c: Context<AppEnv>, api: Api, known: KnownKeys): Promise<Response>;
}

const knownKeysOf = memoize((api: Api) => new KnownKeys(api));

function control({ handle, ...docs }: Definition): Route {
  return (routes, api, endpoint) => {
    describeControl(routes, { ...endpoint, ...docs });
    routes.on(endpoint.method, endpoint.path, (c) =>
      handle(c, api, knownKeysOf(api)).catch((error: unknown) => responseOf(refusalReply(error))),
    );
  };
}

/** The public keys are open to all, because every webhook needs them (§6.5). */
export const listWebhookKeys = control({
  security: [],
  summary: "The public keys of webhook signatures",
  description:
    "A key signs for 90 days. Then the next one is published, and signs a day later. The last one stays published for another day. If a cached set has no key with the `kid` of a signature, fetch it again.",
  responses: {
    200: {
      description: "A JWK set (RFC 7517 §5).",
      content: { "application/jwk-set+json": { schema: z.object({ keys: z.array(publicKeyOutput) }) } },
    },
  },
  async handle(c, _api, known) {
    assertConfigured(c.env);
    const { published: keys } = await known.of(c);
    // An empty set must not be cached, because the first webhook may be called at any moment.
    const cacheControl = keys.length === 0 ? "no-store" : "public, max-age=300";
    const headers = { "Content-Type": "application/jwk-set+json", "Cache-Control": cacheControl };
    return c.body(JSON.stringify({ keys }), 200, headers);
  },
});

export const revokeWebhookKeys = control({
  security: [{ bearer: ["admin"] }],
  summary: "Revoke the keys of webhook signatures, after a leak",
  description: "A new key signs at once, and earlier keys are not published any more.",
  responses: { 204: { description: "The keys were revoked, or there were none." } },
  async handle(c, api, known) {
    // The keys sign for all subscriptions of the cluster.
    await authorizeTargets(c, "admin", [""]);
    const response = await operate(c, api, { kind: "revoke-keys" });
    known.forget(c);
    return response;
  },
});

/** Creates a subscription, unless it exists with this configuration (§6.2). */
export const putSubscription = control({
  security: [{ bearer: ["admin"] }],
  summary: "Subscribe to streams",
  description:
    "Idempotent. A webhook is called (see the webhook `wake`); with the type `pull-wake`, a `#/components/schemas/WakeEvent` is appended to the wake stream, and workers claim. Messages that are appended from now on cause wakes, and with `acks` existing messages do too. With a `#/components/schemas/HandlerInput` as its body, it pauses, resumes or replays a handler instead.",
  body: z.union([subscriptionInput, handlerInput]),
  describesMore: describeWakes,
  responses: {
    200: json("The subscription exists already, with this configuration.", subscriptionOutput),
    201: json("The subscription was created.", subscriptionOutput),
    204: { description: "The handler was changed." },
  },
  refusals: [
    "WEBHOOK_URL_REJECTED",
    "SUBSCRIPTION_NOT_FOUND",
    "SUBSCRIPTION_ALREADY_EXISTS",
    "QUOTA_EXCEEDED",
    "INVALID_OFFSET",
  ],
  async handle(c, api, known) {
    // The body of an unauthorized request is not read.
    const grant = await authorizeTargets(c, "admin", []);
    const id = idOf(c, grant);
    const body = await jsonBody(c, z.unknown());
    if (Object(body).type === "handler") {
      // A handler belongs to the Worker, and so to no tenant.
      assertAllowed(grant, "admin", "");
      return operate(c, api, { kind: "change-handler", name: id, input: parsed(handlerInput, body, "body") });
    }
    const { apiUrl, tenant, ...wanted } = parsed(subscriptionInput, body, "body");
    const { configuration, acks } = wanted;
    const listed = (acks ?? []).map(({ stream }) => stream);
    await authorizeTargets(c, "admin", [...targetsOf(configuration), ...listed]);
    const { webhookUrl } = configuration;
    const fault = webhookUrl === null ? null : webhookUrlFault(webhookUrl, isLocal(c.env));
    if (fault !== null) throw new Refusal("WEBHOOK_URL_REJECTED", `webhook.url ${fault}`);
    // The cluster signs this address in each call, so a tenant may not choose it.
    if (apiUrl !== null) assertAllowed(grant, "admin", "");
    else if (webhookUrl !== null && c.env.mount?.isInternal)
      throw new Refusal(
        "INVALID_REQUEST",
        "A Worker does not know its own address. Give `api_url` (`apiUrl` in the client): where the webhook reaches this API, such as https://my-site.example/log.",
      );
    const owner = ownerOf(grant, tenant, [id, ...targetsOf(configuration)]);
    const streamRoot = streamRootOf(c, apiUrl);
    const response = await operate(c, api, { kind: "put", id, ...owner, streamRoot, ...wanted });
    // The first subscription makes the first keys.
    known.forget(c);
    if (!response.ok) return response;
    // The subscription may have existed, with streams that other tokens have linked.
    const made = await response.json<z.infer<typeof subscriptionOutput>>();
    const streams = made.streams.filter(({ path }) => allows(grant, "read", path));
    return Response.json({ ...made, streams }, { status: response.status });
  },
});

export const listSubscriptions = control({
  security: [{ bearer: ["read"] }],
  summary: "The subscriptions that the token may read",
  query: handlersQuery,
  responses: {
    200: json(
      "The subscriptions by id, without their streams. Or the handlers.",
      z.union([subscriptionsOutput, handlersOutput]),
    ),
  },
  async handle(c, api) {
    const grant = await authorizeTargets(c, "read", []);
    const { type, log } = parsed(handlersQuery, c.req.query(), "query");
    if (type === "handler") {
      assertAllowed(grant, "read", "");
      return operate(c, api, { kind: "list-handlers", log });
    }
    const mayRead = (target: string): boolean => allows(grant, "read", target);
    const all = (await storeOf(c, api).all(grant.prefix)).map((stored) => stored.subscription);
    const ofLog = all.filter(
      ({ configuration, links }) =>
        log === undefined || isMatched(configuration, log) || links.some(({ path }) => path === log),
    );
    const subscriptions = ofLog.filter((one) => targetsIn(one).every(mayRead)).map(listedOf);
    return c.json({ subscriptions }, 200, { "Cache-Control": "no-store" });
  },
});

/** Shows a subscription (§6.3), from its replicated state. */
export const getSubscription = control({
  security: [{ bearer: ["read"] }],
  summary: "A subscription, and its cursors",
  responses: { 200: json("The subscription.", subscriptionOutput) },
  refusals: ["SUBSCRIPTION_NOT_FOUND"],
  async handle(c, api, known) {
    const id = await authorizeSubscription(c, api, "read");
    const found = (await storeOf(c, api).get(id))?.subscription;
    if (found === undefined) throw notFound(id);
    const [key] = found.configuration.type === "webhook" ? (await known.of(c, 0)).published : [];
    return c.json(subscriptionOf(found, key?.kid ?? null), 200, { "Cache-Control": "no-store" });
  },
});

export const deleteSubscription = control({
  security: [{ bearer: ["admin"] }],
  summary: "End a subscription",
  responses: { 204: { description: "The subscription was ended, or did not exist." } },
  async handle(c, api) {
    return operate(c, api, { kind: "delete", id: await authorizeSubscription(c, api, "admin") });
  },
});

export const linkStreams = control({
  security: [{ bearer: ["admin"] }],
  summary: "Link more streams to a subscription, at their ends",
  body: streamsInput,
  responses: { 204: { description: "The streams are linked." } },
  refusals: ["SUBSCRIPTION_NOT_FOUND"],
  async handle(c, api) {
    const id = await authorizeSubscription(c, api, "admin");
    const { streams: paths } = await jsonBody(c, streamsInput);
    await authorizeTargets(c, "admin", paths);
    return operate(c, api, { kind: "link", id, paths });
  },
});

export const unlinkStream = control({
  security: [{ bearer: ["admin"] }],
  summary: "Unlink a stream that was linked by its name",
  description: "A stream that the pattern matches stays linked.",
  responses: { 204: { description: "The stream is no longer linked by name." } },
  refusals: ["SUBSCRIPTION_NOT_FOUND"],
  async handle(c, api) {
    const id = await authorizeSubscription(c, api, "admin");
    return operate(c, api, { kind: "unlink", id, path: parsed(linkedPath, c.req.param("path"), "path") });
  },
});

/** A claim needs `append`, like moving a consumer: the caller that ends a wake marks its work as done. */
export const claimWake = control({
  security: [{ bearer: ["append"] }],
  summary: "Take the wake in flight, or a new one, if there is work",
  body: claimInput,
  responses: { 200: json("The worker has the wake.", claimOutput) },
  refusals: ["SUBSCRIPTION_NOT_FOUND", "ALREADY_CLAIMED", "NO_PENDING_WORK"],
  async handle(c, api) {
    const id = await authorizeSubscription(c, api, "append");
    const { worker } = await jsonBody(c, claimInput);
    return operate(c, api, { kind: "claim", id, worker });
  },
});

function acknowledging(kind: "callback" | "ack", summary: string): Route {
  return control({
    security: [{ wake: [] }],
    summary,
    body: ackInput,
    responses: { 200: json("The cursors have moved.", ackOutput) },
    refusals: ["TOKEN_INVALID", "SUBSCRIPTION_NOT_FOUND", "FENCED", "INVALID_OFFSET"],
    async handle(c, api, known) {
      const { tenant, ...bearer } = await bearerIn(c, api, known);
      const { wake_id: wakeId, generation, acks, done } = await jsonBody(c, ackInput);
      const isDone = done ?? false;
      const progress = { acks: acks ?? [], isDone, isAll: isDone && !acks };
      return operate(c, api, { kind, ...bearer, ref: { generation, wakeId }, ...progress }, tenant);
    },
  });
}

export const answerWake = acknowledging("callback", "Acknowledge as the webhook that was called");
export const acknowledgeWake = acknowledging("ack", "Acknowledge as the worker that has claimed");

export const releaseWake = control({
  security: [{ wake: [] }],
  summary: "Release a claimed wake",
  body: wakeInput,
  responses: { 204: { description: "Other workers can claim the work." } },
  refusals: ["TOKEN_INVALID", "SUBSCRIPTION_NOT_FOUND", "FENCED"],
  async handle(c, api, known) {
    const { tenant, ...bearer } = await bearerIn(c, api, known);
    const { wake_id: wakeId, generation } = await jsonBody(c, wakeInput);
    return operate(c, api, { kind: "release", ...bearer, ref: { generation, wakeId } }, tenant);
  },
});

/** The address below which a webhook finds its callback and the keys. */
function streamRootOf(c: Context<AppEnv>, apiUrl: string | null): string {
  const { origin, pathname } = new URL(apiUrl ?? c.req.url);
  if (apiUrl === null) return origin + pathname.slice(0, pathname.indexOf("/__ds"));
  return `${origin}${pathname.replace(/\/$/, "")}/v1/stream`;
}
