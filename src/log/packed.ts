import { Decoder, Encoder } from "@msgpack/msgpack";
import { firstFormat, newestFormat } from "../raft/format.ts";
import { type Seq, toSeq } from "./types.ts";

const encoder = new Encoder();
const decoder = new Decoder();

/** MessagePack of the format and of `fields`, in a buffer of its own. A reader refuses a format that it does not know. */
export function pack(fields: readonly unknown[], format = firstFormat): Uint8Array {
  return encoder.encode([format, ...fields]);
}

/** One text, as a part of what `pack` gives. */
export const packText = (text: string): Uint8Array => encoder.encode(text);

/** The fields that `pack` packed. Byte strings are views on `bytes`. Throws `CodecError`. */
export function unpack(bytes: Uint8Array): readonly unknown[] {
  const decoded = decode(bytes);
  if (!Array.isArray(decoded)) throw new CodecError("not a packed array");
  const [format, ...fields]: readonly unknown[] = decoded;
  if (toNatural(format) > newestFormat) throw new CodecError(`format ${String(format)} is not known`);
  return fields;
}

function decode(bytes: Uint8Array): unknown {
  try {
    return decoder.decode(bytes);
  } catch (cause) {
    throw new CodecError("not MessagePack", { cause });
  }
}

/** `field` as a safe integer, 0 or more. Throws `CodecError`. */
export function toNatural(field: unknown): number {
  if (typeof field === "number" && Number.isSafeInteger(field) && field >= 0) return field;
  throw new CodecError("a natural number is missing");
}

/** `field` as a sequence number. Throws `CodecError`. */
export function toPosition(field: unknown): Seq {
  return toSeq(toNatural(field));
}

/** `field` as text. Throws `CodecError`. */
export function toText(field: unknown): string {
  if (typeof field === "string") return field;
  throw new CodecError("a text is missing");
}

/** `field` as bytes. Throws `CodecError`. */
export function toBytes(field: unknown): Uint8Array {
  if (field instanceof Uint8Array) return field;
  throw new CodecError("a byte string is missing");
}

/** `field` as a list of fields. Throws `CodecError`. */
export function toList(field: unknown): readonly unknown[] {
  if (Array.isArray(field)) return field;
  throw new CodecError("a list is missing");
}

/** `field` as a truth value. Throws `CodecError`. */
export function toBoolean(field: unknown): boolean {
  if (typeof field === "boolean") return field;
  throw new CodecError("a truth value is missing");
}

/** Null if there is no such field, for example at the end of a shorter list; else the result of `convert`. */
export function toNullable<T>(field: unknown, convert: (field: unknown) => T): T | null {
  return field === null || field === undefined ? null : convert(field);
}

/** Bytes that no encoder of this version wrote: damaged, or of a newer version. */
export class CodecError extends Error {
  constructor(message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = "CodecError";
  }
}
