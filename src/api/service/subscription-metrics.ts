import type { SubscriptionDelays } from "../../transport/status.ts";
import { countSamples, type Metric } from "./exposition.ts";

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
export const subscriptionMetrics: readonly Metric<SubscriptionDelays>[] = [
  ...metricsOf("waiting", "whose wake no worker has claimed"),
  ...metricsOf("failing", "whose last delivery failed, or whose last wake ended without progress"),
  ...metricsOf("stopped", "that failed too often, so that only new records wake them"),
];
