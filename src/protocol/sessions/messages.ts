import { ByteWriter } from "../../core/log/bytes.ts";
import { eachRecord, pageBytes, RecordJson, snapshotJson, snapshotMember } from "../records/page-body.ts";
import type { PageResult } from "../transport/requests.ts";
import type { ServerMessage } from "./output.ts";
import { type ReaderEnd, type ReaderPosition, type SocketKind, sessionLimits } from "./protocol.ts";

/** The first message of a session: the limits for its client. */
export const WELCOME_TEXT = encodeServerMessage({
  kind: "welcome",
  requests_max: sessionLimits.requests,
  characters_max: sessionLimits.characters,
  message_characters_max: sessionLimits.messageCharacters,
  readers_max: sessionLimits.readers,
  credit_max: sessionLimits.credit,
});

export const PING_TEXT = JSON.stringify({ kind: "ping" });
export const PONG_TEXT = encodeServerMessage({ kind: "pong" });

/** A reader has begun. */
export function followingText(reader: number, { next, credit, catchUpTo = next }: ReaderPosition): string {
  return encodeServerMessage({ kind: "following", reader, next, log_tail: catchUpTo, credit });
}

export function encodeServerMessage(message: ServerMessage): string {
  return JSON.stringify(message);
}

/** The records of a page as they are sent, and the credit that they use, bytes. */
interface ReaderOutput {
  readonly message: string | Uint8Array;
  readonly bytes: number;
}

/** The format of a reader's output. */
export interface ReaderFormat {
  records(reader: number, page: PageResult): ReaderOutput;
  /**
   * Says that the reader has sent what the log had when the reader began. Absent: the client sees that from
   * `log_tail`.
   */
  readonly caughtUp?: (next: number) => Uint8Array;
  /** The last message of a reader. Null: it ends without one. */
  end(
    reader: number,
    why: ReaderEnd,
    at: Pick<ReaderPosition, "next" | "awaitsSnapshot">,
  ): string | Uint8Array | null;
}

/**
 * The message that follows a page with which a reader reaches `catchUpTo`, the end that its log had when it
 * began. Undefined: the page ends before that, the reader has caught up earlier and has no `catchUpTo`, or
 * the format has no such message.
 */
export function caughtUpAfter(
  format: ReaderFormat,
  { next }: PageResult,
  catchUpTo = Infinity,
): Uint8Array | undefined {
  return next >= catchUpTo ? format.caughtUp?.(next) : undefined;
}

/** Messages of a session; the credit counts the bytes of the records as they are sent. */
export const messageFormat: ReaderFormat = {
  records(reader, page) {
    const kept = onceForAll(messages, page, () => ({ reader, output: recordsOutput(reader, page) }));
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
    const message = onceForAll(chunks, page, pageEvents);
    return { message, bytes: message.length };
  },
  caughtUp: (next) => utf8.encode(`event: caught-up\ndata: {"next":${next}}\n\n`),
  end(_reader, why, { next, awaitsSnapshot }) {
    // A stream that ends without an event makes its reader connect again.
    if (why.kind === "dropped" || why.kind === "unreadable" || why.kind === "moved") return null;
    // An id would make the reader come back without asking for the snapshot.
    if (awaitsSnapshot) return null;
    const more = why.kind === "trimmed" ? { earliest: why.earliest } : {};
    return utf8.encode(`id: ${next}\nevent: ${why.kind}\ndata: ${JSON.stringify({ next, ...more })}\n\n`);
  },
};

/**
 * A watch fires once: its message uses all of its credit. Of the ends of its reader, it names only a move.
 */
const watchFormat: ReaderFormat = {
  records: () => ({ message: "changed", bytes: 1 }),
  end: (_reader, { kind }) => (kind === "moved" ? kind : null),
};

export const formats: Readonly<Record<SocketKind, ReaderFormat>> = {
  session: messageFormat,
  follow: messageFormat,
  events: eventFormat,
  watch: watchFormat,
};

const utf8 = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
/**
 * The message for each page, for only one reader number, because most sessions use the same number. Messages
 * for other numbers are not kept, because there may be thousands.
 */
const messages = new WeakMap<PageResult, { readonly reader: number; readonly output: ReaderOutput }>();
const texts = new WeakMap<PageResult, { readonly text: string; readonly bytes: number }>();
const chunks = new WeakMap<PageResult, Uint8Array>();

/** A page goes to all live readers at the same position, and is formatted only once. */
function onceForAll<T>(made: WeakMap<PageResult, T>, page: PageResult, make: (page: PageResult) => T): T {
  const before = made.get(page);
  if (before !== undefined) return before;
  const value = make(page);
  made.set(page, value);
  return value;
}

function recordsOutput(reader: number, page: PageResult): ReaderOutput {
  const { text, bytes } = onceForAll(texts, page, pageText);
  return { message: `{"kind":"records","reader":${reader},${text}`, bytes };
}

function pageText(page: PageResult): { readonly text: string; readonly bytes: number } {
  const end = `],"next":${page.next},"log_tail":${page.tail},"bytes":`;
  const sent = pageBytes(page, "json", `${snapshotMember(page)}"records":[`, end);
  return { text: `${decoder.decode(sent)}${sent.length}}`, bytes: sent.length };
}

/**
 * A page as events. Each id is the sequence number after the record, so that `Last-Event-ID` says where to
 * continue.
 */
function pageEvents(page: PageResult): Uint8Array {
  const out = new ByteWriter(page.batches.reduce((sum, { records }) => sum + records.length, 0));
  if (page.snapshot)
    out.text(`id: ${page.from}\nevent: snapshot\ndata: ${snapshotJson(page.snapshot, true)}\n\n`);
  const json = new RecordJson(out, { isLine: true });
  eachRecord(page, (batch, seq, timestamp) => {
    out.text(`id: ${seq + 1}\nevent: record\ndata: `);
    json.write(batch, seq, timestamp);
    out.text("\n\n");
  });
  return out.finish();
}
