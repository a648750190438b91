/** A body may arrive record by record, with as many records as its route takes. */

import { sign } from "hono/jwt";
import { expect, test } from "vitest";
import { BATCH_RECORDS_MAX, INGEST_RECORDS_MAX } from "../../../../src/log/limits.ts";
import { MESSAGES_MAX } from "../../../../src/worker/streams/messages.ts";
import { range } from "../../../support/range.ts";
import { Harness, problem } from "../../../support/worker/api/harness.ts";

const TIMBERLINE_JWT_SECRET = "secret";
const token = await sign({ actions: ["read", "append", "admin"], prefix: "a" }, TIMBERLINE_JWT_SECRET);
const tenant = { Authorization: `Bearer ${token}` };
const [json, ndjson] = ["application/json", "application/x-ndjson"];
const utf8 = new TextEncoder();

/** Posts each piece as a chunk, to a new cluster with the empty log `a`. */
async function post(path: string, type: string, pieces: Iterator<string>) {
  const api = new Harness({ TIMBERLINE_JWT_SECRET, TIMBERLINE_REGIONS: "wnam" });
  await api.send("PUT", "/v1/stream/a", { headers: { ...tenant, "Content-Type": json } });
  const body = new ReadableStream({
    pull(controller) {
      const { done, value } = pieces.next();
      if (done) controller.close();
      else controller.enqueue(utf8.encode(value));
    },
  });
  const init = { body, headers: { ...tenant, "Content-Type": type }, duplex: "half" };
  const answer = await api.send("POST", path, init);
  const stored = await api.sibling().send("GET", "/v1/stream/a", { headers: tenant });
  return { answer, stored: stored.json, slept: api.slept };
}

const lines = (numbers: readonly number[]) => numbers.flatMap((one) => [`[${one}]`, "\n"]);
const records = (numbers: readonly number[]) => numbers.flatMap((one) => [`{"json":[${one}]}`, "\n"]);
const array = (numbers: readonly number[]) => [
  ...numbers.flatMap((one) => [one ? "," : "[", `[${one}]`]),
  "]",
];

test.each([
  ["/v1/logs/a/ingest", INGEST_RECORDS_MAX, ndjson, lines],
  ["/v1/logs/a/records", BATCH_RECORDS_MAX, ndjson, records],
  ["/v1/stream/a", MESSAGES_MAX, json, array],
])(
  "%s takes %i records, with a chunk for each and for each separator",
  async (path, count, type, piecesOf) => {
    const { answer, stored } = await post(path, type, piecesOf(range(0, count)).values());
    expect(answer.status, answer.text).toBeLessThan(300);
    expect(stored).toEqual(range(0, count).map((one) => [one]));
  },
);

test("an endless upload of single bytes waits for its tenant's quota, is refused, and stores nothing", async () => {
  let chunks = 0;
  const endless = { next: () => ({ value: chunks++ % 2 ? "\n" : "1" }) };
  const { answer, stored, slept } = await post("/v1/logs/a/ingest", ndjson, endless);
  expect([answer, stored]).toMatchObject([problem(400, "invalid-request"), []]);
  expect(chunks).toBeLessThan(110_000);
  expect(slept.length).toBeGreaterThan(10);
});
