import { ByteWriter } from "../../base/bytes.ts";

const encoder = new TextEncoder();

/** The line breaks of Unicode that JSON allows in a string, each with its escape. */
const lineBreaks = ["\\u0085", "\\u2028", "\\u2029"].map((escaped) => ({
  raw: encoder.encode(JSON.parse(`"${escaped}"`)),
  escaped: encoder.encode(escaped),
}));

/**
 * Escapes U+0085, U+2028 and U+2029 in JSON, which leaves its value unchanged. They are valid in an event
 * stream. But Python's common clients split lines with `str.splitlines`, and would cut an event at each.
 */
export const escapeLineBreaks = (json: Uint8Array): Uint8Array =>
  lineBreaks.reduce((bytes, { raw, escaped }) => replaceAll(bytes, raw, escaped), json);

/** Copies nothing unless there is a match. */
function replaceAll(bytes: Uint8Array, raw: Uint8Array, escaped: Uint8Array): Uint8Array {
  const [first = 0] = raw;
  let out: ByteWriter | undefined;
  let start = 0;
  for (let at = bytes.indexOf(first); at >= 0; at = bytes.indexOf(first, at + 1)) {
    if (!raw.every((byte, offset) => bytes[at + offset] === byte)) continue;
    out ??= new ByteWriter(bytes.length);
    out.bytes(bytes, start, at);
    out.bytes(escaped);
    start = at + raw.length;
  }
  out?.bytes(bytes, start);
  return out?.finish() ?? bytes;
}
