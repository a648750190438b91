import type { UnhealthySubscription } from "../cluster-status.ts";
import type { SubscriptionListed } from "../subscription.ts";
import { span, visible } from "./text.ts";

/** Whom a subscription wakes. */
export function wokenBy({ webhook, wakeLog }: SubscriptionListed): string {
  return webhook === null ? `workers that follow ${wakeLog}` : webhook.url;
}

/** What is wrong with the first of these subscriptions, and the names of the others. Null: there are none. */
export function unhealthyText([worst, ...others]: readonly UnhealthySubscription[]): string | null {
  if (worst === undefined) return null;
  const time = span(worst.durationMs);
  const trouble = {
    stopped: `has stopped after failing for ${time}: only new records wake it`,
    failing: `has been failing for ${time}: the Worker's log says why`,
    waiting: `has been waiting for a worker for ${time}`,
  }[worst.state];
  const more = others.length === 0 ? "" : ` Also look at ${others.map(({ id }) => id).join(", ")}.`;
  const [, handler] = worst.id.split(" ");
  if (handler !== undefined) {
    const what = worst.state === "stopped" ? "has stopped at a record that first failed" : "began to fail";
    return visible(
      `The handler ${handler} ${what} ${time} ago: \`timberline handlers get ${handler}\` says where.${more}`,
    );
  }
  return visible(`The subscription ${worst.id} ${trouble}.${more}`);
}
