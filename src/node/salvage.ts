// The node's side of a salvage, which rescues what the survivors hold after a shard has lost its majority
// (decision 30). It reads straight from storage and writes nothing, so it works without a leader, and even on
// a damaged node.

import { continues, decodeBlock, isIntactBlock } from "../core/log/entry-codec.ts";
import { NEVER, splitsIn } from "../core/log/splits.ts";
import { type Entry, type Index, toIndex } from "../core/raft/types.ts";
import type { Answer, Failure } from "../protocol/transport/requests.ts";
import type { SalvageBlockRequest, Salvaged, SalvageRequest } from "../protocol/transport/salvage.ts";
import type { Host } from "./host.ts";
import { type Storage, StorageError } from "./storage/contract.ts";

const failure = (reason: Failure["reason"]): Failure => ({ kind: "failure", reason, leader: null });

/** Returns the next page of rows, whether they are committed or not. */
export function salvageRows(storage: Storage, request: SalvageRequest): Salvaged | Failure {
  const boot = storage.load();
  if (boot?.phase !== "started") return failure("not-leader");
  const { lastIndex, lastTerm, snapshot } = boot;
  const page = intactRows(storage, request, lastIndex);
  // Only a snapshot can leave a log that ends inside a transaction (decision 42). The page may lack the last
  // row, because a download can resume just after it.
  const last = intactRows(storage, { ...request, after: toIndex(Math.max(0, lastIndex - 1)) }, lastIndex);
  const isInside = last.entries.some(continues);
  const isPartial = lastIndex < snapshot.readableIndex || isInside;
  return { kind: "salvaged", ...page, lastIndex, lastTerm, isPartial, splits: splitsOf(storage) };
}

/**
 * Reads a page that stops before the first damaged row, and reports that row so that the caller can skip it.
 */
function intactRows(
  storage: Storage,
  { after, bytesMax, countMax }: SalvageRequest,
  lastIndex: Index,
): Pick<Salvaged, "entries" | "upTo" | "damaged"> {
  const read = (to: number): readonly Entry[] =>
    storage.rows(toIndex(after + 1), toIndex(to), bytesMax, countMax);
  try {
    const entries = read(lastIndex);
    return { entries, upTo: entries.at(-1)?.index ?? lastIndex, damaged: null };
  } catch (error) {
    if (!(error instanceof StorageError) || error.index === null) throw error;
    const { index } = error;
    return {
      entries: read(index - 1),
      upTo: index,
      damaged: { index, log: storage.logNameOf(index) },
    };
  }
}

function splitsOf(storage: Storage): Salvaged["splits"] {
  try {
    return splitsIn(storage.steps()).map(({ at, regions, steps }) => ({
      at,
      regions,
      isSplit: steps.split !== NEVER,
      isReleased: steps.released !== NEVER,
    }));
  } catch (error) {
    if (error instanceof StorageError) return null;
    throw error;
  }
}

/**
 * Answers with the batches in one block of an archived segment. It reads no rows, since any may be damaged.
 */
export function salvageBlock(
  { archive }: Host,
  { name, offset, block }: SalvageBlockRequest,
  answer: (answer: Answer) => void,
): void {
  const give = (entries: readonly Entry[] | null): void => answer({ kind: "salvaged-block", entries });
  const unavailable = (): void => answer(failure("archive-unavailable"));
  if (archive === null) unavailable();
  archive?.get(name, offset, block.length, (bytes) => {
    if (bytes !== null) give(isIntactBlock(bytes, block) ? decodeBlock(bytes) : null);
    // The segment may be gone for good, or the archive may just be down. Only a listing can tell which. A
    // listing starts after the name that it is given, so drop the last character to include this segment.
    else
      archive.list(name.slice(0, -1), (names) =>
        names?.includes(name) === false ? give(null) : unavailable(),
      );
  });
}
