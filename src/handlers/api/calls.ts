// Calls a handler (decision 44).
//
// A caller only ever finds a result through its call's id and record, never by its position.

import { timeSortedId } from "../../client/appending.ts";
import type { AppendOutcome } from "../../log/outcome.ts";
import type { RawRecord } from "../../log/records.ts";
import { appendCommand } from "../../log/state.ts";
import { allows, type Grant } from "../../protocol/auth/grant.ts";
import { mediaTypes } from "../../protocol/http/media-type.ts";
import { idempotencyKey, logName, naturalParameter } from "../../protocol/http/parameters.ts";
import { ProblemError } from "../../protocol/http/problem.ts";
import * as z from "../../protocol/http/zod.ts";
import { readRecord } from "../../protocol/records/append-body.ts";
import { recordInput } from "../../protocol/records/record-input.ts";
import type { CallOutcome } from "../../protocol/transport/layer.ts";
import { UNREACHABLE_SEQ } from "../../protocol/transport/settling.ts";
import type { RequestContext } from "../../routing/context.ts";
import { refusalProblem } from "../../routing/refusal.ts";
import { refusalWithoutCreate } from "../../worker/api/logs/append.ts";
import { jsonResponseDoc, queryWithTimeout, route, writeProblems } from "../../worker/http/api-route.ts";
import { readBody } from "../../worker/http/body.ts";
import { endingWithRequest } from "../../worker/http/request-context.ts";
import { declarations, type WorkerDeclaration } from "../isolate/declarations.ts";
import { whyNotCall } from "../isolate/running-handler.ts";
import { handlesLog } from "../rules/plan.ts";
import { mayInspectHandlers } from "../wire/exposure.ts";
import { callBatch, encodeBySchema } from "./call-record.ts";
import { assertCallerFits, CALLER_RULE, callerOf, isCallerName, producerIdOf, rateOf } from "./caller.ts";
import { handlerNotFound, handlerParams } from "./operations.ts";
import { encodeUserValue, readUserCall } from "./user-call.ts";

const DEFAULT_WAIT_MS = 10_000;

export const handlerLogParams = handlerParams.extend({ log: logName });

export const callQuery = queryWithTimeout({
  wait: naturalParameter(0, 60_000)
    .default(DEFAULT_WAIT_MS)
    .meta({ description: "The longest wait for the result, in ms.", default: DEFAULT_WAIT_MS }),
  create: z
    .enum(["true", "false"])
    .default("true")
    .meta({ description: "Whether the call may create the log, which needs `create`.", default: "true" }),
  caller: z
    .string()
    .refine(isCallerName, CALLER_RULE)
    .optional()
    .meta({
      description:
        "What the handler gets as `caller`, in place of the token's subject. It needs `read`, `append` and " +
        "`admin` on all logs.",
    }),
});

export const callHeaders = z.object({
  "idempotency-key": idempotencyKey.meta({
    type: "string",
    description:
      "The call's id. Each caller has its own ids. The default is a random one, which you never learn if " +
      "the response is lost.",
  }),
});

const callOutput = z
  .object({
    seq: z.int().describe("The sequence number of the call's record."),
    duplicate: z.boolean().describe("Whether an earlier attempt had already stored the record."),
    result: z.unknown().optional().describe("What the function returned. Missing if it returned nothing."),
  })
  .meta({ ...z.openApiName("CallResult"), example: { seq: 7, duplicate: false, result: { paid: true } } });

