// Formats what a node sends over its sockets. Each kind of socket has a `ReaderFormat`: JSON messages for a
// client, server-sent events that the Worker relays, or a single word for a watch.

import { ByteWriter } from "../../base/bytes.ts";
import { memoize } from "../../isolate/memoize.ts";
import { epochBefore } from "../../log/epochs.ts";
import type { Slots } from "../../log/slot.ts";
import { formatPosition } from "../http/position.ts";
import { escapeLineBreaks } from "../records/line-breaks.ts";
import {
  eachRecord,
  encodePageBody,
  RecordJson,
  snapshotJson,
  snapshotMember,
} from "../records/page-body.ts";
import type { PageResult } from "../transport/requests.ts";
import type { ServerMessage } from "./output.ts";
import {
  type ReaderEnd,
  type ReaderPosition,
  type SocketKind,
  type StateUpdate,
  sessionLimits,
} from "./protocol.ts";

/** The first message of a session: the slots of its shard, and the limits for its client. */
export function welcomeText({ from, until }: Slots, messageLengthMax: number): string {
  return encodeServerMessage({
    kind: "welcome",
    slots: { from, until },
    requests_max: sessionLimits.requests,
    characters_max: sessionLimits.characters,
    message_characters_max: messageLengthMax,
    readers_max: sessionLimits.readers,
    credit_max: sessionLimits.credit,
  });
}

export const PING_TEXT = JSON.stringify({ kind: "ping" });
export const PONG_TEXT = encodeServerMessage({ kind: "pong" });

export function encodeServerMessage(message: ServerMessage): string {
  return JSON.stringify(message);
}

/** The records of a page as they are sent, and the credit that they use, in bytes. */
interface ReaderOutput {
  readonly message: string | Uint8Array;
  readonly bytes: number;
}

/** The format of a reader's output. */
export interface ReaderFormat {
  records(reader: number, page: PageResult): ReaderOutput;
  /**
   * Announces that the reader has caught up: it has every record that existed when it began. A format omits
   * this if the client can tell from `log_tail`.
   */
  readonly caughtUp?: (next: number) => Uint8Array;
  /** The last message of a reader. Null if it ends without one. */
  end(
    reader: number,
    why: ReaderEnd,
    at: Pick<ReaderPosition, "next" | "epoch" | "awaitsSnapshot" | "state">,
  ): string | Uint8Array | null;
}

/**
 * Returns the "caught up" message if this page reaches `catchUpTo`, the log's tail when the reader began.
 * Returns undefined if the page ends earlier, if the reader has already caught up, or if the format has no
 * such message.
 */
export function caughtUpMessage(
  format: ReaderFormat,
  { next }: PageResult,
  catchUpTo = Infinity,
): Uint8Array | undefined {
  return next >= catchUpTo ? format.caughtUp?.(next) : undefined;
}

/** The format of a session. The credit counts the bytes of the records as they are sent. */
export const messageFormat: ReaderFormat = {
  records(reader, page) {
    const kept = messages.get(page) ?? { reader, output: recordsOutput(reader, page) };
    messages.set(page, kept);
    return kept.reader === reader ? kept.output : recordsOutput(reader, page);
  },
  end(reader, why, { next }) {
    return encodeServerMessage(
      why.kind === "dropped" ? { ...why, reader, resume: next } : { ...why, reader, next },
    );
  },
};

/** Server-sent events; the credit counts their bytes. */
const eventFormat: ReaderFormat = {
  records(_reader, page) {
    const message = sharedEvents(page);
    return { message, bytes: message.length };
  },
  caughtUp: (next) => utf8.encode(`event: caught-up\ndata: {"next":${next}}\n\n`),
  end(_reader, why, { next, epoch, awaitsSnapshot, state }) {
    // A stream that ends without an event makes its reader connect again.
    if (why.kind === "dropped" || why.kind === "unreadable" || why.kind === "moved") return null;
    if (state !== undefined) return utf8.encode(`event: ${why.kind}\ndata: {}\n\n`);
    // The reader has not received its snapshot yet. If we sent an event id, it would reconnect with that
    // `Last-Event-ID`, and get the records without the snapshot.
    if (awaitsSnapshot) return null;
    const more = why.kind === "trimmed" ? { earliest: why.earliest } : {};
    const id = formatPosition(next, epoch);
    return utf8.encode(`id: ${id}\nevent: ${why.kind}\ndata: ${JSON.stringify({ next, ...more })}\n\n`);
  },
};

