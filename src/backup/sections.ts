/**
 * The format of a backup file (decisions 16, 23 and 47).
 *
 * A backup lists its shards in slot order. Each shard has a head, then its changes (`changes.ts`) with
 * archived batches in between, and then an end. The end names the shard's slots, because the shard may split
 * while it is being read. Only logs in that range count, since a split leaves keys of the other half in both.
 *
 * The shards are read in *rounds*, each of which continues the previous one. A seal after the last round says
 * that its shards fit together. A single shard and a salvage need no seal.
 *
 * Each section of changes must start where the previous one ended, and the shards must cover all slots. So a
 * reader notices missing changes, and never mistakes part of a cluster for the whole.
 */

import type { KeyRange } from "../base/map-change.ts";
import { describeFormats, SEE_UPGRADING } from "../base/other-format.ts";
import {
  CodecError,
  listCodec,
  nullable,
  pack,
  toBoolean,
  toBytes,
  toNatural,
  toRaftIndex,
  toText,
  tuple,
  unpack,
} from "../base/packed.ts";
import { batchCodec } from "../log/entry-codec.ts";
import { clusterNameOf, SLOTS, type Slots, shardNameAt } from "../log/slot.ts";
import type { LoggedBatch, LogId } from "../log/types.ts";
import type { Index } from "../raft/types.ts";
import { type CopyChanges, type CopyPosition, copyStart, isCopyStart } from "./changes.ts";
import { BackupError, encodeFrame, readFrames } from "./frames.ts";

/** The version of the file format. It includes the keys and values of `schema.ts`. */
export const BACKUP_VERSION = 9;
/** The earlier versions that can be restored. */
const EARLY_VERSIONS: readonly number[] = [2, 5, 6];
const MAGIC = "timberline-backup";

/** The payload of one frame. Raft indexes, and therefore log ids, are only unique within a shard. */
export type Section =
  | HeadSection
  | CopyChanges
  | Archived
  | SalvageLoss
  | EndSection
  | { readonly kind: "seal" };

export interface HeadSection {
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
  /** The version of the file, unless it is `BACKUP_VERSION`. */
  readonly earlyFormat?: number;
}

/**
 * Where a salvaged shard came from: from a shard that still had a leader, from no node at all, or from
 * one surviving node whose log ended in `lastTerm`.
 */
export type SalvagedFrom = "leader" | "nobody" | { readonly node: number; readonly lastTerm: number };

const fieldsOfSource = ({ salvagedFrom: from }: HeadSection): readonly (string | number)[] =>
  typeof from === "object" ? [from.node, from.lastTerm] : from === undefined ? [] : [from];

/** Whether two heads describe the same source, so that one download can continue the other. */
export const isSameSource = (head: HeadSection, earlier: HeadSection): boolean =>
  head.shard === earlier.shard &&
  head.since === earlier.since &&
  head.earlyFormat === earlier.earlyFormat &&
  String(fieldsOfSource(head)) === String(fieldsOfSource(earlier));

/** Batches of one log that are in its archive. The changes that add their segment come after them. */
interface Archived {
  readonly kind: "archived";
  readonly log: LogId;
  readonly batches: readonly LoggedBatch[];
}

const lossCauses = ["damaged-page", "damaged-log", "partial-snapshot", "lost-split", "silent-node"] as const;

/**
 * Something that a salvage could not read:
 * - `damaged-page`: the range `keys`.
 * - `damaged-log`: some entries from the index `at` on.
 * - `partial-snapshot`: the rest of a Raft snapshot that the survivor was receiving.
 * - `lost-split`: the new shard whose first slot is `at`.
 * - `silent-node`: the node whose id is `at`.
 */
export interface SalvageLoss {
  readonly kind: "loss";
  readonly cause: (typeof lossCauses)[number];
  readonly at: number;
  readonly keys: KeyRange | null;
}

/** The end of a shard's turn in a round. `at` is the time, in ms since the epoch. */
export interface EndSection {
  readonly kind: "end";
  readonly index: Index;
  readonly at: number;
  readonly slots: Slots;
  /** Whether the changes add up to the whole shard, with all that was committed when the turn began. */
  readonly isCurrent: boolean;
}

const positionCodec = tuple<CopyPosition>({ index: toRaftIndex, key: nullable(toText) });

const codecs = {
  changes: tuple<CopyChanges>({
    kind: () => "changes",
    from: positionCodec,
    to: positionCodec,
    data: toBytes,
  }),
  archived: tuple<Archived>({ kind: () => "archived", log: toRaftIndex, batches: listCodec(batchCodec) }),
  loss: tuple<SalvageLoss>({
    kind: () => "loss",
    cause: toCause,
    at: toNatural,
    keys: nullable(tuple<KeyRange>({ from: toText, until: toText })),
  }),
  end: tuple<EndSection>({
    kind: () => "end",
    index: toRaftIndex,
    at: toNatural,
    slots: tuple<Slots>({ from: toNatural, until: toNatural }),
    isCurrent: toBoolean,
  }),
};

/** The head and the end of a shard in one round. */
export interface WholeShard {
  readonly head: HeadSection;
  readonly end: EndSection;
}

/** Encodes a section, for `readSections` to read. */
export function encodeSection(section: Section): Uint8Array<ArrayBuffer> {
  return encodeFrame(encodeSectionPayload(section));
}

