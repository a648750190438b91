// The one route for reading records. `Accept` and `Upgrade` select a page, an event stream or a WebSocket,
// and `consistency` selects the nodes or the cache.
//
// If the context variable `refusal` is set, the caller is an anonymous reader. It may only make cached reads
// of public logs, and gets that refusal for everything else.

import type { Context } from "hono";
import { incarnationTag } from "../../../log/state.ts";
import { mediaTypes, type ReadFormat } from "../../../protocol/http/media-type.ts";
import { logParams } from "../../../protocol/http/parameters.ts";
import { invalidParameter, invalidRequest } from "../../../protocol/http/validation.ts";
import type { FoundPage } from "../../../protocol/transport/answers.ts";
import {
  type Freshness,
  fetchDescription,
  linearizableRead,
  notOlderThan,
  type RequestContext,
} from "../../../routing/context.ts";
import { assertInHistory } from "../../../routing/refusal.ts";
import { authorizeReader } from "../../auth/anonymous.ts";
import { credentialOfReader, isUpgrade } from "../../auth/credential.ts";
import { missingLogProblems, route } from "../../http/api-route.ts";
import { negotiate, prefersEvents } from "../../http/content-negotiation.ts";
import type { AppEnv } from "../../http/request-context.ts";
import { CachedReader } from "../../reading/cached-reader.ts";
import { openWatch } from "../../reading/open-socket.ts";
import { cacheOf } from "../../reading/page-cache.ts";
import { PageReader } from "../../reading/page-reader.ts";
import {
  cachedIncarnation,
  immutableHeaders,
  longResponse,
  pageResponse,
  type RequestedPage,
  wholePage,
} from "../../reading/page-response.ts";
import {
  PAGE_BYTES_DEFAULT,
  PAGE_RECORDS_MAX,
  type ReadQuery,
  readQuery,
  readRequestHeaders,
} from "../../reading/read-parameters.ts";
import { followByEvents, followThroughCache } from "./follow.ts";
import { readResponses } from "./read-responses.ts";

/** The default number of records in a page. */
const LIMIT_DEFAULT = 1_000;

/** `GET …/logs/{log}/records`. */
export const readRecords = route({
  summary: "Read records",
  description:
    "A page never changes if it begins at a sequence number, and a limit or `until` ends it before " +
    "the tail. Such a page has an `ETag`. A public log needs no token, except for a long read. " +
    "An event stream of a log with `ttl_s` ends after at most eight renewals, and the reader reconnects. " +
    "With `Last-Event-ID`, you get an empty stream instead of a 503 or 429, so that `EventSource` keeps " +
    "trying. NDJSON and events turn line breaks between JSON tokens into spaces. Events also escape " +
    "U+0085, U+2028 and U+2029.",
  // A request that follows the log may carry its token as browsers do: in the query.
  allows: (c) => authorizeReader(c, c.req.param("log") ?? "", credentialOfReader(c, prefersEvents(c))),
  security: [{ bearer: ["read"] }],
  problems: [...missingLogProblems, "history-changed", "trimmed", "beyond-tail", "not-acceptable"],
  params: logParams,
  query: readQuery,
  headers: readRequestHeaders,
  responses: readResponses,
  async handle({ c, api, params: { log }, query, grant: { expiresAt }, context }) {
    const format = readingForm(c);
    const limit = query.limit ?? (format === "raw" ? 1 : LIMIT_DEFAULT);
    if (format === "raw" && limit !== 1) {
      const message = `must be 1 for raw bytes; for more records, accept ${mediaTypes.framed}`;
      throw invalidParameter("query", "limit", message);
    }
    const consistency = consistencyOf(c, query);
    // Cap the pages of anonymous readers, because a larger one may not fit into the quota of one IP address.
    const bytesMax = c.get("refusal") === undefined ? Infinity : PAGE_BYTES_DEFAULT;
    const max_bytes = Math.min(query.max_bytes ?? PAGE_BYTES_DEFAULT, bytesMax);
    // An anonymous reader must not learn which names are free, nor wait on them.
    const allowMissing = (query.allow_missing === "true" && c.get("refusal") === undefined) || undefined;
    const range = { ...query, limit: Math.min(limit, PAGE_RECORDS_MAX), max_bytes, allowMissing };
    const waitMs = (): number => Math.max(0, Math.min(query.wait, (expiresAt ?? Infinity) - api.world.now()));
    if (consistency === "cached") {
      const reader = new CachedReader(c, api, log, range);
      if (format === "events") return followThroughCache({ c, reader, query, expiresAt }, api.world);
      return onePage(c, { ...range, format }, await reader.page(query.from, waitMs()));
    }
    const ctx = await context();
    const options = {
      ...range,
      consistency: consistency === "local" ? consistency : linearizableRead.consistency,
    };
    const reader = new PageReader(c, ctx, log, options, openWatch);
    if (format === "events") return followByEvents({ c, ctx, log, reader, query, expiresAt });
    const wanted = { ...query, limit, max_bytes, format };
    const kept = await revalidated(ctx, log, wanted, options, c.req.header("If-None-Match") ?? "");
    if (kept !== null) return kept;
    const { page, index } = await reader.page(query.from, waitMs());
    if (format === "raw" || limit <= PAGE_RECORDS_MAX) return onePage(c, wanted, { page, index });
    // All records of the long page are committed, so no replica needs to ask the leader again.
    const rest = { ...options, until: wholePage(wanted, page).next, ...notOlderThan(index) };
    const later = new PageReader(c, ctx, log, rest, openWatch);
    const pageAt = async (seq: number) => (await later.page({ at: "seq", seq }, 0)).page;
    return longResponse(c.req.raw, { ...wanted, format }, { page, index }, pageAt);
  },
});

