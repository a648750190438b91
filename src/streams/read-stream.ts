import type { Context } from "hono";
import { authorize } from "../http/auth/auth.ts";
import { credentialOfFollower } from "../http/auth/credential.ts";
import type { AppEnv } from "../http/env.ts";
import { accessTokenQuery, naturalParameter } from "../http/parameters.ts";
import { paidBody } from "../http/payer.ts";
import { readHeaders } from "../http/records-out/read-parameters.ts";
import { invalidRequest, queryOf, validated } from "../http/validation.ts";
import * as z from "../http/zod.ts";
import type { LogState } from "../log/types.ts";
import { type Api, describeLog } from "../routing/visit.ts";
import type { Page } from "../transport/protocol.ts";
import { headersTold, text } from "./header-docs.ts";
import { endHeaders, parseOffset } from "./headers.ts";
import { CURSOR_MAX, type Live, longPoll, serverSentEvents } from "./live.ts";
import { DEFAULT_TYPE, kindOf, messageDocs } from "./messages.ts";
import { pageBody } from "./page-content.ts";
import { cacheHeaders, firstPage, isNamed, pageHeaders, type Start, streamReader } from "./reader.ts";
import { linearizable, type Route, streamName, visitStreams } from "./request.ts";

const beginning: Start = { from: { at: "earliest" }, byte: 0 };

const offset = z.string().transform((token, context): Start => {
  if (token === "-1") return beginning;
  if (token === "now") return { from: { at: "tail" }, byte: 0 };
  const place = parseOffset(token);
  if (place !== null) return { from: { at: "seq", seq: place.seq }, byte: place.byte };
  context.addIssue({ code: "custom", message: "must be -1, now, or an offset of this server" });
  return z.NEVER;
});

const readQuery = z.object({
  ...accessTokenQuery,
  offset: offset
    .optional()
    .describe("Where to begin: `-1` (the first message), `now` (the next one), or a `Stream-Next-Offset`."),
  live: z
    .enum(["long-poll", "sse"])
    .optional()
    .describe("Follow the stream: wait for new messages, or get them as server-sent events. Needs `offset`."),
  cursor: naturalParameter(0, CURSOR_MAX).optional().describe("The `Stream-Cursor` of the previous answer."),
});

const place = ["Stream-Next-Offset", "Stream-Up-To-Date", "Stream-Closed"] as const;

export const readRoute: Route = {
  method: "get",
  operationId: "readStream",
  security: [{ bearer: ["read"] }],
  summary: "Read a stream, or follow it",
  query: readQuery,
  headers: readHeaders.pick({ "if-none-match": true }),
  responses: {
    200: {
      description: "The current messages, or the next ones.",
      headers: {
        ...headersTold(...place, "Stream-Cursor", "Stream-SSE-Data-Encoding", "ETag"),
        "Cache-Control": text("How long it may be cached."),
      },
      content: {
        ...messageDocs.taken,
        "text/event-stream": {
          schema: {
            description:
              "With `live=sse`: a `control` event follows each `data` event, and sometimes comes alone. Its data is a `#/components/schemas/StreamControl`.",
          },
        },
      },
    },
    204: {
      description: "With `live=long-poll`: the stream is closed, or no message came in time.",
      headers: headersTold(...place, "Stream-Cursor"),
    },
    304: { description: "The cached answer is still valid.", headers: headersTold(...place, "ETag") },
  },
};

/** `GET`: reads current or new messages (§5.6 to §5.8), and `HEAD`. */
export async function read(c: Context<AppEnv>, api: Api): Promise<Response> {
  if (c.req.method === "HEAD") return head(c, api);
  const name = streamName(c);
  const credential = credentialOfFollower(c, c.req.query("live") === "sse");
  const { expiresAt } = await authorize(c, "read", name, credential);
  const { offset: given, live, cursor = null } = validated(readQuery, "query", queryOf(c));
  if (live !== undefined && given === undefined) {
    throw invalidRequest("query", [{ path: ["offset"], message: "is needed with live" }]);
  }
  const start = given ?? beginning;
  const reader = await streamReader(c, api, name);
  const first = await firstPage(reader, start);
  if (live === undefined) return catchUp(c, first, start);
  const request: Live = { first, start, cursor, reader, world: api.world, expiresAt };
  return live === "sse" ? serverSentEvents(c, request) : longPoll(c, request);
}

function catchUp(c: Context<AppEnv>, page: Page, start: Start): Response {
  const headers = { ...pageHeaders(page), ...cacheHeaders(c, page, start, "no-cache") };
  const { ETag: etag } = headers;
  if (etag !== undefined && isNamed(etag, c.req.header("If-None-Match"))) return c.body(null, 304, headers);
  const body = pageBody(page, kindOf(page.state.contentType), start.byte);
  return c.body(paidBody(c.req.raw, body), 200, headers);
}

export const headRoute: Route = {
  method: "head",
  operationId: "headStream",
  security: [{ bearer: ["read"] }],
  summary: "A stream's end, type and expiry, in headers",
  responses: {
    200: {
      description: "The stream.",
      headers: headersTold("Stream-Next-Offset", "Stream-Closed", "Stream-TTL", "Stream-Expires-At"),
    },
  },
};

/** `HEAD` (§5.5): it is not a read, so it does not renew the stream's time to live. */
async function head(c: Context<AppEnv>, api: Api): Promise<Response> {
  const name = streamName(c);
  await authorize(c, "read", name);
  const { log } = await describeLog(await visitStreams(c, api), name, linearizable, false);
  const { tail, state } = log;
  return c.body(null, 200, {
    ...endHeaders(tail, state.closed),
    ...expiryHeaders(state),
    "Content-Type": state.contentType ?? DEFAULT_TYPE,
    "Cache-Control": "no-store",
  });
}

function expiryHeaders({ ttlSeconds, expiresAt }: LogState): Record<string, string> {
  return {
    ...(ttlSeconds === null ? {} : { "Stream-TTL": String(ttlSeconds) }),
    ...(expiresAt === null ? {} : { "Stream-Expires-At": new Date(expiresAt).toISOString() }),
  };
}
