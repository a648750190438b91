import { Problem } from "../../http/problem.ts";
import { type Holdings, holdingsOf, subscriptionsWithin, type Visit } from "../../routing/visit.ts";
import { ownersIn } from "../../transport/deliverer.ts";
import type { Metric } from "./exposition.ts";

/** What a tenant holds. `subscriptions` is null if the deliverer does not answer. */
type Held = Holdings & { readonly subscriptions: number | null };

/** What these tenants hold, by the rows of the nearest node: a cluster that sleeps is not woken. Nothing if no node answers. */
export async function heldBy(
  at: Visit,
  prefixes: readonly string[],
  timeoutMs: number,
): Promise<readonly Held[]> {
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

const gauge = (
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

export const tenantMetrics: readonly Metric<Held>[] = [
  gauge("usage", "What the tenant holds, by resource.", ({ bytes, logs, subscriptions }) => ({
    bytes,
    logs,
    subscriptions,
  })),
  gauge(
    "limit",
    "The stored limits of the tenant, by resource.",
    ({ limits: { appendsPerSecond, ...others } }) => ({
      appends_per_second: appendsPerSecond,
      ...others,
    }),
  ),
];
