// Tells an operator what became of the calls in a log, and which of its records a handler emitted.

import { clipBatch, decodeRecords } from "../../log/records.ts";
import { logName, naturalParameter } from "../../protocol/http/parameters.ts";
import { ProblemError } from "../../protocol/http/problem.ts";
import * as z from "../../protocol/http/zod.ts";
import type { CallOutcome } from "../../protocol/transport/layer.ts";
import type { PageResult } from "../../protocol/transport/requests.ts";
import { notOlderThan, queryLog, type RequestContext, requireLogFound } from "../../routing/context.ts";
import { jsonResponseDoc, missingLogProblems, queryWithTimeout, route } from "../../worker/http/api-route.ts";
import { declarations } from "../isolate/declarations.ts";
import { callIn } from "../rules/call-header.ts";
import { handlesLog } from "../rules/plan.ts";
import { nullIfHandlerUnknown, sendReadOnlyOperation } from "./operations.ts";

/** How much of the log one request looks at. */
const pageLimits = { recordsMax: 250, bytesMax: 1_048_576, waitMs: 0 };

const example = { seq: 7, handler: "ledger", status: "returned", detail: '{"paid":true}' };

const recordActivity = z
  .object({
    seq: z.int().min(0).describe("The record's sequence number."),
    handler: z.string().describe("The handler that emitted the record, or that it calls."),
    status: z
      .enum(["emitted", "returned", "failed", "pending", "gone"])
      .describe("`emitted` for an output or a timer, or else a call's outcome. `gone` is no longer known."),
    detail: z
      .string()
      .nullable()
      .describe(
        "The result as JSON text, the error, or what holds up a pending call. Null if there is none.",
      ),
  })
  .meta({ ...z.openApiName("RecordActivity"), example });

export const activityOutput = z
  .object({
    records: z
      .array(recordActivity)
      .describe("The calls and emitted records before `next`, in order. Any page may be empty."),
    next: z.int().min(0).describe("Where the next page begins. It equals `from` at the end of the log."),
  })
  .meta({ ...z.openApiName("HandlerActivity"), example: { records: [example], next: 8 } });

type RecordActivity = z.infer<typeof recordActivity>;

/** `GET /v1/handlers-activity`. Results and errors are private, so the token must cover all logs. */
export const getHandlerActivity = route({
  summary: "List a log's calls with their outcomes, and its emitted records",
  description: `A page covers up to ${pageLimits.recordsMax} records. It may miss the newest ones.`,
  allows: "read",
  problems: missingLogProblems,
  query: queryWithTimeout({
    log: logName,
    from: naturalParameter()
      .default(0)
      .meta({ description: "The first sequence number. Trimmed records are skipped.", default: 0 }),
  }),
  responses: { 200: jsonResponseDoc("One page.", activityOutput) },
  handle: async ({ c, query, context }) => c.json(await activityIn(await context(), query.log, query.from)),
});

async function activityIn(ctx: RequestContext, name: string, from: number) {
  const query = { kind: "page", name, from: { at: "seq", seq: from }, until: null, ...pageLimits } as const;
  const answer = await queryLog(ctx, query, notOlderThan(0));
  const page = requireLogFound(answer, name);
  const { emitted, calls } = recordsIn(page);
  const records = [...emitted];
  let next = Math.max(from, page.earliest, page.next);
  for (const [handler, seqs] of calls) {
    const outcomes = await outcomesOf({ ...ctx, shard: answer.shard }, handler, { ...page, name }, seqs);
    for (const [at, seq] of seqs.entries()) {
      const outcome = outcomes[at];
      if (outcome === undefined) next = Math.min(next, seq);
      else records.push({ seq, handler, status: outcome.status, detail: detailOf(outcome) });
    }
  }
  return { records: records.filter(({ seq }) => seq < next).sort((a, b) => a.seq - b.seq), next };
}

/** A page's emitted records, and the sequence numbers of its calls by handler. */
function recordsIn({ batches, from, next }: PageResult) {
  const emitted: RecordActivity[] = [];
  const calls = new Map<string, number[]>();
  for (const { start, records } of batches.map((batch) => clipBatch(batch, from, next)))
    for (const [at, { headers, emittedBy }] of decodeRecords(records).entries()) {
      const seq = start + at;
      const called = callIn(headers)?.handler;
      if (called !== undefined) calls.set(called, [...(calls.get(called) ?? []), seq]);
      if (emittedBy !== undefined) emitted.push({ seq, handler: emittedBy, status: "emitted", detail: null });
    }
  return { emitted, calls };
}

const gone = { status: "gone" } as const;

/** The outcomes of the first calls in `seqs`. Throws `unavailable` if the log has left the shard. */
async function outcomesOf(
  ctx: RequestContext,
  handler: string,
  { name: log, log: incarnation }: PageResult & { readonly name: string },
  seqs: readonly number[],
): Promise<readonly CallOutcome[]> {
  const operation = { kind: "calls", log, incarnation, seqs } as const;
  const answer = await sendReadOnlyOperation(ctx, handler, operation).catch(nullIfHandlerUnknown);
  if (answer?.outcomes.length === 0) throw new ProblemError("unavailable", `A split has just moved ${log}.`);
  const declared = declarations().find(({ name }) => name === handler);
  // Either the handler's data was deleted, or a deployment has not reached the leader yet.
  if (answer === null) return seqs.map(() => (declared ? { status: "pending", obstacle: null } : gone));
  // A fork outside the handler's pattern inherits calls, but nothing will ever handle them there.
  const isOutside = declared !== undefined && !handlesLog(declared, log);
  return answer.outcomes.map((outcome) => (isOutside && outcome.status === "pending" ? gone : outcome));
}

function detailOf(outcome: CallOutcome): string | null {
  switch (outcome.status) {
    case "returned":
      return outcome.json;
    case "failed":
      return outcome.error;
    case "pending":
      return outcome.obstacle;
    case "gone":
      return null;
  }
}
