/**
 * The encoding of a batch of records. A batch is encoded once when it comes in, and nodes replicate and store
 * those bytes without decoding the records.
 *
 * The format is ordinary MessagePack. It is written and read by hand, because a general codec would allocate
 * several objects for every record.
 */

import { ByteWriter, concat, dataViewOf, pinHiddenClass } from "../base/bytes.ts";
import { CodecError, packText } from "../base/packed.ts";
import { FIRST_FORMAT, NEWEST_FORMAT } from "../raft/format.ts";
import { type Batch, type StoredBatch, toSeq } from "./types.ts";

export interface RawRecord {
  readonly format: RecordFormat;
  readonly headers: RecordHeaders;
  /** UTF-8 text, a JSON value in UTF-8 exactly as it was written, or the bytes of a binary record. */
  readonly value: Uint8Array;
  /** The handler that emitted the record. This is not a header, so no append has a way to set it. */
  readonly emittedBy?: string;
  /** The secret from which handlers derive the `id` of an emitted record. No reader may see it. */
  readonly outputId?: string;
}

/** The form in which a record was sent, and in which it is returned. */
export type RecordFormat = "text" | "json" | "binary";

/** Positions in this list are stored: add only at the end. */
const recordFormats: readonly RecordFormat[] = ["text", "json", "binary"];

/** Pairs of a name and a value. No name appears twice. */
export type RecordHeaders = readonly (readonly [name: string, value: string])[];

const utf8 = new TextEncoder();

/** Encodes a batch, as it is replicated and stored. */
export function encodeRecords(records: readonly RawRecord[]): Uint8Array {
  const batch = new BatchWriter(
    records.length,
    records.reduce((sum, { value }) => sum + value.length, 0),
  );
  for (const { format, headers, value, emittedBy, outputId } of records) {
    const emitter = outputId === undefined ? emittedBy : `${emittedBy} ${outputId}`;
    batch.add(format, headers, value, 0, value.length, emitter);
  }
  return batch.finish().records;
}

/** The batch that `encodeRecords` encoded. Values are views on `bytes`. Throws `CodecError`. */
export function decodeRecords(bytes: Uint8Array): RawRecord[] {
  const records: RawRecord[] = [];
  const batch = new BatchReader(bytes);
  while (batch.next()) {
    const { format } = batch;
    const [emittedBy, outputId] = batch.emitter()?.split(" ") ?? [];
    const record = { format, headers: batch.headers(), value: batch.value() };
    records.push(emittedBy === undefined ? record : { ...record, emittedBy, ...(outputId && { outputId }) });
  }
  return records;
}

/** One batch with the records of all `batches`, in order. */
export function joinBatches(batches: readonly Uint8Array[]): Batch {
  const joined = new BatchWriter(
    0,
    batches.reduce((sum, { length }) => sum + length, 0),
  );
  for (const batch of batches) joined.addBatch(batch);
  return joined.finish();
}

/** A batch with the records of `batch` from position `from` to `until`. Throws `CodecError`. */
export function sliceBatch(batch: Uint8Array, from: number, until: number): Batch {
  const reader = new BatchReader(batch);
  const after = (records: number): Uint8Array => {
    for (let left = records; left > 0; left -= 1)
      if (!reader.next()) throw new CodecError("a record is missing");
    return reader.rest();
  };
  const first = after(from);
  const rest = after(until - from);
  const count = until - from;
  return { count, records: concat([headOf(count), first.subarray(0, first.length - rest.length)]) };
}

/** How many records of a batch have a sequence number in [from, until). */
export function countInRange({ start, count }: StoredBatch, from: number, until: number): number {
  return Math.max(0, Math.min(start + count, until) - Math.max(start, from));
}

/** The part of a batch with sequence numbers in [from, until). The range must overlap the batch. */
export function clipBatch(batch: StoredBatch, from: number, until: number): StoredBatch {
  const count = countInRange(batch, from, until);
  if (count === batch.count) return batch;
  const first = Math.max(0, from - batch.start);
  return { ...batch, start: toSeq(batch.start + first), ...sliceBatch(batch.records, first, first + count) };
}

/**
 * A copy of a batch in which each record that `isGone` is replaced by zeros: a binary record of the same
 * encoded size. Returns null if that would change nothing. Throws `CodecError`.
 */
