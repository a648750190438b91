// Reads in the Durable Streams API, and the choice between the nodes and the cache. Section numbers refer to
// its protocol specification.

import type { Context } from "hono";
import { naturalParameter, parsedText, TIMEOUT_MS } from "../../protocol/http/parameters.ts";
import { formatOffsetInHistory, pageStartOf, parseOffset } from "../../protocol/http/stream-offset.ts";
import { invalidParameter } from "../../protocol/http/validation.ts";
import * as z from "../../protocol/http/zod.ts";
import type { PageResult } from "../../protocol/transport/requests.ts";
import { fetchDescription, linearizableRead } from "../../routing/context.ts";
import { authorizeReader } from "../auth/anonymous.ts";
import { credentialOfReader } from "../auth/credential.ts";
import { meteredBody } from "../http/account.ts";
import { route } from "../http/api-route.ts";
import { accessTokenQuery } from "../http/query-and-headers.ts";
import type { AppEnv } from "../http/request-context.ts";
import { CachedReader } from "../reading/cached-reader.ts";
import { openWatch } from "../reading/open-socket.ts";
import { cacheOf, isImmutablePage } from "../reading/page-cache.ts";
import { headerDoc } from "../reading/page-header-docs.ts";
import { PageReader } from "../reading/page-reader.ts";
import { readRequestHeaders } from "../reading/read-parameters.ts";
import { documentedHeaders } from "./header-docs.ts";
import { endHeaders } from "./headers.ts";
import { CURSOR_MAX, LONG_POLL_MS, longPoll, nextCursor, serverSentEvents } from "./live.ts";
import { contentKindOf, DEFAULT_TYPE, messageDocs } from "./messages.ts";
import { pageBody } from "./page-content.ts";
import { cacheHeaders, firstPage, matchesEtag, type StreamStart, streamHeaders } from "./reader.ts";
import { streamParams } from "./request.ts";
import { CLOSED_ID, controlOutput } from "./sse-events.ts";

const beginning: StreamStart = { from: { at: "earliest" }, byte: 0 };

function startAt(token: string): StreamStart | null {
  if (token === "-1") return beginning;
  if (token === "now") return { from: { at: "tail" }, byte: 0 };
  const position = parseOffset(token);
  return position && { from: pageStartOf(position), byte: position.byte };
}

const readQuery = z.object({
  ...accessTokenQuery,
  offset: parsedText(startAt, "must be -1, now, or an offset of this server")
    .optional()
    .describe("Where to begin: `-1` (the first message), `now` (the next one), or a `Stream-Next-Offset`."),
  live: z
    .enum(["long-poll", "sse"])
    .optional()
    .describe("Follow the stream: wait for new messages, or get them as server-sent events. Needs `offset`."),
  cursor: naturalParameter(0, CURSOR_MAX)
    .optional()
    .describe("The `Stream-Cursor` of the previous response. With it, the response may come from the cache."),
});

const position = ["Stream-Next-Offset", "Stream-Up-To-Date", "Stream-Closed"] as const;

/**
 * A read sees every acknowledged write. A page has at most these records and encoded bytes, in whole batches.
 */
const pages = { ...linearizableRead, timeout_ms: TIMEOUT_MS, limit: 100_000, max_bytes: 1_048_576 };

