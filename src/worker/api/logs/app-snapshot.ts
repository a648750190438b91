// The routes for a log's snapshot: an application's state at a position in the log, so that readers need not
// start from the first record. It has nothing to do with Raft's snapshots.

import { APP_SNAPSHOT_BYTES_MAX } from "../../../log/limits.ts";
import { APP_SNAPSHOT_KEY } from "../../../log/metadata.ts";
import { encodeRecords, type RawRecord } from "../../../log/records.ts";
import { toSeq } from "../../../log/types.ts";
import { JSON_DEPTH_MAX, SCAN_FAILED, valueEnd, whitespaceEnd } from "../../../protocol/http/json-scanner.ts";
import { mediaTypes, parseMediaType } from "../../../protocol/http/media-type.ts";
import { consistencyQuery, logParams, naturalParameter } from "../../../protocol/http/parameters.ts";
import { isUtf8 } from "../../../protocol/http/parse-json.ts";
import { ProblemError } from "../../../protocol/http/problem.ts";
import { formatOffset, formatOffsetInHistory } from "../../../protocol/http/stream-offset.ts";
import * as z from "../../../protocol/http/zod.ts";
import { snapshotJson } from "../../../protocol/records/page-body.ts";
import { bytesRecord } from "../../../protocol/records/record-input.ts";
import { snapshotOutput } from "../../../protocol/records/schemas.ts";
import { executeCommand, queryLog, renewLog, requireLogFound } from "../../../routing/context.ts";
import { meteredBody } from "../../http/account.ts";
import {
  binaryBodyDoc,
  jsonResponseDoc,
  missingLogProblems,
  queryWithTimeout,
  route,
  writeProblems,
} from "../../http/api-route.ts";
import { readBody } from "../../http/body.ts";
import { purgeCachedPages } from "../../reading/page-cache.ts";

const putQuery = queryWithTimeout({
  before: naturalParameter().meta({
    description: "The snapshot covers all records before this sequence number.",
    example: 1,
  }),
  trim: z.enum(["true", "false"]).default("false").meta({
    description: "Also trim the records that the snapshot covers. This can't be undone.",
    default: "false",
  }),
});

const savedOutput = z
  .object({
    before: z.int().min(0).describe("The position of the log's snapshot now."),
    stored: z
      .boolean()
      .describe("False if the log already had another snapshot at this position or later, and kept it."),
  })
  .meta({ ...z.openApiName("SnapshotSaved"), example: { before: 1, stored: true } });

/**
 * `PUT …/logs/{log}/snapshot`. It needs `admin`, as a trim does: a snapshot may be all that is left of the
 * records before it.
 */
export const putSnapshot = route({
  summary: "Store a snapshot",
  description:
    "A log keeps one snapshot: the state of an application at a position in the log. Only a snapshot " +
    "at a later position replaces it, so the request can be sent again. The records from `before` on " +
    "must not be trimmed. " +
    "The snapshot counts towards a tenant's bytes. At that limit, or in a full cluster, a new snapshot " +
    "can't be larger than the old one. A recreated log needs a record before it can have a snapshot.",
  allows: "admin",
  problems: [
    ...writeProblems,
    "beyond-tail",
    "trimmed",
    "too-large",
    "storage-full",
    "quota-exceeded",
    "unhandled-records",
  ],
  params: logParams,
  query: putQuery,
  content: {
    required: true,
    content: {
      [mediaTypes.json]: { schema: { description: "Any JSON value.", example: { count: 1 } } },
      [mediaTypes.raw]: binaryBodyDoc("Bytes."),
      "*/*": binaryBodyDoc(
        "With any other type, the body is stored as text if it is UTF-8, and as bytes otherwise.",
      ),
    },
  },
  responses: { 200: jsonResponseDoc("The log has a snapshot at `before`, or a later one.", savedOutput) },
  async handle({ c, params: { log: name }, query, context }) {
    const value = encodeRecords([await stateIn(c.req.raw)]);
    const ctx = await context();
    const before = toSeq(query.before);
    const saved = await executeCommand(ctx, { kind: "snapshot", name, before, value });
    if (query.trim === "true") {
      await executeCommand(ctx, { kind: "trim", name, before }).catch(afterSnapshot);
      purgeCachedPages(c, name);
    }
    return c.json({ before: saved.before, stored: saved.stored });
  },
});

