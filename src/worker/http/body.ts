// Reads request bodies within limits on size, time and number of chunks, and charges them to their tenant.

import { concat } from "../../base/bytes.ts";
import { awaitWithTimeout } from "../../isolate/time.ts";
import { STREAM_BATCH_BYTES_MAX } from "../../log/limits.ts";
import { ProblemError } from "../../protocol/http/problem.ts";
import { CHUNK_BYTES_MIN } from "../../protocol/http/response-text.ts";
import { accounts, SMALL_BYTES, workingSets } from "./account.ts";

/** How long a body may take to arrive, in ms. */
export const BODY_TIMEOUT_MS = 30_000;

/** How many small chunks any body may have: enough for a batch that is written line by line. */
const SMALL_CHUNKS_MAX = 4_096;

/** A generator may send each record in one chunk, and the newline or comma after it in another. */
const CHUNKS_PER_RECORD = 2;

/** How many chunks are joined into one buffer. A chunk's object can be far larger than its bytes. */
const JOINED_CHUNKS = 128;

const utf8 = new TextEncoder();
const ownBodies = new WeakMap<Request, Uint8Array>();

/** A request that never leaves this isolate. Its text goes straight to `readBody`, without a stream. */
export function ownRequest(url: string, init: RequestInit): Request {
  const { method = "GET", headers = {}, body } = init;
  if (typeof body !== "string") return new Request(url, init);
  const request = new Request(url, { method, headers });
  ownBodies.set(request, utf8.encode(body));
  return request;
}

/** Like `readBody`, for a text that comes without a request. Throws the problem `too-large`. */
export function ownBody(text: string, bytesMax: number): Uint8Array {
  const body = utf8.encode(text);
  if (body.length > bytesMax) throw tooLarge(bytesMax);
  return body;
}

/**
 * Reads the whole body, up to `bytesMax`. Throws the problems `too-large`, `body-timeout`,
 * `unsupported-media-type` (a compressed body), `too-many-requests` (its tenant has no room for it), and
 * `invalid-request` (cut off). A route that takes more records than a native batch has gives `recordsMax`, so
 * that they can arrive one by one.
 */
export async function readBody(request: Request, bytesMax: number, recordsMax = 0): Promise<Uint8Array> {
  if (encodingOf(request) !== "identity") {
    const detail = "This route accepts no compressed body. POST /v1/logs/{log}/ingest accepts gzip.";
    throw new ProblemError("unsupported-media-type", detail);
  }
  const body = await readRawBody(request, bytesMax, recordsMax);
  workingSets.get(request)?.addBody(bytesInFlight(body, STREAM_BATCH_BYTES_MAX));
  return body;
}

export const encodingOf = ({ headers }: Request): string =>
  headers.get("Content-Encoding")?.toLowerCase() ?? "identity";

/** The size of two more copies, which exist while a request waits for a node: the batch, and its RPC. */
export const bytesInFlight = (body: Uint8Array, batchBytesMax: number): number =>
  2 * Math.min(body.length, batchBytesMax);

/** Like `readBody`, but ignores the body's encoding, and does not count `bytesInFlight`. */
export async function readRawBody(
  request: Request,
  bytesMax: number,
  recordsMax: number,
): Promise<Uint8Array> {
  const { headers } = request;
  const own = ownBodies.get(request);
  const declared = own?.length ?? headers.get("Content-Length");
  if (Number(declared) > bytesMax) throw tooLarge(bytesMax);
  const body =
    own ??
    (await inTime(
      isReadAtOnce(request) ? readAtOnce(request) : readAsItArrives(request, bytesMax, recordsMax),
    ));
  if (declared !== null && body.length !== Number(declared)) throw cutOff();
  return body;
}

/**
 * Whether to read the body in one call, which is faster. A large body is read in chunks instead, and
 * charged as it arrives. We can't go by `Content-Length`, because declaring a large body costs an attacker
 * nothing.
 */
function isReadAtOnce(request: Request): boolean {
  const declared = request.headers.get("Content-Length");
  return declared !== null && (Number(declared) <= SMALL_BYTES || !accounts.has(request));
}

async function readAtOnce(request: Request): Promise<Uint8Array> {
  // The runtime holds what has arrived, even if the last byte never does.
  workingSets.get(request)?.addBody(Number(request.headers.get("Content-Length")) || 0);
  const body = new Uint8Array(await request.arrayBuffer());
  accounts.get(request)?.payForBody(body.length);
  return body;
}

async function readAsItArrives(request: Request, bytesMax: number, recordsMax: number): Promise<Uint8Array> {
  const reader = largeChunkReader(request) ?? request.body?.getReader();
  if (reader === undefined) return new Uint8Array(0);
  const joined: Uint8Array[] = [];
  const chunks: Uint8Array[] = [];
  await readChunks(request, reader, bytesMax, recordsMax, (chunk) => {
    workingSets.get(request)?.addBody(chunk.length);
    // Copy a short chunk. It may be a view on a much larger buffer, which it would keep in memory.
    chunks.push(chunk.length < chunk.buffer.byteLength ? new Uint8Array(chunk) : chunk);
    if (chunks.length === JOINED_CHUNKS) joined.push(concat(chunks.splice(0)));
  });
  return concat([...joined, ...chunks]);
}