/** `GET`: reads current or new messages (§5.6 to §5.8). */
export const readStream = route({
  summary: "Read a stream, or follow it",
  description: "A public log needs no token.",
  // Every read accepts a token in the query, because the protocol's client begins an event stream with a
  // plain read of the same URL.
  allows: (c) => authorizeReader(c, c.req.param("path") ?? "", credentialOfReader(c, true)),
  security: [{ bearer: ["read"] }],
  params: streamParams,
  query: readQuery,
  headers: readRequestHeaders.pick({ "if-none-match": true }).extend({
    "last-event-id": z
      .string()
      .optional()
      .describe("With `live=sse`: continue after this event, not at `offset`."),
  }),
  responses: {
    200: {
      description: "The current messages, or the next ones.",
      headers: {
        ...documentedHeaders(...position, "Stream-Cursor", "Stream-SSE-Data-Encoding", "ETag"),
        "Cache-Control": headerDoc("string", "How long the response may be cached."),
      },
      content: {
        ...messageDocs.taken,
        "text/event-stream": {
          schema: {
            description:
              "With `live=sse`: a `control` event follows each `data` event, and sometimes comes " +
              "alone. Its data is a `#/components/schemas/StreamControl`.",
          },
        },
      },
    },
    204: {
      description: "With `live`: the stream is closed, or no message came in time for a long poll.",
      headers: documentedHeaders(...position, "Stream-Cursor"),
    },
    304: {
      description: "The cached response is still valid.",
      headers: documentedHeaders(...position, "Stream-Cursor", "ETag"),
    },
  },
  schemas: { StreamControl: controlOutput },
  async handle({ c, api, params, query, headers, grant: { expiresAt }, context }) {
    const { offset: given, live, cursor = null } = query;
    if (live !== undefined && given === undefined)
      throw invalidParameter("query", "offset", "is needed with live");
    const lastEventId = live === "sse" && headers["last-event-id"];
    // This ends the reconnects of an `EventSource` (HTML Standard §9.2.3).
    if (lastEventId === CLOSED_ID) return c.body(null, 204);
    const start = lastEventId ? startAt(lastEventId) : (given ?? beginning);
    if (start === null) throw invalidParameter("header", "Last-Event-ID", "must be the id of an event");
    const { world } = api;
    const request = { start, cursor, world, expiresAt };
    const direct = async () => new PageReader(c, await context(), params.path, pages, openWatch);
    const cached = () => new CachedReader(c, api, params.path, pages);
    const isAnonymous = c.get("refusal") !== undefined;
    // A reader with a cursor follows the stream, and accepts responses from a cache (§10.1).
    const isCached = isAnonymous || (cursor !== null && start.from.at === "seq" && cacheOf(c) !== null);
    const reader = isCached ? cached() : await direct();
    if (live === "long-poll") {
      // The cache collapses whole polls, so with a cache the first read must do the waiting.
      const waitMs = isCached ? Math.min(LONG_POLL_MS, (expiresAt ?? Infinity) - world.now()) : 0;
      const first = await firstPage(reader, start, waitMs);
      return longPoll(c, { ...request, first, reader }, isCached ? 0 : LONG_POLL_MS);
    }
    const first = await firstPage(reader, start);
    if (live === "sse") {
      // Events through the cache end after a few pages, so only anonymous readers and those of a crowded log
      // get them.
      const isCrowd = isAnonymous || (first.isCrowded === true && cacheOf(c) !== null);
      return serverSentEvents(c, {
        ...request,
        first,
        reader: isCrowd === isCached ? reader : isCrowd ? cached() : await direct(),
      });
    }
    // The last page claims that the reader is up to date. A cached copy could miss an append that was just
    // acknowledged, so a reader with a token gets that page from a node.
    const isStale = isCached && !isAnonymous && !isImmutablePage(start.from, first);
    const page = isStale ? await firstPage(await direct(), start) : first;
    return catchUp(c, page, start, nextCursor(null, world.now(), 0));
  },
});

/** Responds to a read that is not live. The cursor lets the reader's next request use the cache. */
function catchUp(c: Context<AppEnv>, page: PageResult, start: StreamStart, cursor: number): Response {
  const headers: Record<string, string> = {
    ...streamHeaders(page),
    ...cacheHeaders(page, start),
    "Stream-Cursor": String(cursor),
  };
  const { ETag: etag } = headers;
  if (etag !== undefined && matchesEtag(etag, c.req.header("If-None-Match")))
    return c.body(null, 304, headers);
  const body = pageBody(page, contentKindOf(page.state.contentType), start.byte);
  return c.body(meteredBody(c.req.raw, body), 200, headers);
}

/** `HEAD` (§5.5): it is not a read, so it does not renew the stream's time to live. */
export const headStream = route({
  summary: "Get a stream's end, type and expiry from the headers",
  allows: "read",
  params: streamParams,
  query: null,
  responses: {
    200: {
      description: "The stream.",
      headers: documentedHeaders("Stream-Next-Offset", "Stream-Closed", "Stream-TTL", "Stream-Expires-At"),
    },
  },
  async handle({ c, params, context }) {
    const { tail, state } = (await fetchDescription(await context(), params.path, linearizableRead, false))
      .log;
    return c.body(null, 200, {
      ...endHeaders(formatOffsetInHistory(state, tail), state.closed),
      ...(state.ttlS !== null && { "Stream-TTL": String(state.ttlS) }),
      ...(state.expiresAt !== null && { "Stream-Expires-At": new Date(state.expiresAt).toISOString() }),
      "Content-Type": state.contentType ?? DEFAULT_TYPE,
      "Cache-Control": "no-store",
    });
  },
});
