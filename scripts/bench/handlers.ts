import { setTimeout } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { Timberline } from "../../src/client/index.ts";
import { untilServed } from "../../src/tools/local/requests.ts";
import { withTimberline } from "./cluster.ts";
import { median, quantile } from "./statistics.ts";
import { printTable } from "./table.ts";

const entryPoint = fileURLToPath(new URL("./worker/handlers.ts", import.meta.url));
const logs = Array.from({ length: 100 }, (_, at) => `backlog/${at}`);
const batch = Array.from({ length: 1_000 }, (_, id) => ({ json: { id, item: "saw", price: 25 } }));
const RECORDS = logs.length * batch.length;
const LONE_APPENDS = 100;
const POLL_MS = 10;

/** The client reads as many logs at once as a handler does by default. */
const READERS = 8;

export interface HandlerFigures {
  /** From the leader's timestamp of a lone append, which is before its commit, to the start of the handler, ms. */
  readonly startMs: { readonly median: number; readonly p99: number };
  /** Records a second, as medians of the rounds. The client's pages are as large as the handler's batches. */
  readonly backlog: readonly {
    readonly batchSize: number;
    readonly handler: number;
    readonly reader: number;
  }[];
}

/** Measures on three local nodes, whose storage is below `directory`. */
export function measureHandlers(directory: string, rounds: number): Promise<HandlerFigures> {
  return withTimberline(directory, { entryPoint }, async ({ url }) => {
    const client = new Timberline({ url });
    const seen = () => untilServed<{ records: number; startsMs: number[] }>(new URL("/seen", url));
    const sizes = [100, 1_000];
    for (const size of sizes) await client.handler(`by-${size}`).pause();
    for (const log of logs) await client.log(log).append(batch);
    const backlog = [];
    for (const batchSize of sizes) {
      const handler = client.handler(`by-${batchSize}`);
      const workOff = async () => {
        const end = (await seen()).records + RECORDS;
        await handler.resume();
        while ((await seen()).records < end) await setTimeout(POLL_MS);
      };
      const [handled, read]: [number[], number[]] = [[], []];
      for (let round = 0; round < rounds; round += 1) {
        read.push(await rateOf(() => readAll(client, batchSize)));
        handled.push(await rateOf(workOff));
        await handler.pause();
        await handler.replay();
      }
      backlog.push({ batchSize, handler: median(handled), reader: median(read) });
    }
    for (let json = 0; json < LONE_APPENDS; json += 1) {
      await client.log("lone").append({ json });
      do await setTimeout(POLL_MS);
      while ((await seen()).startsMs.length <= json);
    }
    const starts = (await seen()).startsMs.sort((a, b) => a - b);
    return { startMs: { median: median(starts), p99: quantile(starts, 0.99) }, backlog };
  });
}

async function readAll(client: Timberline, limit: number): Promise<void> {
  const left = logs.values();
  const reader = async () => {
    for (const log of left)
      for (let from = 0; from < batch.length; ) from = (await client.log(log).page({ from, limit })).next;
  };
  await Promise.all(Array.from({ length: READERS }, reader));
}

async function rateOf(work: () => Promise<void>): Promise<number> {
  const beganAt = performance.now();
  await work();
  return Math.round((RECORDS * 1_000) / (performance.now() - beganAt));
}

export function printHandlers({ startMs, backlog }: HandlerFigures): void {
  console.log(
    `A handler starts after ${startMs.median} ms at the median (goal: 100), and ${startMs.p99} ms at p99.\n`,
  );
  printTable(
    backlog.map(({ batchSize, handler, reader }) => ({
      "batch and page": `${batchSize}`,
      "handler, records/s": `${handler}`,
      "reader, records/s": `${reader}`,
      "ratio (goal: 0.5)": (handler / reader).toFixed(2),
    })),
  );
}
