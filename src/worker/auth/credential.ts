// Finds the token in a request. It belongs in `Authorization`. Browsers can't set that header on an
// `EventSource` or a `WebSocket`, so those may use the query or a sub-protocol instead.

import type { Context } from "hono";
import { decodeBase64Url } from "hono/utils/encode";
import { invalidParameter, invalidRequest } from "../../protocol/http/validation.ts";
import type { AppEnv } from "../http/request-context.ts";

/** A token, and whether it was in the URL. */
export interface Credential {
  readonly token: string;
  readonly isInQuery: boolean;
}

/** The parameter that carries a token (RFC 6750 §2.3). */
export const ACCESS_TOKEN = "access_token";

/** How long a token in a URL may be valid, in seconds. URLs end up in histories and logs. */
export const QUERY_TOKEN_S = 3_600;

/**
 * The start of a sub-protocol that carries a token. The token follows in base64url (RFC 4648 §5) without
 * padding.
 */
const TOKEN_PROTOCOL = "timberline.bearer.";

/**
 * The token in the header `Authorization`, or null if there is none. Throws `invalid-request` if the query
 * has a token.
 */
export function credentialInHeader(c: Context<AppEnv>): Credential | null {
  return onlyOne(c, headerTokens(c), false);
}

/**
 * Like `credentialInHeader`, but also takes the password of Basic auth (RFC 7617), which is all that some
 * senders have. We never ask for it with a challenge. A browser would remember it, and lend it to any page.
 */
export function credentialOfSender(c: Context<AppEnv>): Credential | null {
  const [, encoded] = /^Basic +([A-Za-z0-9+/]+)={0,2}$/i.exec(c.req.header("Authorization") ?? "") ?? [];
  if (encoded === undefined || encoded.length % 4 === 1) return credentialInHeader(c);
  return onlyOne(c, /^[^:]*:(.+)$/.exec(atob(encoded))?.slice(1) ?? [], false);
}

/**
 * The token of a request that may come from a browser's `EventSource` or `WebSocket`. These can't send the
 * header, so the token may be in the query (of a `WebSocket`, or if `mayFollow`) or in a sub-protocol. Null:
 * there is no token. Throws `invalid-request` if there are several tokens (RFC 6750 §2), or one in a wrong
 * place.
 */
export function credentialOfReader(c: Context<AppEnv>, mayFollow: boolean): Credential | null {
  const isSocket = isUpgrade(c);
  const hidden = isSocket ? [...headerTokens(c), ...protocolTokens(c)] : headerTokens(c);
  return onlyOne(c, hidden, c.req.method === "GET" && (isSocket || mayFollow));
}

function onlyOne(c: Context, hidden: readonly string[], mayBeInQuery: boolean): Credential | null {
  const shown = queryTokens(c);
  const isInQuery = shown.length > 0;
  if (!mayBeInQuery) refuseQueryToken(c);
  const [token, another] = [...hidden, ...shown];
  if (another === undefined) return token === undefined ? null : { token, isInQuery };
  const message = "there is more than one token, in `Authorization`, a sub-protocol or the query";
  throw invalidRequest(isInQuery ? "query" : "header", [{ path: [], message }]);
}

/** Throws `invalid-request` if the query has a token, so that its sender stops putting it there. */
export function refuseQueryToken(c: Context): void {
  if (queryTokens(c).length === 0) return;
  const message = "is only allowed for event streams, WebSockets and reads of Durable Streams";
  throw invalidParameter("query", ACCESS_TOKEN, message);
}

/** The token in the header `Authorization` (RFC 6750 §2.1), if there is one. */
function headerTokens(c: Context): readonly string[] {
  return /^Bearer +([^\s,]+)$/i.exec(c.req.header("Authorization") ?? "")?.slice(1) ?? [];
}

function protocolTokens(c: Context): readonly string[] {
  const carriers = (offeredProtocols(c) ?? []).filter((name) => name.startsWith(TOKEN_PROTOCOL));
  return carriers.map((name) => decoded(name.slice(TOKEN_PROTOCOL.length)));
}

function decoded(text: string): string {
  try {
    if (/^[\w-]+$/.test(text))
      return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(decodeBase64Url(text));
  } catch {
    // Reported below: it is not UTF-8, or not base64url.
  }
  const message = `${TOKEN_PROTOCOL} must be followed by a token in base64url without padding`;
  throw invalidParameter("header", "Sec-WebSocket-Protocol", message);
}

function queryTokens(c: Context): readonly string[] {
  return c.req.url.includes("?") ? (c.req.queries(ACCESS_TOKEN) ?? []) : [];
}

/**
 * Keeps the response to a URL that carries a token out of caches, and the URL out of `Referer` (RFC 6750
 * §5.3).
 */
export function hideQueryToken(c: Context): void {
  // The response that opens a WebSocket must not be changed.
  if (queryTokens(c).length === 0 || c.res.status === 101) return;
  c.header("Cache-Control", "no-store");
  c.header("Referrer-Policy", "no-referrer");
}

/** Whether a client asks for a WebSocket (RFC 6455 §4.2.1). */
export function isUpgrade(c: Context): boolean {
  return c.req.header("Upgrade")?.toLowerCase() === "websocket";
}

/** The sub-protocols that a client offers (RFC 6455 §11.3.4), or null if it names none. */
export function offeredProtocols(c: Context): readonly string[] | null {
  const header = c.req.header("Sec-WebSocket-Protocol");
  return header === undefined ? null : header.split(",").map((name) => name.trim());
}
