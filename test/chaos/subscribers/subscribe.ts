import { untilServed } from "../../../src/tools/local/requests.ts";
import type { SubscriptionPlan } from "../world/plan.ts";
import type { Scene } from "../world/scene.ts";
import { announcements, pullWakes } from "./puller.ts";
import { Subscription } from "./subscription.ts";
import { Webhook } from "./webhook.ts";
import { Worker } from "./worker.ts";

/** Creates a subscription, and adds its workers to the scene. */
export async function subscribe(scene: Scene, plan: SubscriptionPlan): Promise<Subscription> {
  const subscription = new Subscription(scene, plan);
  await (plan.type === "webhook" ? byWebhook(scene, subscription) : byPulling(scene, subscription));
  return subscription;
}

async function byWebhook(scene: Scene, subscription: Subscription): Promise<void> {
  const { url } = await scene.lineOf(`the worker of ${subscription.plan.id}`);
  const { receiver } = new Webhook(scene, subscription, url);
  await receiver.start();
  await subscription.make(receiver.url);
  const stopped = new Promise<void>((resolve) => {
    scene.over.addEventListener("abort", () => resolve(receiver.stop()), { once: true });
  });
  scene.add(stopped);
}

async function byPulling(scene: Scene, subscription: Subscription): Promise<void> {
  const { id, workers } = subscription.plan;
  const log = new URL(`/v1/logs/${encodeURIComponent(subscription.wakeStream)}`, scene.cluster.url);
  const headers = { "Content-Type": "application/json" };
  await untilServed(log, { method: "PUT", headers, body: '{"content_type":"application/json"}' });
  await subscription.make(null);
  for (let at = 0; at < workers; at += 1) {
    const name = `worker ${at} of ${id}`;
    const { url } = await scene.lineOf(name);
    const worker = new Worker(scene, subscription, scene.randomOf(name), url);
    scene.add(pullWakes(scene, subscription, worker, name));
  }
}

/** Notes, at the end, which wakes were announced. */
export async function noteAnnouncements(scene: Scene, subscription: Subscription): Promise<void> {
  if (subscription.plan.type === "webhook") return;
  const { records } = await announcements(scene.cluster.url, subscription, 0);
  subscription.history.announced = records.map(({ json }) => json.generation);
}
