import { crashLeader, fetchUntilOk } from "../../../src/tools/local/requests.ts";
import { LOG, recordsPath, startTimberline } from "../cluster.ts";
import type { Contender, Server } from "../contender.ts";
import { failover } from "../failover.ts";
import { following } from "../live-readers.ts";
import type { LoadRequest } from "../load.ts";
import { sessions } from "../session.ts";
import { batches, pages, RECORD, readsInTurn, singleAppends, singleReads } from "../works.ts";
import { BATCH_LOG, fillLog, fillShortLogs, READ_LOG, ROWS_LOG } from "./timberline/fill.ts";
import { manyLogs } from "./timberline/many-logs.ts";
import { wake } from "./timberline/wake.ts";
import { serverOf } from "./worker.ts";

const append = {
  method: "POST",
  path: recordsPath(LOG),
  body: RECORD,
  contentType: "text/plain",
} as const;
const readOne = (consistency: string): LoadRequest => {
  return { method: "GET", path: `${recordsPath(ROWS_LOG)}?from=-1&consistency=${consistency}` };
};
const readEach = (log: string) =>
  readsInTurn((seq) => `${recordsPath(log)}?from=${seq}&limit=1&consistency=local`, fillShortLogs);
const readAll = (accept: string) => pages(recordsPath(READ_LOG), accept, fillLog);

/** Three nodes in one process. */
export const timberline: Contender = {
  start: startServer,
  works: {
    ...singleAppends(append),
    ...batches(recordsPath(LOG)),
    ...sessions,
    "read-json": readAll("application/json"),
    "read-ndjson": readAll("application/x-ndjson"),
    "read-framed": readAll("application/vnd.timberline.records"),
    ...singleReads(readOne("linearizable"), readOne("local"), fillShortLogs),
    "get-rows": readEach(ROWS_LOG),
    "get-batch": readEach(BATCH_LOG),
    ...following(makeLog),
    "logs-10000": manyLogs,
    failover: failover(append),
    wake: wake(append),
  },
};

async function makeLog({ url }: Server, name: string): Promise<string> {
  await fetchUntilOk(new URL(`/v1/logs/${name}`, url), { method: "PUT" });
  return recordsPath(name);
}

async function startServer(data: string): Promise<Server> {
  const cluster = await startTimberline(data);
  return { ...serverOf(cluster), crashLeader: async () => void (await crashLeader(cluster.url)) };
}
