// Keeps a browser's `EventSource` going. It reconnects when a stream ends, but gives up for good at any error
// (HTML Standard §9.2.3). Every event stream sends an id first, so that we can recognize its reconnects.
//
// In a native stream, a blank line only ever ends an event with a name and data. Libraries disagree about any
// other block: `eventsource` drops its id, and Python's httpx-sse reports it as an empty message.

import type { Context } from "hono";
import { mediaTypes } from "../../protocol/http/media-type.ts";
import type { ProblemError } from "../../protocol/http/problem.ts";
import { problemTable } from "../../protocol/http/problem-table.ts";
import { prefersEvents } from "./content-negotiation.ts";

/** Event streams are always UTF-8, but general HTTP clients take text without a charset for Latin-1. */
export const eventsType = { "Content-Type": `${mediaTypes.events}; charset=utf-8` };

/** The id of a stream that has no position. Its reader reconnects as it began. */
export const START_ID = "start";

/** A node that restarts ends all its streams at once. The jitter spreads their reconnects. */
const reconnectAfterMs = (): number => 250 + Math.floor(Math.random() * 1_000);

/** The first event of a native stream. `id` is where its reader resumes if nothing else arrives. */
export const connectedEvent = (id: string): string =>
  `retry: ${reconnectAfterMs()}\nid: ${id}\nevent: connected\ndata: {}\n\n`;

export const KEEP_ALIVE_COMMENT = ": nothing yet\n";

/** What a reader waits in addition during an outage. */
const OUTAGE_PAUSE_MS = 3_000;

/** The empty stream that a reconnect gets instead of a temporary problem. Null for any other request. */
export function retryStream(c: Context, { kind }: ProblemError): Response | null {
  const { status } = problemTable[kind];
  const hasId = c.req.header("Last-Event-ID") || c.req.query("lastEventId");
  const isReconnect = hasId && c.req.method === "GET" && prefersEvents(c);
  if (!isReconnect || (status !== 503 && status !== 429)) return null;
  const body = `: ${kind}\nretry: ${OUTAGE_PAUSE_MS + reconnectAfterMs()}\n`;
  return new Response(body, { headers: { ...eventsType, "Cache-Control": "no-store" } });
}
