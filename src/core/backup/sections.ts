/**
 * The format of a backup file (decisions 16, 23 and 47).
 *
 * A backup lists its shards in slot order. Each shard has a head, then its rows in index order with archived
 * rows in between, and then an end. The end names the shard's slots, because the shard may split while it is
 * being read. Only logs in that range count, since a split leaves rows of the other half in both shards.
 *
 * Several shards are read in *rounds*, each of which continues the previous one. A seal after the last round
 * says that its shards fit together. A single shard and a salvage have one round, and no seal.
 *
 * Each section of rows must start where the previous one ended, and the shards must cover all slots. So a
 * reader notices missing rows, and never mistakes part of a cluster for the whole.
 */
import { decodeLogEntry } from "../log/entry-codec.ts";
import {
  CodecError,
  pack,
  packEntry,
  toList,
  toNatural,
  toRaftIndex,
  toText,
  unpack,
  unpackEntry,
} from "../log/packed.ts";
import { clusterNameOf, SLOTS, type Slots, shardNameAt } from "../log/slot.ts";
import type { LogEntry, LogId } from "../log/types.ts";
import { isIntact } from "../raft/messages.ts";
import { type Entry, type Index, toIndex } from "../raft/types.ts";
import { BackupError, frame, framesOf } from "./frames.ts";

/** The version of the file format. Raise it for any change that an older reader can't handle. */
const BACKUP_VERSION = 1;
const MAGIC = "timberline-backup";

/** The payload of one frame. Raft indexes, and therefore log ids, are only unique within a shard. */
export type Section = Head | Rows | Archived | Loss | End | { readonly kind: "seal" };

export interface Head {
  readonly kind: "head";
  /** The name of the shard. The first shard has the name of its cluster. */
  readonly shard: string;
  /**
   * When the shard was first backed up, in ms since the epoch. This tells clusters of the same name apart. It
   * is 0 in a salvage, or if the shard was too full to store the time.
   */
  readonly since: number;
  /** Set in a salvage. */
  readonly salvagedFrom?: SalvagedFrom;
}

/**
 * Where a salvaged shard's rows came from: from a shard that still had a leader, from no node at all, or from
 * one surviving node whose log ended in `lastTerm`.
 */
export type SalvagedFrom = "leader" | "nobody" | { readonly node: number; readonly lastTerm: number };

const fieldsOfSource = ({ salvagedFrom: from }: Head): readonly (string | number)[] =>
  typeof from === "object" ? [from.node, from.lastTerm] : from === undefined ? [] : [from];

/** Whether two heads describe the same source, so that one download can continue the other. */
export const isSameSource = (head: Head, earlier: Head): boolean =>
  head.shard === earlier.shard &&
  head.since === earlier.since &&
  String(fieldsOfSource(head)) === String(fieldsOfSource(earlier));

/** All live rows in (after, upTo], and maybe some rows that later rows replace. */
interface Rows {
  readonly kind: "rows";
  readonly after: Index;
  readonly upTo: Index;
  readonly entries: readonly Entry[];
}

/** Batches of one log that are in its archive. The row of their segment comes after them. */
interface Archived {
  readonly kind: "archived";
  readonly entries: readonly Entry[];
}

const lossCauses = ["damaged-row", "partial-snapshot", "lost-split", "silent-node"] as const;

/**
 * Something that a salvage could not read. The meaning of `at` depends on the cause:
 * - `damaged-row`: the row's index. `log` names its log, if that is known.
 * - `partial-snapshot`: the index after which the rest of a Raft snapshot is missing.
 * - `lost-split`: the first slot of the lost new shard.
 * - `silent-node`: the id of the node that didn't answer.
 */
export interface Loss {
  readonly kind: "loss";
  readonly cause: (typeof lossCauses)[number];
  readonly at: number;
  readonly log: string | null;
}

/**
 * The end of a shard. Its rows are the shard as of `index`. `at` is the time of that state, in ms since the
 * epoch.
 */
export interface End {
  readonly kind: "end";
  readonly index: Index;
  readonly at: number;
  readonly slots: Slots;
}