/** The snapshot is committed. So if its trim fails, the problem must not say that nothing happened. */
function afterSnapshot(error: unknown): never {
  if (!(error instanceof ProblemError)) throw error;
  if (error.kind === "unhandled-records")
    throw new ProblemError(error.kind, `The snapshot is stored. ${error.message}`, error.options);
  const detail = `The snapshot is stored, but its trim was not confirmed (${error.kind}).`;
  throw new ProblemError("outcome-unknown", detail, { cause: error });
}

/** The body of a request, as a record. Throws the problems of `readBody`, and `invalid-body`. */
async function stateIn(request: Request): Promise<RawRecord> {
  const { essence } = parseMediaType(request.headers.get("Content-Type"));
  const body = await readBody(request, APP_SNAPSHOT_BYTES_MAX);
  // If someone forgets the body and sends `trim=true`, an empty snapshot would replace the records for good.
  if (body.length === 0) throw new ProblemError("invalid-body", "The body is empty.");
  if (essence === mediaTypes.raw) return { format: "binary", headers: [], value: body };
  if (essence !== mediaTypes.json) return bytesRecord(body);
  const start = whitespaceEnd(body, 0);
  const end = isUtf8(body) ? valueEnd(body, start, JSON_DEPTH_MAX) : SCAN_FAILED;
  if (end === SCAN_FAILED || whitespaceEnd(body, end) < body.length)
    throw new ProblemError(
      "invalid-body",
      `The body must be one JSON value in UTF-8, at most ${JSON_DEPTH_MAX} levels deep.`,
    );
  return { format: "json", headers: [], value: body.subarray(start, end) };
}

const foundOutput = z
  .object({
    snapshot: z.union([snapshotOutput, z.null()]).describe("The snapshot, or null if the log has none."),
    streamOffset: z
      .string()
      .describe(
        "The `offset` from which a reader of Durable Streams gets the records that are not in the snapshot.",
      ),
  })
  .meta({
    ...z.openApiName("SnapshotFound"),
    example: {
      snapshot: { before: 1, timestamp: 1767225600000, json: { count: 1 } },
      streamOffset: formatOffset(1, 0, 1767225600000),
    },
  });

/** `GET …/logs/{log}/snapshot`. */
export const getSnapshot = route({
  summary: "Get a log's snapshot",
  description:
    "To get the snapshot together with the records after it, read the log with `from=snapshot`. " +
    "Unlike that read, this route needs a token even for a public log.",
  allows: "read",
  problems: missingLogProblems,
  params: logParams,
  query: z.strictObject(consistencyQuery),
  responses: { 200: jsonResponseDoc("The snapshot, if there is one.", foundOutput) },
  async handle({ c, params: { log: name }, query, context }) {
    const ctx = await context();
    const noRecords = { until: 0, recordsMax: 0, bytesMax: 0, waitMs: 0 };
    const answer = await queryLog(ctx, { kind: "page", name, from: { at: "snapshot" }, ...noRecords }, query);
    const { snapshot = null, state, from } = requireLogFound(answer, name);
    await renewLog(ctx, name, state, false);
    const snapshotText = snapshot && snapshotJson(snapshot, false);
    // Without a snapshot, `from` is the first record that the log ever had. The offset -1 would skip trimmed
    // records silently.
    const text = `{"streamOffset":"${formatOffsetInHistory(state, from)}","snapshot":${snapshotText}}`;
    const body = new TextEncoder().encode(text);
    const headers = { "Content-Type": mediaTypes.json, "Cache-Control": "no-store" };
    return new Response(meteredBody(c.req.raw, body as Uint8Array<ArrayBuffer>), { headers });
  },
});

/** `DELETE …/logs/{log}/snapshot`. */
export const deleteSnapshot = route({
  summary: "Delete a log's snapshot",
  description:
    "Idempotent. If records are trimmed, a read from `snapshot` is refused until there is a new one.",
  allows: "admin",
  problems: writeProblems,
  params: logParams,
  responses: { 204: { description: "The log has no snapshot." } },
  async handle({ c, params: { log: name }, context }) {
    await executeCommand(await context(), {
      kind: "metadata",
      name,
      key: APP_SNAPSHOT_KEY,
      value: null,
      expectedVersion: null,
    });
    return c.body(null, 204);
  },
});
