import ipaddr from "ipaddr.js";
import { boundedText } from "../../http/body.ts";
import type * as z from "../../http/zod.ts";
import { inTime } from "../../transport/time.ts";
import { type SigningKey, signature } from "./keyring.ts";
import type { notificationOutput } from "./output.ts";
import type { Subscription } from "./state.ts";
import { wokenStreams } from "./view.ts";

/** `taken`: the webhook answers later, by the callback. `done`: it has processed everything that was reported. */
export type DeliveryResult = "taken" | "done" | "failed";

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
      return "failed";
    });
  } catch (error) {
    console.warn(`the webhook of the subscription ${id} could not be called:`, error);
    return "failed";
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

const lengthMax = 2_048;

/** Names of local networks (RFC 6761, RFC 6762, RFC 8375), and of cloud metadata services. */
const localDomains = ["localhost", "local", "internal", "localdomain", "home.arpa"];

/** The assigned IPv6 unicast addresses (RFC 4291 §2.4, the registry of IANA). */
const globalUnicast = ipaddr.IPv6.parseCIDR("2000::/3");

/**
 * Why a webhook must not have this address; null if it may (Durable Streams §6.2, §12.8). A name is not resolved,
 * because its address may change before it is called. `isLocal`: `http://localhost` and `http://127.0.0.x` are allowed
 * too.
 */
export function webhookUrlFault(text: string, isLocal: boolean): string | null {
  const url = text.length <= lengthMax ? URL.parse(text) : null;
  if (url === null) return `must be an absolute URL of at most ${lengthMax} characters`;
  if (!text.isWellFormed()) return "must be Unicode";
  if (url.username !== "" || url.password !== "") return "must not carry credentials";
  const host = url.hostname.replace(/\.+$/, "");
  if (url.protocol === "http:" && isLocal && isDevelopmentHost(host)) return null;
  if (url.protocol !== "https:") return "must use https";
  const address = host.replace(/^\[(.*)\]$/, "$1");
  if (ipaddr.isValid(address))
    return isPublicAddress(address) ? null : "must not name an address that is not public";
  return isPublicName(host) ? null : "must not name a host of a local network";
}

function isDevelopmentHost(host: string): boolean {
  return host === "localhost" || /^127\.0\.0\.[0-9]{1,3}$/.test(host);
}

/** An IPv6 address that wraps an IPv4 address is refused too: it is not plain unicast, or is outside the assigned range. */
function isPublicAddress(text: string): boolean {
  const address = ipaddr.parse(text);
  const isGivenOut = address instanceof ipaddr.IPv4 || address.match(globalUnicast);
  return isGivenOut && address.range() === "unicast";
}

function isPublicName(host: string): boolean {
  const isLocalName = localDomains.some((domain) => host === domain || host.endsWith(`.${domain}`));
  return host.includes(".") && !isLocalName;
}
