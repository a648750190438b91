/** The errors of handlers reach a stand-in for Sentry's server, through Sentry's own SDK. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { afterAll, expect, test } from "vitest";
import { startTimberline } from "../../../src/tools/testing.ts";

/** The lines of all envelopes. Each is a JSON text. */
const lines: string[] = [];
const sentry = createServer(async (request, response) => {
  lines.push(...(await text(request)).trim().split("\n"));
  response.end("{}");
});
await once(sentry.listen(0, "127.0.0.1"), "listening");

const cluster = await startTimberline({
  worker: join(import.meta.dirname, "worker/worker-sentry.ts"),
  nodes: 1,
  vars: { SENTRY_DSN: `http://key@127.0.0.1:${(sentry.address() as AddressInfo).port}/1` },
});
const { client } = cluster;
afterAll(async () => {
  await cluster.stop();
  sentry.close().closeAllConnections();
});

const eventsOf = (log: string) =>
  lines
    .map((line) => JSON.parse(line))
    .filter(({ tags }) => tags?.log === log)
    .map(({ tags, exception }) => ({ ...tags, ...exception.values.at(-1) }))
    .sort((a, b) => a.attempts - b.attempts);

test("each failed attempt arrives with its stack and position, but not the record's content", async () => {
  await client.log("orders/a").append([{ json: "fine" }, { json: "card of Ada" }]);
  const source = { handler: "billing", seq: 1, stacktrace: { frames: expect.any(Array) } };
  await expect
    .poll(() => eventsOf("orders/a"))
    .toMatchObject([1, 2].map((attempts) => ({ ...source, attempts, value: `Declined ${attempts}` })));
  expect(lines.join()).not.toContain("of Ada");
});

test.each([
  ["invalid", 7, /string/],
  ["slow", "slow", /took longer than 10000 ms/],
])("a record that is %s arrives too, although the function throws nothing", async (name, json, message) => {
  await client.log(`orders/${name}`).append({ json });
  await expect
    .poll(() => eventsOf(`orders/${name}`))
    .toMatchObject([{ value: expect.stringMatching(message) }]);
});

test.each(["throws", "hangs"])("a listener that %s changes nothing for the record", async (fault) => {
  const call = client.handler("billing").call(`orders/listener-${fault}`, { json: "card" });
  await expect(call).rejects.toThrow("Declined 2");
});
