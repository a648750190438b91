import type { OpenAPIRegistry } from "@asteasolutions/zod-to-openapi";
import type { Routes } from "../../http/lazy-app.ts";
import { describe, type Operation } from "../../http/route.ts";
import * as z from "../../http/zod.ts";
import { linkedPath, subscriptionId } from "./input.ts";
import { notificationOutput, refusalOutput, wakeEventOutput } from "./output.ts";
import { type RefusalCode, refusalStatus } from "./refusal.ts";

/** A route of subscriptions, for the OpenAPI document. */
export interface RouteDocs extends Operation {
  /** Its refusals besides `INVALID_REQUEST`. Other refusals may have the same statuses. */
  readonly refusals?: readonly RefusalCode[];
}

const tags = ["subscriptions"];

/** An answer with JSON. */
export function json(schema: z.ZodType, description: string) {
  return { description, content: { "application/json": { schema } } };
}

/** Adds a route to the document, with the parameters in its path, and with its refusals by status. */
export function describeControl(routes: Routes, { refusals = [], ...route }: RouteDocs): void {
  const params = z.object({
    ...(route.path.includes("{id}") && { id: subscriptionId }),
    ...(route.path.includes("{path}") && { path: linkedPath }),
  });
  const byStatus = Map.groupBy(["INVALID_REQUEST" as const, ...refusals], (code) => refusalStatus[code]);
  const refused = Array.from(byStatus, ([status, codes]) => [
    status,
    json(refusalOutput, `${codes.map((code) => `\`${code}\``).join(", ")}, or the name of a problem.`),
  ]);
  const other =
    "Another refusal. Its code is the name of a problem (GET /problems) in capitals, like `NO_LEADER` for `no-leader`.";
  const responses = {
    ...route.responses,
    ...Object.fromEntries(refused),
    default: json(refusalOutput, other),
  };
  describe(routes, { ...route, tags, params, responses });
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
    tags,
    method: "post",
    path: "wake",
    operationId: "wake",
    summary: "The call of a webhook about streams with news",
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
      "2XX": {
        description: "The wake has arrived. With `done`, everything that it reports is acknowledged.",
        content: { "application/json": { schema: z.object({ done: z.boolean().optional() }) } },
      },
    },
  });
}
