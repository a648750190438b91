/** What a node stores for the comparison of replicas (`../node/comparison/`). */

import {
  listCodec,
  missingAs,
  nullable,
  toBoolean,
  toNatural,
  toRaftIndex,
  toText,
  tuple,
} from "../base/packed.ts";
import { type Index, type NodeId, toIndex } from "../raft/types.ts";

/** How far the comparison has come. A *pass* goes over all keys, one range at a time. */
export interface PassProgress {
  /** The number of the running pass, from 1. */
  readonly pass: number;
  /** A fast pass takes larger ranges, and keeps the shard awake. */
  readonly isFast: boolean;
  /** The size of the keys and values that it has compared. */
  readonly bytes: number;
  /** The members that gave no hash for one of its ranges. */
  readonly missed: readonly NodeId[];
  /** When its last range began, in ms since the epoch. */
  readonly rangeAt: number;
  readonly last: EndedPass | null;
}

interface EndedPass extends Pick<PassProgress, "pass" | "missed"> {
  /** In ms since the epoch. */
  readonly endedAt: number;
}

/**
 * Where a pass goes on. The next key itself may hold the name of a customer, and each row of the log would
 * repeat that name after its erasure. So this is only a place shortly before that key.
 */
export interface Bookmark {
  /** The key, up to its first name. */
  readonly prefix: string;
  /** The row of the key's page, or null if `prefix` is the whole key. */
  readonly page: number | null;
}

/** A node's part of the comparison. It is stored along with the next row of the log, so it costs no write. */
export interface StoredComparison {
  readonly progress: PassProgress;
  readonly bookmark: Bookmark;
  /** The last snapshot that a fast pass has begun to check, by its consistent index. */
  readonly checkedSnapshot: Index;
  /** The number of that pass. Null once all members have agreed with this node, in it or in a later one. */
  readonly unconfirmedSince: number | null;
}

/** Two nodes that have had different maps at the same index. `low` is the smaller id. */
export interface Difference {
  readonly low: NodeId;
  readonly high: NodeId;
  /** Those of the two whose map was an unconfirmed copy then. Their word does not count against the other. */
  readonly copies: readonly NodeId[];
}

export const firstComparison: StoredComparison = {
  progress: { pass: 1, isFast: false, bytes: 0, missed: [], rangeAt: 0, last: null },
  bookmark: { prefix: "", page: null },
  checkedSnapshot: toIndex(0),
  unconfirmedSince: null,
};

const nodeIds = listCodec<NodeId>({ read: toNatural, write: (id) => id });

export const comparisonCodec = tuple<StoredComparison>({
  progress: tuple<PassProgress>({
    pass: toNatural,
    isFast: toBoolean,
    bytes: toNatural,
    missed: nodeIds,
    rangeAt: toNatural,
    last: nullable(tuple<EndedPass>({ pass: toNatural, missed: nodeIds, endedAt: toNatural })),
  }),
  bookmark: tuple<Bookmark>({ prefix: toText, page: nullable(toNatural) }),
  checkedSnapshot: toRaftIndex,
  unconfirmedSince: nullable(toNatural),
});

export const differencesCodec = listCodec(
  // Schema 6 has no `copies`.
  tuple<Difference>({ low: toNatural, high: toNatural, copies: missingAs([], nodeIds) }),
);
