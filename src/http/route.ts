import type { RouteConfig } from "@asteasolutions/zod-to-openapi";
import type { Context } from "hono";
import { type Action, authorize, type Grant } from "./auth/auth.ts";
import { decodeText, parseJson, readBody } from "./body.ts";
import type { AppEnv } from "./env.ts";
import type { Routes } from "./lazy-app.ts";
import { parseMediaType } from "./media-type.ts";
import { problemResponses } from "./openapi.ts";
import { clusterName } from "./parameters.ts";
import { Problem } from "./problem.ts";
import type { ProblemName } from "./problem-table.ts";
import { inCluster } from "./scope.ts";
import { invalidBody, queryOf, validated, validatedHeaders } from "./validation.ts";
import * as z from "./zod.ts";

/** The parts of a request that are checked before the handler runs. */
interface Checked {
  readonly params?: z.ZodObject;
  readonly query?: z.ZodObject;
  readonly headers?: z.ZodObject;
  /** A small JSON body. If the schema is optional, the body may be missing. */
  readonly body?: z.ZodType;
}

/** One operation: its description for the OpenAPI document, and the checks before its handler runs. */
export interface Operation extends Omit<RouteConfig, "request">, Checked {
  /** The action that the token must allow on the cluster and the log in the path, or the operation's own check. */
  readonly allows?: Action | ((c: Context<AppEnv>) => Promise<Grant>);
  /** The problems of this operation, besides the problems of any request. */
  readonly problems?: readonly ProblemName[];
  /** Describes the body in the document, if the handler reads the body itself. */
  readonly content?: NonNullable<NonNullable<RouteConfig["request"]>["body"]>;
}

/** The checked parts of a request. `grant` is what the token allows, if the operation has `allows`. */
export type Input<O extends Operation> = {
  readonly [K in keyof Checked]-?: O[K] extends z.ZodType ? z.output<O[K]> : undefined;
} & { readonly grant: O extends { readonly allows: unknown } ? Grant : undefined };

/**
 * Serves an operation, and puts it into the document. The checks before the handler may throw `invalid-request` and the problems
 * of `authorize` and `bodyOf`.
 */
export function serve<O extends Operation>(
  routes: Routes,
  operation: O,
  handler: (c: Context<AppEnv>, input: Input<O>) => Response | Promise<Response>,
): void {
  describe(routes, operation);
  const named = routes.isForEachCluster ? withCluster(operation) : operation;
  routes.on(operation.method, operation.path, async (c) => {
    const grant = await grantOf(c, operation);
    const input = await inputOf(c, c.req.param("cluster") === undefined ? operation : named);
    return handler(c, { ...input, grant } as Input<O>);
  });
}

/** Adds an operation to the document, without serving it. */
export function describe(routes: Routes, operation: Operation): void {
  routes.descriptions.push((document) => {
    document.registerPath(described(operation));
    if (routes.isForEachCluster) document.registerPath(described(withCluster(operation)));
  });
}

/** An operation for `main`, in its form for any cluster. The document lists both forms, so generated clients have both. */
function withCluster(operation: Operation): Operation {
  const { path, operationId, params } = operation;
  const named = z.object({ cluster: clusterName, ...params?.shape });
  return { ...operation, path: inCluster(path), operationId: `${operationId}InCluster`, params: named };
}

function described({
  params,
  query,
  headers,
  body,
  content,
  allows,
  problems = [],
  ...config
}: Operation): RouteConfig {
  const requestBody = body === undefined ? content : bodyContent(body);
  const request = {
    ...(params && { params }),
    ...(query && { query }),
    ...(headers && { headers }),
    ...(requestBody && { body: requestBody }),
  };
  const responses = { ...problemResponses(problems), ...config.responses };
  const security = typeof allows === "string" ? { security: [{ bearer: [allows] }] } : {};
  return { ...security, ...config, request, responses };
}

function bodyContent(schema: z.ZodType): NonNullable<Operation["content"]> {
  if (!(schema instanceof z.ZodOptional))
    return { required: true, content: { "application/json": { schema } } };
  return { content: { "application/json": { schema: schema.unwrap() as z.ZodType } } };
}

async function grantOf(c: Context<AppEnv>, { allows }: Operation): Promise<Grant | undefined> {
  if (typeof allows === "function") return allows(c);
  return allows && authorize(c, allows, c.req.param("log") ?? "");
}

const noQuery = z.strictObject({});

async function inputOf(c: Context<AppEnv>, operation: Operation): Promise<Record<keyof Checked, unknown>> {
  const { params, query, headers, body } = operation;
  const parameters = validated(query ?? noQuery, "query", queryOf(c));
  return {
    params: params && validated(params, "path", c.req.param()),
    query: query && parameters,
    headers: headers && validatedHeaders(c, headers),
    body: body && (await bodyOf(c.req.raw, body)),
  };
}

const bodyBytesMax = 4_096;

/** The small JSON body of a request. Throws the problems of `readBody`, `invalid-body` and `unsupported-media-type`. */
async function bodyOf(request: Request, schema: z.ZodType): Promise<unknown> {
  const bytes = await readBody(request, bodyBytesMax);
  if (bytes.length === 0) {
    if (schema instanceof z.ZodOptional) return undefined;
    throw new Problem("invalid-body", "The body is empty.");
  }
  const { essence } = parseMediaType(request.headers.get("Content-Type"));
  if (essence !== "application/json")
    throw new Problem("unsupported-media-type", "The body must be application/json.");
  const parsed = schema.safeParse(parseJson(decodeText(bytes)));
  if (parsed.success) return parsed.data;
  throw invalidBody(parsed.error.issues);
}
