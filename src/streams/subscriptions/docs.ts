import type { OpenAPIRegistry } from "@asteasolutions/zod-to-openapi";
import type { Routes } from "../../http/lazy-app.ts";
import * as z from "../../http/zod.ts";
import type { Route } from "../request.ts";
import { controlOutput } from "../sse-events.ts";
import { notificationOutput, publicKeyOutput, refusalOutput, wakeEventOutput } from "./output.ts";
import { type RefusalCode, refusalStatus } from "./refusal.ts";

/** The common parts of the subscriptions' routes in the document. */
export const shared = { tags: ["subscriptions"] };

const content = { "application/json": { schema: refusalOutput } };

/** Documents the refusals of a route by status: `codes` and `INVALID_REQUEST`. Other refusals may have the same statuses. */
export function refusals(...codes: readonly RefusalCode[]) {
  const byStatus = Object.groupBy(["INVALID_REQUEST" as const, ...codes], (code) => refusalStatus[code]);
  const answers = Object.entries(byStatus).map(([status, names]) => [
    status,
    { description: `${names.map((name) => `\`${name}\``).join(", ")}, or the name of a problem.`, content },
  ]);
  const description =
    "Another refusal. Its code is the name of a problem (GET /problems) in capitals, like `NO_LEADER` for `no-leader`.";
  return { ...Object.fromEntries(answers), default: { description, content } };
}

export const keysRoute: Route = {
  ...shared,
  method: "get",
  path: "/stream/__ds/jwks.json",
  operationId: "listWebhookKeys",
  summary: "The public keys of webhook signatures",
  description:
    "A key signs for 90 days. Then the next one is published, and signs a day later. The last one stays published for another day. If a cached set has no key with the `kid` of a signature, fetch it again.",
  security: [],
  params: {},
  responses: {
    200: {
      description: "A JWK set (RFC 7517 §5).",
      content: { "application/jwk-set+json": { schema: z.object({ keys: z.array(publicKeyOutput) }) } },
    },
    ...refusals(),
  },
};

export const revokeKeysRoute: Route = {
  ...shared,
  method: "delete",
  path: "/stream/__ds/jwks.json",
  operationId: "revokeWebhookKeys",
  security: [{ bearer: ["admin"] }],
  summary: "Revoke the keys of webhook signatures, after a leak",
  description: "A new key signs at once, and earlier keys are not published any more.",
  params: {},
  responses: { 204: { description: "The keys were revoked, or there were none." }, ...refusals() },
};

/** Documents the messages that belong to no operation: events, webhook calls and wake events. */
export function describeMessages({ descriptions }: Routes): void {
  descriptions.push((document) => document.register("StreamControl", controlOutput), describeWakes);
}

/** The messages to webhooks and wake streams, and the tokens of wakes. */
function describeWakes(registry: OpenAPIRegistry): void {
  registry.registerComponent("securitySchemes", "wake", {
    type: "http",
    scheme: "bearer",
    description: "The token of a wake, for that wake only.",
  });
  registry.register("WakeEvent", wakeEventOutput);
  registry.registerWebhook({
    ...shared,
    method: "post",
    path: "wake",
    operationId: "wake",
    summary: "The call of a webhook about streams with news",
    security: [],
    request: {
      headers: z.object({
        "webhook-signature": z.string().openapi({
          description:
            "`t=SECONDS,kid=KEY,ed25519=SIGNATURE`: the signature covers the time, a full stop and the body, and is in base64url.",
        }),
      }),
      body: { required: true, content: { "application/json": { schema: notificationOutput } } },
    },
    responses: {
      "2XX": {
        description: "The wake has arrived. With `done`, everything that it reports is acknowledged.",
        content: { "application/json": { schema: z.object({ done: z.boolean().optional() }) } },
      },
    },
  });
}
