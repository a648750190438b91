/** `T` with every optional field, at any depth, and without empty lists. A new field then needs a value. */
export type Complete<T> = T extends string | number | boolean | null | undefined | Uint8Array
  ? T
  : T extends readonly (infer Item)[]
    ? number extends T["length"]
      ? readonly [Complete<Item>, ...Item[]]
      : CompleteFields<T>
    : CompleteFields<T>;

type CompleteFields<T> = { readonly [K in keyof T]-?: Complete<Exclude<T[K], undefined>> };