export function redactBatch(batch: Uint8Array, isGone: (position: number) => boolean): Uint8Array | null {
  const reader = new BatchReader(new Uint8Array(batch));
  let hasChanged = false;
  for (let at = 0, rest = reader.rest(); reader.next(); at += 1, rest = reader.rest()) {
    if (!isGone(at)) continue;
    const record = rest.subarray(0, rest.length - reader.rest().length);
    const offset = batch.length - rest.length;
    overwriteRecord(record);
    for (let byte = 0; !hasChanged && byte < record.length; byte += 1)
      hasChanged = record[byte] !== batch[offset + byte];
  }
  return hasChanged ? reader.bytes : null;
}

function overwriteRecord(record: Uint8Array): void {
  const head = [0x92, recordFormats.indexOf("binary")];
  const isShort = record.length < 256;
  record.fill(0).set(isShort ? [...head, 0xc4, record.length - 4] : [...head, 0xc6]);
  if (!isShort) dataViewOf(record).setUint32(3, record.length - FRAMING_BYTES);
}

/** The size that `RECORD_BYTES_MAX` bounds: the value, and the names and values of headers in UTF-8. */
export function recordBytes({ headers, value }: RawRecord): number {
  return headers.flat().reduce((sum, text) => sum + utf8.encode(text).length, value.length);
}

/** Room for the head of a batch: the tag of an array, its length in four bytes, and the format. */
const HEAD_BYTES = 6;

/** The maximum overhead of a record without headers. */
const FRAMING_BYTES = 7;

/**
 * Writes a batch, with each record as the list `[format, value, header name, header value, …]`. An emitted
 * record ends with its emitter: the handler's name, a space, and its `outputId`. The result is identical to
 * that of `pack`, but takes a fraction of the time.
 */
export class BatchWriter {
  readonly #out: ByteWriter;
  #count = 0;

  /** `count` and `bytes` estimate the number of records and the total size of their values. */
  constructor(count: number, bytes: number) {
    this.#out = new ByteWriter(HEAD_BYTES + count * FRAMING_BYTES + bytes);
    this.#out.skip(HEAD_BYTES);
  }

  get count(): number {
    return this.#count;
  }

