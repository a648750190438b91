// How a session's state fits into its socket's attachment, which holds at most 16,384 bytes. As objects, its
// readers would spend most of that on field names, so they are packed as lists.
//
// Another build may have written an attachment. If a field is missing or has the wrong type, none of it is
// used: the socket is closed, and its client reconnects. Unknown fields are ignored, as in a request.

import {
  CodecError,
  listCodec,
  nullable,
  nullIfUndecodable,
  objectCodec,
  optional,
  pack,
  toBoolean,
  toBytes,
  toList,
  toNatural,
  toNumber,
  toRaftIndex,
  toText,
  unpack,
} from "../../base/packed.ts";
import type { TenantLimits } from "../../log/metadata.ts";
import { toPosition } from "../../log/position-codec.ts";
import type { SchemaVersion } from "../../log/types.ts";
import type { Action, Grant } from "../../protocol/auth/grant.ts";
import { readerFormats } from "../../protocol/sessions/messages.ts";
import type {
  SavedReader,
  SessionState,
  SocketContext,
  SocketKind,
} from "../../protocol/sessions/protocol.ts";

/** The fields that are left out here never reach a socket: see `openNearestSocket`. */
export interface Attachment extends Omit<SocketContext, "grant" | "suspects" | "asker"> {
  readonly grant: Omit<Grant, "subject" | "callRate">;
  readonly readers: Uint8Array;
}

const limit = nullable(toNumber);
const limits = optional(objectCodec<TenantLimits>({ appendsPerSecond: limit, bytes: limit, logs: limit }));

const attachmentCodec = objectCodec<Attachment>({
  kind: toKind,
  cluster: toText,
  alias: optional(objectCodec({ log: toText, slot: toNatural })),
  prefix: optional(toText),
  grant: objectCodec<Attachment["grant"]>({
    // An unknown action allows nothing.
    actions: listCodec((action) => toText(action) as Action),
    prefix: toText,
    expiresAt: nullable(toNumber),
    limits,
  }),
  secretId: optional(toText),
  traceparent: optional(toText),
  tenant: optional(toText),
  subject: optional(toText),
  wasRefused: optional((flag) => toBoolean(flag) || undefined),
  limits,
  version: optional(toNumber),
  schemas: optional(
    listCodec(objectCodec<SchemaVersion>({ reader: toText, version: toNumber, pattern: optional(toText) })),
  ),
  readers: toBytes,
});

function toKind(field: unknown): SocketKind {
  if (Object.hasOwn(readerFormats, toText(field))) return field as SocketKind;
  throw new CodecError("a socket's kind is not known");
}

export function toAttachment(state: SessionState): Attachment {
  const readers = state.readers.map((reader) => {
    const { id, name, log, next, credit, minIndex, stalledAt, awaitsSnapshot = false, catchUpTo } = reader;
    const suffix = name.slice(state.grant.prefix.length);
    const fields = [id, suffix, log, next, credit, minIndex, stalledAt, awaitsSnapshot];
    if (reader.state) return [...fields, null, null, reader.state.handler, reader.state.seen];
    // Only an event stream announces that it has caught up, and has an epoch in its last message.
    return state.kind === "events" ? [...fields, catchUpTo ?? null, reader.epoch ?? null] : fields;
  });
  return { ...state, readers: pack(readers) };
}

const toSeen = (seen: unknown) => (seen === null || typeof seen === "string" ? seen : toNatural(seen));

/** The inverse of `toAttachment`. Returns null for anything that this build can't read. */
export const fromAttachment = (saved: unknown): SessionState | null =>
  nullIfUndecodable(() => unpackReaders(attachmentCodec.read(saved)));

function unpackReaders(attachment: Attachment): SessionState {
  const readers = unpack(attachment.readers).map((fields): SavedReader => {
    const [id, suffix, log, next, credit, minIndex, stalledAt, awaitsSnapshot, ...more] = toList(fields);
    const [catchUpTo = null, epoch = null, handler = null, seen = null] = more;
    return {
      id: toNatural(id),
      name: attachment.grant.prefix + toText(suffix),
      log: toRaftIndex(log),
      next: toPosition(next),
      credit: toNumber(credit),
      minIndex: toRaftIndex(minIndex),
      stalledAt: stalledAt === null ? null : toNumber(stalledAt),
      ...(toBoolean(awaitsSnapshot) && { awaitsSnapshot: true }),
      ...(epoch !== null && { epoch: toNatural(epoch) }),
      ...(catchUpTo !== null && { catchUpTo: toPosition(catchUpTo) }),
      ...(handler !== null && { state: { handler: toText(handler), seen: toSeen(seen) } }),
    };
  });
  return { ...attachment, readers };
}
