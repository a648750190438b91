import type { Work, Works } from "./contender.ts";
import { applyLoad, type LoadRequest } from "./load.ts";

/** The record that all workloads append and read. */
export const RECORD = "x".repeat(100);
/** The size of the log that is read. */
export const READ_RECORDS = 1_000_000;
/** The size of the logs of which single records are read. */
export const SHORT_RECORDS = 1_000;

type Prepare = NonNullable<Work["prepare"]>;

const BATCH_CONNECTIONS = 8;
const PAGE_RECORDS = 1_000;

const same = (request: LoadRequest) => () => () => request;

/** Requests that append one record each, over several connections. */
export function singleAppends(request: LoadRequest): Works {
  return {
    "append-1": overHttp(1, 1, same(request)),
    "append-64": overHttp(64, 1, same(request)),
  };
}

/**
 * Requests that read one record, over one connection: with all that was acknowledged before, or what the
 * server has.
 */
export function singleReads(linearizable: LoadRequest, local: LoadRequest, prepare: Prepare): Works {
  return {
    "get-linearizable": { ...overHttp(1, 1, same(linearizable)), prepare },
    "get-local": { ...overHttp(1, 1, same(local)), prepare },
  };
}

/** Reads a short log record by record, and begins again at its end. */
export function readsInTurn(pathOf: (seq: number) => string, prepare: Prepare): Work {
  let reads = 0;
  const next = (): LoadRequest => ({ method: "GET", path: pathOf(reads++ % SHORT_RECORDS) });
  return { ...overHttp(1, 1, () => next), prepare };
}

/** A contender that does not know records takes the body as one. */
export function batches(path: string): Works {
  const request = { method: "POST", path, contentType: "application/json", body: jsonBatch(1_000) } as const;
  return { "batch-1000-json": overHttp(BATCH_CONNECTIONS, 1_000, same(request)) };
}

/** Reads a log page by page, and begins again at its end. */
export function pages(path: string, accept: string, prepare: Prepare): Work {
  const requests = () => {
    let from = 0;
    return (): LoadRequest => {
      const request = { method: "GET", path: `${path}?from=${from}&limit=${PAGE_RECORDS}`, accept } as const;
      from = (from + PAGE_RECORDS) % READ_RECORDS;
      return request;
    };
  };
  return { ...overHttp(1, PAGE_RECORDS, requests), prepare };
}

const overHttp = (connections: number, records: number, requests: () => () => LoadRequest): Work => ({
  records,
  run: ({ url }, seconds) => applyLoad({ url, connections, seconds, requests }),
});

const jsonBatch = (records: number): string =>
  JSON.stringify({ records: Array(records).fill({ data: RECORD }) });

export const ndjsonBatch = (records: number): string =>
  `${JSON.stringify({ data: RECORD })}\n`.repeat(records);
