import type { Routes } from "../../http/lazy-app.ts";
import { serve } from "../../http/route.ts";
import type { Scope } from "../../http/scope.ts";
import * as z from "../../http/zod.ts";
import type { Api } from "../../routing/visit.ts";
import { change, changeOperation } from "./change.ts";

const trimInput = z
  .strictObject({
    before: z.int().min(0).openapi({ description: "Records before this sequence number are dropped." }),
  })
  .openapi("TrimInput", { example: { before: 1 } });

/** `POST …/logs/{log}/trim`. */
export function trimRoute(routes: Routes, api: Api, scope: Scope): void {
  const operation = {
    ...changeOperation(scope, "trim"),
    summary: "Drop the first records",
    description: "For ever. Idempotent: trimmed records stay trimmed.",
    allows: "admin",
    problems: ["log-not-found", "log-gone", "log-incomplete", "beyond-tail"] as const,
    body: trimInput,
  } as const;
  serve(routes, operation, (c, { params: { log: name }, query, body: { before } }) =>
    change(c, api, query.timeout_ms, { kind: "trim", name, before }),
  );
}
