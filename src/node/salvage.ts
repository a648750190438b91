// The node's side of a salvage, which rescues what the survivors hold after a shard has lost its majority
// (decision 30). It reads straight from storage and writes nothing, so it works without a leader, and even on
// a damaged node.

import type { SalvageLoss } from "../backup/sections.ts";
import { decodeBlock, isIntactBlock } from "../log/entry-codec.ts";
import { decodeSplits, NEVER } from "../log/splits.ts";
import { MapReads } from "../log/state-machine/reads.ts";
import type { LoggedBatch } from "../log/types.ts";
import type { SalvageRequest, SalvageSummary } from "../protocol/transport/backup.ts";
import type { Answer, Failure, Request } from "../protocol/transport/requests.ts";
import { toIndex } from "../raft/types.ts";
import { nullIfDamaged } from "../store/errors.ts";
import { Memtable } from "../store/map/memtable.ts";
import type { SalvagedStore } from "../store/salvaged-store.ts";
import { readPart } from "./backup.ts";
import type { Host } from "./host.ts";

const failure = (reason: Failure["reason"]): Failure => ({ kind: "failure", reason, leader: null });

export const isSalvage = (request: Request): request is SalvageRequest => request.kind.startsWith("salvage");

/** Answers a request of a salvage straight from storage, without consensus. The node must have started. */
export function salvage(host: Host, request: SalvageRequest, answer: (answer: Answer) => void): void {
  if (request.kind === "salvage-block") {
    salvageBlock(host, request, answer);
    return;
  }
  const store = host.storage.salvage();
  const { lastIndex, lastTerm } = store;
  if (request.kind === "salvage")
    answer({ kind: "salvaged", lastIndex, lastTerm, ...readPart(request, store) });
  else answer(summaryOf(store, host.storage.size()));
}

function summaryOf(store: SalvagedStore, storedBytes: number): SalvageSummary {
  const { lastIndex, lastTerm } = store;
  const losses: SalvageLoss[] = [];
  if (store.hasDamagedEnd) losses.push({ kind: "loss", cause: "damaged-log", at: lastIndex + 1, keys: null });
  if (store.isPartial) losses.push({ kind: "loss", cause: "partial-snapshot", at: 0, keys: null });
  const splits = nullIfDamaged(() => splitsOf(store));
  return { kind: "salvage-summary", lastIndex, lastTerm, losses, storedBytes, splits };
}

function splitsOf(store: SalvagedStore): SalvageSummary["splits"] {
  const map = new Memtable(store.pages);
  for (const entry of store.entries(toIndex(store.mapIndex + 1), store.lastIndex))
    for (const change of store.apply(entry)) map.apply(change);
  return decodeSplits(new MapReads(map).steps()).map(({ at, regions, steps }) => ({
    at,
    regions,
    isSplit: steps.split !== NEVER,
    isReleased: steps.released !== NEVER,
  }));
}

/**
 * Answers with the batches in one block of an archived segment. It reads no rows, since any may be damaged.
 */
function salvageBlock(
  { archive }: Host,
  { name, offset, block }: Extract<SalvageRequest, { readonly kind: "salvage-block" }>,
  answer: (answer: Answer) => void,
): void {
  const give = (batches: readonly LoggedBatch[] | null): void => answer({ kind: "salvaged-block", batches });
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
