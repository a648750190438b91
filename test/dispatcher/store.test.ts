import { expect, test } from "vitest";
import { LOG_NAME_LENGTH_MAX } from "../../src/core/log/limits.ts";
import { LINKS_MAX, subscriptionInput } from "../../src/protocol/subscriptions/configuration.ts";
import { Store } from "../../src/routing/subscription-store.ts";
import { subscriptionOf } from "./fixture.ts";
import { MemoryBackend } from "./memory-backend.ts";

const LAST = Number.MAX_SAFE_INTEGER;

test("the largest possible subscription is written and read again", async () => {
  const store = new Store(new MemoryBackend());
  const streams = Array.from({ length: LINKS_MAX }, (_, i) => String(i).padStart(LOG_NAME_LENGTH_MAX, "s"));
  const configuration = subscriptionInput.parse({
    ...{ type: "webhook", pattern: "p".repeat(LOG_NAME_LENGTH_MAX), streams, lease_ttl_ms: 600_000 },
    ...{ webhook: { url: `https://worker.example/${"u".repeat(2_000)}` }, description: "€".repeat(1_024) },
  }).configuration;
  const links = streams.map((path) => ({ path, isExplicit: true, acked: LAST, log: LAST, tail: LAST }));
  const lease = { holder: "w".repeat(256), until: LAST };
  const wake = {
    id: "w".repeat(40),
    stream: streams[0] ?? "",
    at: LAST,
    isDelivered: true,
    hasProgress: true,
    lease,
  };
  const streamRoot = `https://${"h".repeat(255)}/v1/stream`;
  const subscription = subscriptionOf(configuration, { id: "i".repeat(255), links, wake, streamRoot });
  expect(await store.put(subscription.id, subscription, 0)).toBeGreaterThan(0);
  expect((await store.get(subscription.id))?.subscription).toEqual(subscription);
});
