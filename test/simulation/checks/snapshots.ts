import type { StoreOptions } from "../../../src/base/store-options.ts";
import { continuesTransaction } from "../../../src/log/entry-codec.ts";
import type { InstallSnapshot, SnapshotProgress } from "../../../src/raft/messages.ts";
import type { IncomingSnapshot, SnapshotWrite } from "../../../src/raft/snapshot.ts";
import type { NodeId } from "../../../src/raft/types.ts";
import { itemsOfChunk } from "../../../src/store/chunks.ts";
import type { Image } from "../world/disk.ts";
import type { Coverage } from "../world/trace.ts";
import type { CommitRegister } from "./commits.ts";
import type { EntryRegister } from "./entries.ts";
import { require } from "./finding.ts";

const placeOf = (id: NodeId, { baseIndex, next }: SnapshotProgress | IncomingSnapshot): string =>
  `${id} ${baseIndex} ${next}`;

/** Checks snapshots by the committed entries. A copied map is then checked like any other. */
export class SnapshotRegister {
  /** The indexes that were the base of a snapshot, or could be its consistent index. */
  readonly bounds = new Set<number>();
  readonly #entries: EntryRegister;
  readonly #commits: CommitRegister;
  readonly #options: StoreOptions;
  readonly #coverage: Coverage;
  /** How far each node has ever durably got in each snapshot. */
  readonly #stored = new Set<string>();
  /** The base of the scan in which a node last restarted. */
  readonly #interrupted = new Map<NodeId, number | undefined>();

  constructor(entries: EntryRegister, commits: CommitRegister, options: StoreOptions, coverage: Coverage) {
    this.#entries = entries;
    this.#commits = commits;
    this.#options = options;
    this.#coverage = coverage;
  }

  chunkLeft({ from, base, chunk: { asOf, data } }: InstallSnapshot): void {
    const { last, terms } = this.#commits;
    const isCommitted = base.index <= asOf && asOf <= last && base.term === terms[base.index];
    require(isCommitted, "snapshot of what is committed", () =>
      `node ${from} sends ${base.index} as of ${asOf}`);
    for (const index of [base.index, asOf]) {
      require(!continuesTransaction(
        this.#entries.entry(terms[index] ?? 0, index),
      ), "whole transactions", () => `node ${from} copies from inside one, at entry ${index}`);
      this.bounds.add(index);
    }
    const items = [...itemsOfChunk(data)];
    const bytes = items.reduce((sum, [key, value]) => sum + key.length + value.length, 0);
    require(items.length < 2 || bytes <= this.#options.chunkBytes, "bounded messages", () =>
      `node ${from} sends a chunk of ${bytes} bytes`);
  }

  progressLeft(message: SnapshotProgress): void {
    require(this.#stored.has(placeOf(message.from, message)), "durable before acknowledged", () =>
      `node ${message.from} reports "${message.next}" of snapshot ${message.baseIndex}`);
  }

  writing(id: NodeId, { log, incomingSnapshot }: Image, write: SnapshotWrite): void {
    const base = write.kind === "end" ? write.base.index : write.incoming.baseIndex;
    const { chains } = this.#commits;
    require(base >= (incomingSnapshot?.baseIndex ?? 0), "monotonic snapshot", () =>
      `node ${id} goes back to ${base}`);
    require(log.chains[base] !== chains[base], "a matching suffix is kept", () =>
      `node ${id} takes a snapshot although it has entry ${base}`);
    if (write.kind === "progress") return;
    const end = Math.min(log.lastIndex, base);
    this.#coverage.count("reached: a snapshot was received");
    if (write.consistentIndex > base) this.#coverage.count("reached: a map changed while it was copied");
    if (log.chains[end] !== chains[end])
      this.#coverage.count("reached: a snapshot dropped a conflicting suffix");
    if (this.#interrupted.get(id) === base)
      this.#coverage.count("reached: a snapshot was cut off and resumed");
  }

  durable(id: NodeId, write: SnapshotWrite): void {
    if (write.kind === "progress") this.#stored.add(placeOf(id, write.incoming));
  }

  restarted(id: NodeId, { incomingSnapshot }: Image): void {
    this.#interrupted.set(id, incomingSnapshot?.baseIndex);
  }
}
