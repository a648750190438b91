// The routes that list a handler's timers, and fire them early.

import { logName } from "../../protocol/http/parameters.ts";
import * as z from "../../protocol/http/zod.ts";
import { inEachShard, type RequestContext } from "../../routing/context.ts";
import { encodePositionsCursor, positionsCursor, stepInEachShard } from "../../worker/api/cluster/steps.ts";
import { jsonResponseDoc, queryWithTimeout, route } from "../../worker/http/api-route.ts";
import { cursorOutput, listQuery } from "../../worker/http/query-and-headers.ts";
import type { Timer } from "../rules/state.ts";
import {
  countReplayInLog,
  describeHandler,
  handlerNotFound,
  handlerParams,
  nullIfHandlerUnknown,
  sendOperation,
  sendReadOnlyOperation,
} from "./operations.ts";
import { emittedOutput, limitParameter, limitPerShard, mergedPage, outputJson } from "./pages.ts";

const ofLog = logName.optional().meta({ description: "Select only the timers that this log's records set." });

const example = {
  log: "orders/17",
  seq: 0,
  due_at: 1767312000000,
  name: "expiry",
  every_ms: null,
  cron: null,
  output: { log: "orders/17", records: [{ headers: {}, json: { type: "expire" } }] },
};

export const timerOutput = z
  .object({
    log: z.string().describe("The log whose record set the timer."),
    seq: z.int().min(0).describe("That record's sequence number."),
    due_at: z.int().describe("When the output is appended, in ms since the epoch."),
    name: z.string().nullable().describe("The name from `setTimer`, or null for a timer from `emit`."),
    every_ms: z.int().min(0).nullable().describe("The interval at which the timer repeats, if it has one."),
    cron: z.string().nullable().describe("The cron pattern by which the timer repeats, if it has one."),
    output: emittedOutput,
  })
  .meta({ ...z.openApiName("Timer"), example });

const timersOutput = z
  .object({ timers: z.array(timerOutput), cursor: cursorOutput })
  .meta({ ...z.openApiName("Timers"), example: { timers: [example], cursor: null } });

function timerJson({ log, at, output, name, repeat }: Timer): string {
  const { everyMs, cron } = { everyMs: null, cron: null, ...repeat?.schedule };
  const fields = { log, seq: output.seq, due_at: Math.ceil(at), name: name ?? null, every_ms: everyMs, cron };
  return `${JSON.stringify(fields).slice(0, -1)},"output":${outputJson(output)}}`;
}

const timersQuery = queryWithTimeout({
  log: ofLog,
  cursor: listQuery("timers", z.string().regex(/^\S+ \d+\.\S+$/)).cursor,
  limit: limitParameter("timers"),
});

/** Throws `log-not-found`, because a mistyped name must not look like a log without timers. */
async function pageOf(
  ctx: RequestContext,
  handler: string,
  isDeclared: boolean,
  { log, cursor, limit }: Omit<z.infer<typeof timersQuery>, "timeout_ms">,
) {
  const selection = { log: log ?? null, after: cursor ?? null, limit: limitPerShard(ctx, log, limit) };
  const lists = await inEachShard(ctx, async (shard) => {
    const list = await sendReadOnlyOperation(shard, handler, { kind: "timers", ...selection }).catch(
      nullIfHandlerUnknown,
    );
    return { items: list?.timers ?? [], next: list?.next ?? null };
  });
  const isEmpty = cursor === undefined && lists.every(({ items }) => items.length === 0);
  if (isEmpty && isDeclared && log !== undefined) await countReplayInLog(ctx, handler, log, null);
  return mergedPage(lists, (timer) => `${timer.log} ${timer.id}`, limit);
}

/** `GET /v1/handlers/{handler}/timers`. */
export const listTimers = route({
  summary: "List a handler's waiting timers",
  description: "A page may be short or empty, and still have a `cursor`.",
  allows: "read",
  problems: ["not-found", "log-not-found"],
  params: handlerParams,
  query: timersQuery,
  responses: { 200: jsonResponseDoc("Timers, by log and due time.", timersOutput) },
  async handle({ c, params: { handler }, query, context }) {
    const ctx = await context();
    const { isDeclared } = await describeHandler(ctx, handler);
    const { items, cursor } = await pageOf(ctx, handler, isDeclared, query);
    const body = `{"timers":[${items.map(timerJson).join(",")}],"cursor":${JSON.stringify(cursor)}}`;
    return c.body(body, 200, { "Content-Type": "application/json" });
  },
});

const firingInput = z
  .strictObject({
    log: ofLog,
    within_ms: z.int().min(0).optional().describe("Select only the timers that are due within this time."),
    cursor: positionsCursor(z.object({ setBy: z.int(), dueBy: z.int(), after: z.string().nullable() })),
  })
  .meta({ ...z.openApiName("TimerSelection"), example: { within_ms: 86_400_000 } });

const firedOutput = z
  .object({ count: z.int().min(0).describe("How many timers this request made due."), cursor: cursorOutput })
  .meta({ ...z.openApiName("TimerCount"), example: { count: 1, cursor: null } });

/** `POST /v1/handlers/{handler}/timers/fire`. */
export const fireTimers = route({
  summary: "Fire timers early",
  description:
    "Makes waiting timers due now. The body `{}` selects all. To continue, send the " +
    "request again with the returned `cursor`. Timers that are set after the first request keep waiting.",
  allows: "admin",
  problems: ["not-found", "log-not-found"],
  params: handlerParams,
  body: firingInput,
  responses: { 200: jsonResponseDoc("The timers are due, and fire in the background.", firedOutput) },
  async handle({ c, params: { handler }, body: { log, within_ms = Infinity, cursor }, context }) {
    const ctx = await context();
    const { isDeclared, shards } = await describeHandler(ctx, handler);
    if (!isDeclared) throw handlerNotFound(handler);
    if (log !== undefined && cursor === undefined) await pageOf(ctx, handler, true, { log, limit: 1 });
    const start = shards.map(({ slot, index, clock }) => {
      const dueBy = Math.min(Math.ceil(clock + within_ms), Number.MAX_SAFE_INTEGER);
      return [slot, { setBy: index, dueBy, after: null as string | null }] as const;
    });
    const { results, positions } = await stepInEachShard(ctx, cursor ?? start, async (shard, position) => {
      const { count, next } = await sendOperation(shard, handler, {
        kind: "fire",
        log: log ?? null,
        ...position,
      });
      return { count, next: next === null ? null : { ...position, after: next } };
    });
    return c.json({
      count: results.reduce((sum, { count }) => sum + count, 0),
      cursor: encodePositionsCursor(positions),
    });
  },
});
