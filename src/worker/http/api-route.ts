// `route` defines an HTTP route in one place: its permission, schemas, documentation and handler. The same
// schemas validate requests and generate the OpenAPI document, so the two can't drift apart. The token is
// always checked first, before any input is validated.

import type { ResponseConfig, RouteConfig } from "@asteasolutions/zod-to-openapi";
import type { Context } from "hono";
import { type Action, assertAllowed, type Grant } from "../../protocol/auth/grant.ts";
import { plainMessages } from "../../protocol/http/issue-messages.ts";
import { parseMediaType } from "../../protocol/http/media-type.ts";
import { errorResponses, problemResponses } from "../../protocol/http/openapi.ts";
import { deadlineQuery, TIMEOUT_MS } from "../../protocol/http/parameters.ts";
import { decodeText, parseJson } from "../../protocol/http/parse-json.ts";
import { prepare } from "../../protocol/http/prepare.ts";
import { ProblemError } from "../../protocol/http/problem.ts";
import type { ProblemName } from "../../protocol/http/problem-table.ts";
import { invalidBody, invalidParameter, parseRequestPart } from "../../protocol/http/validation.ts";
import * as z from "../../protocol/http/zod.ts";
import type { Api, RequestContext } from "../../routing/context.ts";
import { authenticate } from "../auth/auth.ts";
import { credentialInHeader, refuseQueryToken } from "../auth/credential.ts";
import type { OpenApiPart, Route, Routes } from "./api-app.ts";
import { readBody } from "./body.ts";
import { parseQuery, validatedHeaders } from "./query-and-headers.ts";
import { type AppEnv, createRequestContext } from "./request-context.ts";

/** One operation of the OpenAPI document. */
export interface Operation extends Omit<RouteConfig, "request"> {
  readonly params?: z.ZodObject;
  readonly query?: z.ZodObject | null;
  readonly headers?: z.ZodObject;
  /** A small JSON body. If the schema is optional, the body may be missing. */
  readonly body?: z.ZodType;
  /** The actions that the token must allow on the log in the path, or the operation's own check. */
  readonly allows?: Action | readonly Action[] | ((c: Context<AppEnv>) => Promise<Grant>);
  /** The problems of this operation, besides the problems of any request. */
  readonly problems?: readonly ProblemName[];
  /** Describes the body in the document, if the handler reads the body itself. */
  readonly content?: NonNullable<NonNullable<RouteConfig["request"]>["body"]>;
}

/** A route's description for the OpenAPI document, the checks of its requests, and its handler. */
interface Definition<Params, Query, Headers, Body>
  extends Pick<Operation, "summary" | "description" | "allows" | "security" | "problems" | "content"> {
  /** The parameters in the path. */
  readonly params?: Params;
  /**
   * By default `timeout_ms`. Null ignores the query. That is the default of a route that needs no token,
   * because uptime monitors and shared links add parameters of their own.
   */
  readonly query?: Query;
  readonly headers?: Headers;
  readonly body?: Body;
  /** By default `BODY_BYTES_MAX`. */
  readonly bodyBytesMax?: number;
  /** The responses that are not problems. */
  readonly responses: Operation["responses"];
  /** Schemas for the document that only a description refers to, by name. */
  readonly schemas?: Readonly<Record<string, z.ZodType>>;
  /** Omits the default error response from the OpenAPI document. */
  readonly neverFails?: true;
  handle(request: Checked<Params, Query, Headers, Body>): Response | Promise<Response>;
}

/** A request that has passed the checks of its route. */
interface Checked<Params, Query, Headers, Body> {
  readonly c: Context<AppEnv>;
  readonly api: Api;
  readonly grant: Grant;
  readonly params: z.output<Params>;
  readonly query: z.output<Query>;
  readonly headers: z.output<Headers>;
  readonly body: z.output<Body>;
  /** A new context for RPCs to the cluster. By default it ends within `timeout_ms`. */
  context(timeoutMs?: number): Promise<RequestContext>;
}

/** A query of `timeout_ms` and these parameters. */
export const queryWithTimeout = <Shape extends z.ZodRawShape>(shape: Shape) =>
  z.strictObject({ ...deadlineQuery, ...shape });

const timeoutQuery = z.strictObject(deadlineQuery);

/**
 * Defines a route. Without `allows`, it is open to all. The checks before the handler may throw
 * `invalid-request` and the problems of `authorize` and `bodyOf`.
 */
export function route<
  Params extends z.ZodObject,
  Headers extends z.ZodObject,
  Body extends z.ZodType,
  Query extends z.ZodObject | null = typeof timeoutQuery,
