import type { Context } from "hono";
import { assertConfigured } from "../../http/auth/auth.ts";
import { credentialInHeader } from "../../http/auth/credential.ts";
import type { AppEnv } from "../../http/env.ts";
import type { Routes } from "../../http/lazy-app.ts";
import { clusterNameIn } from "../../http/scope.ts";
import type { Api } from "../../routing/visit.ts";
import type { Route } from "../request.ts";
import {
  authorizeSubscription,
  jsonBody,
  type KnownKeys,
  operate,
  serveControl,
  subscriptionInPath,
} from "./control-request.ts";
import { refusals, shared } from "./docs.ts";
import { ackInput, claimInput, subscriptionParams, wakeInput } from "./input.ts";
import { ackOutput, claimOutput } from "./output.ts";
import { Refusal } from "./refusal.ts";
import { claimsOf, payerOf } from "./tokens.ts";

/** The routes of workers (Durable Streams §7). All but the claim need the token of the wake. */
export function workerRoutes(routes: Routes, api: Api, known: KnownKeys): void {
  serveControl(routes, claimRoute, async (c) => {
    // A claim needs `append`, like moving a consumer: whoever ends a wake decides that its work is done.
    const id = await authorizeSubscription(c, api, "append");
    const { worker } = await jsonBody(c, claimInput);
    return operate(c, api, { kind: "claim", id, worker });
  });
  const ack = async (c: Context<AppEnv>, kind: "callback" | "ack"): Promise<Response> => {
    const { payer, ...bearer } = await bearerIn(c, api, known);
    const { wake_id: wakeId, generation, acks, done } = await jsonBody(c, ackInput);
    const ref = { generation, wakeId };
    const isDone = done ?? false;
    const progress = { acks: acks ?? [], isDone, isAll: isDone && (acks ?? null) === null };
    return operate(c, api, { kind, ...bearer, ref, ...progress }, payer);
  };
  serveControl(routes, callbackRoute, (c) => ack(c, "callback"));
  serveControl(routes, ackRoute, (c) => ack(c, "ack"));
  serveControl(routes, releaseRoute, async (c) => {
    const { payer, ...bearer } = await bearerIn(c, api, known);
    const { wake_id: wakeId, generation } = await jsonBody(c, wakeInput);
    return operate(c, api, { kind: "release", ...bearer, ref: { generation, wakeId } }, payer);
  });
}

interface Bearer {
  readonly id: string;
  readonly token: string;
  readonly payer: string;
}

/**
 * Checks that a request has a token of the subscription in its path, before its body is read. All other requests get the same
 * answer, whether or not the subscription exists, and wake nothing. The deliverer decides whether the token's wake is still in
 * flight.
 */
async function bearerIn(c: Context<AppEnv>, api: Api, known: KnownKeys): Promise<Bearer> {
  assertConfigured(c.env);
  const name = subscriptionInPath(c);
  const token = credentialInHeader(c)?.token;
  if (token === undefined) throw invalid();
  const secret = await known.secret(c);
  const claims = secret === null ? null : await claimsOf(token, secret);
  // A worker may leave the prefix out of the id in the path.
  if (!claims?.sub.endsWith(name)) throw invalid();
  const payer = payerOf(claims, api.world.now());
  await c.get("admit")?.(c, { cluster: clusterNameIn(c), prefix: payer });
  return { id: claims.sub, token, payer };
}

const invalid = (): Refusal =>
  new Refusal("TOKEN_INVALID", "The request carries no token of this subscription.");

const path = "/stream/__ds/subscriptions/{id}";
const byToken = { ...shared, security: [{ wake: [] }], params: subscriptionParams };
const acknowledged = {
  description: "The cursors have moved.",
  content: { "application/json": { schema: ackOutput } },
};

const claimRoute: Route = {
  ...shared,
  method: "post",
  path: `${path}/claim`,
  operationId: "claimWake",
  security: [{ bearer: ["append"] }],
  summary: "Take the wake in flight, or a new one, if there is work",
  params: subscriptionParams,
  body: claimInput,
  responses: {
    200: {
      description: "The worker has the wake.",
      content: { "application/json": { schema: claimOutput } },
    },
    ...refusals("SUBSCRIPTION_NOT_FOUND", "ALREADY_CLAIMED", "NO_PENDING_WORK"),
  },
};

const acknowledging = {
  ...byToken,
  method: "post",
  body: ackInput,
  responses: {
    200: acknowledged,
    ...refusals("TOKEN_INVALID", "SUBSCRIPTION_NOT_FOUND", "FENCED", "INVALID_OFFSET"),
  },
} as const;

const callbackRoute: Route = {
  ...acknowledging,
  path: `${path}/callback`,
  operationId: "answerWake",
  summary: "Acknowledge as the webhook that was called",
};

const ackRoute: Route = {
  ...acknowledging,
  path: `${path}/ack`,
  operationId: "acknowledgeWake",
  summary: "Acknowledge as the worker that has claimed",
};

const releaseRoute: Route = {
  ...byToken,
  method: "post",
  path: `${path}/release`,
  operationId: "releaseWake",
  summary: "Release a claimed wake",
  body: wakeInput,
  responses: {
    204: { description: "Other workers can claim the work." },
    ...refusals("TOKEN_INVALID", "SUBSCRIPTION_NOT_FOUND", "FENCED"),
  },
};
