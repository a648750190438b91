import { boundedText } from "../protocol/http/response-text.ts";
import type * as z from "../protocol/http/zod.ts";
import type { notificationOutput } from "../protocol/subscriptions/output.ts";
import type { Subscription } from "../protocol/subscriptions/state.ts";
import { wokenStreams } from "../protocol/subscriptions/view.ts";
import { inTime } from "../protocol/transport/time.ts";
import { type SigningKey, signature } from "./keyring.ts";

/**
 * `taken`: the webhook answers later, by the callback. `done`: it has processed everything that was reported. Tenants can read
 * `error`, so it never quotes an answer or an exception.
 */
export type DeliveryResult = "taken" | "done" | { readonly error: string };

/** How long a webhook may take, ms, even if its lease is longer. */
const timeoutMsMax = 30_000;
/** The most that is read of an answer, bytes. */
const answerBytesMax = 65_536;

/**
 * Calls a webhook with the wake in flight (Durable Streams §7.1). The call may take as long as the wake's lease. Redirections are
 * not followed, because their address was not checked.
 */
export async function callWebhook(
  subscription: Subscription,
  token: string,
  key: SigningKey,
  now: number,
): Promise<DeliveryResult> {
  const { id, generation, wake, streamRoot, configuration } = subscription;
  const { webhookUrl, leaseTtlMs } = configuration;
  if (webhookUrl === null || wake === null) throw new Error("there is no wake for a webhook");
  // The signed body names the subscription and the address, so the call can't be replayed elsewhere.
  const body = JSON.stringify({
    subscription_id: id,
    wake_id: wake.id,
    generation,
    streams: wokenStreams(subscription),
    webhook_url: webhookUrl,
    callback_url: `${streamRoot}/__ds/subscriptions/${encodeURIComponent(id)}/callback`,
    callback_token: token,
  } satisfies z.infer<typeof notificationOutput>);
  const headers = {
    "Content-Type": "application/json",
    "Webhook-Signature": await signature(key, body, now),
  };
  const init = { method: "POST", headers, body, redirect: "manual" } as const;
  try {
    return await inTime(Math.min(leaseTtlMs, timeoutMsMax), async (signal) => {
      const response = await fetch(webhookUrl, { ...init, signal });
      if (response.ok) return (await saysDone(response)) ? "done" : "taken";
      await response.body?.cancel();
      console.warn(`the webhook of the subscription ${id} answered ${response.status}`);
      return { error: `The webhook answered ${response.status}.` };
    });
  } catch (error) {
    console.warn(`the webhook of the subscription ${id} could not be called:`, error);
    return { error: "The webhook did not answer." };
  }
}

/** Whether the answer is `{"done": true}`. Any other answer only means that the wake has arrived. */
async function saysDone(response: Response): Promise<boolean> {
  const text = await boundedText(response, answerBytesMax);
  if (text === null) return false;
  try {
    return JSON.parse(text)?.done === true;
  } catch {
    return false;
  }
}
