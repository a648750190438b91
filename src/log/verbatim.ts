// An entry's value reaches the map as its leader wrote it. Suppose that a newer leader adds an optional field
// to a log's state. If an older follower encoded what it had understood, its map would differ for good.

import type { Codec } from "../base/packed.ts";

const originals = new WeakMap<object, unknown>();

/** For entries: remembers the field from which each value was read. */
export const remembering = <T extends object>({ read, write }: Codec<T>): Codec<T> => ({
  write,
  read(field) {
    const value = read(field);
    originals.set(value, field);
    return value;
  },
});

/** For the map: writes a value from an entry as it was there. */
export const verbatim = <T extends object>({ read, write }: Codec<T>): Codec<T> => ({
  read,
  write: (value) => originals.get(value) ?? write(value),
});

/** The unknown fields at the end of a producer. They go into its batch, and to the end of its key's value. */
export const laterFields = new WeakMap<object, readonly unknown[]>();
