import { expect, onTestFinished, test, vi } from "vitest";
import { checksOf } from "../../../src/tools/cli/commands/status.ts";
import { connect } from "../../../src/tools/cli/connect.ts";
import { sentenceOf } from "../../../src/tools/cli/failure.ts";
import { useCluster } from "../../cluster/local-cluster.ts";
import { done, Receiver } from "../../dispatcher/receiver.ts";

const patience = { timeout: 60_000, interval: 50 };
const cluster = useCluster({ onLog: () => undefined });
const connected = () => connect({ url: cluster.url });

async function doctor(): Promise<string | undefined> {
  for await (const { what, text } of checksOf(connected(), "0")) if (what === "health") return text;
  return undefined;
}

test.each([
  ["duration", { activeS: 0 }, "account-limit"],
  ["rows read", { rowsRead: 0 }, "outcome-unknown"],
  ["rows written", { rowsWritten: 0 }, "outcome-unknown"],
])("the limit of %s is named by an append and by doctor, until it ends", async (what, budget, kind) => {
  const { timberline } = connected();
  const log = timberline.log(what.replace(" ", "-"));
  await log.append({ data: "before" });
  await vi.waitUntil(async () => (await timberline.cluster().status()).asleep, patience);
  await cluster.platform.set({ budget });
  const named = `daily limit of ${what}. That ends at 00:00 UTC`;
  const error = await log.append({ data: "once" }, { id: "once" }).catch((error: unknown) => error);
  expect(error).toMatchObject({ problem: { kind } });
  expect(sentenceOf(error)).toContain(named);
  expect(await doctor()).toContain(named);
  await cluster.platform.set({});
  expect(await log.append({ data: "once" }, { id: "once" })).toMatchObject({ start: 1, end: 2 });
  await expect.poll(doctor, patience).toContain("All is well");
});

test("webhooks that hang at twelve hosts leave a connection to a healthy one", async () => {
  const hanging = await Promise.all(Array.from({ length: 12 }, () => new Receiver().start()));
  const healthy = await new Receiver(() => done).start();
  onTestFinished(async () => void (await Promise.all([healthy, ...hanging].map((host) => host.stop()))));
  for (const [at, host] of [healthy, ...hanging].entries()) {
    host.reactions.push({ status: 500 }, null);
    const pattern = host === healthy ? "healthy" : "hanging";
    await fetch(`${cluster.url}/v1/stream/__ds/subscriptions/${at}`, {
      method: "PUT",
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify({ type: "webhook", pattern, webhook: { url: host.url } }),
    });
  }
  const { timberline } = connected();
  await timberline.log("hanging").append({ data: "x" });
  await vi.waitUntil(() => hanging.flatMap(({ received }) => received).length >= 12 + 3, patience);
  await timberline.log("healthy").append({ data: "x" });
  await vi.waitFor(() => healthy.call(0), patience);
  expect(await cluster.platform.usage()).toMatchObject({ queued: 0 });
});