/** The head and the end of a shard that a backup contains in full. */
export interface WholeShard {
  readonly head: Head;
  readonly end: End;
}

/** Encodes a section, for `sectionsOf` to read. */
export function encodeSection(section: Section): Uint8Array<ArrayBuffer> {
  return frame(payloadOf(section));
}

/** A section without its frame. */
export const payloadOf = (section: Section): Uint8Array => pack(fieldsOf(section));

function fieldsOf(section: Section): readonly unknown[] {
  switch (section.kind) {
    case "head":
      return [MAGIC, BACKUP_VERSION, section.shard, section.since, ...fieldsOfSource(section)];
    case "rows":
      return ["rows", section.after, section.upTo, section.entries.map(packEntry)];
    case "archived":
      return ["archived", section.entries.map(packEntry)];
    case "loss":
      return ["loss", section.cause, section.at, section.log];
    case "end":
      return ["end", section.index, section.at, section.slots.from, section.slots.until];
    case "seal":
      return ["seal"];
  }
}

/** Tracks how far a backup has been written or read, and checks that its sections come in order. */
export class BackupPosition {
  /** The shards that have ended in the current round. */
  shards: readonly WholeShard[] = [];
  /** How many rounds are complete. */
  rounds = 0;
  /** The head of the current shard, or null if a head must come next. */
  head: Head | null = null;
  /** Where the current shard's rows end so far, or null if it has none yet. */
  upTo: Index | null = null;
  /** The shards of the previous round. */
  #earlier: readonly WholeShard[] = [];

  /** The first slot of the current shard. */
  get slot(): number {
    return this.shards.at(-1)?.end.slots.until ?? 0;
  }

  /** The backup has all rows of the current shard up to this index. */
  get after(): Index {
    return this.upTo ?? this.#earlierShard?.end.index ?? toIndex(0);
  }

  /**
   * The current shard in the previous round. A shard that has split off since is not there, and begins with
   * its first row.
   */
  get #earlierShard(): WholeShard | undefined {
    return this.#earlier.find(({ end }) => end.slots.from === this.slot);
  }

  get isEmpty(): boolean {
    return this.head === null && this.shards.length === 0 && this.rounds === 0;
  }

  get isWhole(): boolean {
    return this.slot === SLOTS;
  }

  /** Whether a section can come next. */
  isNext(section: Section): boolean {
    if (section.kind === "seal") return this.rounds > 0 && this.head === null && this.shards.length === 0;
    if (this.head === null) return section.kind === "head" && !this.isWhole && this.#isNextShard(section);
    if (section.kind !== "rows" && section.kind !== "end") return section.kind !== "head";
    if (section.kind === "end" && section.slots.from !== this.slot) return false;
    return this.after === (section.kind === "rows" ? section.after : section.index);
  }

  #isNextShard(head: Head): boolean {
    const earlier = this.#earlierShard;
    if (earlier !== undefined) return isSameSource(head, earlier.head);
    const { shard } = this.shards[0]?.head ?? head;
    return head.shard === shardNameAt(clusterNameOf(shard), this.slot);
  }

  /** Advances past a section. */
  pass(section: Section): void {
    if (section.kind === "head") this.head = section;
    if (section.kind === "rows") this.upTo = section.upTo;
    if (section.kind === "seal") this.shards = this.#earlier;
    if (section.kind !== "end" || this.head === null) return;
    this.shards = [...this.shards, { head: this.head, end: section }];
    this.head = null;
    this.upTo = null;
    if (this.slot === SLOTS) this.#endRound();
  }

  #endRound(): void {
    this.rounds += 1;
    if (this.shards.length === 1 || this.shards[0]?.head.salvagedFrom !== undefined) return;
    this.#earlier = this.shards;
    this.shards = [];
  }
}

