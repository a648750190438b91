import { Decoder, Encoder } from "@msgpack/msgpack";
import { FIRST_FORMAT, NEWEST_FORMAT } from "../raft/format.ts";
import { entryKinds } from "../raft/messages.ts";
import { type Entry, type Index, toIndex } from "../raft/types.ts";
import { type Seq, toSeq } from "./types.ts";

const encoder = new Encoder();
const decoder = new Decoder();

/**
 * Encodes the format and `fields` as MessagePack, in a buffer of its own. A reader refuses a format that it
 * does not know.
 */
export function pack(fields: readonly unknown[], format = FIRST_FORMAT): Uint8Array {
  return encoder.encode([format, ...fields]);
}

/** As `pack`, without the copy. The next encoding overwrites the bytes, so use them at once. */
export const packShared: typeof pack = (fields, format = FIRST_FORMAT) =>
  encoder.encodeSharedRef([format, ...fields]);

/** Encodes one text as `pack` would. */
export const packText = (text: string): Uint8Array => encoder.encode(text);

/** The fields that `pack` packed. Byte strings are views on `bytes`. Throws `CodecError`. */
export function unpack(bytes: Uint8Array): readonly unknown[] {
  const decoded = decode(bytes);
  if (!Array.isArray(decoded)) throw new CodecError("not a packed array");
  const format: unknown = decoded.shift();
  if (toNatural(format) > NEWEST_FORMAT) throw new CodecError(`format ${String(format)} is not known`);
  return decoded;
}

function decode(bytes: Uint8Array): unknown {
  try {
    return decoder.decode(bytes);
  } catch (cause) {
    throw new CodecError("not MessagePack", { cause });
  }
}

/**
 * A safe integer, 0 or more. This and the conversions below throw `CodecError` for a field of another type.
 */
export function toNatural(field: unknown): number {
  if (typeof field === "number" && Number.isSafeInteger(field) && field >= 0) return field;
  throw new CodecError("a natural number is missing");
}

export const toPosition = (field: unknown): Seq => toSeq(toNatural(field));

export const toRaftIndex = (field: unknown): Index => toIndex(toNatural(field));

export function toText(field: unknown): string {
  if (typeof field === "string") return field;
  throw new CodecError("a text is missing");
}

export function toBytes(field: unknown): Uint8Array {
  if (field instanceof Uint8Array) return field;
  throw new CodecError("a byte string is missing");
}

export function toList(field: unknown): readonly unknown[] {
  if (Array.isArray(field)) return field;
  throw new CodecError("a list is missing");
}

export function toBoolean(field: unknown): boolean {
  if (typeof field === "boolean") return field;
  throw new CodecError("a boolean is missing");
}

/** Writes a value as one field of a packed list, and reads it back. `read` throws `CodecError`. */
export interface Codec<T, Written = unknown> {
  write(value: T): Written;
  read(field: unknown): T;
}

/** The form of a field. A value that is written as it is needs only its conversion, such as `toText`. */
type Form<T> = Codec<T> | ((field: unknown) => T);

/**
 * The form of each field of an object. The order of the fields is their order in the bytes: add only at the
 * end.
 */
export type Layout<T> = { readonly [K in keyof T]-?: Form<T[K]> };

const codecOf = <T>(form: Form<T>): Codec<T> =>
  typeof form === "function" ? { write: (value) => value, read: form } : form;

/**
 * The codec of an object that is written as the list of its fields. A reader ignores further fields at the
 * end.
 */
export function tuple<T>(layout: Layout<T>): Codec<T, unknown[]> {
  const fields = (Object.keys(layout) as (keyof T)[]).map((name) => ({
    name,
    ...codecOf<T[keyof T]>(layout[name]),
  }));
  // V8 turns an object into a slow dictionary if many fields are added by computed names. A copy has all
  // fields at once.
  const blank = Object.fromEntries(fields.map(({ name }) => [name, null])) as T;
  return {
    write: (value) => fields.map(({ name, write }) => write(value[name])),
    read: (field) => {
      const [list, value] = [toList(field), { ...blank }];
      let at = 0;
      for (const { name, read } of fields) value[name] = read(list[at++]);
      return value;
    },
  };
}

/** A field that may be null, or missing at the end of a shorter list. */
export function nullable<T>(form: Form<T>): Codec<T | null> {
  const { write, read } = codecOf(form);
  return {
    write: (value) => (value === null ? null : write(value)),
    read: (field) => (field === null || field === undefined ? null : read(field)),
  };
}

export const listOf = <T>({ write, read }: Codec<T>): Codec<readonly T[]> => ({
  write: (values) => values.map(write),
  read: (field) => toList(field).map(read),
});

/** Bytes that no encoder of this version wrote: damaged, or of a newer version. */
export class CodecError extends Error {
  override readonly name = "CodecError";
}

/** An entry as a list. Backups and segments use this form too. */
export function packEntry({ index, term, kind, checksum, data }: Entry): readonly unknown[] {
  return [index, term, entryKinds.indexOf(kind), checksum, data];
}

/** Decodes what `packEntry` gave. Throws `CodecError`. */
export function unpackEntry(packed: unknown): Entry {
  const [index, term, tag, checksum, data] = toList(packed);
  const kind = entryKinds[toNatural(tag)];
  if (kind === undefined) throw new CodecError("an entry's kind is not known");
  return {
    index: toRaftIndex(index),
    term: toNatural(term),
    kind,
    checksum: toNatural(checksum),
    data: toBytes(data),
  };
}
