import type { SubscriptionDelays } from "../../transport/status.ts";
import { isStopped } from "./backoff.ts";
import type { Subscription } from "./state.ts";

/** How many are named, so that the metrics of a thousand subscriptions stay small. */
const namedMax = 10;

/** Which subscriptions do not go on by themselves, or fail. */
export function delaysOf(subscriptions: readonly Subscription[]): SubscriptionDelays {
  return {
    waiting: lateBy(subscriptions, waitsSince),
    failing: lateBy(subscriptions, ({ retry }) => retry?.since ?? null),
    stopped: lateBy(subscriptions, ({ retry }) => (isStopped(retry) ? (retry?.since ?? null) : null)),
  };
}

function lateBy(
  subscriptions: readonly Subscription[],
  sinceOf: (subscription: Subscription) => number | null,
): SubscriptionDelays["waiting"] {
  const late = subscriptions.flatMap((subscription): readonly [id: string, since: number][] => {
    const since = sinceOf(subscription);
    return since === null ? [] : [[subscription.id, since]];
  });
  const longest = late.toSorted(([, a], [, b]) => a - b).slice(0, namedMax);
  return { count: late.length, longest: Object.fromEntries(longest) };
}

/** A webhook needs no worker: it either takes its wake at once, or fails. */
function waitsSince({ wake }: Subscription): number | null {
  return wake?.isDelivered && wake.lease === null ? wake.at : null;
}
