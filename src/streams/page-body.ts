import { closeArray, comma, openArray, quote } from "../http/json-scanner.ts";
import { eachRecord } from "../http/records-out/page-body.ts";
import { ByteWriter } from "../log/bytes.ts";
import type { BatchReader } from "../log/records.ts";
import type { Page } from "../transport/protocol.ts";
import type { ContentKind } from "./content-type.ts";

const decoder = new TextDecoder("utf-8", { fatal: false, ignoreBOM: true });

/**
 * The records of a page for a reader: for JSON one array (§9.1.5), else the bytes one after the other, without the
 * first `skip` bytes.
 */
export function pageBody(page: Page, kind: ContentKind, skip = 0): Uint8Array<ArrayBuffer> {
  const out = new ByteWriter(page.batches.reduce((sum, { records }) => sum + records.length, 0));
  if (kind !== "json") {
    eachRecord(page, ({ bytes, start, end }) => out.bytes(bytes, start, end));
    return out.finish().subarray(skip);
  }
  out.number(openArray, 1);
  eachRecord(page, (batch, seq) => {
    if (seq > page.from) out.number(comma, 1);
    writeValue(out, batch);
  });
  out.number(closeArray, 1);
  return out.finish();
}

/** Logs of JSON may also hold texts and bytes, which are shown as strings. */
function writeValue(out: ByteWriter, batch: BatchReader): void {
  const { format, bytes, start, end } = batch;
  if (format === "json") {
    out.bytes(bytes, start, end);
    return;
  }
  if (format === "text") {
    out.text(JSON.stringify(decoder.decode(batch.value())));
    return;
  }
  out.number(quote, 1);
  out.base64(batch.value());
  out.number(quote, 1);
}
