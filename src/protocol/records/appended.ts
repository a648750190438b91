import type { AppendOutcome } from "../../log/outcome.ts";
import type * as z from "../http/zod.ts";
import type { appendOutput } from "./schemas.ts";

/** The answer to an append. It is apart from its schema, which only the OpenAPI document loads. */
export function appendedJson(appended: AppendOutcome): z.infer<typeof appendOutput> {
  const { start, end, tail, index, term, timestamp, duplicate, closed, created } = appended;
  return { start, end, tail, index, term, timestamp, duplicate, closed, ...(created && { created }) };
}
