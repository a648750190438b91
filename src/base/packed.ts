/**
 * The MessagePack encoding that entries, messages and backups share, and small codecs to build on it.
 *
 * A packed value is a list that begins with its format. Fields are identified by position, so new ones can
 * only be added at the end. Decoders check the type of each field, and throw `CodecError` on a mismatch.
 */
import { Decoder, Encoder } from "@msgpack/msgpack";
import { FIRST_FORMAT, NEWEST_FORMAT } from "../raft/format.ts";
import { entryKinds } from "../raft/messages.ts";
import { type Entry, type Index, toIndex } from "../raft/types.ts";

const encoder = new Encoder();
const decoder = new Decoder();

/**
 * Encodes the format and `fields` as MessagePack, in a buffer of its own. A reader refuses a format that it
 * does not know.
 */
export function pack(fields: readonly unknown[], format = FIRST_FORMAT): Uint8Array {
  return encoder.encode([format, ...fields]);
}

/** Like `pack`, but returns the encoder's own buffer. Use the bytes before anything else is encoded. */
export const packShared: typeof pack = (fields, format = FIRST_FORMAT) =>
  encoder.encodeSharedRef([format, ...fields]);

/** Encodes a single string, exactly as it would appear in the output of `pack`. */
export const packText = (text: string): Uint8Array => encoder.encode(text);

/**
 * The inverse of `pack`. Byte strings are views on `bytes`. Throws `CodecError`, also for a format that is
 * not between `oldest` and `newest`.
 */
export function unpack(bytes: Uint8Array, oldest = FIRST_FORMAT, newest = NEWEST_FORMAT): readonly unknown[] {
  const decoded = decode(bytes);
  if (!Array.isArray(decoded)) throw new CodecError("not a packed array");
  const format = toNatural(decoded.shift());
  if (format < oldest || format > newest) throw new CodecError(`format ${format} is not known`);
  return decoded;
}

function decode(bytes: Uint8Array): unknown {
  try {
    return decoder.decode(bytes);
  } catch (cause) {
    throw new CodecError("not MessagePack", { cause });
  }
}

/** Reads a non-negative safe integer. Like the readers below, it throws `CodecError` for anything else. */
export function toNatural(field: unknown): number {
  if (typeof field === "number" && Number.isSafeInteger(field) && field >= 0) return field;
  throw new CodecError("expected a natural number");
}

export const toRaftIndex = (field: unknown): Index => toIndex(toNatural(field));

/** For times and delays, which may have a fraction. */
export function toNumber(field: unknown): number {
  if (typeof field === "number") return field;
  throw new CodecError("expected a number");
}

export function toText(field: unknown): string {
  if (typeof field === "string") return field;
  throw new CodecError("expected a string");
}

export function toBytes(field: unknown): Uint8Array {
  if (field instanceof Uint8Array) return field;
  throw new CodecError("expected a byte string");
}

export function toList(field: unknown): readonly unknown[] {
  if (Array.isArray(field)) return field;
  throw new CodecError("expected a list");
}

export function toBoolean(field: unknown): boolean {
  if (typeof field === "boolean") return field;
  throw new CodecError("expected a boolean");
}

/** Writes a value as one field of a packed list, and reads it back. `read` throws `CodecError`. */
export interface Codec<T, Written = unknown> {
  write(value: T): Written;
  read(field: unknown): T;
}

/** Packs a single value. */
export const encodeWith = <T>(codec: Codec<T>, value: NoInfer<T>): Uint8Array => pack([codec.write(value)]);

/** The inverse of `encodeWith`. Throws `CodecError`. */
export const decodeWith = <T>(codec: Codec<T>, bytes: Uint8Array): T => codec.read(unpack(bytes)[0]);

/** How a field is encoded. A value that is written unchanged only needs a reader, such as `toText`. */
type Form<T> = Codec<T> | ((field: unknown) => T);

/** How each field of an object is encoded. Fields are stored in this order, so only add at the end. */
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
  // V8 turns an object into a slow dictionary when many fields are added under computed names. Copying a
  // template avoids that, because the copy has all its fields from the start.
  const blank = Object.fromEntries(fields.map(({ name }) => [name, null])) as T;
  return {
    write: (value) => fields.map(({ name, write }) => write(value[name])),
    read: (field) => {
      const list = toList(field);
      const value = { ...blank };
      let at = 0;
      for (const { name, read } of fields) value[name] = read(list[at++]);
      return value;
    },
  };
}

/**
 * The codec of an object that is written as a map. That is larger than a `tuple`, but it keeps unknown
 * fields, so code that is rolled back does not drop them. Only an `optional` field may be missing.
 */
export function objectCodec<T extends object>(layout: Layout<T>): Codec<T> {
  const fields = Object.entries<Form<unknown>>(layout).map(([name, form]) => ({ name, ...codecOf(form) }));
  return {
    write: (value) => {
      const map = { ...value } as Record<string, unknown>;
      for (const { name, write } of fields) if (map[name] !== undefined) map[name] = write(map[name]);
      return map;
    },
    read: (field) => {
      if (typeof field !== "object" || field === null) throw new CodecError("expected a map");
      const map: Record<string, unknown> = { ...field };
      for (const { name, read } of fields) {
        const value = read(map[name]);
        if (name in map) map[name] = value;
        else if (value !== undefined) throw new CodecError(`expected the field ${name}`);
      }
      return map as T;
    },
  };
}

/** Either of two codecs from `objectCodec`. Only the objects of the first have the field `name`. */
export function unionCodec<A, B>(name: keyof A, first: Codec<A>, second: Codec<B>): Codec<A | B> {
  const codecFor = (map: unknown): Codec<A | B> => (name in Object(map) ? first : second);
  return { write: (value) => codecFor(value).write(value), read: (field) => codecFor(field).read(field) };
}

/** A field that an object from `objectCodec` may lack. */
export function optional<T>(form: Form<T>): Codec<T | undefined> {
  const { write, read } = codecOf(form);
  return {
    write: (value) => (value === undefined ? undefined : write(value)),
    read: (field) => (field === undefined ? undefined : read(field)),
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

/** A field at the end of a list, which an earlier format lacks. */
export function missingAs<T>(fallback: NoInfer<T>, form: Form<T>): Codec<T> {
  const { write, read } = codecOf(form);
  return { write, read: (field) => (field === undefined ? fallback : read(field)) };
}

export function listCodec<T>(form: Form<T>): Codec<readonly T[]> {
  const { write, read } = codecOf(form);
  return { write: (values) => values.map(write), read: (field) => toList(field).map(read) };
}

export function pairCodec<A, B>(firstForm: Form<A>, secondForm: Form<B>): Codec<readonly [A, B]> {
  const [first, second] = [codecOf(firstForm), codecOf(secondForm)];
  return {
    write: ([a, b]) => [first.write(a), second.write(b)],
    read: (field) => {
      const [a, b] = toList(field);
      return [first.read(a), second.read(b)];
    },
  };
}

/** Thrown for bytes that this version can't decode, because they are damaged or from a newer version. */
export class CodecError extends Error {
  override readonly name = "CodecError";
}

/** The result of `read`, or null if it throws `CodecError`. */
export function nullIfUndecodable<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    if (error instanceof CodecError) return null;
    throw error;
  }
}

/** An entry as a list. */
export function packEntry({ index, term, kind, checksum, data }: Entry): readonly unknown[] {
  return [index, term, entryKinds.indexOf(kind), checksum, data];
}

/** The inverse of `packEntry`. Throws `CodecError`. */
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
