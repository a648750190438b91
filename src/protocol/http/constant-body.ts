const PIECE_BYTES = 65_536;
const utf8 = new TextEncoder();
const encoded = new Map<string, Uint8Array>();

/**
 * The body of a large text that is a part of the program, after the short text `before`. Anybody may ask for
 * such a text, and nobody pays for it. So all readers share one copy, which is kept for good.
 */
export function constantBody(text: string, before = ""): ReadableStream<Uint8Array> {
  const bytes = encoded.get(text) ?? utf8.encode(text);
  encoded.set(text, bytes);
  return inPieces(bytes, before);
}

/** A body that copies `bytes` only as they are read. `new Response(bytes)` would copy them all at once. */
export function inPieces(bytes: Uint8Array, before = ""): ReadableStream<Uint8Array> {
  let at = 0;
  const pull = (controller: ReadableStreamDefaultController<Uint8Array>): void => {
    if (at === 0 && before !== "") controller.enqueue(utf8.encode(before));
    controller.enqueue(bytes.slice(at, at + PIECE_BYTES));
    at += PIECE_BYTES;
    if (at >= bytes.length) controller.close();
  };
  return new ReadableStream({ pull }, { highWaterMark: 0 });
}
