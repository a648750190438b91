/** Gives types to the keys and values of the ordered map, which only knows ASCII strings and bytes. */

import type { KeyRange, MapChange, MapPut } from "../../base/map-change.ts";
import { type Codec, decodeWith, encodeWith, packShared } from "../../base/packed.ts";
import { AFTER_KEYS, keyAfter, type MapView } from "../../store/map/keys.ts";

/**
 * One key. Reads throw `StorageError` for a damaged map page, and `CodecError` for a value of another type.
 */
export class TypedKey<Value> {
  readonly key: string;
  readonly #codec: Codec<Value>;

  constructor(key: string, codec: Codec<Value>) {
    this.key = key;
    this.#codec = codec;
  }

  /** The range with only this key. */
  get range(): KeyRange {
    return { from: this.key, until: keyAfter(this.key) };
  }

  get(map: MapView): Value | null {
    const bytes = map.get(this.key);
    return bytes && this.decode(bytes);
  }

  decode(bytes: Uint8Array): Value {
    return decodeWith(this.#codec, bytes);
  }

  put(value: Value): MapPut {
    return { kind: "put", key: this.key, value: encodeWith(this.#codec, value) };
  }

  /** The value of `put`, in the buffer of `packShared`. */
  encodeShared(value: Value): Uint8Array {
    return packShared([this.#codec.write(value)]);
  }

  delete(): MapChange {
    return { kind: "delete", key: this.key };
  }
}

/** The keys with one prefix. It is like a table, whose primary key is an `Id`. */
export class KeyFamily<Id, Value> {
  readonly #prefix: string;
  readonly #id: KeyPart<Id>;
  readonly #codec: Codec<Value>;

  constructor(prefix: string, id: KeyPart<Id>, codec: Codec<Value>) {
    this.#prefix = prefix;
    this.#id = id;
    this.#codec = codec;
  }

  at(id: Id): TypedKey<Value> {
    return new TypedKey(this.#prefix + this.#id.write(id), this.#codec);
  }

  get all(): KeyRange {
    return prefixRange(this.#prefix);
  }

  after(id: Id): KeyRange {
    return { from: keyAfter(this.at(id).key), until: this.all.until };
  }

  /** The range includes `last`. */
  upTo(last: Id): KeyRange {
    return { from: this.#prefix, until: keyAfter(this.at(last).key) };
  }

  /** The range includes `last`, but not `previous`. */
  afterUpTo(previous: Id, last: Id): KeyRange {
    return { from: this.after(previous).from, until: this.upTo(last).until };
  }

  /** The range includes both. */
  between(first: Id, last: Id): KeyRange {
    return { from: this.at(first).key, until: keyAfter(this.at(last).key) };
  }

  /** What a change puts, or null if its key belongs to another family. */
  decode({ key, value }: MapPut): readonly [Id, Value] | null {
    if (!key.startsWith(this.#prefix)) return null;
    return [this.#id.read(key.slice(this.#prefix.length)), decodeWith(this.#codec, value)];
  }

  /** Yields the ids and values lazily. `range` must lie within this family. */
  *scan(map: MapView, range = this.all): Generator<readonly [Id, Value], undefined> {
    for (const [key, bytes] of map.scan(range.from, range.until))
      yield [this.#id.read(key.slice(this.#prefix.length)), decodeWith(this.#codec, bytes)];
  }

  /** The puts and deletes of single keys in this family, with their ids. */
  *changedBy(changes: readonly MapChange[]): Generator<readonly [Id, MapChange], undefined> {
    for (const change of changes)
      if (change.kind !== "delete-range" && change.key.startsWith(this.#prefix))
        yield [this.#id.read(change.key.slice(this.#prefix.length)), change];
  }

  /** Like `scan`, without decoding the values. */
  *ids(map: MapView, range = this.all): Generator<Id, undefined> {
    for (const [key] of map.scan(range.from, range.until))
      yield this.#id.read(key.slice(this.#prefix.length));
  }

  /** Like `scan`, without decoding the ids. */
  *values(map: MapView, range = this.all): Generator<Value, undefined> {
    for (const [, bytes] of map.scan(range.from, range.until)) yield decodeWith(this.#codec, bytes);
  }
}

/** The first `limit` items. It reads no further. */
export function take<T>(items: Iterable<T>, limit: number): T[] {
  const taken: T[] = [];
  if (limit > 0) for (const item of items) if (taken.push(item) >= limit) break;
  return taken;
}

export const prefixRange = (prefix: string): KeyRange => ({ from: prefix, until: prefix + AFTER_KEYS });

/** The part of a range at or after a key. */
export const rangeFrom = (key: string, { from, until }: KeyRange): KeyRange => ({
  from: key > from ? key : from,
  until,
});

/** Writes an id as printable ASCII that sorts in the order of the ids, and reads it back. */
export interface KeyPart<Id> {
  write(id: Id): string;
  read(text: string): Id;
}

const RADIX = 36;

/** A natural number in base 36, after its number of digits: 7 is `17`, and 36 is `210`. */
export const ascendingNumber: KeyPart<number> = {
  write(number) {
    const digits = number.toString(RADIX);
    return digits.length.toString(RADIX) + digits;
  },
  read: (text) => Number.parseInt(text.slice(1), RADIX),
};

/** Scans only go forward. So where the newest matters most, the digits are mirrored: 7 is `ys`. */
export const descendingNumber: KeyPart<number> = {
  write: (number) => mirrored(ascendingNumber.write(number)),
  read: (text) => ascendingNumber.read(mirrored(text)),
};

function mirrored(digits: string): string {
  let result = "";
  for (const digit of digits) result += (RADIX - 1 - Number.parseInt(digit, RADIX)).toString(RADIX);
  return result;
}

/**
 * Any text, in code point order. A character up to `!` becomes `!` and one digit, and one after `~` becomes
 * `~` and four digits. A prefix stays a prefix. No space is left, so a space can end the text.
 *
 * `~` itself becomes `~-`, so printable ASCII at most doubles. A name may be all tildes, and two names must
 * fit into a key, and a step of the cleanup into an entry.
 */
export const escapedText: KeyPart<string> = {
  write: (text) => text.replace(/[^"-}]/gu, escapeCharacter),
  read: (text) => text.replace(/!.|~-|~.{4}/g, unescapeCharacter),
};

const unescapeCharacter = (escaped: string): string =>
  escaped === "~-" ? "~" : String.fromCodePoint(Number.parseInt(escaped.slice(1), RADIX));

function escapeCharacter(character: string): string {
  if (character === "~") return "~-";
  // UTF-8 has no lone surrogates, so an entry may not keep them. A command must still find its entry's key.
  const digits = (character.toWellFormed().codePointAt(0) ?? 0).toString(RADIX);
  return character <= "!" ? `!${digits}` : `~${digits.padStart(4, "0")}`;
}
