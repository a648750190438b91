import type { RaftInit } from "../../../src/raft/boot.ts";
import type { Configuration } from "../../../src/raft/configuration.ts";
import type { Message } from "../../../src/raft/messages.ts";
import { Raft } from "../../../src/raft/raft.ts";
import type { ConfirmedRead, Persist } from "../../../src/raft/ready.ts";
import type { Chunk } from "../../../src/raft/snapshot.ts";
import {
  type Entry,
  type HardState,
  type Index,
  invariant,
  type LogReader,
  type NodeId,
  noSnapshot,
  type SleepState,
  type Term,
  toIndex,
} from "../../../src/raft/types.ts";
import { entriesOf } from "./entries.ts";
import { afterSnapshotWrite, type MapImage, scan } from "./map.ts";

/** All that a node stores, as immutable values, so that the written and the durable state can differ. */
export interface Image extends MapImage {
  readonly hardState: HardState;
  readonly sleepState: SleepState | null;
}

/**
 * The image of a node whose entries have these terms. By default the node is in the term of its last entry.
 */
export function imageOf(
  terms: readonly Term[] = [],
  currentTerm: Term = terms.at(-1) ?? 0,
  votedFor: NodeId | null = null,
): Image {
  return {
    hardState: { currentTerm, votedFor },
    sleepState: null,
    snapshot: noSnapshot,
    log: entriesOf(terms),
    incomingSnapshot: null,
    parts: [],
  };
}

/** The same image, with its log compacted up to `index`. */
export function compactedTo(image: Image, index: number): Image {
  const term = image.log[index - 1]?.term ?? 0;
  return { ...image, snapshot: { ...image.snapshot, index: toIndex(index), term } };
}

/** What a core needs besides its disk. `configuration` precedes the log. */
export interface CoreSetup extends Pick<RaftInit, "id" | "options" | "random" | "trace"> {
  readonly configuration: Configuration;
}

/** A command that ends with "+" is followed by another of its transaction. */
export const continues = ({ kind, data }: Entry): boolean =>
  kind === "command" && data.at(-1) === "+".charCodeAt(0);

/** What leaves a node. */
export interface Outputs {
  readonly messages: readonly Message[];
  readonly reads: readonly ConfirmedRead[];
}

/** What a core wrote, and the outputs that wait until this is durable. */
export interface Effects extends Outputs {
  readonly writes: readonly Persist[];
}

/**
 * The disk of a pure Raft node. The tests of Raft, the explorer and the site's simulation all run the core on
 * it. Each of them decides by itself when a write becomes `durable`, and when a message arrives.
 */
export class Disk implements LogReader {
  written: Image;
  durable: Image;

  constructor(image = imageOf()) {
    this.written = image;
    this.durable = image;
  }

  get log(): readonly Entry[] {
    return this.written.log;
  }

  /** Starts a core from what is written. Its map has each entry as soon as that is committed. */
  boot({ id, options, random, trace = null, configuration }: CoreSetup, now: number): Raft {
    const { hardState, sleepState, snapshot, incomingSnapshot, log } = this.written;
    const end = { lastIndex: toIndex(log.length), lastTerm: log.at(-1)?.term ?? 0 };
    const stored = { hardState, sleepState, snapshot, incomingSnapshot, pinnedIndex: null, ...end };
    const base = { configuration, index: toIndex(0) };
    let raft: Raft | undefined;
    const appliedIndex = (): Index => raft?.state.commitIndex ?? snapshot.index;
    const chunkAt = (start: string): Chunk => {
      invariant(
        appliedIndex() >= this.written.snapshot.consistentIndex,
        "a node gives a snapshot before the consistent index",
      );
      return scan(this.log.slice(0, appliedIndex()), start);
    };
    const map = { appliedIndex, baseIndex: appliedIndex, chunkAt, isEmpty: () => true };
    raft = new Raft({ id, options, random, trace, continues, base, log: this, map, ...stored }, now);
    return raft;
  }

  /** Takes the effects of the core's last input, and writes them. */
  take(raft: Raft): Effects {
    const { persist, afterPersist } = raft.ready();
    if (persist === null) return { writes: [], ...afterPersist };
    this.written = imageAfter(this.written, persist);
    return { writes: [persist], ...afterPersist };
  }

  /**
   * Ends a cycle as `src/node/loop/` does: takes the effects of the input, and lets a leader replicate.
   */
  endCycle(raft: Raft, now: number, maySleep = true): Effects {
    const input = this.take(raft);
    raft.replicate(now, maySleep);
    const replication = this.take(raft);
    return { writes: [...input.writes, ...replication.writes], ...both(input, replication) };
  }

  /** Loses the writes that are not durable. */
  crash(): void {
    this.written = this.durable;
  }

  term(index: Index): Term | null {
    return index === 0 ? 0 : (this.#between(index, index)[0]?.term ?? null);
  }

  configuration(upTo: Index): Entry | null {
    return this.log.slice(0, upTo).findLast(({ kind }) => kind === "configuration") ?? null;
  }

  entries(from: Index, to: Index, bytesMax: number): readonly Entry[] {
    return firstBytes(this.#between(from, to), bytesMax);
  }

  #between(from: Index, to: Index): readonly Entry[] {
    return this.log.slice(Math.max(from - 1, this.written.snapshot.index), to);
  }
}

export const both = (a: Outputs, b: Outputs): Outputs => ({
  messages: [...a.messages, ...b.messages],
  reads: [...a.reads, ...b.reads],
});

/** The image after a write: hard state, sleep, truncation, entries, a chunk, in that order. */
function imageAfter(image: Image, { hardState, sleep, truncateFrom, snapshot, append }: Persist): Image {
  const kept = truncateFrom === null ? image.log : image.log.filter(({ index }) => index < truncateFrom);
  return {
    ...image,
    hardState: hardState ?? image.hardState,
    sleepState: sleep === "awake" ? null : (sleep ?? image.sleepState),
    log: [...kept, ...append],
    ...(snapshot && afterSnapshotWrite(image, snapshot)),
  };
}

/** The first of `entries`, up to `bytesMax` bytes together, but at least one. */
function firstBytes(entries: readonly Entry[], bytesMax: number): readonly Entry[] {
  let bytes = 0;
  const end = entries.findIndex(({ data }, i) => {
    bytes += data.byteLength;
    return i > 0 && bytes > bytesMax;
  });
  return end === -1 ? entries : entries.slice(0, end);
}
