/**
 * Imports the JSON lines of `kcat -J` or `s2 read --format json` into a log. It skips the records that it has
 * imported before, so you can rerun it. See docs/guides/migrating.md.
 *
 *     node examples/from-kafka.ts orders/0 < orders.ndjson
 */
import { createInterface } from "node:readline";
import { Timberline } from "timberline/client";

const { TIMBERLINE_URL: url = "http://127.0.0.1:8787", TIMBERLINE_TOKEN: token } = process.env;
const log = new Timberline({ url, token }).log(process.argv[2] ?? "");
await log.create();

// The last record shows how far the previous import got.
const { tail, records } = await log.page({ from: { last: 1 } });
let last = tail === 0 ? -1 : Number(records[0]?.headers.offset);
if (Number.isNaN(last)) throw new Error("Others write to this log already.");

// If an earlier import is still writing, one of the two is rejected.
const producer = log.producer({ name: "import", expectedSeq: tail });
for await (const line of createInterface(process.stdin)) {
  const old = JSON.parse(line);
  const { offset = old.seq_num, ts = old.timestamp, payload = old.body ?? "", key = null } = old;
  if (offset <= last) continue;
  const headers: Record<string, string> = {
    offset: `${offset}`,
    time: `${ts}`,
    ...(key !== null && { key }),
  };
  // kcat alternates names and values, while S2 lists pairs.
  const own = old.headers?.flat() ?? [];
  for (let at = 0; at < own.length; at += 2) {
    if (own[at] in headers) throw new Error(`The message ${offset} has the header ${own[at]} twice.`);
    headers[own[at]] = own[at + 1] ?? "";
  }
  producer.append(payload === null ? { json: null, headers } : { data: payload, headers });
  await producer.ready();
  last = offset;
}
await producer.close();
console.log("The log has all records up to offset", last);
