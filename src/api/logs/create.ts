import type { Context } from "hono";
import type { AppEnv } from "../../http/env.ts";
import type { Routes } from "../../http/lazy-app.ts";
import { errorResponses } from "../../http/openapi.ts";
import { deadlineQuery, logParams } from "../../http/parameters.ts";
import { serve } from "../../http/route.ts";
import type { Scope } from "../../http/scope.ts";
import { invalidBody } from "../../http/validation.ts";
import * as z from "../../http/zod.ts";
import { createCommand } from "../../log/state.ts";
import { type Api, carryOut, visit } from "../../routing/visit.ts";
import { logInput, settingsOf } from "./input.ts";
import { createdOutput, stateOf } from "./output.ts";

const json = { content: { "application/json": { schema: createdOutput } } };

/** `PUT …/logs/{log}`. */
export function createRoute(routes: Routes, api: Api, scope: Scope): void {
  serve(
    routes,
    {
      method: "put",
      path: `${scope.base}/logs/{log}`,
      operationId: `createLog${scope.suffix}`,
      summary: "Create a log, or set its retention or archive rule",
      description:
        "Idempotent. An existing log keeps its records and settings, except `retention` and `archive`, which are set if they are given. A log that was deleted continues where it ended: no sequence number is used twice.",
      tags: ["logs"],
      allows: "admin",
      problems: ["log-gone", "log-incomplete", "storage-full", "quota-exceeded"],
      params: logParams(scope),
      query: z.strictObject(deadlineQuery),
      body: logInput.optional(),
      responses: {
        200: { description: "It existed already.", ...json },
        201: { description: "It was created.", ...json },
        ...errorResponses,
      },
    },
    (c, { params, query, body }) => create(c, api, params.log, query.timeout_ms, body ?? {}),
  );
}

async function create(
  c: Context<AppEnv>,
  api: Api,
  name: string,
  timeoutMs: number,
  input: z.infer<typeof logInput>,
): Promise<Response> {
  if (input.expires_at !== undefined && input.expires_at <= api.world.now())
    throw invalidBody([
      { path: ["expires_at"], message: "is over: it is ms since the epoch, in the future" },
    ]);
  const sets = (["retention", "archive"] as const).filter((setting) => input[setting] !== undefined);
  const existing = sets.length === 0 ? "keep" : "set";
  const command = createCommand(name, { settings: settingsOf(input), existing, sets });
  const { tail, fresh, state } = await carryOut(await visit(c, api, timeoutMs), command);
  return c.json({ name, tail, created: fresh, ...stateOf(state) }, fresh ? 201 : 200);
}
