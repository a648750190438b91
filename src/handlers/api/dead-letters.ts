// The routes that list, retry and dismiss dead letters: records that a handler has given up on. A retry or
// dismissal first lists a page, and then acts on exactly those letters.

import { toSeq } from "../../log/types.ts";
import { logName } from "../../protocol/http/parameters.ts";
import { ProblemError } from "../../protocol/http/problem.ts";
import * as z from "../../protocol/http/zod.ts";
import { encodePageBody } from "../../protocol/records/page-body.ts";
import { recordOutput } from "../../protocol/records/schemas.ts";
import { inEachShard, type RequestContext } from "../../routing/context.ts";
import { changeEachShard } from "../../worker/api/cluster/steps.ts";
import { jsonResponseDoc, queryWithTimeout, route } from "../../worker/http/api-route.ts";
import { cursorOutput, listQuery } from "../../worker/http/query-and-headers.ts";
import { type Letter, letterId } from "../rules/letters.ts";
import {
  countReplayInLog,
  describeHandler,
  handlerNotFound,
  handlerParams,
  nullIfHandlerUnknown,
  sendOperation,
  sendReadOnlyOperation,
} from "./operations.ts";
import { emittedOutput, limitParameter, limitPerShard, mergedPage, outputJson, PAGE_MAX } from "./pages.ts";

const selectionFields = {
  log: logName.optional().meta({ description: "Select only the dead letters of this log." }),
  cursor: listQuery("letters", z.string().regex(/^\S+ \d+ \S+ \d+$/)).cursor,
};

const selectionInput = z
  .strictObject({
    ...selectionFields,
    seq: z.int().min(0).optional().describe("Select only the dead letter of this record. Requires `log`."),
  })
  .refine(({ log, seq }) => seq === undefined || log !== undefined, { path: ["seq"], message: "needs log" })
  .meta({ ...z.openApiName("DeadLetterSelection"), example: { log: "orders" } });

interface LetterPage {
  readonly letters: readonly Letter[];
  readonly cursor: string | null;
  /** What each shard has listed, by the shard's name. It may go beyond the page. */
  readonly listed: ReadonlyMap<string, readonly Letter[]>;
  readonly isDeclared: boolean;
}

/** Throws `not-found` and `log-not-found`. */
async function pageOf(
  ctx: RequestContext,
  handler: string,
  { log, seq, cursor }: z.infer<typeof selectionInput>,
  limit: number,
): Promise<LetterPage> {
  const { isDeclared } = await describeHandler(ctx, handler);
  const operation = {
    kind: "letters",
    log: log ?? null,
    seq: seq ?? null,
    after: cursor ?? null,
    limit: limitPerShard(ctx, log, limit),
  } as const;
  const listed = new Map<string, readonly Letter[]>();
  const lists = await inEachShard(ctx, async (there) => {
    const list = await sendReadOnlyOperation(there, handler, operation).catch(nullIfHandlerUnknown);
    listed.set(there.shard.name, list?.letters ?? []);
    return { items: list?.letters ?? [], next: list?.next ?? null };
  });
  if (lists.every(({ items }) => items.length === 0) && cursor === undefined && log !== undefined) {
    if (seq !== undefined)
      throw new ProblemError("not-found", `${handler} has no dead letter for record ${seq} of ${log}.`);
    // A mistyped name must not look like a log without letters.
    if (isDeclared) await countReplayInLog(ctx, handler, log, null);
  }
  const page = mergedPage(lists, letterId, limit);
  return { letters: page.items, cursor: page.cursor, listed, isDeclared };
}

const example = {
  log: "orders",
  seq: 7,
  count: 1,
  error: "NonRetryableError: no such customer",
  attempts: 1,
  failed_at: 1767225600120,
  record: { seq: 7, timestamp: 1767225600000, headers: {}, json: { customer: 0 } },
  output: null,
};

export const letterOutput = z
  .object({
    log: z.string().describe("The record's log."),
    seq: z.int().min(0).describe("The record's sequence number."),
    count: z
      .int()
      .min(1)
      .describe(
        "The number of records. It is more than 1 only for records that were gone before they were handled.",
      ),
    error: z.string().describe("The last error. Its first line is a summary, and the stack follows."),
    attempts: z.int().min(0).describe("How often the record has failed."),
    failed_at: z.int().describe("The last failure, in ms since the epoch."),
    record: recordOutput
      .or(z.null())
      .describe("A copy of the record. Null if it was gone or is over 8 KiB, and for a refused output."),
    output: emittedOutput
      .or(z.null())
      .describe("An output of the record that its target log refused. Null if the record itself failed."),
  })
  .meta({ ...z.openApiName("DeadLetter"), example });

