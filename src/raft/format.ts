/**
 * The format of entries. An older version can't read an entry of a newer format, or would lose a part of that
 * entry. So the format is raised only when an entry needs it, and only after all members have said that they
 * understand it. Until then a release can be rolled back (decision 17).
 *
 * - The leader raises the format with a configuration: `raiseFormat` in `membership.ts`. Until then, it
 *   refuses the entry.
 * - An older node stops at such a configuration, and does not start with one: `assertReadable` in
 *   `configuration.ts`.
 * - An older node also refuses a newer entry (`unpack` in `base/packed.ts`), and a newer schema
 *   (`readSchema` in `node/database/node-row.ts`).
 */

/** The format that every version understands, and that a cluster begins with. */
export const FIRST_FORMAT = 1;

/** The newest format that this version understands. A release adds at most one. */
export const NEWEST_FORMAT = 1;
