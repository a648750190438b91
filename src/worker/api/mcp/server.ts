// A minimal, stateless server for the Model Context Protocol over HTTP. It only offers tools. Each POST
// carries one message, and gets one JSON response. Decision 29 explains why we use no library.

import type { Context, Hono } from "hono";
import type { Grant } from "../../../protocol/auth/grant.ts";
import { mediaTypes, parseMediaType } from "../../../protocol/http/media-type.ts";
import { includesOrigin, originsOf } from "../../../protocol/http/origins.ts";
import { decodeText, parseJson } from "../../../protocol/http/parse-json.ts";
import { ProblemError, problemResponse } from "../../../protocol/http/problem.ts";
import { validated } from "../../../protocol/http/validation.ts";
import * as z from "../../../protocol/http/zod.ts";
import { isOpen, prefixOf } from "../../../protocol/platform/env.ts";
import { authenticate } from "../../auth/auth.ts";
import { credentialInHeader } from "../../auth/credential.ts";
import { paidBody, workingSets } from "../../http/account.ts";
import { readBody } from "../../http/body.ts";
import { queryOf } from "../../http/query-and-headers.ts";
import { type AppEnv, executionOf } from "../../http/request-context.ts";
import { VERSION } from "../service/about.ts";
import { type Ask, runTool, toolsFor } from "./tools.ts";

/** The version of the protocol in which each request names the version. */
const CURRENT = "2026-07-28";
/** The versions that begin with `initialize`, the newest first. */
const earlier: readonly string[] = ["2025-11-25", "2025-06-18", "2025-03-26"];

const BODY_BYTES_MAX = 1_048_576;
const VERSION_KEY = "io.modelcontextprotocol/protocolVersion";
const serverInfo = { name: "timberline", version: VERSION };
const capabilities = { tools: {} };
/** The tools depend on the token, so no cache may share them. */
const cachePolicy = { ttlMs: 60_000, cacheScope: "private" };

const mcpQuery = z.strictObject({});
const short = z.string().max(256);
const messageInput = z.object({
  jsonrpc: z.literal("2.0"),
  id: z.union([short, z.int()]).optional(),
  method: short,
  params: z
    .object({
      name: short.nullish(),
      protocolVersion: short.nullish(),
      _meta: z.object({ [VERSION_KEY]: short.optional() }).nullish(),
    })
    // Clients in some languages write null for what they leave out.
    .nullish()
    .transform((params) => params ?? {}),
});

type Message = z.output<typeof messageInput>;

/** An error of JSON-RPC, with the HTTP status of its answer. */
class JsonRpcError extends Error {
  readonly status: number;
  readonly body: object;

  constructor(status: number, code: number, message: string, data?: object) {
    super(message);
    this.status = status;
    this.body = { code, message, data };
  }
}

/**
 * `POST /mcp`. The tools call `app`. Errors are problems until the body has been read, and JSON-RPC errors
 * after that.
 */
export async function serveMcp(c: Context<AppEnv>, app: Hono<AppEnv>): Promise<Response> {
  assertServed(c);
  const grant = await authenticate(c, credentialInHeader(c));
  validated(mcpQuery, "query", queryOf(c));
  if (parseMediaType(c.req.header("Content-Type") ?? null).essence !== mediaTypes.json)
    throw new ProblemError("unsupported-media-type", "The body must be application/json.");
  const text = decodeText(await readBody(c.req.raw, BODY_BYTES_MAX));
  // Charge for the text, which stays in memory while the call waits. An append makes two copies of it.
  workingSets.get(c.req.raw)?.add(2 * text.length);
  let message: Message | undefined;
  try {
    message = messageIn(text);
    // A notification needs no answer, and none changes anything here.
    if (message.id === undefined) return c.body(null, 202);
    const isCurrent = hasCurrentVersion(c, message);
    const result =
      message.method === "tools/call"
        ? await callTool(c, message, text, asker(c, app, grant))
        : resultOf(message, isCurrent, grant);
    const envelope = { resultType: "complete", _meta: { "io.modelcontextprotocol/serverInfo": serverInfo } };
    return answer(c, 200, { id: message.id, result: { ...result, ...(isCurrent && envelope) } });
  } catch (error) {
    if (!(error instanceof JsonRpcError)) throw error;
    return answer(c, error.status, { id: message?.id, error: error.body });
  }
}

