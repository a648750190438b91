const PIECE_BYTES = 65_536;
const utf8 = new TextEncoder();
const encoded = new Map<string, Uint8Array>();

/**
 * A response body that consists of the short text `before` and a large constant, such as a script of the
 * dashboard. These texts need no token, so no tenant's quota limits their readers. With one copy per
 * response, many slow readers could exhaust the isolate's memory. So all responses share one copy.
 */
export function constantBody(text: string, before = ""): ReadableStream<Uint8Array> {
  const bytes = encoded.get(text) ?? utf8.encode(text);
  encoded.set(text, bytes);
  return chunkedBody(bytes, before);
}

/** A body that copies `bytes` only as they are read. `new Response(bytes)` would copy them all at once. */
export function chunkedBody(bytes: Uint8Array, before = ""): ReadableStream<Uint8Array> {
  let at = 0;
  const pull = (controller: ReadableStreamDefaultController<Uint8Array>): void => {
    if (at === 0 && before !== "") controller.enqueue(utf8.encode(before));
    controller.enqueue(bytes.slice(at, at + PIECE_BYTES));
    at += PIECE_BYTES;
    if (at >= bytes.length) controller.close();
  };
  return new ReadableStream({ pull }, { highWaterMark: 0 });
}
