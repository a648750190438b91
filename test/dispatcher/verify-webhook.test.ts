import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { verifyWebhook } from "../../src/client/verify-webhook.ts";
import {
  newKey,
  publishedKey,
  type SigningKey,
  signature,
  signingKeyOf,
} from "../../src/dispatcher/keyring.ts";

const now = Date.parse("2026-05-01T12:00:00Z");
const body = JSON.stringify({
  ...{ subscription_id: "mailer", wake_id: "w1", generation: 3, callback_token: "secret" },
  ...{ webhook_url: "https://mailer.test/hook?v=2", callback_url: "" },
  streams: [
    {
      ...{ path: "mail/1", link_type: "glob", has_pending: true },
      ...{
        acked_offset: "0000000000000002_0000000000000000",
        tail_offset: "0000000000000005_0000000000000000",
      },
    },
    {
      ...{ path: "mail/2", link_type: "glob", has_pending: false },
      ...{
        acked_offset: "0000000000000001_0000000000000000",
        tail_offset: "0000000000000001_0000000000000000",
      },
    },
  ],
});

let key: SigningKey;
let published: unknown[];
let requests: { readonly path: string; readonly token: string | null; readonly body: unknown }[];
let server = 0;

/** The options of a webhook and its client, whose server publishes the keys. Each test has another server, whose keys are not known yet. */
const options = () => ({
  url: `https://log-${server}.test`,
  subscription: "mailer",
  fetch: async (url: string, init: RequestInit) => {
    const token = new Headers(init.headers).get("Authorization");
    requests.push({ path: new URL(url).pathname, token, body: JSON.parse(String(init.body ?? null)) });
    return Response.json(url.endsWith("jwks.json") ? { keys: published } : { ok: true, next_wake: true });
  },
});

async function publish(): Promise<SigningKey> {
  const made = await newKey();
  published.push(await publishedKey(made));
  return signingKeyOf(made);
}

const call = (header: string, text = body, address = "https://mailer.test/hook?v=2"): Request =>
  new Request(address, {
    method: "POST",
    headers: { "Webhook-Signature": header },
    body: text,
  });

const refused = (why: string) => ({
  problem: { kind: "invalid-signature", detail: expect.stringContaining(why) },
});

beforeEach(async () => {
  vi.useFakeTimers({ toFake: ["Date"], now });
  server += 1;
  [published, requests] = [[], []];
  key = await publish();
});
afterEach(() => {
  vi.useRealTimers();
});

it("a genuine call gives the logs with new records, and its wake is acknowledged with its own token", async () => {
  const wake = await verifyWebhook(call(await signature(key, body, now - 60_000)), options());
  const { subscription, id, generation, logs } = wake;
  expect({ subscription, id, generation, logs }).toEqual({
    ...{ subscription: "mailer", id: "w1", generation: 3 },
    logs: [{ name: "mail/1", from: 2, until: 5 }],
  });
  await wake.ack([{ name: "mail/1", until: 4 }]);
  expect(await wake.done()).toBe(true);
  const acks = [{ stream: "mail/1", offset: "0000000000000004_0000000000000000" }];
  const path = "/v1/stream/__ds/subscriptions/mailer/callback";
  expect(requests.slice(1)).toEqual([
    { path, token: "Bearer secret", body: { wake_id: "w1", generation: 3, acks } },
    { path, token: "Bearer secret", body: { wake_id: "w1", generation: 3, done: true } },
  ]);
});

it("a call is refused if its body, its time or its signature was changed, or if it is old", async () => {
  const genuine = await signature(key, body, now);
  await expect(verifyWebhook(call(genuine, `${body} `), options())).rejects.toMatchObject(
    refused("the body"),
  );
  const later = genuine.replace(/t=\d+/, `t=${now / 1_000 + 1}`);
  await expect(verifyWebhook(call(later), options())).rejects.toMatchObject(refused("the body"));
  const short = genuine.slice(0, -1);
  await expect(verifyWebhook(call(short), options())).rejects.toMatchObject(refused("the body"));
  const old = await signature(key, body, now - 301_000);
  await expect(verifyWebhook(call(old), options())).rejects.toMatchObject(refused("old"));
  await expect(verifyWebhook(call(""), options())).rejects.toMatchObject(refused("no time"));
});

it("a genuine call is refused by a webhook of another subscription, and at another address", async () => {
  const genuine = await signature(key, body, now);
  const other = { ...options(), subscription: "b/mailer" };
  await expect(verifyWebhook(call(genuine), other)).rejects.toMatchObject(
    refused("for the subscription mailer"),
  );
  for (const address of ["https://mailer.test/", "https://mailer.test/hook", "https://b.test/hook?v=2"])
    await expect(verifyWebhook(call(genuine, body, address), options())).rejects.toMatchObject(
      refused("for the address https://mailer.test/hook?v=2"),
    );
  // A proxy that ends the encryption, and one that changes the whole address.
  await verifyWebhook(call(genuine, body, "http://mailer.test/hook?v=2"), options());
  const webhook = "https://mailer.test/hook?v=2";
  await verifyWebhook(call(genuine, body, "http://10.0.0.1:8080/"), { ...options(), webhook });
});

it("keys are fetched once, and again for a new key, but not for each unknown one", async () => {
  const verify = async (by: SigningKey) =>
    verifyWebhook(call(await signature(by, body, Date.now())), options());
  await verify(key);
  await verify(key);
  expect(requests).toHaveLength(1);
  const next = await publish();
  await expect(verify(next)).rejects.toMatchObject(refused("unknown key"));
  expect(requests).toHaveLength(1);
  vi.setSystemTime(now + 11_000);
  await verify(next);
  expect(requests).toHaveLength(2);
});

it("a key that is not published any more is refused after five minutes", async () => {
  const header = await signature(key, body, now + 300_000);
  await verifyWebhook(call(header), options());
  published = [];
  vi.setSystemTime(now + 300_000);
  await expect(verifyWebhook(call(header), options())).rejects.toMatchObject(refused("unknown key"));
});
