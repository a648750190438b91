import { incarnationTag } from "../../log/state.ts";
import { ProblemError } from "../../protocol/http/problem.ts";
import { formatOffsetInHistory } from "../../protocol/http/stream-offset.ts";
import { invalidParameter } from "../../protocol/http/validation.ts";
import { recordsOfPage } from "../../protocol/records/page-body.ts";
import { isEndOfClosedLog } from "../../protocol/transport/answers.ts";
import type { PageResult, PageStart } from "../../protocol/transport/requests.ts";
import type { PageSource } from "../reading/page-reader.ts";
import { entityTags } from "../reading/page-response.ts";
import { endHeaders } from "./headers.ts";
import { contentKindOf, DEFAULT_TYPE } from "./messages.ts";
import { sendableLength } from "./page-content.ts";

/** Where a read begins. */
export interface StreamStart {
  readonly from: PageStart;
  /** Bytes of the first record to leave out. */
  readonly byte: number;
}

/**
 * The first page of a read. An offset is invalid if the stream has not reached it, or if it lies within a
 * record at a byte where no event can have ended. Throws the problems `log-not-found`, `log-gone`, `trimmed`,
 * `history-changed` and `invalid-request`.
 */
export async function firstPage(reader: PageSource, start: StreamStart, waitMs = 0): Promise<PageResult> {
  const { page } = await reader.page(start.from, waitMs).catch((error: unknown) => {
    const isBeyond = error instanceof ProblemError && error.kind === "beyond-tail";
    throw isBeyond ? invalidParameter("query", "offset", "is beyond the stream's end") : error;
  });
  if (start.byte === 0 || isPositionOfEvents(page, start.byte)) return page;
  throw invalidParameter("query", "offset", "must be -1, now, or an offset of this server");
}

/**
 * Whether text events can have ended at this byte of the first record, in this stream or in the source of a
 * fork.
 */
function isPositionOfEvents(page: PageResult, byte: number): boolean {
  if (contentKindOf(page.state.contentType) !== "text") return false;
  const [first] = recordsOfPage(page);
  const value = first?.record.value ?? new Uint8Array();
  return byte === value.length || byte === sendableLength(value);
}

/** The headers of a page (§5.6). */
export function streamHeaders(page: PageResult): Record<string, string> {
  return {
    ...endHeaders(formatOffsetInHistory(page.state, page.next), isEndOfClosedLog(page)),
    ...(page.complete ? { "Stream-Up-To-Date": "true" } : {}),
    "Content-Type": page.state.contentType ?? DEFAULT_TYPE,
  };
}

/**
 * The tag of a page (§10.1). A reader's own cache may keep the page, but must revalidate it, so that it never
 * outlives its messages. A page for the offset `now` differs each time.
 */
export function cacheHeaders(page: PageResult, { from, byte }: StreamStart): Record<string, string> {
  if (from.at === "tail") return { "Cache-Control": "no-store" };
  return { "Cache-Control": "private, no-cache", Vary: "Authorization", ETag: etagOf(page, byte) };
}

/**
 * The entity tag of a page (§10.1): the incarnation of the stream, the records, the byte in the first one,
 * and whether the page reaches the tail or the end of a closed stream, because the page's headers report this
 * too.
 */
export function etagOf(page: PageResult, byte = 0): string {
  const from = byte === 0 ? page.from : `${page.from}.${byte}`;
  const end = isEndOfClosedLog(page) ? ":c" : page.complete ? ":t" : "";
  return `"${incarnationTag(page.log, page.state)}:${from}:${page.next}${end}"`;
}

/** Whether `If-None-Match` names the tag, compared weakly (RFC 9110 §13.1.2). */
export function matchesEtag(etag: string, header: string | undefined): boolean {
  const tags = entityTags(header ?? "");
  return tags.includes(etag) || tags.includes("*");
}
