/**
 * The lowest layer of a backup file: a sequence of frames, each with a length, a checksum and a payload. A
 * payload is only passed on once its checksum matches. `sections.ts` defines what is inside.
 */
import { dataViewOf } from "../base/bytes.ts";
import { crc32c } from "../raft/crc32c.ts";

/**
 * What is wrong with a backup:
 * - `truncated`: its end is missing.
 * - `damaged`: it differs from what was written.
 * - `foreign`: the file is not a backup.
 * - `format`: this version can't read its format.
 * - `other`: a download was resumed with another cluster or another survivor.
 */
type Fault = "truncated" | "damaged" | "foreign" | "format" | "other";

/** Thrown when a backup can't be downloaded or read to its end. */
export class BackupError extends Error {
  override readonly name = "BackupError";
  readonly fault: Fault;

  constructor(fault: Fault, message: string, options?: ErrorOptions) {
    super(message, options);
    this.fault = fault;
  }
}

/** The payload's length and a checksum, 4 bytes each, big-endian. */
const HEAD_BYTES = 8;

/**
 * An upper bound that no real section reaches. Without it, a damaged length could make a reader buffer
 * gigabytes before it gets to verify the checksum.
 */
const PAYLOAD_BYTES_MAX = 8 * 1_048_576;

/** CRC-32C over the length and the payload. */
function checksumOf(length: Uint8Array, payload: Uint8Array): number {
  return crc32c(payload, crc32c(length));
}

/** Frames a payload with its length and checksum. */
export function encodeFrame(payload: Uint8Array): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(HEAD_BYTES + payload.length);
  const head = new DataView(bytes.buffer);
  head.setUint32(0, payload.length);
  head.setUint32(4, checksumOf(bytes.subarray(0, 4), payload));
  bytes.set(payload, HEAD_BYTES);
  return bytes;
}

/** Yields the payload of each frame, wherever the chunks' boundaries fall. Throws `BackupError`. */
export async function* readFrames(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const pieces = new ByteQueue();
  /** The head of the frame whose payload is still to come. */
  let head: Uint8Array | null = null;
  for await (const chunk of chunks) {
    pieces.push(chunk);
    for (;;) {
      head ??= pieces.take(HEAD_BYTES);
      const payload = head && pieces.take(lengthIn(head));
      if (head === null || payload === null) break;
      if (checksumOf(head.subarray(0, 4), payload) !== dataViewOf(head).getUint32(4)) throw damaged();
      yield payload;
      head = null;
    }
  }
  if (head !== null || pieces.length > 0) throw new BackupError("truncated", "It was cut off in the middle.");
}

function lengthIn(head: Uint8Array): number {
  const length = dataViewOf(head).getUint32(0);
  if (length > PAYLOAD_BYTES_MAX) throw damaged();
  return length;
}

function damaged(): BackupError {
  return new BackupError("damaged", "It is damaged, or is not a backup: a checksum does not match.");
}

/** A queue of bytes that arrive in pieces. Each byte is only copied once, when it is taken. */
export class ByteQueue {
  #pieces: Uint8Array[] = [];
  length = 0;

  push(piece: Uint8Array): void {
    this.#pieces.push(piece);
    this.length += piece.length;
  }

  /** Takes the next `size` bytes. If there are fewer, it takes nothing and returns null. */
  take(size: number): Uint8Array | null {
    if (this.length < size) return null;
    const taken = new Uint8Array(size);
    let filled = 0;
    while (filled < size) {
      const [first] = this.#pieces;
      if (first === undefined) break;
      const part = first.subarray(0, size - filled);
      taken.set(part, filled);
      filled += part.length;
      if (part.length === first.length) this.#pieces.shift();
      else this.#pieces[0] = first.subarray(part.length);
    }
    this.length -= size;
    return taken;
  }
}
