import { ByteWriter } from "../../base/bytes.ts";
import { formatOffsetInHistory } from "../../protocol/http/stream-offset.ts";
import * as z from "../../protocol/http/zod.ts";
import { escapeLineBreaks } from "../../protocol/records/line-breaks.ts";
import { isEmptyPage, isEndOfClosedLog } from "../../protocol/transport/answers.ts";
import type { PageResult } from "../../protocol/transport/requests.ts";
import type { ContentKind } from "./messages.ts";
import { decoder, pageBody, type TextChunk, TextFlow } from "./page-content.ts";

const encoder = new TextEncoder();

const nextLine = encoder.encode("\ndata:");
const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;
const SPACE = 0x20;

/** The id of a closed stream's last event. */
export const CLOSED_ID = "closed";

/** The data of an event `control`: where to continue. */
export const controlOutput = z
  .object({
    streamNextOffset: z.string().describe("Where to continue: after all data so far."),
    streamCursor: z
      .string()
      .optional()
      .describe("Pass this as `cursor` in the next request. Absent at the end of a closed stream."),
    streamClosed: z.literal(true).optional(),
    upToDate: z.literal(true).optional(),
  })
  .meta(z.openApiName("StreamControl"));

/** The pages of one stream as server-sent events (§5.8). */
export class PageEvents {
  readonly #kind: ContentKind;
  readonly #text: TextFlow;
  readonly #hasIds: boolean;

  /** `skip` is how many bytes of the first record the reader already has. */
  constructor(kind: ContentKind, skip: number, hasIds = false) {
    this.#hasIds = hasIds;
    this.#kind = kind;
    this.#text = new TextFlow(skip);
  }

  /**
   * A page as events: a `data` event if there is any data, and then always a `control` event, which says
   * where to continue. They are sent together, so that no reader gets half of the pair.
   */
  of(page: PageResult, cursor: number): string {
    const { text, next } = this.#textOf(page);
    const offset = formatOffsetInHistory(page.state, next.seq, next.byte);
    const event = (name: string, data: string, id: string): string =>
      (this.#hasIds ? `id: ${id}\n` : "") + formatSseEvent(name, data);
    return (
      (text === "" ? "" : event("data", text, offset)) +
      event("control", control(page, offset, cursor), isEndOfClosedLog(page) ? CLOSED_ID : offset)
    );
  }

  #textOf(page: PageResult): TextChunk {
    if (this.#kind === "text") return this.#text.take(page);
    const next = { seq: page.next, byte: 0 };
    if (isEmptyPage(page)) return { text: "", next };
    const body = pageBody(page, this.#kind);
    return { text: decoder.decode(this.#kind === "json" ? escapeLineBreaks(body) : base64(body)), next };
  }
}

function base64(bytes: Uint8Array): Uint8Array {
  const out = new ByteWriter(Math.ceil(bytes.length / 3) * 4);
  out.base64(bytes);
  return out.finish();
}

/**
 * The data of a `control` event. At the end of a closed stream it has no cursor, because the reader does not
 * come back.
 */
function control(page: PageResult, offset: string, cursor: number): string {
  const data: z.infer<typeof controlOutput> = {
    streamNextOffset: offset,
    ...(isEndOfClosedLog(page) ? { streamClosed: true } : { streamCursor: String(cursor) }),
    ...(page.complete ? { upToDate: true } : {}),
  };
  return JSON.stringify(data);
}

/**
 * One event (HTML Standard §9.2.5). Every kind of line end in `data` begins a new `data:` line, so that no
 * text can end the event. A reader drops one space after the colon, so a line that begins with a space gets
 * another one.
 */
export function formatSseEvent(name: string, data: string): string {
  const lines = /[\r\n]/.test(data) ? withFieldNames(data) : data;
  return `event: ${name}\ndata:${data.startsWith(" ") ? " " : ""}${lines}\n\n`;
}

/**
 * The text with `data:` before each line but the first. It works on bytes: an array of a million lines would
 * take 60 MB.
 */
function withFieldNames(text: string): string {
  const bytes = encoder.encode(text);
  const out = new ByteWriter(2 * bytes.length);
  let start = 0;
  for (let at = 0; at < bytes.length; at += 1) {
    const byte = bytes[at];
    if (byte !== LINE_FEED && byte !== CARRIAGE_RETURN) continue;
    out.bytes(bytes, start, at);
    out.bytes(nextLine);
    if (byte === CARRIAGE_RETURN && bytes[at + 1] === LINE_FEED) at += 1;
    start = at + 1;
    if (bytes[start] === SPACE) out.number(SPACE, 1);
  }
  out.bytes(bytes, start);
  return decoder.decode(out.finish());
}
