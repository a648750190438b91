// The live reads of the Durable Streams protocol: long polls and server-sent events. Both end after a limited
// time, and the client resumes from the last offset that it received.

import type { Context } from "hono";
import type { LogId } from "../../log/types.ts";
import { nullIfProblem } from "../../protocol/http/problem.ts";
import { isEmptyPage, isEndOfClosedLog } from "../../protocol/transport/answers.ts";
import type { PageResult } from "../../protocol/transport/requests.ts";
import { capLiveReadMs } from "../../routing/context.ts";
import type { World } from "../../routing/world.ts";
import { meteredBody, meteredPages } from "../http/account.ts";
import { prefersEvents } from "../http/content-negotiation.ts";
import type { AppEnv } from "../http/request-context.ts";
import type { PageSource } from "../reading/page-reader.ts";
import { contentKindOf } from "./messages.ts";
import { pageBody } from "./page-content.ts";
import { cacheHeaders, type StreamStart, streamHeaders } from "./reader.ts";
import { PageEvents } from "./sse-events.ts";

/** How long a long poll waits, in ms. */
export const LONG_POLL_MS = 20_000;

/** A request that follows a stream. */
export interface LiveRequest {
  /** The first page, read when the request arrived. */
  readonly first: PageResult;
  readonly start: StreamStart;
  /** The cursor of the last response. */
  readonly cursor: number | null;
  readonly reader: PageSource;
  readonly world: World;
  /** When the request's token expires, in ms since the epoch, or null if it never does. */
  readonly expiresAt: number | null;
}

/** `live=long-poll` (§5.7): the current messages, or the next ones within `waitMs`. */
export async function longPoll(c: Context<AppEnv>, request: LiveRequest, waitMs: number): Promise<Response> {
  const { start, world, cursor } = request;
  const page = await nextRecords(request, waitMs).finally(() => request.reader.close());
  const { "Content-Type": contentType, ...headers } = streamHeaders(page);
  headers["Stream-Cursor"] = String(nextCursor(cursor, world.now(), world.random()));
  if (isEmptyPage(page)) return c.body(null, 204, { ...headers, "Cache-Control": "no-store" });
  Object.assign(headers, { "Content-Type": contentType }, cacheHeaders(page, start));
  // If the read starts within a record, the first page is never empty. So `start.byte` belongs to this page.
  const body = pageBody(page, contentKindOf(page.state.contentType), start.byte);
  return c.body(meteredBody(c.req.raw, body), 200, headers);
}

/**
 * The first page with records. The page is empty if the stream is closed, the poll times out or uses up its
 * renewals, or the token expires.
 */
async function nextRecords(
  { first, reader, world, expiresAt }: LiveRequest,
  waitMs: number,
): Promise<PageResult> {
  const deadline = deadlineOf(first, world.now(), waitMs, expiresAt);
  let page = first;
  while (isEmptyPage(page) && !isEndOfClosedLog(page)) {
    const leftMs = deadline - world.now();
    const next = leftMs > 0 ? await reader.follow(page.next, leftMs) : null;
    if (next === null) break;
    page = next;
  }
  return page;
}

/**
 * When a live request ends: after `ms`, or earlier if the stream has a short time to live or the token
 * expires.
 */
function deadlineOf({ state }: PageResult, now: number, ms: number, expiresAt: number | null): number {
  return Math.min(now + capLiveReadMs(state, ms), expiresAt ?? Number.POSITIVE_INFINITY);
}

/** `live=sse` (§5.8). */
export async function serverSentEvents(
  c: Context<AppEnv>,
  { first, start, cursor, reader, world, expiresAt }: LiveRequest,
): Promise<Response> {
  const kind = contentKindOf(first.state.contentType);
  // The cursor begins above the reader's cursor, and never decreases.
  const floor = nextCursor(cursor, world.now(), world.random());
  // An `EventSource` reconnects to its first URL, so without ids it would get all messages again. The
  // protocol's own client needs none, and sends no `Accept`.
  const events = new PageEvents(kind, start.byte, prefersEvents(c));
  const source = {
    expiresAt,
    now: () => world.now(),
    follow: (seq: number, waitMs: number) => reader.follow(seq, waitMs),
    close: () => reader.close(),
    eventsOf: (page: PageResult) => events.of(page, Math.max(floor, nextCursor(null, world.now(), 0))),
  };
  return c.body(await meteredPages(c.req.raw, pageEvents(first, source), "end"), 200, {
    // The protocol's conformance suite demands exactly this value, without a charset.
    "Content-Type": "text/event-stream",
    "Cache-Control": "no-cache",
    ...(kind === "binary" ? { "Stream-SSE-Data-Encoding": "base64" } : {}),
  });
}

