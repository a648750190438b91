import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { afterAll, expect, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { startTimberline } from "../../../src/tools/testing.ts";
import { filesOf } from "../../support/docs/page.ts";
import { linkPackages } from "./packages.ts";

const directory = mkdtempSync(join(tmpdir(), "timberline-webhooks-"));
afterAll(() => rmSync(directory, { recursive: true }));
linkPackages(directory);
for (const [name, code] of filesOf("recipes.md")) writeFileSync(join(directory, name), code);
// The page's own Worker runs the other recipes.
writeFileSync(
  join(directory, "worker.ts"),
  'import "./webhook.ts"; export { default, TimberlineNode, TimberlineRunner } from "timberline";',
);

const newSecret = () => `whsec_${randomBytes(32).toString("base64")}`;

/** Longer than the first delay of the usual backoff can be. */
const retryAfterSeconds = 2;

interface Delivery {
  readonly id: string | null;
  readonly status: number;
  /** Ms since the epoch. */
  readonly at: number;
}

/** A server with the guide's `verify`. Each event names the status that its first delivery gets. */
async function startReceiver(secret: string) {
  const { verify } = await import(join(directory, "receiver.ts"));
  const deliveries: Delivery[] = [];
  const server = createServer(async (incoming, response) => {
    const headers = incoming.headers as Record<string, string>;
    const request = new Request(receiver.url, { method: "POST", headers, body: await text(incoming) });
    const id = request.headers.get("webhook-id");
    const status: number = await verify(request, receiver.secret).then(
      (event: { status: number }) => (deliveries.some((earlier) => earlier.id === id) ? 204 : event.status),
      () => 401,
    );
    deliveries.push({ id, status, at: Date.now() });
    response.writeHead(status, { "Retry-After": retryAfterSeconds, Location: "/elsewhere" }).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const receiver = {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    secret,
    deliveries,
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
  return receiver;
}

test("the guide's webhook is signed, keeps its id in retries, and gives up only after a refusal", async () => {
  const secret = newSecret();
  await using receiver = await startReceiver(secret);
  const vars = { WEBHOOK_URL: receiver.url, WEBHOOK_SECRET: secret };
  await using cluster = await startTimberline({ worker: join(directory, "worker.ts"), nodes: 1, vars });
  const client = new Timberline({ url: cluster.url });
  const webhook = client.handler("webhook");
  const letter = async () => (await webhook.deadLetters().next()).value;
  const { deliveries } = receiver;
  const statusesById = () =>
    Array.from(Map.groupBy(deliveries, ({ id }) => id).values(), (same) => same.map(({ status }) => status));

  await client.log("events").append([429, 503, 302, 200].map((status) => ({ json: { status, to: "Zoë" } })));
  await expect.poll(statusesById).toEqual([[429, 204], [503, 204], [302, 204], [200]]);
  const [limitedAt = 0, retriedAt = 0] = deliveries.map(({ at }) => at);
  expect(retriedAt - limitedAt).toBeGreaterThan(retryAfterSeconds * 900);

  receiver.secret = newSecret();
  await client.log("events").append({ json: { status: 200 } });
  await expect.poll(letter).toMatchObject({ seq: 4, attempts: 1, error: expect.stringContaining("401") });

  receiver.secret = secret;
  await webhook.retryDeadLetters();
  await expect.poll(letter).toBeUndefined();
  expect(statusesById().slice(4)).toEqual([[401, 204]]);
});
