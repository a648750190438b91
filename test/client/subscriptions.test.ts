import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { WokenLog } from "../../src/client/subscription.ts";
import { Timberline } from "../../src/client/timberline.ts";
import { verifyWebhook } from "../../src/client/verify-webhook.ts";
import { useCluster } from "../cluster/local-cluster.ts";

const cluster = useCluster();
const patience = { timeout: 60_000 };

describe("a subscription", () => {
  it("wakes workers, which claim, acknowledge and end their work", async () => {
    const client = new Timberline({ url: cluster.url });
    await client.log("wakes").create({ contentType: "application/json" });
    const subscription = client.subscription("pool");
    const settings = { pattern: "jobs/*", wakeLog: "wakes", lease: "20s" } as const;
    const state = await subscription.create(settings);
    expect(state).toMatchObject({ id: "pool", type: "pull-wake", logs: [], leaseTtlMs: 20_000 });
    expect(await subscription.claim("worker-1")).toBeNull();
    const jobs = client.log("jobs/1");
    await jobs.create();
    await jobs.append([{ json: 1 }, { json: 2 }]);
    const { records } = await client.log("wakes").page({ waitMs: 20_000 });
    expect(records[0]?.json).toMatchObject({ type: "wake", subscription_id: "pool", stream: "jobs/1" });
    const wake = await subscription.claim("worker-1");
    expect(wake?.logs).toEqual([{ name: "jobs/1", from: 0, until: 2 }]);
    expect(await subscription.claim("worker-2")).toBeNull();
    await wake?.ack([{ name: "jobs/1", until: 1 }]);
    await wake?.release();
    const rest = await subscription.claim("worker-2");
    expect(rest?.logs).toEqual([{ name: "jobs/1", from: 1, until: 2 }]);
    expect(await rest?.done()).toBe(false);
    await expect(wake?.done()).rejects.toMatchObject({ problem: { kind: "wake-over" } });
    expect((await subscription.get()).logs).toEqual([{ name: "jobs/1", from: 2, linkType: "glob" }]);
  });

  it("has logs that are added and removed by name", async () => {
    const client = new Timberline({ url: cluster.url });
    await client.log("by/name").create();
    const subscription = client.subscription("named");
    await subscription.create({ logs: ["other"], wakeLog: "wakes-of-named" });
    await subscription.link(["by/name"]);
    await subscription.unlink("other");
    expect((await subscription.get()).logs.map(({ name }) => name)).toEqual(["by/name"]);
    await subscription.delete();
    await expect(subscription.get()).rejects.toMatchObject({ problem: { kind: "subscription-not-found" } });
    const refused = subscription.create({ logs: ["a"], webhook: "http://elsewhere.test" });
    await expect(refused).rejects.toMatchObject({ problem: { kind: "webhook-url-rejected" } });
  });
});

describe("a webhook", () => {
  const seen: WokenLog[] = [];
  const calls: Request[] = [];
  const verified = (call: Request) => verifyWebhook(call, { url: cluster.url, subscription: "hook" });
  /** A webhook as a Worker has it, behind Node's server. */
  const server = createServer(async (request, response) => {
    const headers = { "Webhook-Signature": String(request.headers["webhook-signature"]) };
    const address = `http://${request.headers.host}${request.url}`;
    const call = new Request(address, { method: "POST", headers, body: await text(request) });
    calls.push(call.clone());
    seen.push(...(await verified(call)).logs);
    response.end(JSON.stringify({ done: true }));
  });
  beforeAll(() => new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve)));
  afterAll(() => new Promise((resolve) => server.close(resolve)));

  it("verifies its calls, and is done with them", async () => {
    const client = new Timberline({ url: cluster.url });
    const webhook = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
    const subscription = client.subscription("hook");
    await subscription.create({ pattern: "mail/*", webhook });
    await client.log("mail/1").create();
    await client.log("mail/1").append({ json: "hello" });
    await expect
      .poll(async () => (await subscription.get()).logs, patience)
      .toEqual([{ name: "mail/1", from: 1, linkType: "glob" }]);
    expect(seen[0]).toEqual({ name: "mail/1", from: 0, until: 1 });
    // Somebody has recorded the call, and sends it again: the signature is right, but the server knows that the wake is over.
    const [recorded] = calls;
    const again = recorded && (await verified(recorded));
    await expect(again?.ack([])).rejects.toMatchObject({ problem: { kind: "wake-over" } });
    await subscription.delete();
  });
});
