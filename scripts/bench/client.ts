import { Timberline } from "../../src/client/timberline.ts";
import { appendBySession } from "./append-by-session.ts";
import { LOG, withTimberline } from "./cluster.ts";
import type { MemorySample } from "./memory.ts";
import { processorUs } from "./processor.ts";
import { median } from "./statistics.ts";
import { RECORD } from "./works.ts";

const record = (): { readonly data: string } => ({ data: RECORD });

/** What the client's producer puts into one message, with these records. */
const recordsPerMessage = 1_000;

const memoryRecords = 1_000_000;
const sampleRecords = 100_000;

type Contender = (url: string, count: number) => Promise<unknown>;

const contenders = {
  session(url, count) {
    const hasMore = (sent: number): boolean => sent * recordsPerMessage < count;
    return appendBySession({ url, log: LOG, record, recordsPerMessage, hasMore });
  },
  async producer(url, count) {
    const producer = new Timberline({ url }).log(LOG).producer();
    for (let i = 0; i < count; i += 1) {
      producer.append(record());
      await producer.ready();
    }
    await producer.close();
  },
} as const satisfies Readonly<Record<string, Contender>>;

type Name = keyof typeof contenders;

interface Round {
  readonly perSecond: number;
  /** Processor time of this process and of the nodes, µs a record. */
  readonly clientUs: number;
  readonly nodesUs: number;
}

/**
 * Appends `count` records in each round, with the raw session and with the producer in turn. One row for
 * each.
 */
export async function compareClient(
  directory: string,
  rounds: number,
  count: number,
): Promise<readonly Readonly<Record<string, string>>[]> {
  const results: Readonly<Record<Name, Round[]>> = { session: [], producer: [] };
  await withTimberline(directory, {}, async ({ url, pid }) => {
    for (const append of Object.values(contenders)) await append(url, count);
    for (let round = 0; round < rounds; round += 1)
      for (const name of ["session", "producer"] as const)
        results[name].push(await measure(() => contenders[name](url, count), count, pid()));
  });
  return (["session", "producer"] as const).map((name) => row(name, results));
}

/** The memory of this process while a producer appends a million records. */
export async function measureClientMemory(directory: string): Promise<readonly MemorySample[]> {
  const samples: MemorySample[] = [];
  await withTimberline(directory, {}, async ({ url }) => {
    const producer = new Timberline({ url }).log(LOG).producer();
    for (let records = 0; records <= memoryRecords; records += 1) {
      if (records % sampleRecords === 0)
        samples.push({ records, residentMiB: Math.round(process.memoryUsage.rss() / 1_048_576) });
      producer.append(record());
      await producer.ready();
    }
    await producer.close();
  });
  return samples;
}

async function measure(append: () => Promise<unknown>, count: number, pid: number): Promise<Round> {
  const [startedAt, nodesBefore, before] = [performance.now(), await processorUs([pid]), process.cpuUsage()];
  await append();
  const { user, system } = process.cpuUsage(before);
  const seconds = (performance.now() - startedAt) / 1_000;
  const nodesUs = ((await processorUs([pid])) - nodesBefore) / count;
  return { perSecond: count / seconds, clientUs: (user + system) / count, nodesUs };
}

function row(
  name: Name,
  results: Readonly<Record<Name, readonly Round[]>>,
): Readonly<Record<string, string>> {
  const of = (key: keyof Round): number => median(results[name].map((round) => round[key]));
  const ratios = results[name].map(
    ({ perSecond }, at) => perSecond / (results.session[at]?.perSecond ?? Number.NaN),
  );
  return {
    "": name,
    "records/s": of("perSecond").toFixed(0),
    "to session": median(ratios).toFixed(2),
    "client µs/record": of("clientUs").toFixed(2),
    "nodes µs/record": of("nodesUs").toFixed(2),
  };
}
