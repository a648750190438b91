/**
 * Copies streams from another Durable Streams server, such as Electric Cloud. It copies only what is new, so
 * you can rerun it. See docs/guides/migrating.md.
 *
 *     OLD_URL=https://old.example/v1/stream OLD_TOKEN=secret node examples/from-durable-streams.ts chats/1
 */
import { type RecordInput, Timberline } from "timberline/client";

const {
  TIMBERLINE_URL: url = "http://127.0.0.1:8787",
  TIMBERLINE_TOKEN: token,
  OLD_URL,
  OLD_TOKEN,
} = process.env;
const client = new Timberline({ url, token });
const batchBytes = 500_000;

for (const name of process.argv.slice(2)) await copy(name);

async function copy(name: string): Promise<void> {
  const { headers } = await askOld("HEAD", name);
  const [contentType = ""] = (headers.get("Content-Type") ?? "application/octet-stream")
    .toLowerCase()
    .split(";");
  const [ttl, expiry] = [headers.get("Stream-TTL"), headers.get("Stream-Expires-At")];
  const log = client.log(name);
  await log.create({
    contentType,
    ...(ttl && { ttlS: Number(ttl) }),
    ...(expiry && { expiresAt: Date.parse(expiry) }),
  });

  // The last record says where to resume: at an old offset, after `skip` messages or bytes.
  let { tail, records } = await log.page({ from: { last: 1 } });
  if (tail > 0 && records[0]?.headers.offset === undefined)
    throw new Error(`Others write to ${name} already.`);
  let offset = records[0]?.headers.offset ?? "-1";
  let skip = Number(records[0]?.headers.skip ?? 0);
  for (;;) {
    const page = await askOld("GET", `${name}?offset=${encodeURIComponent(offset)}`);
    const next = page.headers.get("Stream-Next-Offset") ?? "";
    const content = contentType === "application/json" ? messagesIn(await page.text()) : await page.bytes();
    while (skip < content.length) {
      const { batch, end } = batchAt(content, skip);
      const position = end < content.length ? { offset, skip: `${end}` } : { offset: next, skip: "0" };
      const marked = batch.map((record, at) =>
        at === batch.length - 1 ? { ...record, headers: position } : record,
      );
      // If another copy writes at the same time, one of the two is refused.
      ({ end: tail } = await log.append(marked, { expectedSeq: tail }));
      skip = end;
    }
    [offset, skip] = [next, skip - content.length];
    if (page.headers.get("Stream-Closed") === "true") await log.close();
    else if (!page.headers.has("Stream-Up-To-Date")) continue;
    return console.log(name, "is copied up to the old offset", offset);
  }
}

async function askOld(method: string, path: string): Promise<Response> {
  const response = await fetch(`${OLD_URL}/${path}`, {
    method,
    headers: { Authorization: `Bearer ${OLD_TOKEN}` },
  });
  if (!response.ok) throw new Error(`The old server answers ${response.status} for ${path}.`);
  return response;
}

/** Numbers keep their text, so that large ones are not rounded. */
function messagesIn(text: string): unknown[] {
  const { rawJSON } = JSON as JSON & { rawJSON(text: string): unknown };
  return JSON.parse(text || "[]", (_, value, context?: { source?: string }) =>
    typeof value === "number" ? rawJSON(context?.source ?? `${value}`) : value,
  );
}

/** Builds one batch of records, beginning at `start`. */
function batchAt(content: unknown[] | Uint8Array, start: number): { batch: RecordInput[]; end: number } {
  if (content instanceof Uint8Array) {
    const bytes = content.subarray(start, start + batchBytes);
    return { batch: [{ bytes }], end: start + bytes.length };
  }
  const batch: RecordInput[] = [];
  let size = 0;
  for (const json of content.slice(start, start + 1_000)) {
    size += Buffer.byteLength(JSON.stringify(json));
    if (size > batchBytes && batch.length > 0) break;
    batch.push({ json });
  }
  return { batch, end: start + batch.length };
}