/** `POST /v1/handlers/{handler}/logs/{log}/calls`. */
export const callHandler = route({
  summary: "Append a record, and wait for the handler's result",
  description:
    "Responds once the result is committed. A repeat with the same `Idempotency-Key` and record gets the " +
    "same result for at least a day, and is not applied again. To start a deleted or expired log again, " +
    "create it first. The record must be a JSON value without headers that fits the handler's " +
    "`expose.call` and `expose.maxCallBytes`, and the schema's output is stored. That does not apply if " +
    "the token also allows `read` and `append` on all logs.",
  allows: "call",
  problems: [
    ...writeProblems,
    "not-found",
    "call-failed",
    "call-pending",
    "nested-call",
    "result-gone",
    "invalid-value",
    "log-closed",
    "content-type-mismatch",
    "batch-mismatch",
    "batch-trimmed",
    "too-large",
    "storage-full",
    "quota-exceeded",
    "handler-behind",
    "handler-blocked",
  ],
  params: handlerLogParams,
  query: callQuery,
  headers: callHeaders,
  content: { required: true, content: { [mediaTypes.json]: { schema: recordInput } } },
  responses: { 200: jsonResponseDoc("The handler has applied the record.", callOutput) },
  async handle({ c, params, query, headers, grant, context }) {
    const { raw } = c.req;
    const { text, index } = await performCall({
      params,
      query,
      headers,
      grant,
      record: (limit) =>
        readRecord(raw.headers.get("Content-Type"), (usual) => readBody(raw, limit ?? usual)),
      context: async (timeoutMs) => endingWithRequest(c, await context(timeoutMs)),
    });
    return new Response(text, {
      headers: { "Content-Type": mediaTypes.json, "Timberline-Index": `${index}` },
    });
  },
});

/** One attempt of a call, which has come over HTTP or through `direct-calls.ts`. */
interface CallRequest {
  readonly grant: Grant;
  readonly params: z.output<typeof handlerLogParams>;
  readonly query: z.output<typeof callQuery>;
  readonly headers: z.output<typeof callHeaders>;
  /** Reads the body. A caller who is refused anyway must not cost that much. */
  record(bytesMax?: number): Promise<RawRecord>;
  context(timeoutMs: number): Promise<RequestContext>;
}

interface CallSuccess {
  /** The JSON of `callOutput`. */
  readonly text: string;
  /** A read at this Raft index sees all that the call has changed. */
  readonly index: number;
}

/** Appends the record, and waits for its result. Throws the problems of `callHandler`. */
export async function performCall({
  grant,
  params,
  query,
  headers,
  record,
  context,
}: CallRequest): Promise<CallSuccess> {
  const { handler, log } = params;
  const caller = callerOf(grant, log, query.caller);
  const declaration = findDeclaration(params, caller.isUser ? "call" : null);
  const isHandled = !(declaration instanceof ProblemError);
  if (isHandled) assertCallerFits(caller, declaration);
  const nesting = whyNotCall();
  if (nesting !== null) throw new ProblemError("nested-call", nesting);

  const id = headers["idempotency-key"] ?? timeSortedId();
  const sent = await (caller.isUser ? readUserCall(exposedHandler(handler, "call"), record) : record());
  const batch = await callBatch(sent, { handler, caller: caller.name }, async (given) => {
    if (!isHandled) throw declaration;
    return caller.isUser
      ? encodeUserValue(declaration, log, given)
      : encodeBySchema(declaration.schema, given);
  });
  // Suppose that a deposit is applied, its answer is lost, and a stricter schema is deployed. If the repeat
  // were refused, its caller would deposit again. So the log is asked whether it has the record already.
  const { rejection } = batch;
  if (rejection !== null && headers["idempotency-key"] === undefined) throw rejection;

  const mayCreate = allows(grant, "create", log);
  const command = appendCommand(log, batch, {
    ...(mayCreate && query.create === "true" && { creates: "typed" }),
    expectedSeq: rejection === null ? null : UNREACHABLE_SEQ,
    contentType: batch.contentType,
    producer: { id: producerIdOf(caller, id), epoch: 0, seq: 0, fingerprint: batch.fingerprint },
  });
  const { api, scope, shard } = await context(query.wait + query.timeout_ms);
  const rate = isHandled && rateOf(grant, declaration.expose.maxCallBytes);
  const terms = isHandled && { call: { handler, waitMs: query.wait, ...(rate && { rate }) } };
  const request = { kind: "command", command, ...terms } as const;
  const answer = await api.shards.toLeader(scope, shard, log, request).catch((error) => withId(error, id));

  const { outcome, call: result = { status: "pending", obstacle: null } } = answer;
  if (outcome.kind === "refused") {
    // A log that is being restored can't tell yet whether it has the record.
    if (rejection !== null && outcome.refusal.reason !== "log-incomplete") throw rejection;
    throw (mayCreate ? refusalProblem : refusalWithoutCreate)(outcome.refusal, log);
  }
  const stored = { id, seq: outcome.start };
  if (!isHandled) throw callProblem({ status: "gone" }, stored, grant);
  if (result.status !== "returned") throw callProblem(result, stored, grant);
  return successOf(outcome, result);
}

