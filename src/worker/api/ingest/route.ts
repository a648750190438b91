import { BATCH_BYTES_MAX, INGEST_BYTES_MAX, INGEST_RECORDS_MAX } from "../../../log/limits.ts";
import { allows } from "../../../protocol/auth/grant.ts";
import { mediaTypes } from "../../../protocol/http/media-type.ts";
import { problemContent } from "../../../protocol/http/openapi.ts";
import { deadlineQuery, idempotencyKey, logParams, TIMEOUT_MS } from "../../../protocol/http/parameters.ts";
import { invalidParameter } from "../../../protocol/http/validation.ts";
import * as z from "../../../protocol/http/zod.ts";
import { authorize } from "../../auth/auth.ts";
import { credentialOfSender } from "../../auth/credential.ts";
import { accounts, workingSets } from "../../http/account.ts";
import { binaryBodyDoc, jsonResponseDoc, route, writeProblems } from "../../http/api-route.ts";
import { bytesInFlight } from "../../http/body.ts";
import { readDecompressed } from "../../http/gzip.ts";
import { Ingestion } from "./ingestion.ts";
import { syntaxOf } from "./media-types.ts";
import { producerOfKey } from "./producers.ts";
import { SPAN_BYTES, splitIntoBatches } from "./records.ts";

const ingestQuery = z.strictObject({
  timeout_ms: deadlineQuery.timeout_ms.meta({
    description: "The time limit of each batch in ms, including retries after a change of leader.",
    default: TIMEOUT_MS,
  }),
});

const ingestHeaders = z.object({
  "idempotency-key": idempotencyKey.meta({
    type: "string",
    description:
      "Stores each record once, however often you send the body. Another body under the same key is refused.",
  }),
  "content-encoding": z.string().optional().describe("`gzip`, if the body is compressed."),
});

const ingestOutput = z
  .object({
    stored: z.int().min(0).describe("The number of records in the body. All of them are committed."),
    duplicates: z.int().min(0).describe("How many of them an earlier attempt with this key had stored."),
  })
  .meta({ ...z.openApiName("Ingested"), example: { stored: 1, duplicates: 0 } });

/** `POST …/logs/{log}/ingest`. */
export const ingestRecords = route({
  summary: "Append lines or plain JSON",
  description:
    `Takes a body without an envelope, of up to ${INGEST_BYTES_MAX / 1_048_576} MiB and ` +
    `${INGEST_RECORDS_MAX} records after unpacking. The whole body is checked first: if a record is ` +
    "refused, the problem names its `line`, and nothing is stored. Then it is appended in batches, which " +
    "is not atomic. If a batch fails, the problem describes that batch, and `stored` says how many " +
    "records were at least stored before it. A new name gets a log without a type, if the token also " +
    "allows `create`. The token may be the password of Basic auth, with any user name. The route never " +
    "asks for it, so send it unasked. This route may change before 1.0.\n\n" +
    "A batch has up to 1,000 records and 1 MiB, and counts as one append of its tenant. `timeout_ms` " +
    "applies to each batch, and records of other writers can come between batches. For atomic batches, " +
    "headers, producers and conditions, append to `/records`.\n\n" +
    "A type that ends in `+json` counts as JSON, and curl's default form type as text. " +
    "`application/octet-stream` and `application/gzip` count as text if the unpacked body is UTF-8. Any " +
    "other type, and UTF-16, gets a 415. Gzip is unpacked even without `Content-Encoding`. A line ends " +
    "with LF or CRLF, and a byte order mark is skipped. A body without records succeeds, and does not " +
    "touch the log.\n\n" +
    "JSON is stored as you sent it. A value with half of a surrogate pair is stored as text, or with " +
    "U+FFFD in a log of JSON. A log of the type `application/json` rejects text and bytes with a 409. A " +
    "log of another type takes any lines, but no `application/json` body.",
  allows: (c) => authorize(c, "append", c.req.param("log") ?? "", credentialOfSender(c)),
  security: [{ bearer: ["append"] }],
  problems: [
    ...writeProblems,
    "log-closed",
    "content-type-mismatch",
    "batch-mismatch",
    "too-large",
    "storage-full",
    "quota-exceeded",
    "unsupported-media-type",
  ],
  params: logParams,
  query: ingestQuery,
  headers: ingestHeaders,
  content: {
    required: true,
    content: {
      [mediaTypes.json]: {
        schema: z.unknown().meta({
          description:
            "One value, or one on each line. If the only value is an array, each element is a record.",
          example: { level: "info" },
        }),
      },
      "text/*": binaryBodyDoc(
        "Text, NDJSON or no type: each line that is not empty is a record. A JSON object or array is " +
          "stored as JSON. Any other line is text, or bytes if it is not UTF-8.",
      ),
    },
  },
  responses: {
    200: jsonResponseDoc("All records are committed.", ingestOutput),
    503: { description: "`handler-behind`", content: problemContent },
  },
  async handle({ c, params: { log }, query, headers, grant, context }) {
    const { raw } = c.req;
    // If we ignored it, the sender would believe that its retries are safe.
    if (raw.headers.has("producer-id"))
      throw invalidParameter("header", "producer-id", "only works on /v1/logs/{log}/records");
    const body = await readDecompressed(raw, INGEST_BYTES_MAX, INGEST_RECORDS_MAX);
    const syntax = syntaxOf(raw.headers.get("Content-Type"), body);
    const batches = splitIntoBatches(body, syntax);
    const count = batches.reduce((sum, { length }) => sum + length, 0);
    accounts.get(raw)?.payForRecords(count);
    workingSets.get(raw)?.add(count * SPAN_BYTES + bytesInFlight(body, BATCH_BYTES_MAX));
    const ctx = await context();
    const mayCreate = allows(grant, "create", log);
    const key = headers["idempotency-key"];
    const producer = key === undefined ? null : producerOfKey(key, body, syntax);
    const upload = { log, body, syntax, batches, producer, mayCreate, timeoutMs: query.timeout_ms };
    return c.json(await new Ingestion(ctx, upload).run());
  },
});
