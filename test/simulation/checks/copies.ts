import { continues } from "../../../src/log/entry-codec.ts";
import type { CopyWrite, IncomingCopy } from "../../../src/raft/copy.ts";
import type { CopyChunk, CopyProgress } from "../../../src/raft/messages.ts";
import type { NodeId } from "../../../src/raft/types.ts";
import { itemsOfChunk } from "../../../src/store/chunks.ts";
import type { Image } from "../world/disk.ts";
import type { Coverage } from "../world/trace.ts";
import type { CommitRegister } from "./commits.ts";
import type { EntryRegister } from "./entries.ts";
import { require } from "./finding.ts";

const placeOf = (id: NodeId, { baseIndex, next }: CopyProgress | IncomingCopy): string =>
  `${id} ${baseIndex} ${next}`;

/** Checks copies by the committed entries. A copied map is then checked like any other. */
export class CopyRegister {
  /** The indexes that were the B of a copy, or could be its E. */
  readonly bounds = new Set<number>();
  readonly #entries: EntryRegister;
  readonly #commits: CommitRegister;
  readonly #chunkBytes: number;
  readonly #coverage: Coverage;
  /** How far each node has ever durably got in each copy. */
  readonly #stored = new Set<string>();
  /** The base of the scan in which a node last restarted. */
  readonly #interrupted = new Map<NodeId, number | undefined>();

  constructor(entries: EntryRegister, commits: CommitRegister, chunkBytes: number, coverage: Coverage) {
    this.#entries = entries;
    this.#commits = commits;
    this.#chunkBytes = chunkBytes;
    this.#coverage = coverage;
  }

  chunkLeft({ from, base, chunk: { asOf, data } }: CopyChunk): void {
    const { last, terms } = this.#commits;
    const isCommitted = base.index <= asOf && asOf <= last && base.term === terms[base.index];
    require(isCommitted, "copy of what is committed", () => `node ${from} sends ${base.index} as of ${asOf}`);
    for (const index of [base.index, asOf]) {
      require(!continues(this.#entries.entry(terms[index] ?? 0, index)), "whole transactions", () =>
        `node ${from} copies from inside one, at entry ${index}`);
      this.bounds.add(index);
    }
    const items = [...itemsOfChunk(data)];
    const bytes = items.reduce((sum, [key, value]) => sum + key.length + value.length, 0);
    require(items.length < 2 || bytes <= this.#chunkBytes, "bounded messages", () =>
      `node ${from} sends a chunk of ${bytes} bytes`);
  }

  progressLeft(message: CopyProgress): void {
    require(this.#stored.has(placeOf(message.from, message)), "durable before acknowledged", () =>
      `node ${message.from} reports "${message.next}" of copy ${message.baseIndex}`);
  }

  writing(id: NodeId, { log, incomingCopy }: Image, write: CopyWrite): void {
    const base = write.kind === "end" ? write.base.index : write.copy.baseIndex;
    const { chains } = this.#commits;
    require(base >= (incomingCopy?.baseIndex ?? 0), "monotonic copy", () =>
      `node ${id} goes back to ${base}`);
    require(log.chains[base] !== chains[base], "a matching suffix is kept", () =>
      `node ${id} takes a copy although it has entry ${base}`);
    if (write.kind === "progress") return;
    const end = Math.min(log.lastIndex, base);
    this.#coverage.count("reached: a copy was received");
    if (write.readableIndex > base) this.#coverage.count("reached: a map changed while it was copied");
    if (log.chains[end] !== chains[end]) this.#coverage.count("reached: a copy dropped a conflicting suffix");
    if (this.#interrupted.get(id) === base) this.#coverage.count("reached: a copy was cut off and resumed");
  }

  durable(id: NodeId, write: CopyWrite): void {
    if (write.kind === "progress") this.#stored.add(placeOf(id, write.copy));
  }

  restarted(id: NodeId, { incomingCopy }: Image): void {
    this.#interrupted.set(id, incomingCopy?.baseIndex);
  }
}