interface ChunkReader {
  read(): Promise<{ readonly done: boolean; readonly value?: Uint8Array | undefined }>;
  releaseLock(): void;
}

/**
 * Lets the runtime put all that has arrived into one buffer, because its own chunks are small, and each takes
 * time. It does not wait for the buffer to fill, or a body that drips would escape the limit on chunks.
 *
 * Null if the body has no declared length, or is no byte stream. An application that forwards a request can
 * give it any stream.
 */
function largeChunkReader(request: Request): ChunkReader | null {
  const reader = request.headers.has("Content-Length") ? byteReaderOf(request) : null;
  if (reader === null) return null;
  let buffer: ArrayBuffer | undefined;
  return {
    async read() {
      if (buffer === undefined) workingSets.get(request)?.addBody(SMALL_BYTES);
      const { done, value } = await reader.read(new Uint8Array(buffer ?? new ArrayBuffer(SMALL_BYTES)));
      // Each read moves the memory to a new `ArrayBuffer`. The next one overwrites it.
      buffer = value?.buffer;
      return { done, value: value?.slice() };
    },
    releaseLock: () => reader.releaseLock(),
  };
}

function byteReaderOf({ body }: Request): ReadableStreamBYOBReader | null {
  try {
    return body?.getReader({ mode: "byob" }) ?? null;
  } catch {
    return null;
  }
}

/**
 * Gives the chunks of a body to `take`. Throws the problems `too-large` and
 * `invalid-request`, and leaves the rest of the body unread.
 */
async function readChunks(
  request: Request,
  reader: ChunkReader,
  bytesMax: number,
  recordsMax: number,
  take: (chunk: Uint8Array) => void,
): Promise<void> {
  try {
    let bytes = 0;
    for (let chunks = 1; ; chunks += 1) {
      const { done, value } = await reader.read();
      if (done || value === undefined) return;
      accounts.get(request)?.payForBody(Math.max(value.length, CHUNK_BYTES_MIN));
      bytes += value.length;
      if (bytes > bytesMax) throw tooLarge(bytesMax);
      if (chunks > SMALL_CHUNKS_MAX + recordsMax * CHUNKS_PER_RECORD + bytes / CHUNK_BYTES_MIN)
        throw new ProblemError(
          "invalid-request",
          "The body comes in too many small chunks. Send larger ones.",
        );
      take(value);
      // Suppose that a tenant opens many uploads, and only then sends 100,000 chunks in each. All have been
      // admitted, so they must wait for the tenant's quota here.
      if (recordsMax > 0 && chunks % SMALL_CHUNKS_MAX === 0) await accounts.get(request)?.throttle();
    }
  } finally {
    reader.releaseLock();
  }
}

async function inTime<T>(reading: Promise<T>): Promise<T> {
  const late = (): ProblemError => new ProblemError("body-timeout", "The body did not arrive in time.");
  try {
    return await awaitWithTimeout(BODY_TIMEOUT_MS, reading, late);
  } catch (cause) {
    throw cause instanceof ProblemError ? cause : cutOff(cause);
  }
}

function tooLarge(bytesMax: number): ProblemError {
  const detail = `The body has more than ${bytesMax} bytes.`;
  return new ProblemError("too-large", detail, { members: { bytes_max: bytesMax } });
}

/**
 * The problem for a truncated body. It must not be `invalid-body`, which tells a client that no attempt can
 * have succeeded. Suppose that the first attempt was stored but its response was lost, and the retry is cut
 * off. The client would wrongly report that nothing was written.
 */
function cutOff(cause?: unknown): ProblemError {
  return new ProblemError("invalid-request", "The body was cut off.", {
    cause,
    headers: { "Retry-After": "1" },
  });
}

/** How much of an unwanted body is read and dropped, in bytes. */
const UNWANTED_BYTES_MAX = 16_777_216;

/**
 * Lets a client finish its body before it gets the response. A client that is cut off in the middle of its
 * body never reads the response. So the rest that the route did not read is read and dropped here: up to 16
 * MiB, for 30 s.
 */
export async function drainBody(request: Request): Promise<void> {
  if (Number(request.headers.get("Content-Length")) > UNWANTED_BYTES_MAX) return;
  const { body } = request;
  if (body === null || body.locked) return;
  // A failure means that the client is gone, so the response does not matter.
  const dropped = readChunks(request, body.getReader(), UNWANTED_BYTES_MAX, 0, () => {});
  await inTime(dropped.catch(() => body.cancel())).catch(() => undefined);
}

/** Whether `drainBody` may have something to do. */
export function hasUnreadBody(request: Request): boolean {
  const { method } = request;
  // Reads have no body. Waiting for one would only keep the response in memory.
  if (method === "GET" || method === "HEAD" || ownBodies.has(request)) return false;
  return !(request.bodyUsed && isReadAtOnce(request));
}