/**
 * Throws `forbidden` unless the handler has this part of `expose`. A user can't tell a private handler from a
 * missing one. The problem does not suggest a wider token, which would give every user all the data.
 *
 * Suppose that a handler is `(order) => payments.charge(order)`, and customers append to its logs. Its author
 * never meant to return anything. So a customer may only call a handler that says so.
 */
function exposedHandler(handler: string, needed: "call" | "state"): WorkerDeclaration {
  const declaration = declarations().find(({ name }) => name === handler);
  if (declaration?.expose[needed]) return declaration;
  const detail = `No exposed handler has this name. Check its spelling, and that it has expose.${needed}.`;
  throw new ProblemError("forbidden", detail);
}

/** Returns the problem `not-found` if no such handler has the log. Throws as `exposedHandler`. */
export function findDeclaration(
  { handler, log }: z.output<typeof handlerLogParams>,
  needed: "call" | "state" | null,
): WorkerDeclaration | ProblemError {
  const declaration =
    needed === null ? declarations().find(({ name }) => name === handler) : exposedHandler(handler, needed);
  if (declaration === undefined) return handlerNotFound(handler);
  if (handlesLog(declaration, log)) return declaration;
  return new ProblemError("not-found", `${handler} handles ${declaration.pattern}, and not ${log}.`);
}

const howToAsk = (id: string): string => `To get the outcome, repeat the call with the id ${id}.`;

function withId(error: unknown, id: string): never {
  if (!(error instanceof ProblemError) || error.kind !== "outcome-unknown") throw error;
  const members = { ...error.options.members, id };
  throw new ProblemError(error.kind, `${error.message} ${howToAsk(id)}`, { members });
}

function successOf(
  { start, duplicate }: AppendOutcome,
  { json, index }: Extract<CallOutcome, { status: "returned" }>,
): CallSuccess {
  const text = `{"seq":${start},"duplicate":${duplicate}${json === null ? "" : `,"result":${json}`}}`;
  return { text, index };
}

/** Only operators see errors, which may quote a secret, or the record of another caller. */
function callProblem(
  outcome: Exclude<CallOutcome, { status: "returned" }>,
  members: { readonly id: string; readonly seq: number },
  grant: Grant,
): ProblemError {
  const shown = (label: string, error: string | null): string =>
    error !== null && mayInspectHandlers(grant) ? ` ${label}: ${error.split("\n", 1)[0]}` : "";
  switch (outcome.status) {
    case "failed": {
      const detail =
        "The handler gave up on the call. It changed no state and emitted nothing, but its requests to " +
        `other services may have taken effect.${shown("Cause", outcome.error)}`;
      return new ProblemError("call-failed", detail, { members });
    }
    case "pending": {
      const detail = `The call is stored, but has no result yet. ${howToAsk(members.id)}`;
      return new ProblemError("call-pending", detail + shown("Its log waits", outcome.obstacle), { members });
    }
    case "gone": {
      const detail = "The call was stored, and may have been applied. Its result is no longer known.";
      return new ProblemError("result-gone", detail, { members });
    }
  }
}