/**
 * A watch fires only once, because its message uses up all of its credit. When its reader ends, it reports
 * the reason only if the log has moved to another shard.
 */
const watchFormat: ReaderFormat = {
  records: () => ({ message: "changed", bytes: 1 }),
  end: (_reader, { kind }) => (kind === "moved" ? kind : null),
};

export const readerFormats: Readonly<Record<SocketKind, ReaderFormat>> = {
  session: messageFormat,
  events: eventFormat,
  watch: watchFormat,
};

const utf8 = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
/**
 * Caches one complete message for each page. A message contains its reader's number, which is the same in
 * most sessions. Only the first number is cached, because a copy for each could mean thousands of copies.
 */
const messages = new WeakMap<PageResult, { readonly reader: number; readonly output: ReaderOutput }>();

/** A page goes to all live readers at the same position, and is formatted only once. */
const sharedText = memoize(pageText);
const sharedEvents = memoize(pageEvents);

function recordsOutput(reader: number, page: PageResult): ReaderOutput {
  const { text, bytes } = sharedText(page);
  return { message: `{"kind":"records","reader":${reader},${text}`, bytes };
}

function pageText(page: PageResult): { readonly text: string; readonly bytes: number } {
  const epoch = epochBefore(page.state, page.next);
  const epochMember = epoch === undefined ? "" : `"epoch":${epoch},`;
  const end = `],"next":${page.next},${epochMember}"log_tail":${page.tail},"bytes":`;
  const sent = encodePageBody(page, "json", `${snapshotMember(page)}"records":[`, end);
  return { text: `${decoder.decode(sent)}${sent.length}}`, bytes: sent.length };
}

export const stateEvent = (json: string): Uint8Array =>
  escapeLineBreaks(utf8.encode(`event: state\ndata: ${json}\n\n`));

const sharedStateEvent = memoize(({ members }: StateUpdate) => stateEvent(`{${members}}`));
const sharedStateBytes = memoize(({ members }: StateUpdate) => utf8.encode(members).length);

/**
 * Encodes a state, or the signal that it has changed, for a reader's socket. A signal is a text message even
 * on the socket of an event stream, which ends at any such message.
 */
export function stateOutput(socket: SocketKind, reader: number, update: StateUpdate): ReaderOutput {
  if (socket === "events" && update.kind === "state") {
    const message = sharedStateEvent(update);
    return { message, bytes: message.length };
  }
  const bytes = sharedStateBytes(update);
  return {
    message: `{"kind":"${update.kind}","reader":${reader},${update.members},"bytes":${bytes}}`,
    bytes,
  };
}

/** The id of an event after which a reader continues at `next`. It comes back as `Last-Event-ID`. */
export const eventId = ({ state }: PageResult, next: number): string =>
  formatPosition(next, epochBefore(state, next));

function pageEvents(page: PageResult): Uint8Array {
  const out = new ByteWriter(page.batches.reduce((sum, { records }) => sum + records.length, 0));
  if (page.snapshot)
    out.text(
      `id: ${eventId(page, page.from)}\nevent: snapshot\ndata: ${snapshotJson(page.snapshot, true)}\n\n`,
    );
  const json = new RecordJson(out, { isLine: true });
  eachRecord(page, (batch, seq, timestamp) => {
    out.text(`id: ${eventId(page, seq + 1)}\nevent: record\ndata: `);
    json.write(batch, seq, timestamp);
    out.text("\n\n");
  });
  return escapeLineBreaks(out.finish());
}