  /** Adds a record. Its value is `source` from `start` to `end`. */
  add(
    format: RecordFormat,
    headers: RecordHeaders,
    source: Uint8Array,
    start = 0,
    end = source.length,
    emitter?: string,
  ): void {
    this.#count += 1;
    writeArray(this.#out, 2 + 2 * headers.length + (emitter === undefined ? 0 : 1));
    this.#out.number(recordFormats.indexOf(format), 1);
    writeBinary(this.#out, end - start);
    this.#out.bytes(source, start, end);
    for (const pair of headers) for (const text of pair) this.#out.bytes(packText(text));
    if (emitter !== undefined) this.#out.bytes(packText(emitter));
  }

  /** Adds all records of another batch, without looking at them. */
  addBatch(records: Uint8Array): void {
    const batch = new BatchReader(records);
    this.#count += batch.left;
    this.#out.bytes(batch.rest());
  }

  /**
   * The number of records comes first but is known last. So the head is written last, directly before the
   * records.
   */
  finish(): Batch {
    const head = headOf(this.#count);
    const start = HEAD_BYTES - head.length;
    const bytes = this.#out.finish();
    bytes.set(head, start);
    return { count: this.#count, records: bytes.subarray(start) };
  }
}

function headOf(count: number): Uint8Array {
  const out = new ByteWriter(HEAD_BYTES);
  writeArray(out, 1 + count);
  out.number(FIRST_FORMAT, 1);
  return out.finish();
}

function writeArray(out: ByteWriter, length: number): void {
  if (length < 16) out.number(0x90 + length, 1);
  else if (length < 65_536) writeSized(out, 0xdc, length, 2);
  else writeSized(out, 0xdd, length, 4);
}

function writeBinary(out: ByteWriter, length: number): void {
  if (length < 256) writeSized(out, 0xc4, length, 1);
  else if (length < 65_536) writeSized(out, 0xc5, length, 2);
  else writeSized(out, 0xc6, length, 4);
}

function writeSized(out: ByteWriter, tag: number, length: number, size: 1 | 2 | 4): void {
  out.number(tag, 1);
  out.number(length, size);
}

const textDecoder = new TextDecoder("utf-8", { fatal: false, ignoreBOM: true });
const none: RecordHeaders = [];

/**
 * Steps through the records of a batch without allocating an object for each. All fields except `bytes` and
 * `view` describe the current record. Throws `CodecError`.
 */
export class BatchReader {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  format: RecordFormat = "text";
  /** The record's value is `bytes` from `start` to `end`. */
  start = 0;
  end = 0;
  #at = 0;
  #left: number;
  /** How many strings follow the value: a name and a value for each header, and maybe an emitter. */
  #texts = 0;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
    this.view = dataViewOf(bytes);
    this.#left = this.#array() - 1;
    const version = this.#byte();
    if (version > NEWEST_FORMAT) throw new CodecError(`format ${version} is not known`);
  }

  /** How many records are still unread. */
  get left(): number {
    return this.#left;
  }

  /** The bytes of the unread records. */
  rest(): Uint8Array {
    return this.bytes.subarray(this.#at);
  }

  /** Advances to the next record. Returns false at the end of the batch. */
  next(): boolean {
    if (this.#left <= 0) {
      if (this.#at < this.bytes.length) throw new CodecError("unexpected bytes after the last record");
      return false;
    }
    this.#left -= 1;
    const fields = this.#array();
    const format = recordFormats[this.#byte()];
    if (format === undefined) throw new CodecError("a record's format is not known");
    this.format = format;
    const length = this.#sized(this.#byte(), 0xc4);
    this.start = this.#skip(length);
    this.end = this.#at;
    this.#texts = fields - 2;
    if (this.#texts < 0) throw new CodecError("a record has no value");
    for (let text = 0; text < this.#texts; text += 1) this.#skipText();
    return true;
  }

  /** Decodes the current record's headers on demand, because a reader may skip most of a batch. */
  headers(): RecordHeaders {
    if (this.#texts < 2) return none;
    const next = this.#at;
    this.#at = this.end;
    const length = Math.floor(this.#texts / 2);
    const headers = Array.from({ length }, () => [this.#text(), this.#text()] as const);
    this.#at = next;
    return headers;
  }

  /** The emitter of the current record, if any: see `BatchWriter`. */
  emitter(): string | null {
    if (this.#texts % 2 === 0) return null;
    this.#at = this.end;
    for (let text = 1; text < this.#texts; text += 1) this.#skipText();
    return this.#text();
  }

  /** The value of the current record, a view on `bytes`. */
  value(): Uint8Array {
    return this.bytes.subarray(this.start, this.end);
  }

  #text(): string {
    return textDecoder.decode(this.bytes.subarray(this.#skipText(), this.#at));
  }

  /** Skips a string, and returns where its bytes begin. */
  #skipText(): number {
    const tag = this.#byte();
    return this.#skip((tag & 0xe0) === 0xa0 ? tag & 0x1f : this.#sized(tag, 0xd9));
  }

  #array(): number {
    const tag = this.#byte();
    if ((tag & 0xf0) === 0x90) return tag & 0x0f;
    if (tag === 0xdc) return this.view.getUint16(this.#skip(2));
    if (tag === 0xdd) return this.view.getUint32(this.#skip(4));
    throw new CodecError("expected an array");
  }

  /**
   * Reads the length after a tag. The length takes one byte after the tag `first`, two after `first + 1`, and
   * four after `first + 2`.
   */
  #sized(tag: number, first: number): number {
    switch (tag - first) {
      case 0:
        return this.#byte();
      case 1:
        return this.view.getUint16(this.#skip(2));
      case 2:
        return this.view.getUint32(this.#skip(4));
      default:
        throw new CodecError("a value of a record is missing");
    }
  }

  #byte(): number {
    return this.view.getUint8(this.#skip(1));
  }

  /** Skips `length` bytes, and returns where they begin. */
  #skip(length: number): number {
    const start = this.#at;
    this.#at += length;
    if (this.#at > this.bytes.length) throw new CodecError("a batch was cut off");
    return start;
  }
}

pinHiddenClass(new BatchWriter(0, 0));
pinHiddenClass(new BatchReader(headOf(0)));
