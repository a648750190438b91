import { Timberline } from "../../../src/client/timberline.ts";
import { clientOf, crashLeader, expectEqual, type Setting } from "./scenario.ts";

const numbers = (count: number): readonly number[] => Array.from({ length: count }, (_, i) => i);

/**
 * Of two workers one dies: the server never hears of it again. The other one goes on, and each effect is
 * there once.
 */
export async function aDeadWorkerIsReplaced(setting: Setting): Promise<void> {
  const client = clientOf(setting);
  const [orders, bills] = [client.log("scenario-orders"), client.log("scenario-bills")];
  await Promise.all([orders.create(), bills.create()]);
  let isDead = false;
  const mortal = new Timberline({
    url: setting.url,
    ...(setting.token === undefined ? {} : { token: setting.token }),
    fetch: (url, init) => (isDead ? Promise.reject(new TypeError("dead")) : fetch(url, init)),
  });
  const work = async (worker: Timberline, diesAt?: number): Promise<void> => {
    const records = worker.log("scenario-orders").consume("billing", { lease: "3s" });
    for await (const { seq, json } of records) {
      await bills.append({ json }, { id: `billing-${seq}` });
      isDead ||= seq === diesAt;
      if (seq === diesAt) break;
    }
  };
  const write = async (): Promise<void> => {
    for (const json of numbers(60)) {
      if (json % 20 === 10) await crashLeader(setting);
      await orders.append({ json });
    }
    await orders.close();
  };
  const replace = async (): Promise<void> => {
    // The first effect is that of the other worker, which has the lease.
    await bills.page({ waitMs: 30_000 });
    await work(client);
  };
  await Promise.all([work(mortal, 15), write(), replace()]);
  expectEqual(isDead, true, "the end of the first worker");
  const seen = new Set<unknown>();
  for await (const { json } of bills.read()) seen.add(json);
  expectEqual((await bills.describe()).tail, 60, "the number of effects");
  expectEqual([...seen], numbers(60), "the effects");
  expectEqual((await orders.consumer("billing").get()).position, 60, "the position");
}

/** Three workers that each do ten records and end: together they do each record once, in order. */
export async function workersTakeTurns(setting: Setting): Promise<void> {
  const log = clientOf(setting).log("scenario-turns");
  await log.create();
  await log.append(numbers(30).map((json) => ({ json })));
  const done: unknown[] = [];
  const work = async (): Promise<void> => {
    // If the machine stalls for longer than the lease, another worker does the same records again.
    const records = log.consume("turns", { lease: "20s", commit: "manual" });
    let count = 0;
    for await (const { json } of records) {
      done.push(json);
      count += 1;
      if (count === 10 && (await records.commit())) break;
    }
  };
  await Promise.all([work(), work(), work()]);
  expectEqual(done, numbers(30), "the work");
  const consumers: string[] = [];
  for await (const { name, lease } of log.consumers()) consumers.push(`${name} ${lease}`);
  expectEqual(consumers, ["turns null"], "the consumers");
  await log.consumer("turns").delete();
}
