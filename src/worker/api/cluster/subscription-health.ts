import * as z from "../../../protocol/http/zod.ts";
import type { SubscriptionDelays } from "../../../protocol/transport/status.ts";

/** The worst comes first. */
const states = ["stopped", "failing", "waiting"] as const;

/** A wake may wait this long for a worker, ms. The alert in monitoring/alerts.yml has the same threshold. */
const waitingMsMax = 600_000;

export const unhealthyOutput = z
  .array(
    z.object({
      id: z
        .string()
        .describe("The subscription's id, or `handler NAME`. A stopped handler waits for an operator."),
      state: z
        .enum(states)
        .describe(
          "`stopped`: it has failed too often, so only new records wake it. `failing`: it is tried again. `waiting`: no worker has claimed its wake for ten minutes.",
        ),
      duration_ms: z.int().describe("How long it has been failing or waiting."),
    }),
  )
  .nullable()
  .describe(
    "Subscriptions that need attention, the worst first, at most ten in each state. Null: their Durable Object did not answer.",
  );

/** The subscriptions that need attention at `now`, ms since the epoch. Each comes once, with its worst state. */
export function unhealthyOf(delays: SubscriptionDelays, now: number): z.infer<typeof unhealthyOutput> {
  return states
    .flatMap((state) =>
      Object.entries(delays[state].longest).map(([id, since]) => ({
        id,
        state,
        duration_ms: Math.max(0, now - since),
      })),
    )
    .filter(({ state, duration_ms }) => state !== "waiting" || duration_ms > waitingMsMax)
    .filter(({ id }, at, all) => all.findIndex((other) => other.id === id) === at);
}
