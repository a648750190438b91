/** The numbers from `from` up to `until`, which is not among them. */
export const range = (from: number, until: number): number[] =>
  Array.from({ length: until - from }, (_, at) => from + at);
