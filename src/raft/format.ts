/**
 * The format of entries. An older version can't read a newer format, or would lose a part of it. So the format is raised
 * only when an entry needs it, and only after all members have said that they understand it. Until then a release can be
 * rolled back.
 */

/** The format that every version understands, and that a cluster begins with. */
export const firstFormat = 1;

/** The newest format that this version understands. A release adds at most one. */
export const newestFormat = 1;
