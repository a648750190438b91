/// <reference lib="esnext.typedarrays" />

/** A body of up to this many bytes travels in a header: a stream, each way, costs more than all else about a call. */
const bytesMax = 2_048;

const header = "Short-Body";

/** The headers that carry a body; null if it is too long for them. */
export function inHeaders(body: Uint8Array): Readonly<Record<string, string>> | null {
  return body.length > bytesMax ? null : { [header]: body.toBase64() };
}

/** The body in a message's headers; null if it has none there. */
export function bodyInHeaders({ headers }: { readonly headers: Headers }): Uint8Array | null {
  const text = headers.get(header);
  return text === null ? null : Uint8Array.fromBase64(text);
}
