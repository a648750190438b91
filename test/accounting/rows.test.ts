/**
 * The rows that common workloads write, as the strict runtime bills them: three distant nodes with the
 * settings of production. docs/explanation/cost.md states these counts.
 */
import { randomUUID } from "node:crypto";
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

  // The bounds of the worst cases, 9.8 and 21.8, are the bills of indexes that have every row.
  test.for([
    { to: "ten logs", logs: 10, most: 6 },
    { to: "one log, each by a new producer", logs: 1, hasIds: true, most: 9.8 },
    { to: "so many logs that none gets two", logs: 74, most: 9.8 },
    { to: "a new log each", logs: 0, most: 21.8 },
    // This bound is the tightest, so it comes when the other clusters have started.
    { to: "one log", logs: 1, most: 4 },
  ])("to $to write at most $most rows each", inTurn, async ({ logs: length, hasIds, most }, { annotate }) => {
    const client = new Client(cluster.url, LEADER).library;
    const newLog = () => client.log(randomUUID());
    const logs = Array.from({ length }, newLog);
    await Promise.all(logs.map((log) => log.create()));
    const { rows } = await billOfEach(cluster.url, { rate: 10, warmUp: 10, count: 64 }, (at) =>
      (logs[at % length] ?? newLog()).append({ json: at }, { id: hasIds ? String(at) : undefined }),
    );
    await annotate(`${rows} rows`);
    expect(rows).toBeGreaterThan(3);
    expect(rows).toBeLessThanOrEqual(most);
  });
});

// The second lone order starts the runs of the sparse index, so the bill includes their index rows.
test.concurrent.for([
  { how: "at five a second", run: { rate: 5, warmUp: 15, count: 32 }, most: 15 },
  { how: "alone", run: { rate: 0.4, warmUp: 1, count: 12 }, most: 24 },
])("an order with its invoice, $how, writes at most $most rows", attempts, ({ run, most }, { annotate }) =>
  withShop({}, false, async ({ url }) => {
    const client = new Client(url, LEADER);
    const { rows } = await billOfEach(url, run, () => sendOrder(client));
    const { tail } = await client.library.log("invoices").describe();
    await annotate(`${rows} rows`);
    // The last invoice may be in flight.
    expect(tail).toBeGreaterThanOrEqual(run.warmUp + run.count - 1);
    // With fewer rows, a stall has let the orders share their entries.
    expect(rows).toBeGreaterThan(9);
    expect(rows).toBeLessThanOrEqual(most);
  }),
);

describe.concurrent("an anonymous event stream of a log with a time to live", () => {
  const cluster = useCluster({ vars });

  test.for(["logs/LOG/records?from=tail", "stream/LOG?offset=now&live=sse"])(
    "stays within the bounds of docs/guides/browsers.md, from one sleep to the next: %s",
    inTurn,
    async (path, { annotate }) => {
      const { url, platform } = cluster;
      const name = randomUUID();
      const client = new Timberline({ url, token: vars.TIMBERLINE_ADMIN_TOKEN });
      await client.log(name).create({ public: true, ttlS: 3 });
      const isAsleep = async () => (await client.cluster().status()).asleep;
      await vi.waitUntil(isAsleep, { timeout: 30_000 });
      await platform.beginDay();
      const headers = { Accept: "text/event-stream" };
      const response = await fetch(`${url}/v1/${path.replace("LOG", name)}`, { headers });
      expect(response.status, await response.text()).toBe(200);
      await untilQuiet(platform);
      const { workerRequests, requests, rowsWritten } = await platform.usage();
      await annotate(JSON.stringify({ workerRequests, requests, rowsWritten }));
      expect(workerRequests).toBeLessThanOrEqual(9);
      expect(requests).toBeLessThanOrEqual(60);
      expect(rowsWritten).toBeLessThanOrEqual(40);
    },
  );
});
