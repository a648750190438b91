import type { Contender, Server } from "../contender.ts";
import {
  batches,
  pages,
  READ_RECORDS,
  RECORD,
  readsInTurn,
  SHORT_RECORDS,
  singleAppends,
  singleReads,
} from "../works.ts";
import { startWorker } from "./worker.ts";

const READ_PATH = "/read";
const SHORT_PATH = "/short";
const pathOf = (seq: number): string => `${SHORT_PATH}?from=${seq}&limit=1`;
const readOne = { method: "GET", path: pathOf(0) } as const;

/** One unreplicated object. It stores a whole batch as one row. */
export const naive: Contender = {
  start: (data) => startWorker("naive.ts", "Naive", data),
  works: {
    ...singleAppends({ method: "POST", path: "/append", body: RECORD, contentType: "text/plain" }),
    ...batches("/append"),
    ...singleReads(readOne, readOne, fill),
    "get-batch": readsInTurn(pathOf, fill),
    "read-json": pages(READ_PATH, "application/json", fill),
  },
};

async function fill({ url }: Server): Promise<void> {
  for (const path of [`${READ_PATH}?count=${READ_RECORDS}`, `${SHORT_PATH}?count=${SHORT_RECORDS}`]) {
    const response = await fetch(`${url}${path}`, { method: "PUT", body: RECORD });
    if (!response.ok) throw new Error(`Filling the naive log: ${response.status} ${await response.text()}`);
  }
}
