// Adds up the counters under a prefix, for tenants' quotas and for reports of their usage.

import type { Usage } from "../../log/metadata.ts";
import { allSlots, hasSlot, type Slots } from "../../log/slot.ts";
import type { MapReads } from "../../log/state-machine/reads.ts";
import type { NameUsage } from "../../log/state-machine/schema.ts";
import { chargedBytes } from "../../log/state-machine/usage.ts";
import type { UsagePart, UsageQuery } from "../../protocol/transport/requests.ts";

/** The most counters that one step adds up. A step blocks the node, so it must be short. */
export const COUNTERS_MAX = 2_000;

/** One step of the sum. */
export function sumUsagePart(query: Omit<UsageQuery, "kind">, view: MapReads, slots = allSlots): UsagePart {
  const counters = view.usages({ ...query, limit: COUNTERS_MAX });
  const sum = { logs: 0, bytes: 0 };
  for (const [, counter] of counters) {
    const { logs, bytes } = usageOfCounter(slots, counter);
    sum.logs += logs;
    sum.bytes += bytes;
  }
  return { kind: "usage", ...sum, rows: counters.length, next: counters[COUNTERS_MAX - 1]?.[0] ?? null };
}

/** What a counter adds in a shard. After a split both shards have it, and only one may count it. */
export const usageOfCounter = (slots: Slots, counter: NameUsage | null): Usage =>
  counter !== null && hasSlot(slots, counter.slot)
    ? { logs: counter.logs, bytes: chargedBytes(counter) }
    : { logs: 0, bytes: 0 };
