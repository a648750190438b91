import { fromBase64Url } from "./codec.ts";
import { Connection } from "./connection.ts";
import { camelCased, TimberlineError } from "./errors.ts";
import type { TimberlineOptions } from "./options.ts";
import { Wake, type WakeReport } from "./subscription.ts";

/** How old a call may be, ms, and how far the clocks may differ. */
const ageMaxMs = 300_000;
/** How long keys are used before they are fetched again, ms. A revoked key works until then. */
const keysMs = 300_000;
/** The shortest time between two fetches for an unknown key, ms. Anyone can send a call with an unknown key. */
const unknownMs = 10_000;
/** How long the request for the keys is tried, ms. It is short, because a webhook must answer in time. */
const retryForMs = 5_000;

/** 64 bytes in base64url. */
const signaturePattern = /^[\w-]{86}$/;

interface PublicKey {
  readonly kty: string;
  readonly crv: string;
  readonly x: string;
  readonly kid: string;
}

interface KeySet {
  readonly keys: readonly PublicKey[];
  /** ms since the epoch. */
  readonly fetchedAt: number;
}

/** The fetched key sets, by their addresses. */
const keySets = new Map<string, KeySet>();

interface Notification extends Omit<WakeReport, "token"> {
  readonly subscriptionId: string;
  readonly webhookUrl: string;
  readonly callbackToken: string;
}

/** The options of the client, and which calls a webhook expects. */
export interface WebhookOptions extends TimberlineOptions {
  /** The id of the expected subscription. Other users could point their own subscriptions at this webhook. */
  readonly subscription: string;
  /** The address that the subscription calls. Give it if a proxy changes the address. @default request.url */
  readonly webhook?: string;
}

/**
 * Checks the call of a webhook, and returns its wake. The call must be genuine, for this subscription and this address, and at
 * most five minutes old. Otherwise this throws the problem `invalid-signature`. Answer with `Response.json({ done: true })` when
 * all is done. Or answer at once with any 2xx, and call the wake's `done` later.
 *
 * A wake may come twice, and anyone who has seen a call can send it again within the five minutes. `await wake.ack([])` throws
 * the problem `wake-over` if the work is done already.
 * @example const wake = await verifyWebhook(request, { url: "https://log.example", subscription: "mailer" });
 */
export async function verifyWebhook(request: Request, options: WebhookOptions): Promise<Wake> {
  const connection = new Connection({ retryForMs, ...options });
  const body = await request.text();
  const parts = new URLSearchParams((request.headers.get("Webhook-Signature") ?? "").replaceAll(",", "&"));
  const part = (name: string): string => parts.get(name) ?? "";
  const time = part("t");
  if (!(Math.abs(Date.now() - Number(time) * 1_000) <= ageMaxMs)) throw invalid("has no time, or an old one");
  const key = await keyOf(connection, part("kid"));
  if (key === undefined) throw invalid("names an unknown key");
  if (!(await isSignature(part("ed25519"), key, `${time}.${body}`))) throw invalid("does not match the body");
  const call = camelCased<Notification>(JSON.parse(body));
  if (call.subscriptionId !== options.subscription)
    throw invalid(`is for the subscription ${call.subscriptionId}, not for ${options.subscription}`);
  const address = options.webhook ?? request.url;
  if (endpointOf(call.webhookUrl) !== endpointOf(address))
    throw invalid(`is for the address ${call.webhookUrl}, not for ${address}`);
  return new Wake({ ...call, token: call.callbackToken }, connection, call.subscriptionId, "callback");
}

/** An address without its scheme, because a proxy may have ended the encryption. */
function endpointOf(address: string): string {
  const { host, pathname, search } = new URL(address);
  return host + pathname + search;
}

async function keyOf(connection: Connection, kid: string): Promise<PublicKey | undefined> {
  const path = "stream/__ds/jwks.json";
  const url = connection.url(path);
  const known = keySets.get(url);
  const key = known?.keys.find((one) => one.kid === kid);
  const ageMs = Date.now() - (known?.fetchedAt ?? 0);
  if (ageMs < (key === undefined ? unknownMs : keysMs)) return key;
  const { keys } = await connection.ask<Pick<KeySet, "keys">>("GET", path);
  keySets.set(url, { keys, fetchedAt: Date.now() });
  return keys.find((one) => one.kid === kid);
}

async function isSignature(text: string, { kty, crv, x }: PublicKey, signed: string): Promise<boolean> {
  if (!signaturePattern.test(text)) return false;
  const key = await crypto.subtle.importKey("jwk", { kty, crv, x }, "Ed25519", false, ["verify"]);
  return crypto.subtle.verify("Ed25519", key, fromBase64Url(text), new TextEncoder().encode(signed));
}

function invalid(why: string): TimberlineError {
  const detail = `The webhook's signature ${why}.`;
  return new TimberlineError({ kind: "invalid-signature", status: 401, detail });
}
