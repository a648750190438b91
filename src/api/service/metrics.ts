import type { Routes } from "../../http/lazy-app.ts";
import { errorResponses } from "../../http/openapi.ts";
import { clusterName, logName, logPrefix, naturalParameter } from "../../http/parameters.ts";
import { serve } from "../../http/route.ts";
import * as z from "../../http/zod.ts";
import type { Survey } from "../../routing/bootstrap.ts";
import type { Cluster } from "../../routing/cluster.ts";
import { type Api, visit } from "../../routing/visit.ts";
import { delaysIn } from "../../transport/deliverer.ts";
import { membersSeen, surveyCluster } from "../clusters/status.ts";
import { consumerMetrics, consumptionOf } from "./consumer-metrics.ts";
import { exposition, expositionType } from "./exposition.ts";
import { type Measured, memberMetrics } from "./member-metrics.ts";
import { subscriptionMetrics } from "./subscription-metrics.ts";
import { heldBy, tenantMetrics } from "./tenant-metrics.ts";

/** How long the answers about subscriptions and consumers may take after those of the members, ms, if not less. */
const othersMsMax = 2_000;

const metricsQuery = z.strictObject({
  // Prometheus gives up after ten seconds by default, and then it would have no metrics at all.
  timeout_ms: naturalParameter(1, 60_000).default(5_000).openapi({
    description: "How long to wait for members that do not answer, ms.",
    default: 5_000,
  }),
  consumers: z
    .string()
    .transform((text) => text.split(","))
    .pipe(z.array(logName).max(10))
    .default([])
    .openapi({
      type: "string",
      description:
        "Logs whose consumers are reported, by commas: ten at most, and of each the first 200 consumers by name.",
      example: "orders,payments",
    }),
  tenants: z
    .string()
    .transform((text) => text.split(","))
    .pipe(z.array(logPrefix).max(10))
    .default([])
    .openapi({
      type: "string",
      description: "Prefixes whose logs are counted, and reported with their limits, by commas: ten at most.",
      example: "acme/,globex/",
    }),
});

/** `GET /metrics` of `main`, and below a cluster's name: its status and work in numbers, in the format of Prometheus. */
export function metricsRoutes(routes: Routes, api: Api): void {
  metricsRoute(routes, api, { path: "/metrics", suffix: "", params: z.object({}) });
  const params = z.object({ cluster: clusterName });
  metricsRoute(routes, api, { path: "/v1/clusters/{cluster}/metrics", suffix: "InCluster", params });
}

function metricsRoute(
  routes: Routes,
  api: Api,
  { path, suffix, params }: { path: string; suffix: string; params: z.ZodObject },
): void {
  const operation = {
    method: "get" as const,
    path,
    operationId: `metrics${suffix}`,
    summary: "Metrics of a cluster, in the text format of Prometheus",
    description:
      "Asks each member and the object of the subscriptions, and wakes no member. For a member that does not answer there are only `up` and what the leader knows of it.",
    tags: ["health"],
    allows: "read" as const,
    params,
    query: metricsQuery,
    responses: {
      200: {
        description: "Lines for each metric. docs/reference/metrics.md explains them.",
        content: { "text/plain": { schema: z.string() } },
      },
      ...errorResponses,
    },
  };
  serve(routes, operation, async (c, { query }) => {
    const { call, cluster } = await visit(c, api, query.timeout_ms);
    const members = membersText(cluster, await surveyCluster(api, call, cluster));
    const othersMs = Math.min(othersMsMax, query.timeout_ms);
    // Only now, because a query creates `main` if it is not there.
    const [delays, consumption, held] = await Promise.all([
      delaysIn(c.env.DELIVERERS, cluster, othersMs),
      consumptionOf(await visit(c, api, othersMs), query.consumers),
      heldBy(await visit(c, api, othersMs), query.tenants, othersMs),
    ]);
    const whole = { cluster: cluster.name };
    const subscriptions = exposition(subscriptionMetrics, delays === null ? [] : [delays], () => whole);
    const consumers = exposition(consumerMetrics, consumption, ({ log, consumer }) => ({
      ...whole,
      log,
      consumer,
    }));
    const tenants = exposition(tenantMetrics, held, ({ prefix }) => ({ ...whole, tenant: prefix }));
    return c.text(members + subscriptions + consumers + tenants, 200, { "Content-Type": expositionType });
  });
}

function membersText(cluster: Cluster, seen: Survey): string {
  const measured = membersSeen(seen, cluster).map((member): Measured => {
    const status = seen.found.get(member.id);
    return { member, measures: typeof status === "object" ? (status.measures ?? {}) : {} };
  });
  return exposition(memberMetrics, measured, ({ member }) => ({
    cluster: cluster.name,
    node: member.id,
    region: member.region,
  }));
}
