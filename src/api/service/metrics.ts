import type { Routes } from "../../http/lazy-app.ts";
import { errorResponses } from "../../http/openapi.ts";
import { clusterName, logName, logPrefix, naturalParameter } from "../../http/parameters.ts";
import { Problem } from "../../http/problem.ts";
import { serve } from "../../http/route.ts";
import * as z from "../../http/zod.ts";
import { CONSUMER_PREFIX, consumerIn } from "../../log/documents.ts";
import type { Survey } from "../../routing/bootstrap.ts";
import type { Cluster } from "../../routing/cluster.ts";
import {
  type Api,
  ask,
  type Holdings,
  holdingsOf,
  subscriptionsWithin,
  type Visit,
  visit,
} from "../../routing/visit.ts";
import { delaysIn, ownersIn } from "../../transport/deliverer.ts";
import type { SubscriptionDelays } from "../../transport/status.ts";
import { membersSeen, surveyCluster } from "../clusters/status.ts";
import {
  countSamples,
  exposition,
  expositionType,
  type Measured,
  type Metric,
  memberMetrics,
} from "./member-metrics.ts";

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

/** Consumers of one log that are reported, at most: the first by name. Reading them is work for a node. */
const consumersMax = 200;

/** The nearest node's own rows will do, and so a cluster that sleeps is not woken. */
const here = { consistency: "local", min_index: 0 } as const;

/** Where a consumer of a log is. */
export interface Consumption {
  readonly log: string;
  readonly consumer: string;
  readonly position: number;
  /** Records after its position. */
  readonly lag: number;
}

/** The consumers of these logs, as far as the logs exist and a node answers. */
async function consumptionOf(visit: Visit, logs: readonly string[]): Promise<readonly Consumption[]> {
  try {
    return (await Promise.all(logs.map((log) => consumersOf(visit, log)))).flat();
  } catch (error) {
    // The metrics of the members say more about what is wrong.
    if (error instanceof Problem) return [];
    throw error;
  }
}

async function consumersOf(visit: Visit, log: string): Promise<readonly Consumption[]> {
  const page = { prefix: CONSUMER_PREFIX, after: null, limit: consumersMax };
  const { result } = await ask(visit, { kind: "documents", name: log, ...page }, here);
  if (result.kind !== "documents" || result.documents.length === 0) return [];
  // Asked for later, so that it is not before the positions.
  const { result: after } = await ask(visit, { kind: "ends", names: [log] }, here);
  const tail = after.ends[0]?.tail ?? 0;
  return result.documents.map((document) => {
    const { position } = consumerIn(document);
    const consumer = document.key.slice(CONSUMER_PREFIX.length);
    return { log, consumer, position, lag: Math.max(0, tail - position) };
  });
}

const consumerGauge = (
  name: string,
  help: string,
  of: (consumption: Consumption) => number,
): Metric<Consumption> => ({
  name: `timberline_consumer_${name}`,
  type: "gauge",
  help,
  of: (consumption) => [{ value: of(consumption) }],
});

const consumerMetrics: readonly Metric<Consumption>[] = [
  consumerGauge("position", "The next record that the consumer wants.", ({ position }) => position),
  consumerGauge("lag_records", "Records of the log that the consumer has not processed.", ({ lag }) => lag),
];

const metricsOf = (state: keyof SubscriptionDelays, whose: string): readonly Metric<SubscriptionDelays>[] => [
  {
    type: "gauge",
    name: `timberline_subscriptions_${state}`,
    help: `Subscriptions ${whose}.`,
    of: (delays) => [{ value: delays[state].count }],
  },
  {
    type: "gauge",
    name: `timberline_subscription_${state}_since_timestamp_seconds`,
    help: `Since when, for the ten subscriptions that are longest ${state}: seconds since the epoch.`,
    of: (delays) =>
      countSamples("subscription", delays[state].longest).map(({ labels, value }) => ({
        labels,
        value: value / 1000,
      })),
  },
];

/** Of all subscriptions of a cluster together. */
const subscriptionMetrics: readonly Metric<SubscriptionDelays>[] = [
  ...metricsOf("waiting", "whose wake no worker has claimed"),
  ...metricsOf("failing", "whose last delivery failed, or whose last wake ended without progress"),
  ...metricsOf("stopped", "that failed too often, so that only new records wake them"),
];

/** What a tenant holds. `subscriptions` is null if the deliverer does not answer. */
type Held = Holdings & { readonly subscriptions: number | null };

/** What these tenants hold, by the rows of the nearest node: a cluster that sleeps is not woken. Nothing if no node answers. */
async function heldBy(at: Visit, prefixes: readonly string[], timeoutMs: number): Promise<readonly Held[]> {
  if (prefixes.length === 0) return [];
  try {
    const [holdings, owners] = await Promise.all([
      holdingsOf(at, [...new Set(prefixes)], { consistency: "local", min_index: 0 }),
      ownersIn(at.call.env.DELIVERERS, at.cluster, timeoutMs),
    ]);
    return holdings.map((held) => ({
      ...held,
      subscriptions: owners && subscriptionsWithin(held.prefix, owners),
    }));
  } catch (error) {
    // The metrics of the members say more about what is wrong.
    if (error instanceof Problem) return [];
    throw error;
  }
}

const tenantGauge = (
  name: string,
  help: string,
  of: (held: Held) => Readonly<Record<string, number | null>>,
): Metric<Held> => ({
  name: `timberline_tenant_${name}`,
  type: "gauge",
  help,
  of: (held) =>
    Object.entries(of(held)).flatMap(([resource, value]) =>
      value === null ? [] : { labels: { resource }, value },
    ),
});

const tenantMetrics: readonly Metric<Held>[] = [
  tenantGauge("usage", "What the tenant holds, by resource.", ({ bytes, logs, subscriptions }) => ({
    bytes,
    logs,
    subscriptions,
  })),
  tenantGauge(
    "limit",
    "The stored limits of the tenant, by resource.",
    ({ limits: { appendsPerSecond, ...others } }) => ({
      appends_per_second: appendsPerSecond,
      ...others,
    }),
  ),
];
