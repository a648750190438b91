import { withFingerprint } from "../../../log/fingerprint.ts";
import type { Refusal } from "../../../log/outcome.ts";
import { appendCommand } from "../../../log/state.ts";
import { allows, assertAllowed } from "../../../protocol/auth/grant.ts";
import { mediaTypes } from "../../../protocol/http/media-type.ts";
import {
  fencingToken,
  idempotencyKey,
  ifMatchHeader,
  logParams,
  nativeProducerHeaders,
  naturalParameter,
  producerFromHeaders,
} from "../../../protocol/http/parameters.ts";
import { ProblemError } from "../../../protocol/http/problem.ts";
import { invalidParameter } from "../../../protocol/http/validation.ts";
import * as z from "../../../protocol/http/zod.ts";
import { batchInput, readBatch } from "../../../protocol/records/append-body.ts";
import { appendedJson } from "../../../protocol/records/appended.ts";
import { recordInput } from "../../../protocol/records/record-input.ts";
import { appendOutput } from "../../../protocol/records/schemas.ts";
import { executeCommand } from "../../../routing/context.ts";
import { refusalProblem } from "../../../routing/refusal.ts";
import {
  binaryBodyDoc,
  jsonResponseDoc,
  queryWithTimeout,
  route,
  writeProblems,
} from "../../http/api-route.ts";
import { readBody } from "../../http/body.ts";
import { endingWithRequest } from "../../http/request-context.ts";

const appendQuery = queryWithTimeout({
  expected_seq: naturalParameter().optional().describe("Append only if this is the log's tail."),
  fencing_token: fencingToken.optional().describe("Append only if this is the log's fencing token."),
  close: z.enum(["true", "false"]).default("false").meta({
    description: "Close the log with this batch. That can't be undone, and needs `close` or `admin`.",
    default: "false",
  }),
  create: z
    .enum(["true", "false", "untyped"])
    .default("true")
    .meta({
      description:
        "Whether this append may create the log. With `untyped`, a new log gets no media type, so it " +
        "accepts any kind of record.",
      default: "true",
    }),
});

const appendHeaders = z.object({
  "if-match": ifMatchHeader(
    0,
    "must be one tail token: the ETag of the log",
    "The same condition as `expected_seq`: the log's `ETag`.",
  ),
  "idempotency-key": idempotencyKey,
  ...nativeProducerHeaders,
});

/** What each value of the parameter `create` adds to the command. */
const creations = { true: { creates: "typed" }, untyped: { creates: "untyped" }, false: {} } as const;

/** Like `refusalProblem`, but explains that the token isn't allowed to create the missing log. */
export function refusalWithoutCreate(refusal: Refusal, log: string): ProblemError {
  const problem = refusalProblem(refusal, log);
  if (refusal.reason !== "log-not-found" || refusal.deleted) return problem;
  return new ProblemError(
    problem.kind,
    `${problem.message} The token does not allow "create", so it can't create the log.`,
  );
}

/**
 * `POST …/logs/{log}/records`. It checks the batch, and gives it to `executeCommand`. From there,
 * `routing/shards.ts` finds the log's shard, and `routing/to-leader.ts` finds that shard's leader and
 * retries.
 */
export const appendRecords = route({
  summary: "Append records atomically",
  description:
    "The first append to a new name creates the log, if the token also allows `create`. If all its " +
    "records are JSON values, the log gets the type `application/json`. An append that expects " +
    "earlier records creates no log, and no append brings a deleted log back. " +
    "A record is rejected if it repeats a header name, or has a string with an unpaired surrogate.",
  allows: "append",
  problems: [
    ...writeProblems,
    "log-closed",
    "content-type-mismatch",
    "sequence-mismatch",
    "fenced",
    "stale-producer-epoch",
    "producer-sequence-gap",
    "batch-mismatch",
    "batch-trimmed",
    "too-large",
    "storage-full",
    "quota-exceeded",
    "handler-behind",
  ],
  params: logParams,
  query: appendQuery,
  headers: appendHeaders,
  content: {
    required: true,
    content: {
      [mediaTypes.json]: { schema: batchInput },
      [mediaTypes.ndjson]: { schema: recordInput.meta({ description: "One record per line." }) },
      [mediaTypes.framed]: binaryBodyDoc(
        "Each record is preceded by its length (4 bytes, big-endian). This is the fastest way to " +
          "append many records.",
      ),
      "*/*": binaryBodyDoc("Any other type: the body is one record."),
    },
  },
  responses: { 200: jsonResponseDoc("The records are committed.", appendOutput) },
  async handle({ c, params: { log: name }, query, headers, grant, context }) {
    if (query.close === "true") assertAllowed(grant, "close", name);
    const tail = headers["if-match"];
    if (tail !== undefined && query.expected_seq !== undefined)
      throw invalidParameter(
        "header",
        "if-match",
        "can't be combined with expected_seq, which means the same",
      );
    const tuple = producerFromHeaders(headers);
    const conditions = {
      expectedSeq: query.expected_seq ?? tail ?? null,
      fencingToken: query.fencing_token ?? null,
      closes: query.close === "true",
    };
    const { contentType, count, records } = await readBatch(
      c.req.raw.headers.get("Content-Type"),
      (bytesMax) => readBody(c.req.raw, bytesMax),
    );
    const mayCreate = allows(grant, "create", name);
    const creation = creations[mayCreate ? query.create : "false"];
    const options = { ...conditions, ...creation, contentType, producer: withFingerprint(tuple, records) };
    const command = appendCommand(name, { count, records }, options);
    const explain = mayCreate ? refusalProblem : refusalWithoutCreate;
    const ctx = endingWithRequest(c, await context());
    return c.json(appendedJson(await executeCommand(ctx, command, explain)));
  },
});
