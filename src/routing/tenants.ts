import { decodeLimits, type Limits, noLimits, type Usage } from "../log/documents.ts";
import { TENANTS_LOG } from "../log/limits.ts";
import type { UsageQuery } from "../transport/protocol.ts";
import { ask, type Consistency } from "./query.ts";
import type { Visit } from "./visit.ts";

type Freshness = Omit<Consistency, "timeout_ms">;

/** How often nodes are asked to count logs for one request. A Worker may make only 1,000 calls on the free plan. */
const partsMax = 400;

/** What a cluster holds for a prefix. */
export interface Holdings extends Usage {
  readonly prefix: string;
  /** The limits that an administrator has set for exactly this prefix. */
  readonly limits: Limits;
  /** False: it has more logs than were counted. */
  readonly isComplete: boolean;
}

/** Counts the logs of these prefixes. Throws the problems of `Router.query`. */
export function holdingsOf(
  at: Visit,
  prefixes: readonly string[],
  freshness: Freshness,
): Promise<readonly Holdings[]> {
  return Promise.all(prefixes.map((prefix) => count(at, prefix, partsMax / prefixes.length, freshness)));
}

async function count(at: Visit, prefix: string, parts: number, freshness: Freshness): Promise<Holdings> {
  const first = { kind: "documents", name: TENANTS_LOG, prefix, after: null, limit: 1 } as const;
  const { result, index } = await ask(at, first, freshness);
  const [document] = result.kind === "documents" ? result.documents : [];
  const limits = document?.key === prefix ? decodeLimits(document.value) : noLimits;
  let [logs, bytes] = [0, 0];
  let after: string | null = "";
  for (let part = 0; part < parts && after !== null; part += 1) {
    const query: UsageQuery = { kind: "usage", prefix, after };
    const { result: counted } = await ask(at, query, { consistency: "local", min_index: index });
    logs += counted.logs;
    bytes += counted.bytes;
    after = counted.next;
  }
  return { prefix, limits, logs, bytes, isComplete: after === null };
}

/** The subscriptions of all tenants whose prefixes begin with this one. `owners`: see `ownersIn`. */
export function subscriptionsWithin(prefix: string, owners: ReadonlyMap<string, number>): number {
  return [...owners].reduce((sum, [owner, count]) => (owner.startsWith(prefix) ? sum + count : sum), 0);
}
