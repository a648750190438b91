/**
 * The rows that common workloads write, as the strict runtime bills them: three distant nodes with the
 * settings of production. These short runs have no checkpoint: see `test/workerd/goals.test.ts`.
 */
import { randomUUID } from "node:crypto";
import { setTimeout } from "node:timers/promises";
import { describe, expect, test, vi } from "vitest";
import { untilQuiet } from "../../scripts/bench/handlers/bill.ts";
import { sendOrder, withShop } from "../../scripts/bench/handlers/shop.ts";
import { Client } from "../../scripts/bench/regions/client.ts";
import { LEADER } from "../../scripts/bench/regions/cluster.ts";
import { billOfEach } from "../../scripts/cost/count.ts";
import { Timberline } from "../../src/client/index.ts";
import { useCluster } from "../cluster/local-cluster.ts";

/** A machine that stalls adds alarms, producers and elections to a bill. A regression fails each attempt. */
const attempts = { retry: 3 };
const inTurn = { ...attempts, concurrent: false };

const vars = { TIMBERLINE_DISTANT: "on", TIMBERLINE_ADMIN_TOKEN: "admin" };

describe.concurrent("ten appends a second", () => {
  const cluster = useCluster({ vars: { TIMBERLINE_DISTANT: "on" } });

  test.for([
    { to: "ten logs", logs: 10 },
    { to: "one log, each by a new producer", logs: 1, hasIds: true },
    { to: "so many logs that none gets two", logs: 74 },
    { to: "a new log each", logs: 0 },
    { to: "one log", logs: 1 },
  ])("to $to write at most 4 rows each", inTurn, async ({ logs: length, hasIds }, { annotate }) => {
    const client = new Client(cluster.url, LEADER).library;
    const newLog = () => client.log(randomUUID());
    const logs = Array.from({ length }, newLog);
    await Promise.all(logs.map((log) => log.create()));
    const { rows } = await billOfEach(cluster.url, { rate: 10, warmUp: 10, count: 64 }, (at) =>
      (logs[at % length] ?? newLog()).append({ json: at }, { id: hasIds ? String(at) : undefined }),
    );
    await annotate(`${rows} rows`);
    expect(rows).toBeGreaterThan(3);
    expect(rows).toBeLessThanOrEqual(4);
  });
});

test.concurrent.for([
  { how: "at five a second", run: { rate: 5, warmUp: 15, count: 32 }, most: 8 },
  { how: "alone", run: { rate: 0.4, warmUp: 1, count: 12 }, most: 15 },
])("an order with its invoice, $how, writes at most $most rows", attempts, ({ run, most }, { annotate }) =>
  withShop({}, false, async ({ url }) => {
    const client = new Client(url, LEADER);
    const { rows } = await billOfEach(url, run, () => sendOrder(client));
    const { tail } = await client.library.log("invoices").describe();
    await annotate(`${rows} rows`);
    // The last invoice may be in flight.
    expect(tail).toBeGreaterThanOrEqual(run.warmUp + run.count - 1);
    expect(rows).toBeGreaterThan(3);
    expect(rows).toBeLessThanOrEqual(most);
  }),
);

describe.concurrent("an anonymous event stream of a log with a time to live", () => {
  const cluster = useCluster({ vars });
  const admin = () => new Timberline({ url: cluster.url, token: vars.TIMBERLINE_ADMIN_TOKEN });
  const isAsleep = async () => (await admin().cluster().status()).asleep;
  const untilAsleep = () => vi.waitUntil(isAsleep, { timeout: 30_000 });

  /** Opens the stream on a sleeping cluster, and starts a new bill. */
  async function openStream(path: string): Promise<Response> {
    await untilAsleep();
    await cluster.platform.beginDay();
    return fetch(`${cluster.url}/v1/${path}`, { headers: { Accept: "text/event-stream" } });
  }

  async function finalBill() {
    await untilQuiet(cluster.platform);
    const { workerRequests, requests, rowsWritten } = await cluster.platform.usage();
    return { workerRequests, requests, rowsWritten };
  }

  test.for(["logs/LOG/records?from=tail", "stream/LOG?offset=now&live=sse"])(
    "stays within the bounds of docs/guides/browsers.md, from one sleep to the next: %s",
    inTurn,
    async (path, { annotate }) => {
      const name = randomUUID();
      await admin().log(name).create({ public: true, ttlS: 3 });
      const response = await openStream(path.replace("LOG", name));
      expect(response.status, await response.text()).toBe(200);
      const bill = await finalBill();
      await annotate(JSON.stringify(bill));
      expect(bill.workerRequests).toBeLessThanOrEqual(9);
      expect(bill.requests).toBeLessThanOrEqual(60);
      expect(bill.rowsWritten).toBeLessThanOrEqual(40);
    },
  );

  test(
    "stays within its bound if the reader lets the nodes sleep after each page",
    inTurn,
    async ({ annotate }) => {
      const name = randomUUID();
      const log = admin().log(name);
      await log.create({ public: true, ttlS: 120 });
      // Each record is a page. Escaped as JSON it takes 6 MB, which is more than the sockets can buffer.
      const pageBytes = 6_000_000;
      for (let at = 0; at < 4; at += 1) await log.append({ data: "\x01".repeat(pageBytes / 6) });
      // A read renews a log once a tenth of its time to live has passed.
      await setTimeout(12_000);
      const response = await openStream(`logs/${name}/records?from=0`);
      let bytes = 0;
      let pages = 0;
      for await (const chunk of response.body ?? []) {
        bytes += chunk.length;
        if (bytes <= pages * pageBytes) continue;
        pages += 1;
        await untilAsleep();
      }
      const bill = await finalBill();
      await annotate(JSON.stringify({ bytes, ...bill }));
      // A full page takes two calls to the cache, and the stream has six.
      expect(Math.floor(bytes / pageBytes)).toBe(3);
      expect(bill.rowsWritten).toBeLessThanOrEqual(80);
    },
  );
});
