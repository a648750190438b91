// How a session's state fits into its socket's attachment, which holds at most 16,384 bytes. As objects, its
// readers would spend most of that on field names, so they are packed as lists.

import { pack, toList, toNatural, toRaftIndex, toText, unpack } from "../../base/packed.ts";
import { toPosition } from "../../log/position-codec.ts";
import type { SavedReader, SessionState, SocketContext } from "../../protocol/sessions/protocol.ts";

export interface Attachment extends SocketContext {
  readonly readers: Uint8Array;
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

export function fromAttachment(attachment: Attachment): SessionState {
  const readers = unpack(attachment.readers).map((fields): SavedReader => {
    const [id, suffix, log, next, credit, minIndex, stalledAt, awaitsSnapshot, ...more] = toList(fields);
    const [catchUpTo = null, epoch = null, handler = null, seen = null] = more;
    return {
      id: toNatural(id),
      name: attachment.grant.prefix + toText(suffix),
      log: toRaftIndex(log),
      next: toPosition(next),
      credit: Number(credit),
      minIndex: toRaftIndex(minIndex),
      stalledAt: stalledAt === null ? null : Number(stalledAt),
      ...(awaitsSnapshot === true && { awaitsSnapshot }),
      ...(epoch !== null && { epoch: toNatural(epoch) }),
      ...(catchUpTo !== null && { catchUpTo: toPosition(catchUpTo) }),
      ...(handler !== null && { state: { handler: toText(handler), seen: toSeen(seen) } }),
    };
  });
  return { ...attachment, readers };
}
