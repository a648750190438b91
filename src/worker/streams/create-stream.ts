// Creates, forks and deletes streams. Section numbers refer to the Durable Streams protocol.

import { concat } from "../../base/bytes.ts";
import { JSON_TYPE } from "../../log/decide-append.ts";
import { EXPIRES_AT_MAX, RECORD_BYTES_MAX, TTL_SECONDS_MAX } from "../../log/limits.ts";
import type { RawRecord } from "../../log/records.ts";
import { createCommand, defaultSettings } from "../../log/state.ts";
import type { CreateCommand, LogState } from "../../log/types.ts";
import { allows, assertAllowed, assertMayFork } from "../../protocol/auth/grant.ts";
import { problemContent } from "../../protocol/http/openapi.ts";
import { naturalParameter, parsedText } from "../../protocol/http/parameters.ts";
import { ProblemError } from "../../protocol/http/problem.ts";
import { formatOffsetInHistory, pageStartOf, parseOffset } from "../../protocol/http/stream-offset.ts";
import { invalidParameter } from "../../protocol/http/validation.ts";
import * as z from "../../protocol/http/zod.ts";
import { basePathOf } from "../../protocol/platform/env.ts";
import { recordsOfPage } from "../../protocol/records/page-body.ts";
import { executeCommand, linearizableRead, queryLog, type RequestContext } from "../../routing/context.ts";
import { assertInHistory } from "../../routing/refusal.ts";
import { executeCreation } from "../auth/creation.ts";
import { route } from "../http/api-route.ts";
import { purgeCachedPages } from "../reading/page-cache.ts";
import { documentedHeaders } from "./header-docs.ts";
import { closingHeader, endHeaders } from "./headers.ts";
import {
  bytesToRecords,
  contentTypeOf,
  DEFAULT_TYPE,
  messageDocs,
  readMessages,
  toOptionalBatch,
  toRecords,
} from "./messages.ts";
import { creationRefusal, sourceName, streamParams } from "./request.ts";

/** The headers of `PUT` with the stream's settings (§5.1). */
export const createHeaders = z.object({
  "stream-ttl": naturalParameter(0, TTL_SECONDS_MAX)
    .optional()
    .describe("The stream expires after this many seconds without use."),
  "stream-expires-at": z.iso
    .datetime({ offset: true, message: "must be an RFC 3339 timestamp" })
    .transform((text) => Math.min(Math.max(0, Date.parse(text)), EXPIRES_AT_MAX))
    .optional()
    .describe("When the stream expires. Can't be combined with `Stream-TTL`."),
  "stream-closed": closingHeader,
  "stream-forked-from": z
    .string()
    .optional()
    .describe("The source of a fork: the path of another stream on this server."),
  "stream-fork-offset": parsedText(parseOffset, "must be an offset of this server")
    .optional()
    .describe("Where in its source the fork begins; by default at the source's end."),
  "stream-fork-sub-offset": naturalParameter()
    .optional()
    .describe("How many messages, or bytes, after `Stream-Fork-Offset` the fork begins."),
});

type CreateHeaders = z.infer<typeof createHeaders>;

const end = ["Stream-Next-Offset", "Stream-Closed"] as const;

