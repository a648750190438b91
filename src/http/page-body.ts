import { ByteWriter } from "../log/bytes.ts";
import { comma } from "./json-bytes.ts";
import type { PageFormat } from "./media-type.ts";
import { eachRecord, type PageRecords } from "./page.ts";
import { RecordJson } from "./record-json.ts";

/** Formats in which many records can be read. */
export type ManyFormat = Exclude<PageFormat, "raw">;

/** About what a record has beside its value, bytes. */
const framingBytes: Readonly<Record<ManyFormat, number>> = { json: 72, ndjson: 72, framed: 4 };

const newline = 0x0a;

/** The records of a page: of JSON, with commas between them. `before` and `after` are texts around them. */
export function pageBytes(
  page: PageRecords,
  format: ManyFormat,
  before = "",
  after = "",
): Uint8Array<ArrayBuffer> {
  const stored = page.batches.reduce((sum, { records }) => sum + records.length, 0);
  const out = new ByteWriter(
    before.length + stored + framingBytes[format] * (page.next - page.from) + after.length,
  );
  out.text(before);
  writeRecords(out, page, format);
  out.text(after);
  return out.finish();
}

function writeRecords(out: ByteWriter, page: PageRecords, format: ManyFormat): void {
  if (format === "framed") {
    eachRecord(page, ({ bytes, start, end }) => {
      out.number(end - start, 4);
      out.bytes(bytes, start, end);
    });
    return;
  }
  const isLine = format === "ndjson";
  const json = new RecordJson(out, { isLine });
  eachRecord(page, (batch, seq, timestamp) => {
    if (!isLine && seq > page.from) out.number(comma, 1);
    json.write(batch, seq, timestamp);
    if (isLine) out.number(newline, 1);
  });
}