/** A section without its frame. */
export const encodeSectionPayload = (section: Section): Uint8Array => pack(fieldsOf(section));

function fieldsOf(section: Section): readonly unknown[] {
  switch (section.kind) {
    case "head": {
      const { earlyFormat = BACKUP_VERSION, shard, since } = section;
      return [MAGIC, earlyFormat, shard, since, ...fieldsOfSource(section)];
    }
    case "changes":
      return codecs.changes.write(section);
    case "archived":
      return codecs.archived.write(section);
    case "loss":
      return codecs.loss.write(section);
    case "end":
      return codecs.end.write(section);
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
  head: HeadSection | null = null;
  /** How far each shard has got, by its first slot. */
  readonly #copied = new Map<number, CopyPosition>();
  /** The shards of the previous round. */
  #earlier: readonly WholeShard[] = [];

  /** The first slot of the current shard. */
  get slot(): number {
    return this.shards.at(-1)?.end.slots.until ?? 0;
  }

  /** How far the current shard has got. One that has split off since the last round is at its start. */
  get copied(): CopyPosition {
    return this.#copied.get(this.slot) ?? copyStart;
  }

  /** Whether a round has just ended, and each shard was current in it. */
  get isCurrent(): boolean {
    if (this.isWhole) return true;
    const hasEnded = this.rounds > 0 && this.head === null && this.shards.length === 0;
    return hasEnded && this.#earlier.every(({ end }) => end.isCurrent);
  }

  get isEmpty(): boolean {
    return this.head === null && this.shards.length === 0 && this.rounds === 0;
  }

  get isWhole(): boolean {
    return this.slot === SLOTS;
  }

  /** Whether a section can come next. */
  isNext(section: Section): boolean {
    if (section.kind === "seal") return this.isCurrent && !this.isWhole;
    if (this.head === null) return section.kind === "head" && !this.isWhole && this.#isNextShard(section);
    if (section.kind === "end") return this.#isNextEnd(section);
    if (section.kind !== "changes") return section.kind !== "head";
    const { from } = section;
    return isCopyStart(from) || (from.index === this.copied.index && from.key === this.copied.key);
  }

  #isNextEnd({ index, slots: { from, until }, isCurrent }: EndSection): boolean {
    const hasAll = index === this.copied.index && (!isCurrent || this.copied.key === null);
    return hasAll && from === this.slot && from < until && until <= SLOTS;
  }

  #isNextShard(head: HeadSection): boolean {
    const earlier = this.#earlier.find(({ end }) => end.slots.from === this.slot);
    if (earlier !== undefined) return isSameSource(head, earlier.head);
    const { shard } = this.shards[0]?.head ?? head;
    return head.shard === shardNameAt(clusterNameOf(shard), this.slot);
  }

  /** Advances past a section. */
  pass(section: Section): void {
    if (section.kind === "head") this.head = section;
    if (section.kind === "changes") this.#copied.set(this.slot, section.to);
    if (section.kind === "seal") this.shards = this.#earlier;
    if (section.kind !== "end" || this.head === null) return;
    this.shards = [...this.shards, { head: this.head, end: section }];
    this.head = null;
    if (this.slot === SLOTS) this.#endRound();
  }

  #endRound(): void {
    this.rounds += 1;
    const needsSeal = this.shards.length > 1 && this.shards[0]?.head.salvagedFrom === undefined;
    if (!needsSeal && this.shards.every(({ end }) => end.isCurrent)) return;
    this.#earlier = this.shards;
    this.shards = [];
  }
}

/** Yields the sections of a whole backup. Throws `BackupError` at the first fault. */
export async function* readSections(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Section> {
  const position = new BackupPosition();
  for await (const payload of readFrames(chunks)) {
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
      case "changes":
      case "archived":
      case "loss":
      case "end":
        return codecs[kind].read([kind, ...fields]);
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

function toHead([version, shard, since, from, lastTerm]: readonly unknown[]): HeadSection {
  const format = toNatural(version);
  if (format !== BACKUP_VERSION && !EARLY_VERSIONS.includes(format)) throw otherFormat(format);
  const early = format !== BACKUP_VERSION && { earlyFormat: format };
  const head = { kind: "head", shard: toText(shard), since: toNatural(since), ...early } as const;
  if (from === undefined) return head;
  if (from === "leader" || from === "nobody") return { ...head, salvagedFrom: from };
  return { ...head, salvagedFrom: { node: toNatural(from), lastTerm: toNatural(lastTerm) } };
}

function otherFormat(format: number): BackupError {
  const wayOut =
    format > BACKUP_VERSION
      ? "Upgrade Timberline to read it"
      : "Restore it with the version that wrote it, and " +
        (format === 1 ? "copy that cluster with scripts/copy-cluster.ts" : "export its logs") +
        `: ${SEE_UPGRADING}`;
  const formats = describeFormats(format, [...EARLY_VERSIONS, BACKUP_VERSION]);
  return new BackupError("format", `It ${formats}. ${wayOut}.`);
}

function toCause(field: unknown): SalvageLoss["cause"] {
  const cause = lossCauses.find((one) => one === field);
  if (cause === undefined) throw new CodecError("a loss has no known cause");
  return cause;
}
