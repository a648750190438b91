import { APP_SNAPSHOT_KEY, decodeAppSnapshot } from "../../../src/log/metadata.ts";
import { slotOf } from "../../../src/log/slot.ts";
import type { AppSnapshot, LogState, ProducerTuple, Segment } from "../../../src/log/types.ts";
import type { Index } from "../../../src/raft/types.ts";

/** An incarnation of a log as one of its entries left it. */
interface Version {
  readonly index: number;
  readonly tail: number;
  readonly timestamp: number;
  readonly earliest: number;
  readonly closed: boolean;
}

interface ReplayedBatch {
  readonly index: number;
  readonly end: number;
  readonly timestamp: number;
  readonly bytes: number;
  readonly producer: ProducerTuple | null;
}

interface ReplayedMetadata {
  readonly index: number;
  readonly key: string;
  readonly value: Uint8Array | null;
  /** Ms since the epoch, on the clock of the leader that decided on it. */
  readonly madeAt: number;
}

interface Change {
  readonly value: string | null;
  readonly madeAt: number;
}

interface Beginning {
  readonly id: Index;
  readonly name: string;
  readonly source: ReplayedIncarnation | null;
  readonly state: LogState;
  readonly records: number[];
  readonly madeAt: number;
}

/** One incarnation of a log, computed from the Raft entries and independently of storage. */
export class ReplayedIncarnation {
  readonly id: Index;
  readonly name: string;
  readonly source: ReplayedIncarnation | null;
  readonly slot: number;
  readonly forks: ReplayedIncarnation[] = [];
  /** By sequence number. A fork has copies of its source's records. */
  readonly records: number[];
  /** Its own. */
  readonly batches: ReplayedBatch[] = [];
  readonly metadataEntries: ReplayedMetadata[] = [];
  /** All fencing tokens that it got, and when. */
  readonly fences: Change[] = [];
  /** All changes of its retention, as JSON. */
  readonly retentions: Change[] = [];
  /** When it began, on the clock of the leader that decided on it. */
  readonly madeAt: number;
  readonly segments: { readonly index: number; readonly segment: Segment }[] = [];
  /** The state after its newest entry. */
  state: LogState;
  timestamp = 0;
  /** The entry that ended it; infinite while it lives. */
  endedAt = Number.POSITIVE_INFINITY;
  isDeleted = false;
  readonly #versions: Version[] = [];

  constructor({ id, name, source, state, records, madeAt }: Beginning) {
    this.madeAt = madeAt;
    this.slot = source?.slot ?? slotOf(name);
    this.id = id;
    this.name = name;
    this.source = source;
    this.state = state;
    this.records = records;
    source?.forks.push(this);
  }

  /** Where the segment begins that has record `seq`, or else this record. */
  segmentStart(seq: number): number {
    const holder = this.segments.find(({ segment }) => segment.from <= seq && seq < segment.until);
    return holder?.segment.from ?? seq;
  }

  /** Bytes of its batches that end at or before this record. */
  bytesBefore(seq: number): number {
    return this.batches.reduce((sum, { end, bytes }) => sum + (end <= seq ? bytes : 0), 0);
  }

  get tail(): number {
    return this.records.length;
  }

  /** Remembers its version after the entry at `index`. */
  checkpoint(index: number): void {
    const { earliest, closed } = this.state;
    this.#versions.push({ index, tail: this.tail, timestamp: this.timestamp, earliest, closed });
  }

  /** As of `index`. */
  at(index: number): Version | null {
    return this.#versions.findLast((version) => version.index <= index) ?? null;
  }

  isPresentAt(index: number): boolean {
    return this.id <= index && index < this.endedAt;
  }

  /** Whether forks, or forks of forks, still show records of it. */
  isHeldAt(index: number): boolean {
    return this.forks.some((fork) => fork.id <= index && (fork.isPresentAt(index) || fork.isHeldAt(index)));
  }

  /** The application's snapshot as of `index`. */
  appSnapshot(index: number): AppSnapshot | null {
    const value = this.metadata(APP_SNAPSHOT_KEY, index)?.value ?? null;
    return value && decodeAppSnapshot(value);
  }

  /** The first record that it ever had, its sources' records included. */
  get firstEver(): number {
    return this.source?.firstEver ?? this.state.start;
  }

  /** The newest version of a metadata entry as of `index`. */
  metadata(key: string, index: number): ReplayedMetadata | null {
    return this.metadataEntries.findLast((it) => it.key === key && it.index <= index) ?? null;
  }
}
