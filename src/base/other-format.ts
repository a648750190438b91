// The words with which a node's storage, a backup or an export of another format is refused.

/** The changelog has a step for each format, under its number. */
export const SEE_UPGRADING = 'see "Upgrading" in CHANGELOG.md';

/** A sentence without its subject. `readable` must be in ascending order. */
export function describeFormats(found: number, readable: readonly number[]): string {
  const others = readable.slice(0, -1).join(", ");
  const known = others === "" ? "format" : `formats ${others} and`;
  return `has format ${found}, and this version reads ${known} ${readable.at(-1)}`;
}
