/** The records that the benchmark of transfers reads, backs up and restores. */

import { Connection } from "../../../src/client/connection.ts";
import { withFingerprint } from "../../../src/log/fingerprint.ts";
import { BATCH_RECORDS_MAX } from "../../../src/log/limits.ts";
import { encodeRecords } from "../../../src/log/records.ts";
import { type RestoreCommand, type RestoreStep, toSeq } from "../../../src/log/types.ts";
import { sendSteps } from "../../../src/tools/cli/backup/send-steps.ts";
import { fetchUntilOk } from "../../../src/tools/local/requests.ts";
import { recordsPath } from "../cluster.ts";

export const RECORD_BYTES = 100;

/** The JSON text of a record. */
export const jsonAt = (seq: number): string =>
  `${`{"id":${seq},"level":"info","status":200,"message":"`.padEnd(RECORD_BYTES - 2, "served ")}"}`;

/** The bodies that append this many records to `/records`, in full batches. */
export function* batchBodies(records: number): Generator<string> {
  for (let first = 0; first < records; first += BATCH_RECORDS_MAX) {
    const length = Math.min(BATCH_RECORDS_MAX, records - first);
    yield Array.from({ length }, (_, at) => `{"json":${jsonAt(first + at)}}\n`).join("");
  }
}

export async function postLines(url: URL, body: string): Promise<void> {
  await fetchUntilOk(url, { method: "POST", headers: { "content-type": "application/x-ndjson" }, body });
}

export async function fillInBatches(url: string, log: string, records: number): Promise<void> {
  for (const body of batchBodies(records)) await postLines(new URL(recordsPath(log), url), body);
}

const PRODUCERS = 50;

/**
 * Creates a log in which each record is a batch, with its own time and producer's number, as `append` leaves
 * them. It is imported, because to append the records one by one would take longer than the benchmark.
 */
export function fillWithLoneRecords(url: string, name: string, records: number): Promise<void> {
  async function* commands(): AsyncGenerator<RestoreCommand> {
    for (const step of loneSteps(records)) yield { kind: "restore", name, from: "bench", step };
  }
  return sendSteps(new Connection({ url }), commands(), () => {}, records);
}

function* loneSteps(count: number): Generator<RestoreStep> {
  const start = toSeq(0);
  const createdAt = Date.now() - count;
  yield { kind: "begin", start, beyond: start, createdAt, contentType: null, fork: null };
  for (let seq = 0; seq < count; seq += 1) {
    const records = encodeRecords([{ format: "json", headers: [], value: Buffer.from(jsonAt(seq)) }]);
    const number = { id: `producer-${seq % PRODUCERS}`, epoch: 0, seq: Math.floor(seq / PRODUCERS) };
    const producer = withFingerprint(number, records);
    yield { kind: "batch", start: toSeq(seq), count: 1, timestamp: createdAt + seq, records, producer };
  }
  const state = { earliest: start, closed: false, closedBy: null, fencingToken: null, writerSeq: null };
  yield { kind: "finish", tail: toSeq(count), state, timestamp: Date.now(), producer: null, deleted: false };
}
