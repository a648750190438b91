/**
 * Copies in the model (`src/core/raft/copy.ts`). A map has two parts, and each takes one chunk. Instead of
 * values, a part has the index as of which it was scanned. So the checks hold for any state machine.
 *
 * The other checks compare whole logs. So a disk keeps its compacted entries, where the core never looks, and
 * a chunk brings those that the copy replaces.
 */

import { type Chunk, type CopyWrite, type IncomingCopy, SCAN_START } from "../../src/core/raft/copy.ts";
import { createEntry } from "../../src/core/raft/messages.ts";
import type { Raft } from "../../src/core/raft/raft.ts";
import { type EntryKind, type Index, type Term, toIndex } from "../../src/core/raft/types.ts";
import { type CoreSetup, Disk, type Effects, type Image } from "../core/raft/harness/disk.ts";
import { bytesOf } from "../core/raft/harness/entries.ts";
import type { Core } from "./time.ts";
import { demand } from "./violation.ts";

const SECOND_PART = "m";

interface MapImage extends Image {
  readonly incomingCopy: IncomingCopy | null;
  /** The parts that have arrived of that copy. */
  readonly parts: readonly { readonly start: string; readonly asOf: number }[];
}

/** The data of a chunk, as JSON. `applied` has the entries that its sender had applied. */
interface Scanned {
  readonly start: string;
  readonly applied: readonly (readonly [Term, EntryKind, string])[];
}

const hasMap = (image: Image): image is MapImage => "parts" in image;

const decoder = new TextDecoder();

/** The disk of a node with a whole map, whose log is compacted up to `index`. */
export function withMap(image: Image, index: number): MapImage {
  const snapshot = { ...image.snapshot, index: toIndex(index), term: image.log[index - 1]?.term ?? 0 };
  return { ...image, snapshot, incomingCopy: null, parts: [] };
}

/** The disk of a node that has stored the first chunk of a copy. */
export function withHalfMap(
  image: Image,
  { baseIndex, asOf }: { baseIndex: number; asOf: number },
): MapImage {
  const incomingCopy = { baseIndex: toIndex(baseIndex), next: SECOND_PART, readableIndex: toIndex(asOf) };
  return { ...image, incomingCopy, parts: [{ start: SCAN_START, asOf }] };
}

export const diskOf = (image: Image): Disk => (hasMap(image) ? new MapDisk(image) : new Disk(image));

export const isComplete = (image: Image): boolean =>
  !hasMap(image) || (image.incomingCopy === null && image.log.length >= image.snapshot.readableIndex);

/** Compacts all that is committed and not pinned. */
export function compactAll(raft: Raft): void {
  const { role, map, commitIndex } = raft.state;
  if (map === null || role.name !== "leader") return;
  const pins = Array.from(role.peers.values(), ({ copy }) => copy?.baseIndex ?? Infinity);
  raft.compact(toIndex(Math.min(commitIndex, ...pins)));
}

/** Throws `Violation`. */
export function checkCopy({ id, role }: Core, written: Image): void {
  demand(role.name === "follower" || isComplete(written), () => `node ${id} campaigns before E`);
}

/** It applies each entry as soon as that is committed, and drops an old map at once. Throws `Violation`. */
class MapDisk extends Disk {
  declare written: MapImage;
  #raft: Raft | null = null;

  override boot(setup: CoreSetup, now: number): Raft {
    const appliedIndex = (): Index => this.#raft?.state.commitIndex ?? this.written.snapshot.index;
    const chunkAt = (start: string): Chunk => scan(this.written, start, appliedIndex());
    const map = { appliedIndex, chunkAt, isEmpty: () => true };
    this.#raft = super.boot({ ...setup, map, incomingCopy: this.written.incomingCopy }, now);
    return this.#raft;
  }

  override take(raft: Raft): Effects {
    const effects = super.take(raft);
    for (const { copy } of effects.writes) if (copy) this.written = afterCopyWrite(this.written, copy);
    return effects;
  }
}

function scan({ log, snapshot }: MapImage, start: string, asOf: Index): Chunk {
  demand(asOf >= snapshot.readableIndex, () => "a node gives a copy before E");
  const applied = log
    .slice(0, asOf)
    .map(({ term, kind, data }) => [term, kind, decoder.decode(data)] as const);
  const data = bytesOf(JSON.stringify({ start, applied } satisfies Scanned));
  return { start, next: start === SCAN_START ? SECOND_PART : null, asOf, data };
}

function afterCopyWrite(image: MapImage, write: CopyWrite): MapImage {
  const scanned: Scanned | null = write.data && JSON.parse(decoder.decode(write.data));
  const baseIndex = write.kind === "end" ? write.base.index : write.copy.baseIndex;
  const kept = baseIndex === image.incomingCopy?.baseIndex ? image.parts : [];
  const parts = scanned === null ? kept : [...kept, { start: scanned.start, asOf: scanned.applied.length }];
  if (write.kind === "progress") return { ...image, incomingCopy: write.copy, parts };
  const snapshot = { index: baseIndex, term: write.base.term, readableIndex: write.readableIndex };
  checkParts(parts, baseIndex, write.readableIndex);
  const log = (scanned?.applied ?? [])
    .slice(0, baseIndex)
    .map(([term, kind, text], at) => createEntry(toIndex(at + 1), term, kind, bytesOf(text)));
  return { ...image, snapshot, log, incomingCopy: null, parts: [] };
}

/** The entries from B to E make a map right if it has each part once, as of an index between the two. */
function checkParts(parts: MapImage["parts"], base: Index, end: Index): void {
  const isWhole = parts.map(({ start }) => start).join() === [SCAN_START, SECOND_PART].join();
  demand(isWhole, () => "a copy ends with a part too many or too few");
  for (const { asOf } of parts)
    demand(base <= asOf && asOf <= end, () => `a copy from ${base} to ${end} has a part as of ${asOf}`);
}
