import { decodeBlock, isIntactBlock } from "../core/log/entry-codec.ts";
import { NEVER, splitsIn } from "../core/log/splits.ts";
import { type Entry, type Index, toIndex } from "../core/raft/types.ts";
import type { Answer, Failure } from "../protocol/transport/requests.ts";
import type { SalvageBlockRequest, Salvaged, SalvageRequest } from "../protocol/transport/salvage.ts";
import type { Host } from "./host.ts";
import { type Storage, StorageError } from "./storage/contract.ts";

const failure = (reason: Failure["reason"]): Failure => ({ kind: "failure", reason, leader: null });

/**
 * The next rows up to the node's last index, committed or not. They come straight from the storage, so a node
 * can give them without a leader, and even if it takes no part in its shard. Nothing is written.
 */
export function salvageRows(storage: Storage, request: SalvageRequest): Salvaged | Failure {
  const boot = storage.load();
  if (boot?.phase !== "started") return failure("not-leader");
  const { lastIndex, lastTerm, snapshot } = boot;
  const page = intactRows(storage, request, lastIndex);
  const isPartial = lastIndex < snapshot.readableIndex;
  return { kind: "salvaged", ...page, lastIndex, lastTerm, isPartial, splits: splitsOf(storage) };
}

/** A page of rows. It ends at the first damaged row, and names that row. */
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

/** Answers with the batches of one block of a segment. It needs no row, because any row may be damaged. */
export function salvageBlock(
  { archive }: Host,
  { name, offset, block }: SalvageBlockRequest,
  answer: (answer: Answer) => void,
): void {
  const give = (entries: readonly Entry[] | null): void => answer({ kind: "salvaged-block", entries });
  const putOff = (): void => answer(failure("archive-unavailable"));
  if (archive === null) putOff();
  archive?.get(name, offset, block.length, (bytes) => {
    if (bytes !== null) give(isIntactBlock(bytes, block) ? decodeBlock(bytes) : null);
    // Only a listing tells an object that is gone from an archive that is down.
    else
      archive.list(name.slice(0, -1), (names) => (names?.includes(name) === false ? give(null) : putOff()));
  });
}