const lettersOutput = z
  .object({ dead_letters: z.array(letterOutput), cursor: cursorOutput })
  .meta({ ...z.openApiName("DeadLetters"), example: { dead_letters: [example], cursor: null } });

/** The record is never parsed, so that its JSON keeps its bytes. */
function letterJson({
  log,
  seq,
  count,
  error,
  attempts,
  failedAt,
  timestamp,
  record,
  output,
}: Letter): string {
  const facts = JSON.stringify({ log, seq, count, error, attempts, failed_at: failedAt }).slice(1, -1);
  const fields = `${facts},"output":${output && outputJson(output)}`;
  if (record === null || timestamp === null) return `{${fields},"record":null}`;
  const from = toSeq(seq);
  const batches = [{ start: from, count: 1, timestamp, records: record }];
  const copy = new TextDecoder().decode(encodePageBody({ batches, from, next: toSeq(seq + 1) }, "json"));
  return `{${fields},"record":${copy}}`;
}

/** `GET /v1/handlers/{handler}/dead-letters`. */
export const listDeadLetters = route({
  summary: "List a handler's open dead letters",
  description: "A page may be short or empty, and still have a `cursor`.",
  allows: "read",
  problems: ["not-found", "log-not-found"],
  params: handlerParams,
  query: queryWithTimeout({
    ...selectionFields,
    limit: limitParameter("letters"),
  }),
  responses: { 200: jsonResponseDoc("Dead letters, by log and sequence number.", lettersOutput) },
  async handle({ c, params: { handler }, query, context }) {
    const { letters, cursor } = await pageOf(await context(), handler, query, query.limit);
    const body = `{"dead_letters":[${letters.map(letterJson).join(",")}],"cursor":${JSON.stringify(cursor)}}`;
    return c.body(body, 200, { "Content-Type": "application/json" });
  },
});

const selectedOutput = z
  .object({ count: z.int().min(0).describe("How many letters this page had."), cursor: cursorOutput })
  .meta({ ...z.openApiName("DeadLetterCount"), example: { count: 1, cursor: null } });

const selectionRoute = (kind: "redrive" | "dismiss", summary: string, description: string) =>
  route({
    summary,
    description:
      `${description} The body \`{}\` selects all letters. One request handles up to ${PAGE_MAX}. To ` +
      "continue, send it again with the returned `cursor`.",
    allows: "admin",
    problems: ["not-found", "log-not-found"],
    params: handlerParams,
    body: selectionInput,
    responses: { 200: jsonResponseDoc("The leaders have accepted the request.", selectedOutput) },
    async handle({ c, params: { handler }, body, context }) {
      const ctx = await context();
      const { letters, cursor, listed, isDeclared } = await pageOf(ctx, handler, body, PAGE_MAX);
      if (kind === "redrive" && !isDeclared) throw handlerNotFound(handler);
      const inPage = new Set(letters.map(letterId));
      await changeEachShard(ctx, (there) => {
        // A shard that has split off since we listed the letters may have taken any of the letters with it.
        const ids = (listed.get(there.shard.name) ?? letters).map(letterId).filter((id) => inPage.has(id));
        return ids.length === 0 ? null : sendOperation(there, handler, { kind, ids });
      });
      return c.json({ count: letters.length, cursor });
    },
  });

/** `POST /v1/handlers/{handler}/dead-letters/retry`. */
export const retryDeadLetters = selectionRoute(
  "redrive",
  "Retry dead letters",
  "Calls the handler once for each letter's record, or appends its refused output, in the background. " +
    "A success closes the letter. A failure leaves it open, with the new error. " +
    "A paused handler does this when it is resumed.",
);

/** `POST /v1/handlers/{handler}/dead-letters/dismiss`. */
export const dismissDeadLetters = selectionRoute(
  "dismiss",
  "Dismiss dead letters",
  "Closes letters without calling the handler. Records stay in their logs, but refused outputs are lost.",
);
