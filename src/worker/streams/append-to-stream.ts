// Appends in the Durable Streams API. Section numbers refer to its protocol specification.

import { WRITER_SEQ_LENGTH_MAX } from "../../log/limits.ts";
import { appendCommand } from "../../log/state.ts";
import { problemContent } from "../../protocol/http/openapi.ts";
import { producerFromHeaders, producerHeaders } from "../../protocol/http/parameters.ts";
import { ProblemError } from "../../protocol/http/problem.ts";
import { formatOffset, formatOffsetInHistory } from "../../protocol/http/stream-offset.ts";
import { invalidParameter } from "../../protocol/http/validation.ts";
import * as z from "../../protocol/http/zod.ts";
import { executeCommand } from "../../routing/context.ts";
import { route } from "../http/api-route.ts";
import { documentedHeaders } from "./header-docs.ts";
import { closingHeader, endHeaders, progressHeaders } from "./headers.ts";
import { contentTypeOf, messageDocs, readMessages, toOptionalBatch, toRecords } from "./messages.ts";
import { streamParams, writeRefusal } from "./request.ts";

const appendHeaders = z.object({
  "stream-seq": z
    .string()
    .regex(/^[ -~]+$/, "must be printable ASCII")
    .max(WRITER_SEQ_LENGTH_MAX)
    .optional()
    .describe("Must be greater than in every earlier append, compared as text."),
  "stream-closed": closingHeader,
  ...producerHeaders,
});

const progress = ["Stream-Next-Offset", "Stream-Closed", "Producer-Epoch", "Producer-Seq"] as const;

/** `POST`: appends, closes, or both at once (§5.2, §5.3). */
export const appendToStream = route({
  summary: "Append to a stream, close it, or both at once",
  description: "The messages are appended atomically. A request without a body only closes the stream.",
  allows: "append",
  params: streamParams,
  query: null,
  headers: appendHeaders,
  content: { content: messageDocs.given },
  responses: {
    200: { description: "A producer's batch is committed.", headers: documentedHeaders(...progress) },
    204: {
      description: "The append is committed, or was committed before (a producer's retry).",
      headers: documentedHeaders(...progress),
    },
    403: {
      description: "Not allowed; or a newer epoch of the producer has appended.",
      headers: documentedHeaders("Producer-Epoch"),
      content: problemContent,
    },
    409: {
      description:
        "The stream is closed, or has another type; a batch of the producer is missing; or the " +
        "writer's sequence did not increase.",
      headers: documentedHeaders(
        "Stream-Closed",
        "Stream-Next-Offset",
        "Producer-Expected-Seq",
        "Producer-Received-Seq",
      ),
      content: problemContent,
    },
  },
  async handle({ c, api, params: { path: name }, headers, context }) {
    const producer = producerFromHeaders(headers);
    const body = await readMessages(c.req.raw);
    const { "stream-closed": closes, "stream-seq": writerSeq = null } = headers;
    // A request that only closes the stream has no body, and needs no `Content-Type`.
    if (body.length === 0) {
      if (!closes) throw new ProblemError("invalid-body", "The body is empty.");
      const close = { kind: "close", name, producer } as const;
      const { tail, state } = await executeCommand(await context(), close, writeRefusal);
      return c.body(null, 204, {
        ...endHeaders(formatOffsetInHistory(state, tail), state.closed),
        ...progressHeaders(producer, null),
      });
    }
    const contentType = contentTypeOf(c.req.raw.headers);
    if (contentType === null) throw invalidParameter("header", "Content-Type", "is needed with a body");
    const batch = toOptionalBatch(toRecords(body, contentType));
    if (batch === null)
      throw new ProblemError("invalid-body", "The array is empty: there is nothing to append.");
    const command = appendCommand(name, batch, { producer, contentType, writerSeq, closes });
    const { scope, shard } = await context();
    const outcome = await api.shards.command(scope, shard, command);
    const result = outcome.kind === "refused" ? outcome.refusal : outcome;
    // A retry succeeds even if retention has removed the batch's records.
    if ("reason" in result && result.reason !== "batch-trimmed")
      throw writeRefusal(result, name, producer?.seq);
    const { tail, tailEpoch, closed, producerSeq } = result;
    const offset = formatOffset(tail, 0, tailEpoch);
    // The status tells a producer whether its batch was new.
    const status = producer !== null && outcome.kind === "appended" && !outcome.duplicate ? 200 : 204;
    return c.body(null, status, { ...endHeaders(offset, closed), ...progressHeaders(producer, producerSeq) });
  },
});
