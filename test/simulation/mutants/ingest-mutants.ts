import type { TestedMutant } from "./mutant.ts";

const ingestion = "src/worker/api/ingest/ingestion.ts";
const gzip = "src/worker/http/gzip.ts";
const retries = "test/worker/api/ingest/retries.test.ts";
const bodies = "test/worker/api/ingest/bodies.test.ts";

/** Faults in the route `ingest` (decision 78). */
export const ingestMutants: readonly TestedMutant[] = [
  {
    name: "ingest: a key's later batches have the request's start time",
    file: ingestion,
    original: "? now : call.beganAt",
    fault: "? call.beganAt : call.beganAt",
    tests: retries,
    named: "week old.*crash after batch 1",
  },
  {
    name: "ingest: batches without a key have their own start time",
    file: ingestion,
    original: "this.#producer !== null && this.#done > 0",
    fault: "this.#done > 0",
    tests: retries,
    named: "recreated meanwhile",
  },
  {
    name: "ingest: a trimmed batch fails the body",
    file: ingestion,
    original: ' && result.reason !== "batch-trimmed"',
    fault: "",
    tests: retries,
    named: "trimmed batch",
  },
  {
    name: "ingest: another body passes for a trimmed one",
    file: ingestion,
    original: "BigInt.asUintN(53,",
    fault: "BigInt.asUintN(0,",
    tests: retries,
    named: "trimmed batch",
  },
  {
    name: "ingest: all batches share one timeout",
    file: ingestion,
    original: "now + this.#upload.timeoutMs",
    fault: "call.deadline",
    tests: retries,
    named: "its own timeout",
  },
  {
    name: "ingest: a throttled batch gives up at once",
    file: ingestion,
    original: "!isThrottled ||",
    fault: "true ||",
    tests: retries,
    named: "at that rate",
  },
  {
    name: "ingest: a typed log is only checked against the first batch",
    file: ingestion,
    original: ".find((spans) => spans.some(isNotJson))",
    fault: ".at(0)",
    tests: bodies,
    named: "before its first batch",
  },
  {
    name: "ingest: lines after a zero are dropped",
    file: gzip,
    original: "engine.bytesWritten < packed.length",
    fault: "false",
    tests: bodies,
    named: "damaged gzip",
  },
  {
    name: "ingest: bombs that were admitted together are all unpacked",
    file: gzip,
    original: "account?.assertWithinQuota();",
    fault: "",
    tests: bodies,
    named: "pays for unpacking",
  },
  {
    name: "ingest: unpacked bytes need no permit",
    file: gzip,
    original: "workingSets.get(request)?.add(body.length);",
    fault: "",
    tests: bodies,
    named: "no room",
  },
];
