import { setTimeout } from "node:timers/promises";
import type { Log } from "../../src/client/log.ts";
import type { Timberline } from "../../src/client/timberline.ts";

/** How often the shop sells something. */
const everyMs = 60;
const day = 86_400_000;

/** The logs of a small shop, as the screenshots show them. */
export async function fillShop(client: Timberline): Promise<void> {
  const orders = client.log("orders");
  await orders.create({ retention: { ageMs: 90 * day } });
  for (let first = 0; first < 12_000; first += 1_000)
    await orders.append(Array.from({ length: 1_000 }, (_, n) => sale(first + n)));
  await orders
    .consumer("search-index")
    .write({ position: 11_987, lease: { holder: "indexer-2", ttl_ms: 600_000 } });

  await fill(client.log("payments"), 8_200, (n) => ({ json: { order: 4_000 + n, state: "captured" } }));
  await client.log("payments").fork("payments-trial", { until: 8_000 });
  await fill(client.log("audit"), 640, (n) => ({ json: { user: 4_821 + (n % 9), did: "changed a price" } }));
  await client.log("sensors/door").create({ retention: { records: 10_000 } });
  await fill(client.log("sensors/door"), 950, (n) => ({ json: { open: n % 2 === 0 } }));
  await fill(client.log("sensors/freezer"), 4_300, (n) => ({ json: { celsius: -18 - (n % 7) / 10 } }));
  for (const user of [4_821, 4_822, 4_830, 4_907])
    await fill(client.log(`users/${user}/messages`), user % 100, (n) => ({
      data: `Your order ${n} is on its way.`,
    }));
  await client.log("imports/2026-01").create();
  await client.log("imports/2026-01").append({ data: "done" });
  await client.log("imports/2026-01").close();
}

/** Goes on selling until the signal is aborted. */
export async function sell(orders: Log, signal: AbortSignal): Promise<void> {
  for (let n = 12_000; !signal.aborted; n++) {
    await orders.append(sale(n));
    await setTimeout(everyMs);
  }
}

async function fill(
  log: Log,
  length: number,
  record: (n: number) => Parameters<Log["append"]>[0],
): Promise<void> {
  await log.create();
  for (let first = 0; first < length; first += 1_000)
    await log.append(
      Array.from({ length: Math.min(1_000, length - first) }, (_, n) => record(first + n)).flat(),
    );
}

const goods = ["lantern", "tent", "wool blanket", "camping stove", "rope, 20 m", "map of the coast"];

function sale(n: number) {
  const json = {
    order: 4_000 + n,
    item: goods[(n * 7) % goods.length],
    quantity: 1 + (n % 3),
    cents: 900 + ((n * 137) % 90) * 100,
  };
  return { json, headers: { source: n % 4 === 0 ? "app" : "web" } };
}
