// The routes that pause, resume, replay and delete a handler. Every shard keeps its own state of a handler,
// so each change goes to all leaders: see `operations.ts`.

import { firstSlotOf } from "../../log/slot.ts";
import { LOOKS_LIKE_SECONDS, looksLikeSeconds } from "../../protocol/http/instant.ts";
import { logName, naturalParameter } from "../../protocol/http/parameters.ts";
import * as z from "../../protocol/http/zod.ts";
import { type RequestContext, remainingMs } from "../../routing/context.ts";
import { shardsKnown } from "../../worker/api/cluster/cluster-status.ts";
import { changeEachShard } from "../../worker/api/cluster/steps.ts";
import { jsonResponseDoc, queryWithTimeout, route } from "../../worker/http/api-route.ts";
import { cursorOutput, encodeListCursor, listQuery } from "../../worker/http/query-and-headers.ts";
import { declarations } from "../isolate/declarations.ts";
import type { Replay } from "../rules/state.ts";
import {
  countReplayInLog,
  describeHandler,
  handlerInUse,
  handlerNotFound,
  handlerParams,
  nullIfHandlerUnknown,
  replayInProgress,
  replayWithState,
  sendOperation,
  sendReadOnlyOperation,
} from "./operations.ts";

const switchRoute = (kind: "pause" | "resume", summary: string, description: string) =>
  route({
    summary,
    description,
    allows: "admin",
    problems: ["not-found", "overtaken"],
    params: handlerParams,
    responses: { 204: { description: "All shards have applied the change." } },
    async handle({ c, params: { handler }, context }) {
      const ctx = await context();
      const { at, isDeclared } = await describeHandler(ctx, handler);
      await changeEachShard(ctx, (shard) => {
        const sending = sendOperation(shard, handler, { kind, at });
        return isDeclared ? sending : sending.catch(nullIfHandlerUnknown);
      });
      return c.body(null, 204);
    },
  });

/** `POST /v1/handlers/{handler}/pause`. */
export const pauseHandler = switchRoute(
  "pause",
  "Pause a handler",
  "The handler gets no more records. Runs in flight finish, and their outputs are delivered.",
);

/** `POST /v1/handlers/{handler}/resume`. */
export const resumeHandler = switchRoute(
  "resume",
  "Resume a handler",
  "Unpauses the handler, and immediately retries its failing and stopped logs.",
);

/** Which records a replay repeats. `natural` is the type of a number in a query, or in a body. */
const rangeFields = (natural: z.ZodType<number>) => ({
  log: logName.optional().meta({
    description:
      "Replay only this log. A single log can also move forward, to skip records. Otherwise, positions " +
      "only move back.",
  }),
  seq: natural.optional().describe("Begin at this sequence number. Requires `log`."),
  timestamp: natural
    .refine((time) => !looksLikeSeconds(time), LOOKS_LIKE_SECONDS)
    .optional()
    .describe("Begin at this time, in ms since the epoch. The default is the earliest record."),
});

type Range = z.infer<z.ZodObject<ReturnType<typeof rangeFields>>>;

const isRange = ({ log, seq, timestamp }: Range): boolean =>
  seq === undefined || (log !== undefined && timestamp === undefined);
const rangeRule = { path: ["seq"], message: "needs log, and can't be combined with timestamp" };

const startOf = ({ seq, timestamp = 0 }: Range): Replay["from"] =>
  seq === undefined ? { timestamp } : { seq };

/** Where a count resumes: a shard's first slot, and the last log that was counted there, if any. */
const countCursor = z.string().regex(/^\d{1,5}( \S+)?$/);

const replayInput = z
  .strictObject({
    ...rangeFields(z.int().min(0)),
    emit: z.boolean().optional().describe("Whether the repeated records emit again. By default they don't."),
  })
  .refine(isRange, rangeRule)
  .meta({ ...z.openApiName("Replay"), example: { log: "orders", seq: 0 } });

/** `POST /v1/handlers/{handler}/replay`. */
export const replayHandler = route({
  summary: "Replay records to a handler",
  description:
    "The records keep their ids. A paused handler stays paused. Each request starts a replay, so " +
    "check the handler's status before you send one again. A handler with state can only skip the " +
    "record at which a log fails, apply an old call at which it has stopped, or start in an imported log.",
  allows: "admin",
  problems: ["not-found", "log-not-found", "conflict", "overtaken"],
  params: handlerParams,
  body: replayInput,
  responses: { 204: { description: "The replay has begun." } },
  async handle({ c, params: { handler }, body, context }) {
    const ctx = await context();
    const { log = null, emit: emits = false } = body;
    const from = startOf(body);
    const { at, shards } = await describeHandler(ctx, handler);
    // If one shard refused the replay itself, the others would already have begun. So all are checked first.
    if (log !== null) await countReplayInLog(ctx, handler, log, from);
    else if (shards.some(({ hasState }) => hasState)) throw replayWithState(handler);
    else if (shards.some(({ isReplaying }) => isReplaying)) throw replayInProgress(handler);
    await changeEachShard(ctx, (shard) =>
      sendOperation(shard, handler, { kind: "replay", log, at, from, emits }),
    );
    return c.body(null, 204);
  },
});

