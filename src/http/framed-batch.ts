import { BATCH_RECORDS_MAX } from "../log/limits.ts";
import { BatchWriter } from "../log/records.ts";
import type { Batch } from "../log/types.ts";
import { assertSizes, tooMany } from "./batch-limits.ts";
import { isUtf8 } from "./body.ts";
import { Problem } from "./problem.ts";

const lengthBytes = 4;

/**
 * The batch in a framed body: before each record its length, in 4 bytes, big-endian. As in a body that is one record, each
 * is a text if it is UTF-8. Changes `body`. Throws `invalid-body`, `record-too-large`, `batch-too-large` and `too-many-records`.
 */
export function framedBatch(body: Uint8Array): Batch {
  const sizes = takeSizes(body);
  assertSizes(sizes);
  const areTexts = isUtf8(body);
  const batch = new BatchWriter(sizes.length, body.length);
  let start = 0;
  for (const size of sizes) {
    start += lengthBytes;
    const end = start + size;
    const isText = areTexts || isUtf8(body.subarray(start, end));
    batch.add(isText ? "text" : "binary", [], body, start, end);
    start = end;
  }
  return batch.finish();
}

/** The lengths of the records. Leaves zeros in their place, so that one look at the body shows if all records are UTF-8. */
function takeSizes(body: Uint8Array): readonly number[] {
  const view = new DataView(body.buffer, body.byteOffset, body.length);
  const sizes: number[] = [];
  for (let at = 0; at < body.length; ) {
    if (sizes.length === BATCH_RECORDS_MAX) throw tooMany();
    const left = body.length - at - lengthBytes;
    const size = left < 0 ? 0 : view.getUint32(at);
    if (size > left) throw cutOff(sizes.length, size, left);
    view.setUint32(at, 0);
    sizes.push(size);
    at += lengthBytes + size;
  }
  return sizes;
}

function cutOff(record: number, size: number, left: number): Problem {
  const detail =
    left < 0
      ? `The length of record ${record} is cut off: it has ${lengthBytes} bytes.`
      : `Record ${record} should have ${size} bytes, but the body ends after ${left}.`;
  return new Problem("invalid-body", detail, { members: { record } });
}
