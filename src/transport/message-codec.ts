import { CodecError, pack, toBytes, toList, toNatural, toRaftIndex, unpack } from "../log/packed.ts";
import { entryKinds, type Message } from "../raft/messages.ts";
import type { Entry } from "../raft/types.ts";

/** The form of a field on the wire. A flag is 0 or 1. */
type Form = "number" | "flag" | "entries";

type FormOf<T> = T extends number ? "number" : T extends boolean ? "flag" : "entries";

type Layouts = {
  readonly [M in Message as M["type"]]: {
    readonly [K in Exclude<keyof M, "type" | "from" | "to" | "term">]: FormOf<M[K]>;
  };
};

/**
 * A message is a list: the position of its type in this table, `from`, `to`, `term`, and then these fields. So the order of the
 * types and of their fields is part of the wire format: add only at the end.
 */
const layouts: Layouts = {
  PreVote: { lastIndex: "number", lastTerm: "number", configurationIndex: "number", recoveryTerm: "number" },
  PreVoteResponse: { granted: "flag" },
  RequestVote: {
    lastIndex: "number",
    lastTerm: "number",
    isTransfer: "flag",
    configurationIndex: "number",
    recoveryTerm: "number",
  },
  RequestVoteResponse: { granted: "flag" },
  AppendEntries: {
    prevIndex: "number",
    prevTerm: "number",
    commitIndex: "number",
    round: "number",
    entries: "entries",
    configurationIndex: "number",
    sleep: "flag",
    recoveryTerm: "number",
  },
  AppendEntriesAccepted: {
    round: "number",
    matchIndex: "number",
    asleep: "flag",
    hasReaders: "flag",
    storageBytes: "number",
    format: "number",
  },
  AppendEntriesRejected: {
    round: "number",
    prevIndex: "number",
    hintIndex: "number",
    hintTerm: "number",
    commitIndex: "number",
  },
  TimeoutNow: { lastIndex: "number" },
  InstallSnapshot: {
    prevIndex: "number",
    lastIndex: "number",
    lastTerm: "number",
    snapshotIndex: "number",
    checksum: "number",
    configurationIndex: "number",
    entries: "entries",
    recoveryTerm: "number",
  },
  InstallSnapshotResponse: { prevIndex: "number", commitIndex: "number" },
  Removed: { recoveryTerm: "number" },
};

const types = Object.keys(layouts) as Message["type"][];

const fieldsOf = (type: Message["type"]): [name: string, form: Form][] => [
  ["from", "number"],
  ["to", "number"],
  ["term", "number"],
  ...Object.entries<Form>(layouts[type]),
];

/** The fields of each type, by the position of the type. */
const fields = types.map(fieldsOf);

/** Messages as the body of one fetch. */
export const encodeMessages = (messages: readonly Message[]): Uint8Array => pack(messages.map(fromMessage));

/**
 * Decodes what `encodeMessages` gave. A later version may add fields at the end of a message: they are ignored. The data of
 * entries are views on `body`. Throws `CodecError`.
 */
export const decodeMessages = (body: Uint8Array): Message[] => unpack(body).map(toMessage);

function fromMessage(message: Message): readonly unknown[] {
  const tag = types.indexOf(message.type);
  const packed: unknown[] = [tag];
  for (const [name, form] of fields[tag] ?? []) {
    const value = Reflect.get(message, name);
    if (form === "entries") packed.push(value.map(fromEntry));
    else packed.push(form === "flag" ? Number(value) : value);
  }
  return packed;
}

function toMessage(packed: unknown): Message {
  const [first, ...values] = toList(packed);
  const tag = toNatural(first);
  const layout = fields[tag];
  if (layout === undefined) throw new CodecError("a message's type is not known");
  const message: Record<string, unknown> = { type: types[tag] };
  for (const [at, [name, form]] of layout.entries()) {
    const value = values[at];
    if (form === "entries") message[name] = toList(value).map(toEntry);
    else message[name] = form === "flag" ? value === 1 : toNatural(value);
  }
  return message as unknown as Message;
}

/** An entry as a list. Backups use this form too. */
export function fromEntry({ index, term, kind, checksum, data }: Entry): readonly unknown[] {
  return [index, term, entryKinds.indexOf(kind), checksum, data];
}

/** Decodes what `fromEntry` gave. Throws `CodecError`. */
export function toEntry(packed: unknown): Entry {
  const [index, term, tag, checksum, data] = toList(packed);
  const kind = entryKinds[toNatural(tag)];
  if (kind === undefined) throw new CodecError("an entry's kind is not known");
  return {
    index: toRaftIndex(index),
    term: toNatural(term),
    kind,
    checksum: toNatural(checksum),
    data: toBytes(data),
  };
}
