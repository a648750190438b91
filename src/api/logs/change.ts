import type { Context } from "hono";
import type { AppEnv } from "../../http/env.ts";
import type { Routes } from "../../http/lazy-app.ts";
import { errorResponses } from "../../http/openapi.ts";
import {
  deadlineQuery,
  fencingToken,
  logParams,
  producerHeaders,
  producerOf,
} from "../../http/parameters.ts";
import { serve } from "../../http/route.ts";
import * as z from "../../http/zod.ts";
import type { CloseCommand, FenceCommand, TrimCommand } from "../../log/types.ts";
import { type Api, carryOut, visit } from "../../routing/visit.ts";
import { logOutput } from "./schemas.ts";

const trimInput = z
  .strictObject({
    before: z.int().min(0).describe("Records before this sequence number are dropped."),
  })
  .openapi("TrimInput", { example: { before: 1 } });

/** `POST …/logs/{log}/trim`. */
export function trimRoute(routes: Routes, api: Api): void {
  const operation = {
    ...changeOperation("trim"),
    summary: "Drop the first records",
    description: "A trim can't be undone. Idempotent.",
    allows: "admin",
    problems: ["log-not-found", "log-gone", "log-incomplete", "beyond-tail"] as const,
    body: trimInput,
  } as const;
  serve(routes, operation, (c, { params: { log: name }, query, body: { before } }) =>
    change(c, api, query.timeout_ms, { kind: "trim", name, before }),
  );
}

const fenceInput = z
  .strictObject({
    token: fencingToken
      .nullable()
      .describe("From now on an append with another token is refused; null removes the token."),
    expected: fencingToken
      .nullable()
      .optional()
      .describe("Only if this is the token in force; null: only if there is none."),
  })
  .openapi("FenceInput", { example: { token: "writer-2" } });

/** `POST …/logs/{log}/fence`. */
export function fenceRoute(routes: Routes, api: Api): void {
  const operation = {
    ...changeOperation("fence"),
    summary: "Set the fencing token",
    description: "Writers that send another token are refused from now on. Writers that send none are not.",
    allows: "append",
    problems: ["log-not-found", "log-gone", "log-incomplete", "fenced"],
    body: fenceInput,
  } as const;
  serve(routes, operation, (c, { params: { log: name }, query, body: { token, expected } }) => {
    const condition = expected === undefined ? {} : { expected };
    return change(c, api, query.timeout_ms, { kind: "fence", name, token, ...condition });
  });
}

/** `POST …/logs/{log}/close`. */
export function closeRoute(routes: Routes, api: Api): void {
  const operation = {
    ...changeOperation("close"),
    summary: "Close a log",
    description:
      "The log never takes records again, and its readers learn that it ends. Idempotent. With a producer's headers, the close is that producer's next batch: if another client has closed the log, the answer is `log-closed`.",
    allows: "append",
    problems: [
      "log-not-found",
      "log-gone",
      "log-incomplete",
      "log-closed",
      "stale-producer-epoch",
      "producer-sequence-gap",
      "batch-trimmed",
    ] as const,
    headers: z.object(producerHeaders),
    // A body is refused: its sender probably means a condition, and closing can't be undone.
    body: z.strictObject({}).optional(),
  } as const;
  serve(routes, operation, (c, { params: { log: name }, query, headers }) =>
    change(c, api, query.timeout_ms, { kind: "close", name, producer: producerOf(headers) }),
  );
}

export const changedOutput = z
  .object({
    ...logOutput.pick({ earliest: true, tail: true, closed: true, fencing_token: true }).shape,
    duplicate: z.boolean().describe("The producer had closed the log already."),
  })
  .openapi("LogChanged", {
    example: { earliest: 1, tail: 2, closed: false, fencing_token: null, duplicate: false },
  });

/** The common parts of the routes that change a log's state. */
function changeOperation(verb: "trim" | "close" | "fence") {
  return {
    method: "post" as const,
    path: `/v1/logs/{log}/${verb}`,
    operationId: `${verb}Log`,
    tags: ["logs"],
    params: logParams,
    query: z.strictObject(deadlineQuery),
    responses: {
      200: {
        description: "The log has this state.",
        content: { "application/json": { schema: changedOutput } },
      },
      ...errorResponses,
    },
  };
}

/** Carries a change out, and answers with the log's state after it. */
async function change(
  c: Context<AppEnv>,
  api: Api,
  timeoutMs: number,
  command: TrimCommand | CloseCommand | FenceCommand,
): Promise<Response> {
  const { tail, state, duplicate } = await carryOut(await visit(c, api, timeoutMs), command);
  const { earliest, closed, fencingToken: fencing_token } = state;
  const output: z.infer<typeof changedOutput> = { earliest, tail, closed, fencing_token, duplicate };
  return c.json(output);
}
