/** Snapshots in the model. The map and its checks are in `test/support/raft/map.ts`. */

import type { Raft } from "../../../src/raft/raft.ts";
import { SCAN_START } from "../../../src/raft/snapshot.ts";
import { toIndex } from "../../../src/raft/types.ts";
import type { Image } from "../../support/raft/disk.ts";
import { SECOND_PART } from "../../support/raft/map.ts";
import type { Core } from "./time.ts";
import { demand } from "./violation.ts";

/** The disk of a node that has stored the first chunk of a snapshot. */
export function withHalfMap(image: Image, { baseIndex, asOf }: { baseIndex: number; asOf: number }): Image {
  const incomingSnapshot = {
    baseIndex: toIndex(baseIndex),
    next: SECOND_PART,
    consistentIndex: toIndex(asOf),
  };
  return { ...image, incomingSnapshot, parts: [{ start: SCAN_START, asOf }] };
}

export const isComplete = (image: Image): boolean =>
  image.incomingSnapshot === null && image.log.length >= image.snapshot.consistentIndex;

/** Compacts all that is committed and not pinned. */
export function compactAll(raft: Raft): void {
  const { role, commitIndex, pinnedIndex } = raft.state;
  if (role.name !== "leader") return;
  raft.compact(toIndex(Math.min(commitIndex, pinnedIndex ?? Infinity)));
}

/** Throws `Violation`. */
export function checkSnapshot({ id, role }: Core, written: Image): void {
  demand(
    role.name === "follower" || isComplete(written),
    () => `node ${id} campaigns before the consistent index`,
  );
}