/**
 * Chooses the consistency of a read. A `cached` read that the cache can't serve becomes linearizable. An
 * anonymous reader is refused instead.
 */
function consistencyOf(c: Context<AppEnv>, { consistency, min_index, limit = 0 }: ReadQuery) {
  const refusal = c.get("refusal");
  const chosen = consistency ?? (refusal === undefined ? "linearizable" : "cached");
  const needsNode = chosen !== "cached" || min_index > 0 || limit > PAGE_RECORDS_MAX;
  if (needsNode && refusal !== undefined) throw refusal;
  return needsNode && chosen === "cached" ? "linearizable" : chosen;
}

/** Responds with one page. `Timberline-Crowded` asks the client to follow the log through the cache. */
function onePage(c: Context<AppEnv>, asked: RequestedPage, { page, index }: FoundPage): Response {
  const response = pageResponse(c.req.raw, asked, page, index);
  if (c.get("refusal") !== undefined || (page.isCrowded && cacheOf(c) !== null))
    response.headers.set("Timberline-Crowded", "true");
  return response;
}

/**
 * The parameters that each form refuses. `If-None-Match` is not among them, because caches add it by
 * themselves.
 */
const unsupported = {
  page: { called: "a page", query: ["lastEventId"], header: ["Last-Event-ID"] },
  events: { called: "an event stream", query: ["until", "limit", "max_bytes"], header: [] },
};

/**
 * The form in which a request asks for records. Throws the problem `invalid-request` for parameters that this
 * form does not use.
 */
function readingForm(c: Context<AppEnv>): ReadFormat {
  if (isUpgrade(c)) throw invalidParameter("header", "Upgrade", "is only allowed at /v1/sessions");
  const form = negotiate(c);
  const { called, query, header } = unsupported[form === "events" ? form : "page"];
  if ((form === "raw" || form === "framed") && c.req.query("from") === "snapshot")
    throw invalidParameter(
      "query",
      "from",
      "can't be snapshot for raw or framed bytes, which have no place for a snapshot",
    );
  const issueOf = (name: string) => ({ path: [name], message: `can't be used with ${called}` });
  const parameters = query.filter((name) => c.req.query(name) !== undefined);
  if (parameters.length > 0) throw invalidRequest("query", parameters.map(issueOf));
  // An empty header counts as absent.
  const headers = header.filter((name) => (c.req.header(name) ?? "") !== "");
  if (headers.length > 0) throw invalidRequest("header", headers.map(issueOf));
  return form;
}

/**
 * Checks that the page in `If-None-Match` is still valid (304, RFC 9110 §15.4.5), without reading it: it
 * belongs to the log's present incarnation, and its records are not trimmed. Null if the page must be read.
 * Throws as a read does.
 */
async function revalidated(
  ctx: RequestContext,
  name: string,
  asked: RequestedPage,
  options: Freshness,
  ifNoneMatch: string,
): Promise<Response | null> {
  const incarnation = cachedIncarnation(asked, ifNoneMatch);
  if (incarnation === null || asked.from.at !== "seq") return null;
  const { log, index } = await fetchDescription(ctx, name, options, true);
  assertInHistory(asked.from, log.state, name);
  if (incarnation !== incarnationTag(log.log, log.state) || asked.from.seq < log.state.earliest) return null;
  const headers = { "Timberline-Index": String(index), "Timberline-Tail": String(log.tail) };
  return new Response(null, { status: 304, headers: { ...immutableHeaders(asked, log), ...headers } });
}
