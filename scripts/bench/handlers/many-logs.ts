/** Handlers with many logs: how fast they are, and whether bad logs delay a healthy one. */
import type { RequestListener } from "node:http";
import { fileURLToPath } from "node:url";
import type { Timberline } from "../../../src/client/timberline.ts";
import { measureMs } from "../../../src/tools/rehearsal/protocol.ts";
import { receiver } from "../reference/workload.ts";
import { Client } from "../regions/client.ts";
import { LEADER } from "../regions/cluster.ts";
import type { Row } from "../regions/row.ts";
import { withReceiver } from "./receiver.ts";
import { atLeast, atMost, inParallel, ORDER, untilRecord, withShop } from "./shop.ts";

const entryPoint = fileURLToPath(new URL("../worker/jobs.ts", import.meta.url));

const job = { path: "", receipts: "invoices" };
const copies = (length: number, json: unknown) => Array.from({ length }, () => ({ json }));

const answerSlowly: RequestListener = ({ url }, response) => {
  if (url !== "/hang") setTimeout(() => response.writeHead(204).end(), receiver.latencyMs);
};

function withJobs<T>(trace: boolean, measure: (client: Timberline) => Promise<T>): Promise<T> {
  return withReceiver(answerSlowly, (RECEIVER) =>
    withShop({ worker: { entryPoint, vars: { RECEIVER } } }, trace, ({ url }) =>
      measure(new Client(url, LEADER).library),
    ),
  );
}

const JOBS = 2_000;

/** The time runs from the first append until the last receipt, so it includes the start of the pool. */
export function measureSlowJobs(trace: boolean): Promise<readonly Row[]> {
  return withJobs(trace, async (client) => {
    const tookMs = await measureMs(async () => {
      for (let sent = 0; sent < JOBS; sent += 1_000) await client.log("jobs").append(copies(1_000, job));
      await untilRecord(client.log(job.receipts), JOBS - 1);
    });
    return [atLeast("jobs with a fetch of 200 ms in 96 logs, a second", (1_000 * JOBS) / tookMs, 250)];
  });
}

const LOGS = 2_000;

/** The time runs from the request that resumes the handler until a reader has the last invoice. */
export function measureWideBacklog(trace: boolean): Promise<readonly Row[]> {
  return withShop({ worker: { vars: { ORDERS: "orders/*" } } }, trace, async ({ url }) => {
    const { library } = new Client(url, LEADER);
    const handler = library.handler("invoicing");
    await handler.pause();
    await inParallel(LOGS, (at) => library.log(`orders/${at}`).append({ json: ORDER }));
    const tookMs = await measureMs(() =>
      Promise.all([handler.resume(), untilRecord(library.log("invoices"), LOGS - 1)]),
    );
    return [atLeast("a backlog of 2,000 logs with one order each, a second", (1_000 * LOGS) / tookMs, 1_000)];
  });
}

const BAD_LOGS = 50;
const PROBES = 8;

/** What each bad log gets. The troubles add up: the calls still hang when the garbage comes. */
const troubles = {
  hang: copies(5, { ...job, path: "hang" }),
  "send garbage": copies(100, "garbage"),
  "emit to a deleted log": copies(5, { ...job, receipts: "deleted" }),
};

/** The longest time from a healthy job until its receipt, among jobs in a row right after the bad ones. */
export function measureBadLogs(trace: boolean): Promise<readonly Row[]> {
  return withJobs(trace, async (client) => {
    await client.log("deleted").create();
    await client.log("deleted").delete();
    const probe = async (): Promise<void> => {
      const { start } = await client.log("lanes/healthy").append({ json: job });
      await untilRecord(client.log(job.receipts), start);
    };
    const rows: Row[] = [];
    for (const [trouble, records] of Object.entries(troubles)) {
      await inParallel(BAD_LOGS, (at) => client.log(`lanes/${rows.length}-${at}`).append(records));
      const tookMs: number[] = [];
      while (tookMs.length < PROBES) tookMs.push(await measureMs(probe));
      const { deadLetters } = await client.handler("sending").get();
      const what = `a healthy log's job while 50 others ${trouble}, ms`;
      rows.push(atMost(what, Math.max(...tookMs), 3_000, `${deadLetters} dead letters so far`));
    }
    return rows;
  });
}
