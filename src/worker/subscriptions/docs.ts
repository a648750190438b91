import type { OpenAPIRegistry } from "@asteasolutions/zod-to-openapi";
import * as z from "../../protocol/http/zod.ts";
import { linkedPath, subscriptionId } from "../../protocol/subscriptions/input.ts";
import { notificationOutput, refusalOutput, wakeEventOutput } from "../../protocol/subscriptions/output.ts";
import { type RefusalCode, refusalStatus } from "../../protocol/subscriptions/refusal.ts";
import { describe, json, type Operation } from "../http/api-route.ts";
import type { Description, Routes } from "../http/lazy-app.ts";

/** A route of subscriptions, for the OpenAPI document. */
export interface RouteDocs
  extends Pick<Operation, "summary" | "description" | "security" | "query" | "body" | "responses"> {
  /** Its refusals besides `INVALID_REQUEST`. Other refusals may have the same statuses. */
  readonly refusals?: readonly RefusalCode[];
  /** Adds what its description refers to. */
  readonly describesMore?: Description;
}

/** Adds a route to the document, with the parameters in its path, and with its refusals by status. */
export function describeControl(
  routes: Routes,
  { refusals = [], describesMore, ...route }: RouteDocs & Operation,
): void {
  const params = z.object({
    ...(route.path.includes("{id}") && { id: subscriptionId }),
    ...(route.path.includes("{path}") && { path: linkedPath }),
  });
  const byStatus = Map.groupBy(["INVALID_REQUEST" as const, ...refusals], (code) => refusalStatus[code]);
  const refused = Array.from(byStatus, ([status, codes]) => [
    status,
    json(`${codes.map((code) => `\`${code}\``).join(", ")}, or the name of a problem.`, refusalOutput),
  ]);
  const other =
    "Another refusal. Its code is the name of a problem (GET /problems) in capitals, like `NO_LEADER` for `no-leader`.";
  const responses = {
    ...route.responses,
    ...Object.fromEntries(refused),
    default: json(other, refusalOutput),
  };
  describe(routes, { ...route, params, responses });
  if (describesMore) routes.descriptions.push(describesMore);
}

/** Documents what belongs to no route: the messages to webhooks and wake streams, and the tokens of wakes. */
export function describeWakes(registry: OpenAPIRegistry): void {
  registry.registerComponent("securitySchemes", "wake", {
    type: "http",
    scheme: "bearer",
    description: "The token of a wake, for that wake only.",
  });
  registry.register("WakeEvent", wakeEventOutput);
  registry.registerWebhook({
    tags: ["subscriptions"],
    method: "post",
    path: "wake",
    operationId: "wake",
    summary: "The call of a webhook about streams with new records",
    security: [],
    request: {
      headers: z.object({
        "webhook-signature": z
          .string()
          .describe(
            "`t=SECONDS,kid=KEY,ed25519=SIGNATURE`: the signature covers the time, a full stop and the body, and is in base64url.",
          ),
      }),
      body: { required: true, content: { "application/json": { schema: notificationOutput } } },
    },
    responses: {
      "2XX": json(
        "The wake has arrived. With `done`, everything that it reports is acknowledged.",
        z.object({ done: z.boolean().optional() }),
      ),
    },
  });
}
