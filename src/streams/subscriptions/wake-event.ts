import { Problem } from "../../http/problem.ts";
import type * as z from "../../http/zod.ts";
import { encodeRecords } from "../../log/records.ts";
import { appendCommand } from "../../log/state.ts";
import type { Backing } from "./backing.ts";
import type { wakeEventOutput } from "./output.ts";
import type { Subscription } from "./state.ts";
import type { DeliveryResult } from "./webhook.ts";

/**
 * Appends the wake in flight to its wake stream (Durable Streams §7.2), only once however often it is tried: a
 * subscription is a producer, and each generation is an epoch, so an older one is refused after a newer one. It fails
 * while the stream does not exist, is closed, or would pass a limit of its tenant.
 */
export async function appendWakeEvent(backing: Backing, subscription: Subscription): Promise<DeliveryResult> {
  const { id, prefix: tenant, limits, incarnation, generation, wake, configuration } = subscription;
  if (wake === null || configuration.wakeStream === null) throw new Error("there is no wake to report");
  const event: z.infer<typeof wakeEventOutput> = {
    type: "wake",
    subscription_id: id,
    stream: wake.stream,
    generation,
    ts: wake.at,
  };
  const value = new TextEncoder().encode(JSON.stringify(event));
  const records = encodeRecords([{ format: "json", headers: [], value }]);
  const producer = { id: `wake:${incarnation}`, epoch: generation, seq: 0 };
  const parts = { producer, contentType: "application/json" };
  const command = appendCommand(configuration.wakeStream, { count: 1, records }, parts);
  const outcome = await backing.command(command, { tenant, ...(limits && { limits }) }).catch(refusalOfLimit);
  if (outcome.kind === "appended") return "taken";
  const { reason } = outcome.refusal;
  if (reason === "stale-producer-epoch" || reason === "batch-trimmed") return "taken";
  console.warn(`the wake stream of the subscription ${id} refuses its event: ${reason}`);
  return "failed";
}

/** A limit is a failure of the delivery, which backs off. Any other problem is one of the cluster. */
function refusalOfLimit(error: unknown) {
  const isLimit = error instanceof Problem && ["quota-exceeded", "too-many-requests"].includes(error.kind);
  if (!isLimit) throw error;
  return { kind: "refused", refusal: { reason: error.kind } } as const;
}
