import type { Routes } from "../../http/lazy-app.ts";
import { producerHeaders, producerOf } from "../../http/parameters.ts";
import { serve } from "../../http/route.ts";
import type { Scope } from "../../http/scope.ts";
import * as z from "../../http/zod.ts";
import type { Api } from "../../routing/visit.ts";
import { change, changeOperation } from "./change.ts";

/** `POST …/logs/{log}/close`. */
export function closeRoute(routes: Routes, api: Api, scope: Scope): void {
  const operation = {
    ...changeOperation(scope, "close"),
    summary: "Seal a log",
    description:
      "For ever: the log accepts no more records, and its readers learn that it ends. Idempotent. With a producer, for which this is the next batch, a close by another client is refused (`log-closed`).",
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
    // A body can only be a condition that a client believes in, and closing can't be undone: so none is ignored.
    body: z.strictObject({}).optional(),
  } as const;
  serve(routes, operation, (c, { params: { log: name }, query, headers }) =>
    change(c, api, query.timeout_ms, { kind: "close", name, producer: producerOf(headers) }),
  );
}
