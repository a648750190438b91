import { LINKS_MAX, subscriptionInput } from "../../src/protocol/subscriptions/configuration.ts";
import type { EndsByPath, Scan } from "../../src/protocol/subscriptions/links.ts";
import { Refusal } from "../../src/protocol/subscriptions/refusal.ts";
import type {
  Subscription,
  SubscriptionConfiguration,
  WakeRef,
} from "../../src/protocol/subscriptions/state.ts";

export const TTL = 10_000;

/** The incarnation of all streams. */
export const LOG = 7;

const base = { lease_ttl_ms: TTL };

export const webhook: SubscriptionConfiguration = subscriptionInput.parse({
  ...base,
  type: "webhook",
  pattern: "events/*",
  webhook: { url: "https://worker.example/" },
}).configuration;

export const pull: SubscriptionConfiguration = subscriptionInput.parse({
  ...base,
  type: "pull-wake",
  pattern: "events/*",
  wake_stream: "wake/pool",
}).configuration;

/** An idle subscription with one stream, of which two records are acknowledged. */
export function subscriptionOf(
  configuration: SubscriptionConfiguration,
  parts: Partial<Subscription> = {},
): Subscription {
  return {
    ...{
      id: "sub",
      prefix: "",
      incarnation: "incarnation-1",
      configuration,
      configurationHash: "hash",
      createdAt: 0,
    },
    ...{ streamRoot: "https://server.example/v1/stream", overflows: false, generation: 0 },
    ...{ wake: null, retry: null },
    links: [{ path: "events/a", isExplicit: false, acked: 2, log: LOG, tail: 2 }],
    ...parts,
  };
}

/** Streams by their tails; they begin at 0. */
export function endsOf(tails: Readonly<Record<string, number>>): EndsByPath {
  return new Map(
    Object.entries(tails).map(([path, tail]) => [path, { log: LOG, start: 0, fresh: 0, earliest: 0, tail }]),
  );
}

export function scanOf(tails: Readonly<Record<string, number>>, found: readonly string[] = []): Scan {
  return { ends: endsOf(tails), found, isWhole: false, linksMax: LINKS_MAX };
}

/** The wake in flight. */
export function refOf({ generation, wake }: Subscription): WakeRef {
  if (wake === null) throw new Error("there is no wake in flight");
  return { generation, wakeId: wake.id };
}

/** The state after a worker's step, and its refusal. A step that is refused leaves the state as it was. */
export function tried(before: Subscription, step: (state: Subscription) => Subscription) {
  try {
    return { subscription: step(before), refusal: null };
  } catch (refusal) {
    if (refusal instanceof Refusal) return { subscription: before, refusal };
    throw refusal;
  }
}
