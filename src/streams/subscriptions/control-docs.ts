import type { Route } from "../request.ts";
import { subscriptionInput } from "./configuration.ts";
import { refusals, shared } from "./docs.ts";
import { linkedPath, streamsInput, subscriptionParams } from "./input.ts";
import { subscriptionOutput, subscriptionsOutput } from "./output.ts";

const path = "/stream/__ds/subscriptions/{id}";
const content = { "application/json": { schema: subscriptionOutput } };

export const putRoute: Route = {
  ...shared,
  method: "put",
  path,
  operationId: "putSubscription",
  security: [{ bearer: ["admin"] }],
  summary: "Subscribe to streams",
  description:
    "Idempotent. A webhook is called (see the webhook `wake`); with the type `pull-wake`, a `#/components/schemas/WakeEvent` is appended to the wake stream, and workers claim. Messages that are appended from now on cause wakes, and with `acks` also those that are there.",
  params: subscriptionParams,
  body: subscriptionInput,
  responses: {
    200: { description: "It exists already, with this configuration.", content },
    201: { description: "It was created.", content },
    ...refusals(
      "WEBHOOK_URL_REJECTED",
      "SUBSCRIPTION_ALREADY_EXISTS",
      "TOO_MANY_SUBSCRIPTIONS",
      "INVALID_OFFSET",
    ),
  },
};

export const listRoute: Route = {
  ...shared,
  method: "get",
  path: "/stream/__ds/subscriptions",
  operationId: "listSubscriptions",
  security: [{ bearer: ["read"] }],
  summary: "The subscriptions that the token may read",
  params: {},
  responses: {
    200: {
      description: "By id, without their streams.",
      content: { "application/json": { schema: subscriptionsOutput } },
    },
    ...refusals(),
  },
};

export const getRoute: Route = {
  ...shared,
  method: "get",
  path,
  operationId: "getSubscription",
  security: [{ bearer: ["read"] }],
  summary: "A subscription, and its cursors",
  params: subscriptionParams,
  responses: { 200: { description: "The subscription.", content }, ...refusals("SUBSCRIPTION_NOT_FOUND") },
};

export const deleteRoute: Route = {
  ...shared,
  method: "delete",
  path,
  operationId: "deleteSubscription",
  security: [{ bearer: ["admin"] }],
  summary: "End a subscription",
  params: subscriptionParams,
  responses: { 204: { description: "It was ended, or there was none." }, ...refusals() },
};

export const linkRoute: Route = {
  ...shared,
  method: "post",
  path: `${path}/streams`,
  operationId: "linkStreams",
  security: [{ bearer: ["admin"] }],
  summary: "Link more streams to a subscription, at their ends",
  params: subscriptionParams,
  body: streamsInput,
  responses: { 204: { description: "They are linked." }, ...refusals("SUBSCRIPTION_NOT_FOUND") },
};

export const unlinkRoute: Route = {
  ...shared,
  method: "delete",
  path: `${path}/streams/{path}`,
  operationId: "unlinkStream",
  security: [{ bearer: ["admin"] }],
  summary: "Unlink a stream that was linked by its name",
  description: "A stream that the pattern matches stays linked.",
  params: { ...subscriptionParams, path: linkedPath },
  responses: { 204: { description: "It is not linked by name." }, ...refusals("SUBSCRIPTION_NOT_FOUND") },
};
