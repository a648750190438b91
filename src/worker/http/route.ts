import type { RouteConfig } from "@asteasolutions/zod-to-openapi";
import type { Context } from "hono";
import type { Action, Grant } from "../../protocol/auth/grant.ts";
import { problemResponses } from "../../protocol/http/openapi.ts";
import type { ProblemName } from "../../protocol/http/problem-table.ts";
import * as z from "../../protocol/http/zod.ts";
import type { AppEnv } from "./app-env.ts";
import type { Routes } from "./lazy-app.ts";

/** One operation of the OpenAPI document. */
export interface Operation extends Omit<RouteConfig, "request"> {
  readonly params?: z.ZodObject;
  readonly query?: z.ZodObject | null;
  readonly headers?: z.ZodObject;
  /** A small JSON body. If the schema is optional, the body may be missing. */
  readonly body?: z.ZodType;
  /** The action that the token must allow on the log in the path, or the operation's own check. */
  readonly allows?: Action | ((c: Context<AppEnv>) => Promise<Grant>);
  /** The problems of this operation, besides the problems of any request. */
  readonly problems?: readonly ProblemName[];
  /** Describes the body in the document, if the handler reads the body itself. */
  readonly content?: NonNullable<NonNullable<RouteConfig["request"]>["body"]>;
}

/** Adds an operation to the document. */
export function describe(routes: Routes, operation: Operation): void {
  routes.descriptions.push((document) => document.registerPath(described(operation)));
}

function described(operation: Operation): RouteConfig {
  const { params, query, headers, body, content, allows, problems = [], ...config } = operation;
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
