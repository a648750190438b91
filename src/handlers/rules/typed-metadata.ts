/** Gives types to the metadata of a log, which only knows strings and bytes. `keys.ts` lists the keys. */

import { CodecError, pack, toList, unpack } from "../../base/packed.ts";
import type { LogView } from "../../log/view.ts";

/** Checks a decoded field. Throws `CodecError` if it has another type. */
export type Reader<T> = (field: unknown) => T;

/** A stored value and the index of its entry. */
export interface Versioned<T> {
  readonly value: T;
  readonly version: number;
}

/** One key in the metadata of the log named `log`. */
export class MetadataKey<Value> {
  readonly log: string;
  readonly key: string;
  readonly #read: Reader<Value>;

  constructor(log: string, key: string, read: Reader<Value>) {
    this.log = log;
    this.key = key;
    this.#read = read;
  }

  get(view: LogView): Versioned<Value> | null {
    const incarnation = view.incarnation(this.log);
    const entry = incarnation && view.metadata(incarnation.id, this.key);
    return entry && { value: this.decode(entry.value), version: entry.version };
  }

  decode(bytes: Uint8Array): Value {
    return decodeWith(this.#read, bytes);
  }
}

/** The keys with one prefix. The rest of a key is its id. */
export class MetadataFamily<Value> {
  readonly log: string;
  readonly prefix: string;
  readonly #read: Reader<Value>;

  constructor(log: string, prefix: string, read: Reader<Value>) {
    this.log = log;
    this.prefix = prefix;
    this.#read = read;
  }

  at(id: string): MetadataKey<Value> {
    return new MetadataKey(this.log, this.prefix + id, this.#read);
  }

  /** The id in a key, or null if the key belongs to another family. */
  idOf(key: string): string | null {
    return key.startsWith(this.prefix) ? key.slice(this.prefix.length) : null;
  }
}

/** Objects are stored as maps, so that a later version can add a field. */
export const encodeValue = (value: object): Uint8Array => pack([value]);

/** The inverse of `encodeValue`. Throws `CodecError`. */
export const decodeWith = <T>(read: Reader<T>, bytes: Uint8Array): T => read(unpack(bytes)[0]);

/** Reads an object. It keeps unknown fields, so that code which is rolled back does not drop them. */
export function objectOf<T>(layout: { readonly [K in keyof Required<T>]: Reader<T[K]> }): Reader<T> {
  const readers = Object.entries<Reader<unknown>>(layout);
  function check(field: unknown): asserts field is T {
    if (typeof field !== "object" || field === null) throw new CodecError("expected a map");
    for (const [name, read] of readers) read(Reflect.get(field, name));
  }
  return (field) => {
    check(field);
    return field;
  };
}

export function arrayOf<T>(read: Reader<T>): Reader<readonly T[]> {
  return (field) => toList(field).map(read);
}

export function pairOf<A, B>(readFirst: Reader<A>, readSecond: Reader<B>): Reader<readonly [A, B]> {
  return (field) => {
    const [first, second] = toList(field);
    return [readFirst(first), readSecond(second)];
  };
}

export function orNull<T>(read: Reader<T>): Reader<T | null> {
  return (field) => (field === null ? null : read(field));
}

export function optional<T>(read: Reader<T>): Reader<T | undefined> {
  return (field) => (field === undefined ? undefined : read(field));
}

/** For times and delays, which may have a fraction. */
export function toNumber(field: unknown): number {
  if (typeof field === "number") return field;
  throw new CodecError("expected a number");
}