/** How long an event stream lasts, in ms. Then its reader connects again, maybe to a nearer node (§10.2). */
export const STREAM_MS = 60_000;

/** How long an event stream is silent before it sends a keep-alive, in ms. */
const QUIET_MS = 15_000;

/**
 * The maximum number of pages of one event stream. Each takes a few subrequests, and a request has 1,000 of
 * them on the free plan.
 */
const PAGES_MAX = 250;

/** What an event stream reads from. */
export interface EventSource {
  /** When the reader's token expires, in ms since the epoch, or null if it never does. */
  readonly expiresAt: number | null;
  /** The current time, in ms. */
  now(): number;
  /**
   * Reads the page from `seq` on, and waits up to `waitMs` if it is empty. It may return an empty page early.
   * Returns null if the request can read no more pages.
   */
  follow(seq: number, waitMs: number): Promise<PageResult | null>;
  eventsOf(page: PageResult): string;
  /** No more pages are needed. */
  close(): void;
}

const utf8 = new TextEncoder();

/**
 * The pages of a stream from `first` on, as events. The next page is read only when the reader has taken the
 * last one, so that a slow reader costs no memory. The events end at the end of a closed stream, when their
 * time or their pages are used up, when the token expires, when the stream is recreated, and
 * when a page can't be read. The client learns the reason when it reconnects.
 */
export function pageEvents(first: PageResult, source: EventSource): ReadableStream<Uint8Array> {
  const deadline = deadlineOf(first, source.now(), STREAM_MS, source.expiresAt);
  // No page is kept once it is sent, so a waiting reader costs almost no memory.
  let ready: PageResult | null = first;
  let reading: Promise<PageResult | null> = Promise.resolve(null);
  let seq: number = first.next;
  const { log } = first;
  let pages = 0;
  return new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        if (ready === null) reading = nextPage(source, log, seq, deadline);
        const page = ready ?? (await reading);
        reading = Promise.resolve(null);
        ready = null;
        if (page !== null) controller.enqueue(utf8.encode(source.eventsOf(page)));
        seq = page?.next ?? seq;
        pages += 1;
        const mayHaveMore = page !== null && !isEndOfClosedLog(page);
        if (mayHaveMore && source.now() < deadline && pages < PAGES_MAX) return;
        source.close();
        controller.close();
      },
      // Closes only after the read. A close during a wait would look like a lost node, and the wait would
      // move to another node.
      cancel: () => void reading.finally(() => source.close()).catch(() => {}),
    },
    { highWaterMark: 0 },
  );
}

/**
 * The next page, or null if there is none, or if the deadline passed before the reader took the previous
 * page.
 */
async function nextPage(
  source: EventSource,
  log: LogId,
  seq: number,
  deadline: number,
): Promise<PageResult | null> {
  const leftMs = deadline - source.now();
  if (leftMs <= 0) return null;
  const page = await source.follow(seq, Math.min(QUIET_MS, leftMs)).catch(nullIfProblem);
  return page?.log === log ? page : null;
}

/**
 * The length of an interval, in ms. Within an interval, live readers at the same offset share a URL, and so a
 * cached response.
 */
const INTERVAL_MS = 20_000;
/** 9 October 2024, where the protocol's count begins. */
const EPOCH_MS = Date.UTC(2024, 9, 9);
/** A reader's cursor that has reached the current interval jumps ahead by at most this time, in seconds. */
const JITTER_S_MAX = 3_600;

/** A bound above every cursor of this server. */
export const CURSOR_MAX = 1_000_000_000_000;

/**
 * The cursor of a live response (§10.1): the number of the interval, or a higher one for a reader that has
 * this number already. Otherwise its next poll could have the same URL, and a cache would repeat this
 * response. `now` is in ms since the epoch, `random` uniform in [0, 1).
 */
export function nextCursor(given: number | null, now: number, random: number): number {
  const interval = Math.max(0, Math.floor((now - EPOCH_MS) / INTERVAL_MS));
  if (given === null || given < interval) return interval;
  const jitterS = 1 + random * (JITTER_S_MAX - 1);
  return given + Math.ceil((jitterS * 1_000) / INTERVAL_MS);
}
