/**
 * Readers for sleep hints. A deployment can come during a sleep, so another build may have written them.
 *
 * The rule: a hint is used only if it has exactly the shape that this build writes. Otherwise it is dropped
 * as a whole, and its task starts as it would at a new leader. Half a hint can be worse than none. Suppose
 * that one says "nothing is due before noon", and a newer build adds a field with the exceptions.
 */

import { CodecError, nullIfUndecodable, toList } from "./packed.ts";

/** Throws `CodecError`, like `toText` and the other readers of `packed.ts`. */
type Reader<T> = (value: unknown) => T;

export type Readers<T> = { readonly [K in keyof T]-?: Reader<Exclude<T[K], undefined>> };

/** Drops each hint that its reader refuses. Hints without a reader stay, because they may be the layer's. */
export function readableHints<T>(readers: Readers<T>, stored: object): Partial<T> {
  const hints: Record<string, unknown> = { ...stored };
  for (const [name, read] of Object.entries<Reader<unknown>>(readers))
    if (name in hints && nullIfUndecodable(() => [read(hints[name])]) === null) delete hints[name];
  return hints as Partial<T>;
}

/** An object with all of these fields, and no others. */
export function exactFields<T>(readers: NoInfer<Readers<T>>): Reader<T> {
  const fields = Object.entries<Reader<unknown>>(readers);
  return (value) => {
    const object = Object(value);
    if (Object.keys(object).length !== fields.length) throw new CodecError("expected other fields");
    for (const [name, read] of fields) read(object[name]);
    return object;
  };
}

export function exactPair<A, B>(first: Reader<A>, second: Reader<B>): Reader<readonly [A, B]> {
  return (value) => {
    const list = toList(value);
    if (list.length !== 2) throw new CodecError("expected a pair");
    return [first(list[0]), second(list[1])];
  };
}

export function arrayOf<T>(read: Reader<T>): Reader<readonly T[]> {
  return (value) => toList(value).map(read);
}

/** Unlike `nullable`, this refuses a missing value. In a hint, null often means that no work is left. */
export function nullOr<T>(read: Reader<T>): Reader<T | null> {
  return (value) => (value === null ? null : read(value));
}
