import type { ByteWriter } from "../log/bytes.ts";
import type { BatchReader } from "../log/records.ts";
import { closeObject, plainEnd, quote } from "./json-bytes.ts";

const encoder = new TextEncoder();
const bytesOf = (text: string): Uint8Array => encoder.encode(text);

const parts = {
  seq: bytesOf('{"seq":'),
  noHeaders: bytesOf("{}"),
  json: bytesOf(',"json":'),
  data: bytesOf(',"data":"'),
  base64: bytesOf(',"base64":"'),
};
/** How a string has each character of ASCII. */
const escapes = Array.from({ length: 128 }, (_, code) =>
  bytesOf(JSON.stringify(String.fromCharCode(code)).slice(1, -1)),
);
const noBytes = new Uint8Array();
const space = 0x20;

/**
 * Writes records as JSON, from stored bytes to bytes. A JSON value is given as it was sent, so it may have line ends, but only
 * between its tokens.
 */
export class RecordJson {
  readonly #out: ByteWriter;
  /** Whether line ends become spaces, so that each record is one line. */
  readonly #isLine: boolean;
  /** All records of a batch have the same time. */
  #timestamp = -1;
  #time: Uint8Array = noBytes;

  constructor(out: ByteWriter, { isLine }: { readonly isLine: boolean }) {
    this.#out = out;
    this.#isLine = isLine;
  }

  /** Writes the record at which `batch` is. */
  write(batch: BatchReader, seq: number, timestamp: number): void {
    const out = this.#out;
    if (timestamp !== this.#timestamp) {
      this.#timestamp = timestamp;
      this.#time = bytesOf(`,"timestamp":${timestamp},"headers":`);
    }
    out.bytes(parts.seq);
    out.decimal(seq);
    out.bytes(this.#time);
    const headers = batch.headers();
    if (headers.length === 0) out.bytes(parts.noHeaders);
    else out.text(JSON.stringify(Object.fromEntries(headers)));
    this.#value(batch);
    out.number(closeObject, 1);
  }

  #value(batch: BatchReader): void {
    const { format, bytes, start, end } = batch;
    if (format === "json") {
      this.#out.bytes(parts.json);
      if (this.#isLine && hasLineEnd(bytes, start, end)) this.#out.bytes(batch.value().map(spaced));
      else this.#out.bytes(bytes, start, end);
    } else if (format === "text") {
      this.#out.bytes(parts.data);
      this.#text(bytes, start, end);
      this.#out.number(quote, 1);
    } else {
      this.#out.bytes(parts.base64);
      this.#out.base64(batch.value());
      this.#out.number(quote, 1);
    }
  }

  /** Copies what stands for itself in a string, and escapes the rest. */
  #text(bytes: Uint8Array, start: number, end: number): void {
    let at = start;
    for (;;) {
      const plain = plainEnd(bytes, at, end);
      this.#out.bytes(bytes, at, plain);
      if (plain === end) return;
      this.#out.bytes(escapes[bytes[plain] ?? 0] ?? noBytes);
      at = plain + 1;
    }
  }
}

function hasLineEnd(bytes: Uint8Array, start: number, end: number): boolean {
  for (let at = start; at < end; at += 1) if (isLineEnd(bytes[at])) return true;
  return false;
}

const isLineEnd = (byte: number | undefined): boolean => byte === 0x0a || byte === 0x0d;
const spaced = (byte: number): number => (isLineEnd(byte) ? space : byte);
