import { fetchUntilOk } from "../../../../src/tools/local/requests.ts";
import { recordsPath } from "../../cluster.ts";
import type { Server, Work } from "../../contender.ts";
import { applyLoad, type LoadRequest } from "../../load.ts";
import { RECORD } from "../../works.ts";

const LOGS = 10_000;
const CONNECTIONS = 64;

const nameOf = (at: number): string => `bench-many-${at % LOGS}`;

/** Appends to one log after the other, so that no log is in the memory that the last appends left. */
export const manyLogs: Work = {
  records: 1,
  prepare,
  run({ url }, seconds) {
    let at = 0;
    const next = (): LoadRequest => {
      at += 1;
      return { method: "POST", path: recordsPath(nameOf(at)), body: RECORD, contentType: "text/plain" };
    };
    return applyLoad({ url, connections: CONNECTIONS, seconds, requests: () => next });
  },
};

async function prepare({ url }: Server): Promise<void> {
  for (let first = 0; first < LOGS; first += CONNECTIONS) {
    const names = Array.from({ length: CONNECTIONS }, (_, at) => nameOf(first + at));
    await Promise.all(names.map((name) => fetchUntilOk(new URL(`/v1/logs/${name}`, url), { method: "PUT" })));
  }
}
