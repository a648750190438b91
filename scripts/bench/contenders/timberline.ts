import { LOG, recordsPath, startTimberline } from "../cluster.ts";
import type { Contender } from "../contender.ts";
import type { LoadRequest } from "../load.ts";
import { sessions } from "../session.ts";
import { batches, pages, RECORD, readsInTurn, singleAppends, singleReads } from "../works.ts";
import { BATCH_LOG, fillLog, fillShortLogs, READ_LOG, ROWS_LOG } from "./timberline/fill.ts";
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
const pathInBatch = (seq: number): string =>
  `${recordsPath(BATCH_LOG)}?from=${seq}&limit=1&consistency=local`;
const readAll = (accept: string) => pages(recordsPath(READ_LOG), accept, fillLog);

/** Three nodes in one process. */
export const timberline: Contender = {
  start: async (data) => serverOf(await startTimberline(data)),
  works: {
    ...singleAppends(append),
    ...batches(recordsPath(LOG)),
    ...sessions,
    "read-json": readAll("application/json"),
    "read-framed": readAll("application/vnd.timberline.records"),
    ...singleReads(readOne("linearizable"), readOne("local"), fillShortLogs),
    "get-batch": readsInTurn(pathInBatch, fillShortLogs),
  },
};
