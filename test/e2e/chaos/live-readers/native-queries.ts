import { locations, sentFrom } from "../../../support/cluster/requests.ts";
import type { LiveReaderPlan } from "../world/plan.ts";

/** The URL of a live reader's records, with the consistency of its beginning. */
export function recordsUrl(plan: LiveReaderPlan, url: string, query: Readonly<Record<string, string>>): URL {
  const records = new URL(`/v1/logs/${encodeURIComponent(plan.log.name)}/records`, url);
  const consistency = plan.isLocal ? { consistency: "local" } : {};
  records.search = String(new URLSearchParams({ ...query, ...consistency }));
  return records;
}

/** The location of a reader: the nearest node serves it. */
export const locationHeaders = ({ near }: LiveReaderPlan): Record<string, string> =>
  sentFrom(near === null ? undefined : locations[near - 1]);

/** A record, as in all native forms. */
export interface NativeRecord {
  readonly seq: number;
  readonly data?: string;
  readonly json?: string;
}

export const seenOf = ({ seq, data, json }: NativeRecord) => ({ seq, text: data ?? json ?? "" });
