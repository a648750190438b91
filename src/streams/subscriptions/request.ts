import type { Context } from "hono";
import { decodeText, parseJson, readBody } from "../../http/body.ts";
import type { AppEnv } from "../../http/env.ts";
import type { Routes } from "../../http/lazy-app.ts";
import { Problem } from "../../http/problem.ts";
import { clusterNameIn, type Scope } from "../../http/scope.ts";
import type * as z from "../../http/zod.ts";
import { limitReached, outcomeUnknown, withLimit } from "../../routing/attempts.ts";
import { type Api, visit } from "../../routing/visit.ts";
import { callOf } from "../../routing/world.ts";
import { askDeliverer, clockAheadMs, delivererPaths } from "../../transport/deliverer.ts";
import { TransportError } from "../../transport/transport-error.ts";
import { REQUEST_TIMEOUT_MS, type Route, serveRoute } from "../request.ts";
import { backingOf } from "./backing.ts";
import { Documents } from "./documents.ts";
import { subscriptionParams } from "./input.ts";
import {
  isChange,
  type Operation,
  type OperationReply,
  type PaidOperation,
  refusalReply,
} from "./operation.ts";
import { type RefusalCode, refusal } from "./refusal.ts";

/** How long an operation may take, ms: it reads and writes, some of it several times. */
const operationTimeoutMs = 30_000;

/** The problems of a cluster that is not there. */
const missing: readonly string[] = ["cluster-not-found", "cluster-deleted"];

/** Room for an acknowledgement of each stream that a subscription may have. */
const bodyBytesMax = 2_097_152;

/** A request that ends in a refusal of the protocol's own form. */
export class SubscriptionRefused extends Error {
  readonly reply: OperationReply;
  constructor(code: RefusalCode, message: string) {
    super(message);
    this.name = "SubscriptionRefused";
    this.reply = refusalReply(refusal(code, message));
  }
}

/** Serves a route whose refusals have the protocol's own form. */
export function serveControl(
  routes: Routes,
  scope: Scope,
  route: Route,
  handler: (c: Context<AppEnv>) => Promise<Response>,
): void {
  serveRoute(routes, scope, route, async (c) => {
    try {
      return await handler(c);
    } catch (error) {
      if (error instanceof SubscriptionRefused) return toResponse(error.reply);
      throw error;
    }
  });
}

/** The subscription in a path. Throws `INVALID_REQUEST`. */
export function subscriptionInPath(c: Context<AppEnv>): string {
  return parsed(subscriptionParams.id, c.req.param("id"), "id");
}

/** A body, checked by `schema`. Throws `INVALID_REQUEST`, and the problems of `readBody`. */
export async function jsonBody<T extends z.ZodType>(c: Context<AppEnv>, schema: T): Promise<z.output<T>> {
  const bytes = await readBody(c.req.raw, bodyBytesMax);
  return parsed(schema, parseJson(decodeText(bytes)), "body");
}

/** Answers with the answer of the object that serves the subscriptions of the cluster in the path. `payer`: by default the caller's tenant. */
export async function operate(
  c: Context<AppEnv>,
  api: Api,
  operation: Operation,
  payer = c.get("tenant") ?? "",
): Promise<Response> {
  const { call, cluster } = await visit(c, api, REQUEST_TIMEOUT_MS);
  const { DELIVERERS: deliverers } = c.env;
  try {
    const aheadMs = isChange(operation) ? await clockAheadMs(deliverers, cluster, api.world.now) : null;
    const paid: PaidOperation = { ...operation, payer };
    const dated =
      aheadMs === null || call.beganAt === null ? paid : { ...paid, beganAt: call.beganAt + aheadMs };
    return await askDeliverer(deliverers, cluster, delivererPaths.operation, dated, operationTimeoutMs);
  } catch (cause) {
    if (!(cause instanceof TransportError)) throw cause;
    if (cause.refusal === "account-limit") throw limitReached(cause.limit);
    throw withLimit(outcomeUnknown(cause), cause.limit);
  }
}

/** The cluster in the path. */
export function documentsOf(c: Context<AppEnv>, api: Api): Documents {
  return new Documents(backingOf(api, clusterNameIn(c), () => callOf(c, api.world, REQUEST_TIMEOUT_MS)));
}

/**
 * What a stranger's request reads in the cluster in the path. If there is no such cluster, it gets what a new cluster would
 * give: strangers do not learn which clusters exist.
 */
export async function readByStranger<T>(reading: Promise<T>, ofNew: T): Promise<T> {
  try {
    return await reading;
  } catch (error) {
    if (error instanceof Problem && missing.includes(error.kind)) return ofNew;
    throw error;
  }
}

/** The URL of the stream root that a request came to. */
export function streamRootOf(c: Context<AppEnv>): string {
  const { origin, pathname } = new URL(c.req.url);
  return origin + pathname.slice(0, pathname.indexOf("/__ds"));
}

function toResponse({ status, body }: OperationReply): Response {
  return Response.json(body, { status });
}

/** A value of a request, checked by `schema`. Throws `INVALID_REQUEST`. */
export function parsed<T extends z.ZodType>(schema: T, value: unknown, where: string): z.output<T> {
  const { data, success, error } = schema.safeParse(value);
  if (success) return data;
  const [issue] = error.issues;
  const at = [where, ...(issue?.path ?? [])].join(".");
  throw new SubscriptionRefused("INVALID_REQUEST", `${at}: ${issue?.message ?? "is not valid"}`);
}
