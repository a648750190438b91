/**
 * The format of entries. An older program can't read a newer one, or would lose a part of it. So entries get a newer format
 * only when it is needed, and only once all members have said that they understand it. Until then the cluster can be rolled
 * back.
 */

/** The format that every program understands, and that a cluster begins with. */
export const firstFormat = 1;

/** The newest that this program understands. A release adds one at most. */
export const newestFormat = 1;
