import { isEnd } from "../transport/answers.ts";
import type { Page } from "../transport/protocol.ts";
import { mediaTypes } from "./media-type.ts";
import { recordsOf } from "./page.ts";
import { type ManyFormat, pageBytes } from "./page-body.ts";
import { type AskedPage, isSettled, keptHeaders } from "./page-cache.ts";
import { paidBody } from "./paid-answer.ts";

/** A page as a response in one of its formats. `index` is the committed index as of which it is true. Throws as `paidBody`. */
export function pageResponse(request: Request, asked: AskedPage, page: Page, index: number): Response {
  const headers = headersOf(asked, page, index);
  if (asked.format === "raw") return rawRecord(request, page, headers);
  const { before, after } = envelope(asked.format, page);
  return new Response(paidBody(request, pageBytes(page, asked.format, before, after)), { headers });
}

/** The names of headers, with their values. */
type HeaderValues = Readonly<Record<string, string>>;

/** The headers of a page in its format. */
export function headersOf(asked: AskedPage, page: Page, index: number): HeaderValues {
  const headers = { ...pageHeaders(page, index), "Content-Type": mediaTypes[asked.format] };
  return isSettled(asked, page) ? { ...headers, ...keptHeaders(asked, page.log) } : headers;
}

/** The headers of every page, in every format. */
export function pageHeaders(page: Page, index: number): HeaderValues {
  return {
    "Cache-Control": "no-store",
    "X-Content-Type-Options": "nosniff",
    "Timberline-Index": String(index),
    "Timberline-Next": String(page.next),
    "Timberline-Tail": String(page.tail),
    "Timberline-Complete": String(page.complete),
    "Timberline-Closed": String(isEnd(page)),
  };
}

/** The texts around the records of a page, and between its parts. Only JSON has any. */
export function envelope(format: ManyFormat, page: Page) {
  if (format !== "json") return { before: "", between: "", after: "" };
  const { next, tail, complete } = page;
  const rest = JSON.stringify({ next, tail, complete, closed: isEnd(page) });
  return { before: '{"records":[', between: ",", after: `],${rest.slice(1)}` };
}

/** The bytes of one record; 204 if there is none yet. */
function rawRecord(request: Request, page: Page, headers: HeaderValues): Response {
  const [placed] = recordsOf(page);
  if (placed === undefined) {
    const { "Content-Type": _, ...others } = headers;
    return new Response(null, { status: 204, headers: others });
  }
  const { seq, timestamp, record } = placed;
  const place = { "Timberline-Seq": String(seq), "Timberline-Timestamp": String(timestamp) };
  return new Response(paidBody(request, record.value.slice()), { headers: { ...headers, ...place } });
}