/** `PUT`: creates a stream, or a fork of one, unless it exists with these settings (§4.2, §5.1). */
export const createStream = route({
  summary: "Create a stream, or a fork of one",
  description:
    "Idempotent. The stream begins with the body, and keeps the body's type. The default type is " +
    "`application/octet-stream`; a fork takes the type of its source. A fork, an expiry and recreating " +
    "a deleted stream need `admin`. Without `admin`, a body needs `append`, and closing needs `close`.",
  allows: "create",
  params: streamParams,
  query: null,
  headers: createHeaders,
  content: { content: messageDocs.given },
  responses: {
    200: {
      description:
        "The stream already exists, with these settings. Without `read`, the response has none of these " +
        "headers, and the settings are only compared with `admin`, a body or `Stream-Closed`.",
      headers: documentedHeaders(...end),
    },
    201: { description: "The stream was created.", headers: documentedHeaders(...end, "Location") },
    409: {
      description:
        "A stream with other settings exists; or the source of a fork is deleted, or has another type.",
      content: problemContent,
    },
  },
  async handle({ c, params: { path: name }, headers, grant, context }) {
    const expiry = expiryOf(headers);
    const asked = forkRequestOf(headers, (path) => sourceName(c, path));
    const given = contentTypeOf(c.req.raw.headers);
    const { "stream-closed": closed } = headers;
    const [isAdmin, mayRead] = [allows(grant, "admin", name), allows(grant, "read", name)];
    if ((asked ?? expiry.ttlS ?? expiry.expiresAt) !== null) assertAllowed(grant, "admin", name);
    if (closed) assertAllowed(grant, "close", name);
    if (asked !== null) assertMayFork(grant, asked.sourceName);
    const body = await readMessages(c.req.raw);
    const ctx = await context();
    // A fork inherits its source's type. If the source does not exist, we leave it to the leader to say so.
    const { "stream-fork-offset": offset } = headers;
    const needsSource = asked !== null && (given === null || offset?.epoch !== undefined);
    const source = needsSource ? await stateOf(ctx, asked.sourceName) : null;
    if (asked && source && offset) assertInHistory(pageStartOf(offset), source, asked.sourceName);
    const contentType = given ?? (asked === null ? DEFAULT_TYPE : (source?.contentType ?? null));
    const records = toRecords(body, contentType);
    if (records.length > 0 && !isAdmin) assertAllowed(grant, "append", name);
    const { fork, first } =
      asked === null ? { fork: null, first: [] } : await forked(ctx, contentType, asked);
    const settings = { ...defaultSettings, ...expiry, contentType };
    const batch = toOptionalBatch([...first, ...records]);
    // Even a mismatch would show the stream's type, or whether it is closed. But a caller who may write can
    // find that out anyway, and must not believe that an open stream is closed now.
    const existing = mayRead || isAdmin || closed || batch !== null ? "match" : "keep";
    const command = createCommand(name, { settings, fork, closed, batch, existing, sets: [] });
    const { fresh, tail, state } = await executeCreation(ctx, grant, command, creationRefusal).catch(
      (error: unknown) => (mayRead ? explainExisting(ctx, command, error) : Promise.reject(error)),
    );
    if (!fresh && !mayRead) return c.body(null, 200);
    return c.body(null, fresh ? 201 : 200, {
      ...endHeaders(formatOffsetInHistory(state, tail), state.closed),
      "Content-Type": state.contentType ?? DEFAULT_TYPE,
      ...(fresh ? { Location: new URL(basePathOf(c.env) + c.req.path, c.req.url).href } : {}),
    });
  },
});

/** `DELETE` (§5.4). */
export const deleteStream = route({
  summary: "Delete a stream and its messages",
  description: "Its forks keep the messages that they share with it.",
  allows: "admin",
  params: streamParams,
  query: null,
  responses: { 204: { description: "The stream is deleted." } },
  async handle({ c, params, context }) {
    await executeCommand(await context(), { kind: "delete", name: params.path });
    purgeCachedPages(c, params.path);
    return c.body(null, 204);
  },
});

/** When the stream expires. Throws the problem `invalid-request` if both headers are given. */
export function expiryOf(headers: CreateHeaders): Pick<LogState, "ttlS" | "expiresAt"> {
  const { "stream-ttl": ttlS = null, "stream-expires-at": expiresAt = null } = headers;
  if (ttlS === null || expiresAt === null) return { ttlS, expiresAt };
  throw invalidParameter("header", "stream-ttl", "can't be combined with Stream-Expires-At");
}

/** The source of a fork. The anchor is the record at which it branches off, by default the source's end. */
interface ForkRequest {
  readonly sourceName: string;
  readonly anchor: number | null;
  /** How many messages, or bytes, after the anchor the fork begins. */
  readonly subOffset: number;
  /** The anchor's byte, if it lies within a record. */
  readonly byte: number;
}

/**
 * The fork that the headers ask for, or null if there is none. `nameOf` reads a source's path. Throws the
 * problem `invalid-request`.
 */
export function forkRequestOf(headers: CreateHeaders, nameOf: (path: string) => string): ForkRequest | null {
  const {
    "stream-forked-from": from,
    "stream-fork-offset": anchor,
    "stream-fork-sub-offset": subOffset,
  } = headers;
  const position = { anchor: anchor?.seq ?? null, subOffset: subOffset ?? 0, byte: anchor?.byte ?? 0 };
  if (from !== undefined) return { sourceName: nameOf(from), ...position };
  if (anchor === undefined && subOffset === undefined) return null;
  const path = anchor === undefined ? "stream-fork-sub-offset" : "stream-fork-offset";
  throw invalidParameter("header", path, "needs Stream-Forked-From");
}

