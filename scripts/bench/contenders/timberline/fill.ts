import { fetchUntilOk } from "../../../../src/tools/local/requests.ts";
import { recordsPath } from "../../cluster.ts";
import type { Server } from "../../contender.ts";
import { ndjsonBatch, READ_RECORDS, SHORT_RECORDS } from "../../works.ts";

/** The log that is read in pages. */
export const READ_LOG = "bench-read";
/** The short logs: one has a batch for each record, and one is a single batch. */
export const ROWS_LOG = "bench-rows";
export const BATCH_LOG = "bench-batch";

const BATCH_RECORDS = 1_000;

export const fillLog = (server: Server): Promise<void> => fill(server, READ_LOG, READ_RECORDS, BATCH_RECORDS);

export async function fillShortLogs(server: Server): Promise<void> {
  await fill(server, ROWS_LOG, SHORT_RECORDS, 1);
  await fill(server, BATCH_LOG, SHORT_RECORDS, SHORT_RECORDS);
}

async function fill({ url }: Server, log: string, count: number, batchRecords: number): Promise<void> {
  await fetchUntilOk(new URL(`/v1/logs/${log}`, url), { method: "PUT" });
  const headers = { "content-type": "application/x-ndjson" };
  const body = ndjsonBatch(batchRecords);
  for (let records = 0; records < count; records += batchRecords)
    await fetchUntilOk(new URL(recordsPath(log), url), { method: "POST", headers, body });
}
