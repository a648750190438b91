import { expect, onTestFinished, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { useCluster } from "../../cluster/local-cluster.ts";
import { statusOf } from "../../cluster/requests.ts";
import { done, Receiver } from "../../dispatcher/receiver.ts";

// A busy machine must not cause an election: the depth is that under one leader.
const cluster = useCluster({
  vars: { ELECTION_TIMEOUT_MS: "5000", HEARTBEAT_MS: "500", FOLLOW_WRITERS: "off" },
});

const count = 200;
const patience = { interval: 250, timeout: 100_000 };

async function send(method: string, path: string, body: unknown): Promise<void> {
  const init = { method, headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) };
  const response = await fetch(`${cluster.url}/v1/stream/${path}`, init);
  expect(response.ok, await response.text()).toBe(true);
}

const untilAsleep = () => expect.poll(async () => (await statusOf(cluster.url)).asleep, patience).toBe(true);

/** Makes a stream with its subscriptions, and waits until the cluster sleeps. */
async function subscribe(stream: string, configuration: object): Promise<void> {
  await send("PUT", stream, []);
  const put = (at: number) =>
    send("PUT", `__ds/subscriptions/${stream}-${at}`, {
      streams: [stream],
      lease_ttl_ms: 600_000,
      ...configuration,
    });
  for (let at = 0; at < count; at += 20)
    await Promise.all(Array.from({ length: 20 }, (_, next) => put(at + next)));
  await untilAsleep();
  // The nodes of a quiet cluster have left memory, and their stubs with them.
  for (const node of [1, 2, 3]) await cluster.platform.move(`main/${node}`);
  await untilAsleep();
  await cluster.platform.beginDay();
}

test("one append wakes 200 subscriptions, and leader and dispatcher do not call each other ever deeper", async ({
  annotate,
}) => {
  await send("PUT", "wakes", []);
  await subscribe("orders", { type: "pull-wake", wake_stream: "wakes" });
  await cluster.platform.set({ plan: "free", oneWayMs: 35 });
  const beganAt = performance.now();
  await send("POST", "orders", [1]);
  // Only a live reader watches: each other request would give the leader a shallow event.
  const woken = new Set<unknown>();
  for await (const { json } of new Timberline({ url: cluster.url }).log("wakes").tail({ from: 0 }))
    if (woken.add(Object(json).subscription_id).size === count) break;
  const { depth, subrequests, refused } = await cluster.platform.usage();
  await annotate(`${Math.round(performance.now() - beganAt)} ms, depth ${depth}, ${subrequests} subrequests`);
  expect(refused).toEqual({});
  expect(depth).toBeLessThanOrEqual(4);
});

test("one append calls 200 webhooks, and no invocation passes the subrequests of the free plan", async ({
  annotate,
}) => {
  const receiver = await new Receiver(() => done).start();
  onTestFinished(() => receiver.stop());
  await cluster.platform.set({});
  await subscribe("mails", { type: "webhook", webhook: { url: receiver.url } });
  await cluster.platform.set({ plan: "free", oneWayMs: 35 });
  const beganAt = performance.now();
  await send("POST", "mails", [1]);
  const called = () => new Set(receiver.received.map(({ body }) => body.subscription_id)).size;
  await expect.poll(called, patience).toBe(count);
  const { depth, subrequests, refused } = await cluster.platform.usage();
  await annotate(`${Math.round(performance.now() - beganAt)} ms, depth ${depth}, ${subrequests} subrequests`);
  expect(refused).toEqual({});
  expect(depth).toBeLessThanOrEqual(4);
});
