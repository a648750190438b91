// Reads a body that may be compressed (RFC 1952).
//
// We use the runtime's zlib, because it can stop at a limit. The runtime's `DecompressionStream` has no
// backpressure: it would unpack a bomb of 1 MB into a buffer of 1 GB, whether or not we read it.

import { ProblemError } from "../../protocol/http/problem.ts";
import { accounts, workingSets } from "./account.ts";
import { encodingOf, readRawBody } from "./body.ts";

interface Zlib {
  gunzipSync(
    packed: Uint8Array,
    options: { readonly maxOutputLength: number; readonly info: true },
  ): { readonly buffer: Uint8Array; readonly engine: { readonly bytesWritten: number } };
}

/** Loaded while the isolate starts (decision 71). A Worker with an old compatibility date has none. */
const zlib = Reflect.get(globalThis, "process")?.getBuiltinModule?.("node:zlib") as unknown as
  | Zlib
  | undefined;

/** The first bytes of gzip. No UTF-8 text begins with them. */
const gzipStart = [0x1f, 0x8b, 0x08];

/** Room for what gzip adds to data that it can't compress, in bytes. */
const OVERHEAD_BYTES = 65_536;

/** No byte of a deflate stream unpacks to more bytes than this. */
const RATIO_MAX = 1_032;

/**
 * The least that unpacking a byte costs, in bytes of a plain body. Suppose that a body is all empty blocks.
 * It unpacks to nothing, but zlib builds Huffman tables for every dozen bytes.
 */
const PACKED_BYTE_COST = 3;

/**
 * Like `readRawBody`, but unpacks gzip. `bytesMax` applies after unpacking, and the tenant also pays for the
 * unpacked bytes. Throws the problems of `readBody`, and `invalid-body`.
 */
export async function readDecompressed(
  request: Request,
  bytesMax: number,
  recordsMax: number,
): Promise<Uint8Array> {
  const encoding = encodingOf(request);
  if (encoding === "identity") {
    const sent = await readRawBody(request, bytesMax, recordsMax);
    // Suppose that someone sends app.log.gz without the header. Cut into lines, it could never be unpacked.
    return gzipStart.every((byte, at) => sent[at] === byte) ? unpack(request, sent, bytesMax) : sent;
  }
  if (encoding !== "gzip" && encoding !== "x-gzip")
    throw new ProblemError("unsupported-media-type", "The only accepted Content-Encoding is gzip.");
  return unpack(request, await readRawBody(request, bytesMax + OVERHEAD_BYTES, recordsMax), bytesMax);
}

function unpack(request: Request, packed: Uint8Array, bytesMax: number): Uint8Array {
  if (!zlib?.gunzipSync) {
    const detail =
      "For gzip, this Worker needs the flag nodejs_compat, or a compatibility date from 2026-08-04.";
    throw new ProblemError("unsupported-media-type", detail);
  }
  const account = accounts.get(request);
  // Suppose that a tenant opens a thousand requests, and only then sends a small bomb in each. All have been
  // admitted. So check again, with no `await` between the check and the payment.
  account?.assertWithinQuota();
  let body: Uint8Array | undefined;
  try {
    body = gunzip(zlib, packed, bytesMax);
  } finally {
    const unpackedBytes = body?.length ?? Math.min(bytesMax, packed.length * RATIO_MAX);
    account?.payForBody(Math.max(unpackedBytes, packed.length * PACKED_BYTE_COST));
  }
  workingSets.get(request)?.add(body.length);
  return body;
}

function gunzip({ gunzipSync }: Zlib, packed: Uint8Array, bytesMax: number): Uint8Array {
  try {
    const { buffer, engine } = gunzipSync(packed, { maxOutputLength: bytesMax, info: true });
    // zlib takes a zero after a member for padding, and would silently drop all lines behind it.
    if (engine.bytesWritten < packed.length) throw new Error("there are bytes after the last member");
    // The methods of a `Buffer` are slower than those of a plain array.
    return new Uint8Array(buffer.buffer, buffer.byteOffset, buffer.length);
  } catch (cause) {
    if (!(cause instanceof RangeError))
      throw new ProblemError("invalid-body", "The body is not valid gzip.", { cause });
    const detail = `The body has more than ${bytesMax} bytes after unpacking.`;
    throw new ProblemError("too-large", detail, { members: { bytes_max: bytesMax } });
  }
}
