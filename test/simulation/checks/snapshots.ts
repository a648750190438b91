import { batchOf, continues, decodeLogEntry, encodeLogEntry } from "../../../src/core/log/entry-codec.ts";
import { createEntry, type InstallSnapshot } from "../../../src/core/raft/messages.ts";
import type { SnapshotWrite } from "../../../src/core/raft/ready.ts";
import type { Entry, NodeId, Options } from "../../../src/core/raft/types.ts";
import type { Image, Written } from "../world/disk.ts";
import type { Coverage } from "../world/trace.ts";
import type { CommitRegister } from "./commits.ts";
import type { EntryRegister } from "./entries.ts";
import { require } from "./finding.ts";

/**
 * What compaction may leave of a batch: the batch without a replaced state, and a producer's trimmed batch
 * without its records.
 */
function reducedForms({ index, term, kind, data }: Entry): readonly Entry[] {
  const logged = kind === "command" ? decodeLogEntry(data) : null;
  if (logged === null || !("producer" in logged)) return [];
  const log = logged.kind === "create" ? index : logged.log;
  const { start, bytes, timestamp, producer } = logged;
  const batch = batchOf(logged);
  if (batch === null) return [];
  const { count, records } = batch;
  const plain = { kind: "append", log, start, bytes, timestamp, producer, count, records } as const;
  const emptied = { ...plain, bytes: bytes + records.length, records: new Uint8Array(0) };
  return [plain, emptied].map((form) => createEntry(index, term, kind, encodeLogEntry(form)));
}

/** Checks snapshots by the committed entries: the chunks that are sent, and what a node installs. */
export class SnapshotRegister {
  readonly #entries: EntryRegister;
  readonly #commits: CommitRegister;
  readonly #options: Pick<Options, "appendBytesMax">;
  readonly #coverage: Coverage;
  /** The nodes that have a part of a snapshot, and whether each was restarted since. */
  readonly #partial = new Map<NodeId, { isCutOff: boolean }>();

  constructor(
    entries: EntryRegister,
    commits: CommitRegister,
    options: Pick<Options, "appendBytesMax">,
    coverage: Coverage,
  ) {
    this.#entries = entries;
    this.#commits = commits;
    this.#options = options;
    this.#coverage = coverage;
  }

  /** Every row is the committed entry of its index, and so is the end; the chunk is bounded. */
  left(chunk: InstallSnapshot): void {
    const { from, prevIndex, lastIndex, lastTerm, snapshotIndex, entries } = chunk;
    const { last, terms } = this.#commits;
    const isInOrder = prevIndex < lastIndex && lastIndex <= snapshotIndex && snapshotIndex <= last;
    require(isInOrder && lastTerm === terms[lastIndex], "snapshot of what is committed", () =>
      `node ${from} sends (${prevIndex}, ${lastIndex}] of ${snapshotIndex}`);
    for (const { index, term, checksum } of entries) {
      const isInside = index > prevIndex && index <= lastIndex && term === terms[index];
      const original = this.#entries.entry(term, index);
      const isRight =
        checksum === original.checksum || reducedForms(original).some((form) => form.checksum === checksum);
      require(isInside && isRight, "snapshot's hash", () => `node ${from} sends another row ${index}`);
    }
    const bytes = entries.reduce((sum, { data }) => sum + data.length, 0);
    require(entries.length < 2 || bytes <= this.#options.appendBytesMax, "bounded messages", () =>
      `node ${from} sends a chunk of ${bytes} bytes`);
    this.#checkStates(chunk);
  }

  /**
   * A chunk leaves out a log's state only if an entry up to `snapshotIndex` has replaced it. Otherwise the
   * receiver drops that log.
   */
  #checkStates({ from, prevIndex, lastIndex, snapshotIndex, entries }: InstallSnapshot): void {
    const sent = new Set<number>(entries.map(({ index }) => index));
    const missing = new Map<string, number>();
    for (let index = prevIndex + 1; index <= snapshotIndex; index += 1) {
      if (missing.size === 0 && index > lastIndex) return;
      if (missing.size === 0 && sent.has(index)) continue;
      const { kind, data } = this.#entries.entry(this.#commits.terms[index] ?? 0, index);
      const logged = kind === "command" ? decodeLogEntry(data) : null;
      if (logged === null || !("state" in logged)) continue;
      missing.delete(logged.name);
      if (index <= lastIndex && !sent.has(index) && logged.kind !== "delete") missing.set(logged.name, index);
    }
    require(missing.size === 0, "snapshot of what is live", () =>
      `node ${from} leaves out ${[...missing.values()]}, and says that it is whole at ${snapshotIndex}`);
  }

  /** A node is about to compact its log, or to install a chunk. */
  writing(
    id: NodeId,
    image: Image,
    { persist }: Written,
    snapshot: SnapshotWrite,
  ): "compaction" | "installation" {
    const { index, term } = snapshot.metadata;
    const { log } = image;
    require(index > image.snapshot.index, "monotonic snapshot", () =>
      `node ${id} goes from snapshot ${image.snapshot.index} to ${index}`);
    const isCompaction = persist.truncateFrom === null && index <= log.lastIndex;
    const known = isCompaction ? log.terms[index] : this.#commits.terms[index];
    require(term === known, "snapshot of what is committed", () =>
      `node ${id} has a snapshot up to ${index} of term ${term}`);
    if (isCompaction) {
      this.#coverage.count("reached: a log was compacted");
      return "compaction";
    }
    const hasIt = log.chains[index] === this.#commits.chains[index];
    require(!hasIt, "a matching suffix is kept", () => `node ${id} drops what follows entry ${index}`);
    if (this.#conflicts(image, index))
      this.#coverage.count("reached: a snapshot dropped a conflicting suffix");
    if (continues(this.#entries.entry(term, index)))
      this.#coverage.count("reached: a snapshot chunk ended inside a transaction");
    this.#installing(id, snapshot);
    return "installation";
  }

  #conflicts({ log }: Image, index: number): boolean {
    const end = Math.min(log.lastIndex, index);
    return log.chains[end] !== this.#commits.chains[end];
  }

  #installing(id: NodeId, { metadata }: SnapshotWrite): void {
    if (this.#partial.get(id)?.isCutOff === true)
      this.#coverage.count("reached: a snapshot was cut off and resumed");
    if (metadata.index < metadata.readableIndex) {
      this.#partial.set(id, { isCutOff: false });
    } else {
      this.#partial.delete(id);
      this.#coverage.count("reached: a snapshot was installed");
    }
  }

  restarted(id: NodeId): void {
    const partial = this.#partial.get(id);
    if (partial !== undefined) partial.isCutOff = true;
  }
}