/** Throws the problems `route-not-found`, `misconfigured` and `forbidden`. */
function assertServed({ env, req }: Context<AppEnv>): void {
  const { TIMBERLINE_MCP: value = "off" } = env;
  if (value === "off")
    throw new ProblemError(
      "route-not-found",
      'The MCP server is off. The variable TIMBERLINE_MCP = "on" turns it on.',
    );
  if (value !== "on")
    throw new ProblemError("misconfigured", `TIMBERLINE_MCP must be "on" or "off", but is "${value}".`);
  const own = new URL(req.url).origin;
  const origin = req.header("Origin") ?? own;
  // A cluster without tokens has its own rules: see `refuseForeignPages`.
  if (origin !== own && !isOpen(env) && !includesOrigin(originsOf(env), origin))
    throw new ProblemError(
      "forbidden",
      `The request comes from ${origin}, which is not in TIMBERLINE_CORS_ORIGINS.`,
    );
}

function messageIn(text: string): Message {
  let value: unknown;
  try {
    value = parseJson(text);
  } catch {
    throw new JsonRpcError(400, -32700, "The body is not valid JSON.");
  }
  const { data } = messageInput.safeParse(value);
  if (data === undefined) throw new JsonRpcError(400, -32600, "The body must be one JSON-RPC 2.0 request.");
  return data;
}

/**
 * Whether a request has the current version, and not an earlier one. Throws for other versions, and for wrong
 * headers.
 */
function hasCurrentVersion({ req }: Context<AppEnv>, { method, params }: Message): boolean {
  const named = params._meta?.[VERSION_KEY];
  const header = req.header("MCP-Protocol-Version");
  if (named === undefined && (method === "initialize" || header === undefined || earlier.includes(header)))
    return false;
  const requested = named ?? header;
  if (requested !== CURRENT)
    throw new JsonRpcError(400, -32022, "This version of the protocol is not supported.", {
      supported: [CURRENT, ...earlier],
      requested,
    });
  // A proxy may route or authorize by these headers, so they must match the body.
  const repeated = {
    "MCP-Protocol-Version": named,
    "Mcp-Method": method,
    ...(method === "tools/call" && { "Mcp-Name": params.name }),
  };
  const [wrong] = Object.entries(repeated).find(([name, value]) => req.header(name) !== value) ?? [];
  if (wrong !== undefined)
    throw new JsonRpcError(400, -32020, `The header ${wrong} does not match the body.`);
  return true;
}

/** The result of a request that calls no tool. */
function resultOf({ method, params }: Message, isCurrent: boolean, grant: Grant): object {
  if (method === "tools/list") return { tools: toolsFor(grant.actions), ...(isCurrent && cachePolicy) };
  if (isCurrent && method === "server/discover")
    return { supportedVersions: [CURRENT], capabilities, ...cachePolicy };
  if (!isCurrent && method === "ping") return {};
  if (!isCurrent && method === "initialize") {
    const protocolVersion = earlier.find((one) => one === params.protocolVersion) ?? earlier[0];
    return { protocolVersion, capabilities, serverInfo };
  }
  // In earlier versions, 404 means that a session has ended.
  throw new JsonRpcError(isCurrent ? 404 : 200, -32601, `There is no method ${method}.`);
}

/** Runs a tool. A problem is returned as a result, not as a JSON-RPC error, so that the model can read it. */
async function callTool(
  c: Context<AppEnv>,
  { params: { name } }: Message,
  text: string,
  ask: Ask,
): Promise<object> {
  const response = await runTool(name ?? "", text, ask).catch((error: unknown) => {
    if (error instanceof ProblemError) return problemResponse(error, prefixOf(c.env));
    throw error;
  });
  if (response === null) throw new JsonRpcError(200, -32602, `There is no tool ${name}.`);
  return { content: [{ type: "text", text: await response.text() }], isError: !response.ok };
}

/**
 * Sends requests to the app within this isolate. They have the caller's permissions, tenant, location and
 * trace.
 */
function asker(c: Context<AppEnv>, app: Hono<AppEnv>, grant: Grant): Ask {
  const { url, signal, cf } = c.req.raw;
  const env = { ...c.env, mount: { prefix: prefixOf(c.env), authorize: async () => grant } };
  const traceparent = c.get("traceparent");
  return async (path, query, init) => {
    const target = new URL(`/v1/logs${path}`, url);
    for (const [name, value] of Object.entries(query))
      if (value !== undefined) target.searchParams.set(name, String(value));
    const headers = { ...init?.headers, ...(traceparent && { traceparent }) };
    const request = new Request(target, { ...init, headers, signal, ...(cf && { cf }) });
    return app.fetch(request, env, executionOf(c));
  };
}

function answer(c: Context<AppEnv>, status: number, message: object): Response {
  const bytes = new TextEncoder().encode(JSON.stringify({ jsonrpc: "2.0", ...message }));
  const headers = { "Content-Type": mediaTypes.json, "Cache-Control": "no-store" };
  return new Response(paidBody(c.req.raw, bytes), { status, headers });
}