const countOutput = z
  .object({
    records: z.int().min(0).describe("How many records would be repeated in the logs of this page."),
    cursor: cursorOutput,
  })
  .meta({ ...z.openApiName("ReplayCount"), example: { records: 600, cursor: null } });

/**
 * The maximum number of steps of a count in one request. Each is an RPC to a leader, for a few hundred logs.
 */
const STEPS_MAX = 20;

/** `GET /v1/handlers/{handler}/replay`. */
export const countReplay = route({
  summary: "Count the records that a replay would repeat",
  description:
    "This request changes nothing. If there are many logs, the result is paginated, so add up the " +
    "counts of all pages.",
  allows: "read",
  problems: ["not-found", "log-not-found", "conflict"],
  params: handlerParams,
  query: queryWithTimeout({
    ...rangeFields(naturalParameter()),
    cursor: listQuery("logs", countCursor).cursor,
  }).refine(isRange, rangeRule),
  responses: { 200: jsonResponseDoc("The count.", countOutput) },
  async handle({ c, params: { handler }, query, context }) {
    const ctx = await context();
    const { isDeclared } = await describeHandler(ctx, handler);
    if (!isDeclared) throw handlerNotFound(handler);
    const from = startOf(query);
    const page =
      query.log === undefined
        ? await countPage(ctx, handler, from, query.cursor)
        : { records: await countReplayInLog(ctx, handler, query.log, from), cursor: null };
    return c.json(page);
  },
});

/** Counts shard by shard, for at most half of the request's time. */
async function countPage(
  ctx: RequestContext,
  handler: string,
  from: Replay["from"],
  cursor = "0",
): Promise<z.infer<typeof countOutput>> {
  const spareMs = remainingMs(ctx) / 2;
  const [firstSlot, lastLog = null] = cursor.split(" ");
  let slot = Number(firstSlot);
  let after = lastLog;
  let records = 0;
  for (let step = 0; ; step += 1) {
    const shard = shardsKnown(ctx).find(({ name }) => firstSlotOf(name) >= slot);
    if (shard === undefined) return { records, cursor: null };
    if (step === STEPS_MAX || (step > 0 && remainingMs(ctx) < spareMs))
      return { records, cursor: encodeListCursor(after === null ? `${slot}` : `${slot} ${after}`) };
    const count = await sendReadOnlyOperation({ ...ctx, shard }, handler, {
      kind: "count",
      log: null,
      from,
      after,
    });
    records += count.records;
    after = count.next;
    slot = firstSlotOf(shard.name) + (after === null ? 1 : 0);
  }
}

const deletionOutput = z
  .object({ done: z.boolean().describe("False if some state is left. Send the request again.") })
  .meta({ ...z.openApiName("HandlerDeletion"), example: { done: true } });

/** `DELETE /v1/handlers/{handler}`. */
export const deleteHandler = route({
  summary: "Delete the state of a removed handler",
  description:
    "Deletes the positions, state, timers and dead letters of a handler that is no longer in the code.",
  allows: "admin",
  problems: ["not-found", "conflict", "handler-blocked"],
  params: handlerParams,
  query: queryWithTimeout({
    uncovered: z.enum(["true", "false"]).default("false").meta({
      description: "For a handler in the code: delete its data only in the logs that it no longer handles.",
      default: "false",
    }),
  }),
  responses: { 200: jsonResponseDoc("Some or all of the state is deleted.", deletionOutput) },
  async handle({ c, params: { handler }, query, context }) {
    const ctx = await context();
    const { isDeclared } = await describeHandler(ctx, handler);
    const operation = query.uncovered === "true" ? uncoveredDeletion(handler) : ({ kind: "delete" } as const);
    if (isDeclared && operation.kind === "delete") throw handlerInUse(handler);
    const results = await changeEachShard(ctx, (shard) => sendOperation(shard, handler, operation));
    return c.json({ done: results.every(({ isDone }) => isDone) });
  },
});

function uncoveredDeletion(handler: string) {
  const declared = declarations().find(({ name }) => name === handler);
  if (declared === undefined) throw handlerNotFound(handler);
  return { kind: "delete-uncovered", pattern: declared.pattern } as const;
}
