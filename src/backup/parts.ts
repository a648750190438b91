import { CodecError, pack, toList, toNatural, toText, unpack } from "../log/packed.ts";
import { SLOTS } from "../log/slot.ts";
import { isIntact } from "../raft/messages.ts";
import { type Entry, type Index, toIndex } from "../raft/types.ts";
import { fromEntry, toEntry } from "../transport/message-codec.ts";
import { BackupError } from "./backup-error.ts";
import { frame, framesOf } from "./frames.ts";

/** The version of the file's form. Raise it when an older reader can't read the file any more. */
const backupVersion = 1;
const mark = "timberline-backup";

/**
 * A backup is a list of Raft groups, whose ranges of slots add up to all slots (decision 23). This version writes and reads lists of one.
 * A group is a head, rows in their order with the archived ones between them, and an end with its moment and its range. Each is a frame.
 */
export type Part = Head | Rows | Archived | End;

export interface Head {
  readonly kind: "head";
  readonly cluster: string;
  /** Tells clusters of one name apart, ms since the epoch: when the cluster was first backed up. 0: it was too full to note it. */
  readonly since: number;
  /** The term of the cluster's last forced recovery, which can lose rows that a part has already. 0: there was none. */
  readonly recoveryTerm: number;
}

/** Whether an answer with this head goes on with the backup that has that one. */
export const isSameBackup = (a: Head, b: Head): boolean =>
  a.cluster === b.cluster && a.since === b.since && a.recoveryTerm === b.recoveryTerm;

/** All live rows in (after, upTo], and maybe some that later ones replace. */
export interface Rows {
  readonly kind: "rows";
  readonly after: Index;
  readonly upTo: Index;
  readonly entries: readonly Entry[];
}

/** Batches of one log that are in its archive. The row that says so comes after them. */
export interface Archived {
  readonly kind: "archived";
  readonly entries: readonly Entry[];
}

/** The rows before are the cluster as it was at `index`, at a time in ms since the epoch. */
export interface End {
  readonly kind: "end";
  readonly index: Index;
  readonly at: number;
}

/** A part as `partsOf` reads it. */
export function encodePart(part: Part): Uint8Array<ArrayBuffer> {
  return frame(pack(fieldsOf(part)));
}

function fieldsOf(part: Part): readonly unknown[] {
  switch (part.kind) {
    case "head":
      return [mark, backupVersion, part.cluster, part.since, part.recoveryTerm];
    case "rows":
      return ["rows", part.after, part.upTo, part.entries.map(fromEntry)];
    case "archived":
      return ["archived", part.entries.map(fromEntry)];
    case "end":
      return ["end", part.index, part.at, 0, SLOTS];
  }
}

/**
 * The parts of a whole backup. One that goes on from another has only the rows `after` that one; null: any. Throws `BackupError` as
 * soon as it is no such thing.
 */
export async function* partsOf(
  chunks: AsyncIterable<Uint8Array>,
  after: Index | null = toIndex(0),
): AsyncGenerator<Part> {
  let reached = after;
  let last: Part["kind"] | null = null;
  let hasRows = false;
  for await (const payload of framesOf(chunks)) {
    const part = decodePart(payload, last === null);
    if (last === "end" || !isNext(part, reached)) throw hasRows ? disordered() : misplaced(part, after);
    yield part;
    if (part.kind === "rows") reached = part.upTo;
    hasRows ||= part.kind === "rows";
    last = part.kind;
  }
  if (last !== "end") throw new BackupError("cut", "Its end is missing.");
}

const disordered = (): BackupError => new BackupError("damaged", "Its parts are not in their order.");

/** The problem if its first rows, or its end, don't follow this index. */
function misplaced(first: Part, after: Index | null): BackupError {
  const from = first.kind === "rows" ? ` that ends at the index ${first.after}` : "";
  return new BackupError(
    "other",
    after === 0
      ? `It goes on from a backup${from}: name that one before it.`
      : `It goes on from a backup${from}, but the one before it ends at ${after}.`,
  );
}

/** Whether a part can come after the rows up to `reached`; null: any part can. */
function isNext(part: Part, reached: Index | null): boolean {
  switch (part.kind) {
    case "head":
    case "archived":
      return true;
    case "rows":
      return reached === null || part.after === reached;
    case "end":
      return reached === null || part.index === reached;
  }
}

/** Only the first part is a head. Throws `BackupError`. */
export function decodePart(payload: Uint8Array, isFirst: boolean): Part {
  try {
    const [kind, ...fields] = unpack(payload);
    if (isFirst !== (kind === mark)) throw new CodecError("a head is missing, or is not the first part");
    switch (kind) {
      case mark:
        return toHead(fields);
      case "rows":
        return toRows(fields);
      case "archived":
        return { kind, entries: toList(fields[0]).map(toIntact) };
      case "end":
        return toEnd(fields);
      default:
        throw new CodecError("a part is of no known kind");
    }
  } catch (cause) {
    if (!(cause instanceof CodecError)) throw cause;
    const fault = isFirst ? "foreign" : "damaged";
    throw new BackupError(fault, isFirst ? "It is no backup." : "A part can't be read.", { cause });
  }
}

function toHead([version, cluster, since, recoveryTerm]: readonly unknown[]): Head {
  if (toNatural(version) > backupVersion)
    throw new BackupError("newer", "A newer version of Timberline wrote it: use that one.");
  const counts = { since: toNatural(since), recoveryTerm: toNatural(recoveryTerm) };
  return { kind: "head", cluster: toText(cluster), ...counts };
}

function toRows([after, upTo, rows]: readonly unknown[]): Rows {
  const entries = toList(rows).map(toIntact);
  let last = toNatural(after);
  for (const entry of entries) {
    if (entry.index <= last) throw new CodecError(`row ${entry.index} is not in its place`);
    last = entry.index;
  }
  if (last > toNatural(upTo)) throw new CodecError("a part has more rows than it says");
  return { kind: "rows", after: toIndex(toNatural(after)), upTo: toIndex(toNatural(upTo)), entries };
}

function toIntact(row: unknown): Entry {
  const entry = toEntry(row);
  if (!isIntact(entry)) throw new CodecError(`row ${entry.index} is damaged`);
  return entry;
}

function toEnd([index, at, fromSlot, untilSlot]: readonly unknown[]): End {
  if (toNatural(fromSlot) !== 0 || toNatural(untilSlot) !== SLOTS)
    throw new BackupError(
      "newer",
      "It has several Raft groups: use the version of Timberline that wrote it.",
    );
  return { kind: "end", index: toIndex(toNatural(index)), at: toNatural(at) };
}