/** Yields the sections of a whole backup. Throws `BackupError` at the first fault. */
export async function* sectionsOf(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Section> {
  const position = new BackupPosition();
  for await (const payload of framesOf(chunks)) {
    const section = decodeSection(payload, position.isEmpty);
    if (!position.isNext(section)) throw misplaced(section, position);
    position.pass(section);
    yield section;
  }
  if (!position.isWhole) throw new BackupError("truncated", "Its end is missing.");
}

/** The error for a section that can't come next. */
function misplaced(section: Section, { head, isWhole }: BackupPosition): BackupError {
  if (section.kind === "head" && head === null && !isWhole)
    return new BackupError("damaged", "A shard is missing, or belongs to another cluster.");
  return new BackupError("damaged", "Its sections are out of order.");
}

/** Decodes a section. The first section must be a head. Throws `BackupError`. */
export function decodeSection(payload: Uint8Array, isFirst: boolean): Section {
  try {
    const [kind, ...fields] = unpack(payload);
    if (isFirst && kind !== MAGIC) throw new CodecError("the head is missing");
    switch (kind) {
      case MAGIC:
        return toHead(fields);
      case "rows":
        return toRows(fields);
      case "archived":
        return { kind, entries: toList(fields[0]).map(toIntact) };
      case "loss":
        return toLoss(fields);
      case "end":
        return toEnd(fields);
      case "seal":
        return { kind };
      default:
        throw new CodecError("unknown kind of section");
    }
  } catch (cause) {
    if (!(cause instanceof CodecError)) throw cause;
    const fault = isFirst ? "foreign" : "damaged";
    throw new BackupError(fault, isFirst ? "It is not a backup." : "A section can't be read.", { cause });
  }
}

function toHead([version, shard, since, from, lastTerm]: readonly unknown[]): Head {
  if (toNatural(version) > BACKUP_VERSION)
    throw new BackupError("newer", "It was written by a newer version of Timberline. Upgrade to read it.");
  const head = { kind: "head", shard: toText(shard), since: toNatural(since) } as const;
  if (from === undefined) return head;
  if (from === "leader" || from === "nobody") return { ...head, salvagedFrom: from };
  return { ...head, salvagedFrom: { node: toNatural(from), lastTerm: toNatural(lastTerm) } };
}

function toLoss([named, at, log]: readonly unknown[]): Loss {
  const cause = lossCauses.find((one) => one === named);
  if (cause === undefined) throw new CodecError("a loss has no known cause");
  return { kind: "loss", cause, at: toNatural(at), log: log === null ? null : toText(log) };
}

function toRows([after, upTo, rows]: readonly unknown[]): Rows {
  const entries = toList(rows).map(toIntact);
  let last = toNatural(after);
  for (const entry of entries) {
    if (entry.index <= last) throw new CodecError(`row ${entry.index} is out of order`);
    last = entry.index;
  }
  if (last > toNatural(upTo)) throw new CodecError("a section has more rows than it says");
  return { kind: "rows", after: toRaftIndex(after), upTo: toRaftIndex(upTo), entries };
}

function toIntact(row: unknown): Entry {
  const entry = unpackEntry(row);
  if (!isIntact(entry)) throw new CodecError(`row ${entry.index} is damaged`);
  return entry;
}

function toEnd([index, at, fromSlot, untilSlot]: readonly unknown[]): End {
  const slots = { from: toNatural(fromSlot), until: toNatural(untilSlot) };
  if (slots.from >= slots.until || slots.until > SLOTS) throw new CodecError("the slots are not a range");
  return { kind: "end", index: toRaftIndex(index), at: toNatural(at), slots };
}

/** A row that belongs to a log. */
export interface LogRow {
  readonly index: Index;
  readonly log: LogId;
  readonly entry: LogEntry;
}

/** The rows of a section that belong to logs. Throws `BackupError`. */
export function logRowsOf(section: Section): readonly LogRow[] {
  if (section.kind !== "rows" && section.kind !== "archived") return [];
  return section.entries.filter(({ kind }) => kind === "command").map(toLogRow);
}

/** Decodes a row of the kind `command`. Throws `BackupError`. */
function toLogRow({ index, data }: Entry): LogRow {
  try {
    const entry = decodeLogEntry(data);
    return { index, log: entry.kind === "create" ? index : entry.log, entry };
  } catch (cause) {
    if (!(cause instanceof CodecError)) throw cause;
    throw new BackupError("newer", "It has entries from a newer version of Timberline. Upgrade to read it.", {
      cause,
    });
  }
}
