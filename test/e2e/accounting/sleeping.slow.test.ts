/** What an anonymous reader costs three distant nodes that sleep, as the strict runtime bills it. */
import { randomUUID } from "node:crypto";
import { setTimeout } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { untilQuiet } from "../../../scripts/bench/handlers/bill.ts";
import { Timberline } from "../../../src/client/index.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";
import { waitUntil } from "../../support/wait.ts";

const vars = {
  TIMBERLINE_DISTANT: "on",
  TIMBERLINE_ADMIN_TOKEN: "admin",
  // Otherwise a machine that stalls would add heartbeats and elections to a bill.
  TIMBERLINE_HEARTBEAT_MS: "5000",
  TIMBERLINE_ELECTION_TIMEOUT_MS: "20000",
};

describe("an anonymous event stream of a log with a time to live", () => {
  const cluster = useCluster({ vars });
  const admin = () => new Timberline({ url: cluster.url, token: vars.TIMBERLINE_ADMIN_TOKEN });
  const isAsleep = async () => (await admin().cluster().status()).asleep;
  const untilAsleep = () => waitUntil(isAsleep);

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
    async (path, { annotate }) => {
      const name = randomUUID();
      await admin().log(name).create({ public: true, ttlS: 30 });
      // A read renews a log once a tenth of its time to live has passed.
      await setTimeout(3_000);
      const response = await openStream(path.replace("LOG", name));
      expect(response.status, await response.text()).toBe(200);
      const bill = await finalBill();
      await annotate(JSON.stringify(bill));
      expect(bill.workerRequests).toBeLessThanOrEqual(9);
      expect(bill.requests).toBeLessThanOrEqual(60);
      expect(bill.rowsWritten).toBeLessThanOrEqual(40);
    },
  );

  test("stays within its bound if the reader lets the nodes sleep after each page", async ({ annotate }) => {
    const name = randomUUID();
    const log = admin().log(name);
    // The stream ends after a tenth of this time. That must leave ample room for two sleeps of 5 s each.
    await log.create({ public: true, ttlS: 250 });
    // Each record is a page. Escaped as JSON it takes 6 MB, which is more than the sockets can buffer.
    const pageBytes = 6_000_000;
    for (let at = 0; at < 4; at += 1) await log.append({ data: "\x01".repeat(pageBytes / 6) });
    // A read renews a log once a tenth of its time to live has passed.
    await setTimeout(25_000);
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
  });
});
