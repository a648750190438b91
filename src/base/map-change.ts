/** The changes that entries make to the state, which is an ordered map (decision 50). */

/** The keys from `from` up to `until`, which is left out. */
export interface KeyRange {
  readonly from: string;
  readonly until: string;
}

export interface MapPut {
  readonly kind: "put";
  readonly key: string;
  readonly value: Uint8Array;
}

/**
 * A write to the ordered map. It does not depend on the map's content, so it is harmless to apply a sequence
 * of changes again.
 */
export type MapChange =
  | MapPut
  | { readonly kind: "delete"; readonly key: string }
  | { readonly kind: "delete-range"; readonly from: string; readonly until: string };

/** Bytes that an entry has in common with a value that it puts. The store need not write them twice. */
export interface Payload {
  /** A view on the entry's data. The value ends with the same bytes. */
  readonly bytes: Uint8Array;
  readonly key: string;
  /** The result may be in a shared buffer, so use it before anything else is encoded. */
  encodeValue(): Uint8Array;
  /** The entry's other changes, to be made after this put. */
  otherChanges(): Iterable<MapChange>;
}

export const deleteRange = ({ from, until }: KeyRange): MapChange => ({ kind: "delete-range", from, until });