/**
 * A position beyond the end of any source. The leader refuses it, so all refusals come from one place and in
 * one order.
 */
const NOWHERE = Number.MAX_SAFE_INTEGER;

/**
 * The beginning of a fork (§4.2). For JSON, the sub-offset counts messages, which are records: the fork has
 * the source's records up to there. For bytes, the sub-offset lies within a message, and the bytes before it
 * become the fork's own first message.
 */
async function forked(ctx: RequestContext, contentType: string | null, { byte, ...asked }: ForkRequest) {
  const { sourceName, anchor } = asked;
  const subOffset = asked.subOffset + byte;
  const cut = (at: number | null, ...first: RawRecord[]) => ({ fork: { ...asked, subOffset, at }, first });
  if (subOffset === 0) return cut(null);
  if (anchor === null) return cut(NOWHERE);
  // JSON has no offsets within a record, because its sub-offset counts messages.
  if (contentType === JSON_TYPE) return cut(byte > 0 ? NOWHERE : Math.min(NOWHERE, anchor + subOffset));
  const message = await messageAt(ctx, sourceName, anchor);
  if (message === null || message.length < subOffset) return cut(NOWHERE);
  return cut(anchor, ...bytesToRecords(message.subarray(0, subOffset)));
}

/** The state of a stream, or null if there is no such stream. */
async function stateOf(ctx: RequestContext, name: string): Promise<LogState | null> {
  const { result } = await queryLog(ctx, { kind: "describe", name }, linearizableRead);
  return result.kind === "description" ? result.state : null;
}

/** The bytes of a message of the source, or null if it has no record there. */
async function messageAt(ctx: RequestContext, name: string, seq: number): Promise<Uint8Array | null> {
  const limits = { until: null, recordsMax: 2, bytesMax: 1, waitMs: 0 };
  const query = { kind: "page", name, from: { at: "seq", seq }, ...limits } as const;
  const { result } = await queryLog(ctx, query, linearizableRead);
  if (result.kind !== "page" || result.from !== seq) return null;
  const values = Array.from(recordsOfPage(result), ({ record }) => record.value);
  const joined = concat(values);
  // The page has one batch. Two of its records are only this long if `bytesToRecords` has cut a message.
  return joined.length > RECORD_BYTES_MAX ? joined : (values[0] ?? null);
}

/**
 * Rethrows the error of a failed creation. If the stream exists with other settings, the problem says which
 * ones differ.
 */
async function explainExisting(ctx: RequestContext, command: CreateCommand, error: unknown): Promise<never> {
  if (!(error instanceof ProblemError) || error.kind !== "log-exists") throw error;
  // The problem stays as it is if no response comes, or if the stream is deleted and only kept for its forks.
  const state = await stateOf(ctx, command.name).catch(() => null);
  if (state === null) throw error;
  const differing = differences(command, state);
  const detail = `The stream ${command.name} exists with other settings: ${differing.join("; ")}.`;
  throw new ProblemError(error.kind, detail, error.options);
}

function differences({ settings, closed, fork }: CreateCommand, state: LogState): readonly string[] {
  const compared = [
    ["its type", state.contentType, settings.contentType],
    ["Stream-TTL", state.ttlS, settings.ttlS],
    ["Stream-Expires-At", timeOf(state.expiresAt), timeOf(settings.expiresAt)],
    ["Stream-Closed", state.closed, closed],
    ["Stream-Forked-From", state.fork?.sourceName ?? null, fork?.sourceName ?? null],
  ] as const;
  // A fork inherits the settings that it does not ask for.
  const differing = compared.filter(([, has, asked]) => has !== asked && (fork === null || asked !== null));
  if (differing.length === 0) return ["it begins at another position of its source"];
  return differing.map(
    ([what, has, asked]) => `${what} is ${has ?? "not set"}, and ${asked ?? "none"} was asked for`,
  );
}

function timeOf(at: number | null): string | null {
  return at === null ? null : new Date(at).toISOString();
}