>({
  handle,
  schemas = {},
  neverFails,
  bodyBytesMax,
  ...definition
}: Definition<Params, Query, Headers, Body>): Route {
  const { allows, params, headers, body, query = allows ? timeoutQuery : null } = definition;
  const responses = { ...definition.responses, ...(!neverFails && errorResponses) };
  const named = Object.entries(schemas).map(([name, schema]) => schema.meta(z.openApiName(name)));
  prepare([params, query, headers, body, definition.content, responses, named]);
  return (routes, api, endpoint) => {
    documentOperation(routes, {
      ...endpoint,
      ...(!allows && { security: [] }),
      ...definition,
      query,
      responses,
    });
    for (const schema of named) routes.descriptions.push(() => ({ type: "schema", schema }));
    const isRead = endpoint.method === "get" || endpoint.method === "head";
    const unsupported = isRead ? [] : preconditions.filter((name) => !headers?.shape[name]);
    routes.on(endpoint.method, endpoint.path, async (c) => {
      const grant = await grantOf(c, allows);
      const condition = unsupported.find((name) => c.req.raw.headers.has(name));
      if (condition)
        throw invalidParameter("header", condition, "is a condition that this route can't check");
      const asked = (query ? parseRequestPart(query, "query", parseQuery(c)) : {}) as {
        readonly timeout_ms?: number;
      };
      return await handle({
        c,
        api,
        grant,
        query: asked,
        params: params && parseRequestPart(params, "path", c.req.param()),
        headers: headers && validatedHeaders(c, headers),
        body: body && (await bodyOf(c.req.raw, body, bodyBytesMax)),
        context: (timeoutMs = asked.timeout_ms ?? TIMEOUT_MS) => createRequestContext(c, api, timeoutMs),
      } as Checked<Params, Query, Headers, Body>);
    });
  };
}

async function grantOf(c: Context<AppEnv>, allows: Operation["allows"]): Promise<Grant> {
  if (allows === undefined) {
    refuseQueryToken(c);
    return { actions: [], prefix: "", expiresAt: null };
  }
  if (typeof allows === "function") return allows(c);
  const grant = await authenticate(c, credentialInHeader(c));
  const log = c.req.param("log") ?? c.req.param("path") ?? "";
  for (const action of typeof allows === "string" ? [allows] : allows) assertAllowed(grant, action, log);
  return grant;
}

/** RFC 9110 §13.1. If a write ignored one, its sender would believe that the condition had held. */
const preconditions = ["if-match", "if-none-match", "if-unmodified-since"];

const BODY_BYTES_MAX = 4_096;

/**
 * The small JSON body of a request. Throws the problems of `readBody`, `invalid-body` and
 * `unsupported-media-type`.
 */
async function bodyOf(request: Request, schema: z.ZodType, bytesMax = BODY_BYTES_MAX): Promise<unknown> {
  const bytes = await readBody(request, bytesMax);
  if (bytes.length === 0) {
    if (schema instanceof z.ZodOptional) return undefined;
    throw new ProblemError("invalid-body", "The body is empty.");
  }
  const { essence } = parseMediaType(request.headers.get("Content-Type"));
  if (essence !== "application/json")
    throw new ProblemError("unsupported-media-type", "The body must be application/json.");
  const parsed = schema.safeParse(parseJson(decodeText(bytes)), plainMessages);
  if (parsed.success) return parsed.data;
  throw invalidBody(parsed.error.issues);
}

/** Documents a JSON response. */
export function jsonResponseDoc(description: string, schema: z.ZodType): ResponseConfig {
  return { description, content: { "application/json": { schema } } };
}

/** Documents a body of bytes. */
export function binaryBodyDoc(description?: string) {
  return { schema: { type: "string", format: "binary", ...(description && { description }) } } as const;
}

/** The problems of any request to an existing log, and of any write to one. */
export const missingLogProblems = ["log-not-found", "log-gone"] as const;
export const writeProblems = [...missingLogProblems, "log-incomplete"] as const;

/** Adds an operation to the document. */
export function documentOperation(routes: Routes, operation: Operation): void {
  routes.descriptions.push(() => described(operation));
}

function described(operation: Operation): ReturnType<OpenApiPart> {
  const { params, query, headers, body, content, allows, problems = [], ...config } = operation;
  const requestBody = body === undefined ? content : bodyContent(body);
  const request = {
    ...(params && { params }),
    ...(query && { query }),
    ...(headers && { headers }),
    ...(requestBody && { body: requestBody }),
  };
  const responses = { ...problemResponses(problems), ...config.responses };
  const security = allows && typeof allows !== "function" ? { security: [{ bearer: [allows].flat() }] } : {};
  return { type: "route", route: { ...security, ...config, request, responses } };
}

function bodyContent(schema: z.ZodType): NonNullable<Operation["content"]> {
  if (!(schema instanceof z.ZodOptional))
    return { required: true, content: { "application/json": { schema } } };
  return { content: { "application/json": { schema: schema.unwrap() as z.ZodType } } };
}
