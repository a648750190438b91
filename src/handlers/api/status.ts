// The status of handlers, from the shards' leaders. Asking for it wakes no shard.

import { ProblemError } from "../../protocol/http/problem.ts";
import * as z from "../../protocol/http/zod.ts";
import type { RequestContext } from "../../routing/context.ts";
import {
  type ShardReport,
  statusOfCluster,
  withSlowNodeGrace,
} from "../../worker/api/cluster/cluster-status.ts";
import { jsonResponseDoc, route } from "../../worker/http/api-route.ts";
import { declarations } from "../isolate/declarations.ts";
import { reportedHandlers } from "../wire/envelope.ts";
import { type HandlerLogStatus, type ShardHandlerStatus, worstHeldFirst } from "../wire/requests.ts";
import { handlerNotFound, handlerParams } from "./operations.ts";

/** The maximum number of logs that a handler's status lists. */
const LISTED_MAX = 10;

/** A log is slow if its backlog will take this long, at the speed of its last job. */
const SLOW_BACKLOG_MS = 10_000;

const errorOutput = z
  .object({
    log: z.string().describe("The log that is blocked."),
    seq: z.int().min(0).describe("The record at which the log is blocked."),
    message: z.string().describe("The error. Its first line is a summary, and the stack follows."),
    at: z.int().describe("When the error happened, in ms since the epoch."),
    attempts: z.int().min(0).describe("The failures that count against the record."),
    retry_at: z
      .int()
      .nullable()
      .describe("The next attempt, in ms since the epoch. Null if the log has stopped."),
    skip_to: z
      .int()
      .nullable()
      .describe("Where a replay must begin to skip this failure. Null unless a record or a gap causes it."),
  })
  .meta(z.openApiName("HandlerError"));

const failedCallOutput = z
  .object({
    log: z.string().describe("The log that was called."),
    seq: z.int().min(0).describe("The call's record."),
    message: errorOutput.shape.message,
    at: errorOutput.shape.at,
  })
  .meta(z.openApiName("FailedCall"));

const progressFields = {
  lag: z.int().min(0).describe("How many records are not handled yet."),
  lag_age_ms: z
    .int()
    .min(0)
    .describe(
      "How long the oldest unhandled record or undelivered output has waited, or 0 if there is none.",
    ),
  last_error: errorOutput.or(z.null()).describe("The newest failure that still blocks a log."),
};

const logOutput = z
  .object({
    name: z.string().describe("The log's name."),
    status: z
      .enum(["active", "failing", "stopped"])
      .describe("A `failing` log is tried again. A `stopped` one waits for a resume or a replay."),
    position: z.int().min(0).describe("The next record that the handler gets."),
    ...progressFields,
  })
  .meta(z.openApiName("HandlerLog"));

const slowLogOutput = z
  .object({
    name: z.string().describe("The log's name."),
    lag: progressFields.lag,
    record_ms: z.number().describe("How long the handler recently took for each record of this log."),
  })
  .meta(z.openApiName("SlowLog"));

const heldBackOutput = z
  .object({
    log: z.string().describe("The log's name."),
    records: z.int().min(1).describe("How many of its records are past their retention."),
    refuses_appends: z
      .boolean()
      .describe("Whether that is so much that the log refuses appends, with `handler-behind`."),
  })
  .meta(z.openApiName("HeldBack"));

const overdueTimerOutput = z
  .object({
    log: z.string().describe("The log whose record set the timer."),
    target: z.string().describe("The log that the timer appends to."),
    late_ms: z.int().describe("How long ago it was due, or how far ahead a wrong clock has left its series."),
  })
  .meta(z.openApiName("OverdueTimer"));

const summaryFields = {
  name: z.string().describe("The name in the handler's declaration."),
  pattern: z
    .string()
    .nullable()
    .describe("The pattern that selects the handler's logs, or null if the handler was removed."),
  has_state: z.boolean().describe("Whether the handler keeps a state for each log."),
  status: z
    .enum(["active", "failing", "stopped", "paused", "blocked", "missing", "removed"])
    .describe(
      "`removed` if the handler is no longer in the code. `missing` if the code of a shard's leader lacks " +
        "it, as during a deployment. Otherwise `blocked`, `paused`, or the status of its worst log.",
    ),
  ...progressFields,
  blocked_by: z
    .string()
    .nullable()
    .describe("Why a `blocked` handler gets no records, as after a rename, and what to do."),
  stranded: z
    .string()
    .nullable()
    .describe("Which states or records the deployed code can't serve, as after a rollback, and what to do."),
  held_back: heldBackOutput.or(z.null()).describe("One of the logs whose retention waits for the handler."),
  last_failed_call: failedCallOutput
    .or(z.null())
    .describe("The newest call that the handler gave up on, for a day. It has no dead letter."),
  dead_letters: z.int().min(0).describe("How many dead letters are open."),
  timers: z.int().min(0).describe("How many timers are waiting. They don't count as lag."),
  overdue_timer: overdueTimerOutput
    .or(z.null())
    .describe("The oldest known timer that is at least 20 seconds late."),
  slow_log: slowLogOutput
    .or(z.null())
    .describe("The healthy log whose backlog will take longest, if that is at least ten seconds."),
  failing_logs: z.int().min(0).describe("How many logs wait for a retry."),
  stopped_logs: z.int().min(0).describe("How many logs wait for an operator."),
  complete: z
    .boolean()
    .describe("False if the numbers may be too low. A shard has no leader, or has not counted all its logs."),
};

export const handlerSummary = z.object(summaryFields).meta(z.openApiName("HandlerSummary"));

const example = {
  name: "invoicing",
  pattern: "orders",
  has_state: false,
  status: "active" as const,
  lag: 2,
  lag_age_ms: 40,
  last_error: null,
  blocked_by: null,
  stranded: null,
  held_back: null,
  last_failed_call: null,
  dead_letters: 0,
  timers: 0,
  overdue_timer: null,
  slow_log: null,
  failing_logs: 0,
  stopped_logs: 0,
  complete: true,
  logs: [
    { name: "orders", status: "active" as const, position: 598, lag: 2, lag_age_ms: 40, last_error: null },
  ],
};

export const handlerOutput = z
  .object({
    ...summaryFields,
    logs: z.array(logOutput).describe(`Up to ${LISTED_MAX} of the logs that have work, the worst first.`),
  })
  .meta({ ...z.openApiName("Handler"), example });

export type HandlerOutput = z.infer<typeof handlerOutput>;

/** All handlers that this Worker declares or a leader reports, by name. */
export function knownHandlers(reports: readonly ShardReport[]): HandlerOutput[] {
  const reported = reports.flatMap(({ status }) => reportedHandlers(status.leader) ?? []);
  const names = new Set([...declarations(), ...reported].map(({ name }) => name));
  return [...names].sort().map((name) => statusOf(name, reports));
}

const severity = { stopped: 0, failing: 1, active: 2 } as const;

function statusOf(name: string, reports: readonly ShardReport[]): HandlerOutput {
  // A shard that is not bootstrapped has no logs, so nothing is missing.
  const leaders = reports.flatMap(({ status }) => (status.emptiness === "new" ? [] : [status.leader]));
  const parts = leaders.flatMap((leader) => {
    const part = reportedHandlers(leader)?.find((handler) => handler.name === name);
    return leader && part ? { ...part, clock: leader.clock } : [];
  });
  const sources = [...parts, ...declarations()].filter((one) => one.name === name);
  const pattern = sources.find((one) => one.pattern)?.pattern ?? null;
  const logs = parts
    .flatMap(({ logs, clock }) => logs.map((log) => logOf(log, clock)))
    .sort((a, b) => severity[a.status] - severity[b.status] || b.lag_age_ms - a.lag_age_ms);
  const sum = (count: (part: ShardHandlerStatus) => number) =>
    parts.reduce((all, part) => all + count(part), 0);
  // A pause that has reached only some shards must not look as if nothing ran.
  const isPaused = parts.length > 0 && parts.every((part) => part.isPaused);
  const [blockedBy = null] = parts.flatMap((part) => part.blockedBy ?? []);
  const [held] = parts.flatMap((part) => part.heldBack ?? []).sort(worstHeldFirst);
  const [late] = parts.flatMap((part) => part.overdueTimer ?? []).sort((a, b) => b.lateMs - a.lateMs);
  const running = isPaused ? "paused" : (logs[0]?.status ?? "active");
  const progress = blockedBy === null ? running : "blocked";
  const reporting = leaders.filter((leader) => reportedHandlers(leader) !== null);
  const declaring = parts.filter((part) => part.pattern !== null);
  const status = declaring.length < reporting.length ? "missing" : progress;
  const counted = pattern === null ? reporting : declaring.filter((part) => part.isComplete);
  return {
    name,
    pattern,
    has_state: sources.some(({ hasState }) => hasState),
    status: pattern === null ? "removed" : status,
    lag: sum((part) => part.lag),
    lag_age_ms: Math.max(0, ...parts.map(({ waitingSince, clock }) => ageOf(waitingSince ?? clock, clock))),
    last_error: newest(logs.flatMap((log) => log.last_error ?? [])),
    blocked_by: blockedBy,
    stranded: parts.find((part) => part.stranded !== null)?.stranded ?? null,
    held_back: held ? { log: held.log, records: held.records, refuses_appends: held.refusesAppends } : null,
    last_failed_call: newest(parts.flatMap((part) => part.lastFailedCall ?? [])),
    dead_letters: sum((part) => part.openLetters),
    timers: sum((part) => part.timers),
    overdue_timer: late ? { log: late.log, target: late.target, late_ms: late.lateMs } : null,
    slow_log: isPaused ? null : slowestOf(parts.flatMap((part) => part.logs)),
    failing_logs: sum((part) => part.failingLogs),
    stopped_logs: sum((part) => part.stoppedLogs),
    complete: counted.length === leaders.length,
    logs: logs.slice(0, LISTED_MAX),
  };
}

const newest = <Failure extends { readonly at: number }>(all: readonly Failure[]): Failure | null =>
  all.toSorted((a, b) => b.at - a.at)[0] ?? null;

function slowestOf(logs: readonly HandlerLogStatus[]): z.infer<typeof slowLogOutput> | null {
  const backlogMs = ({ lag, recordMs }: HandlerLogStatus): number => lag * (recordMs ?? 0);
  // A single slow record holds up nothing, so more logs would not help.
  const [slowest] = logs
    .filter((log) => log.status === "active" && log.lag > 1 && backlogMs(log) >= SLOW_BACKLOG_MS)
    .sort((a, b) => backlogMs(b) - backlogMs(a));
  return slowest ? { name: slowest.name, lag: slowest.lag, record_ms: slowest.recordMs ?? 0 } : null;
}

/** Both times are on one leader's clock, which may differ from this Worker's. */
const ageOf = (since: number, clock: number): number => Math.max(0, Math.round(clock - since));

function logOf(log: HandlerLogStatus, clock: number): z.infer<typeof logOutput> {
  const { name, status, position, lag, waitingSince, failure } = log;
  const error = failure && {
    log: name,
    seq: position,
    message: failure.error,
    at: failure.at,
    attempts: failure.attempts,
    retry_at: failure.retryAt && Math.round(failure.retryAt),
    skip_to: failure.skipTo,
  };
  return { name, status, position, lag, lag_age_ms: ageOf(waitingSince, clock), last_error: error };
}

const reportsOf = (ctx: RequestContext) => statusOfCluster(withSlowNodeGrace(ctx));

const handlersOutput = z
  .object({ handlers: z.array(handlerOutput) })
  .meta({ ...z.openApiName("Handlers"), example: { handlers: [example] } });

/** `GET /v1/handlers`. */
export const listHandlers = route({
  summary: "List handlers and their progress",
  description: "This request wakes no shard. All handler routes require a token that covers all logs.",
  allows: "read",
  responses: { 200: jsonResponseDoc("The handlers, in the order of their names.", handlersOutput) },
  handle: async ({ c, context }) => c.json({ handlers: knownHandlers(await reportsOf(await context())) }),
});

/** `GET /v1/handlers/{handler}`. */
export const getHandler = route({
  summary: "Get a handler and its progress",
  allows: "read",
  problems: ["not-found"],
  params: handlerParams,
  responses: { 200: jsonResponseDoc("The handler.", handlerOutput) },
  async handle({ c, params: { handler }, context }) {
    const ctx = await context();
    const reports = await reportsOf(ctx);
    const status = knownHandlers(reports).find(({ name }) => name === handler);
    if (status !== undefined) return c.json(status);
    if (statusOf(handler, reports).complete) throw handlerNotFound(handler);
    throw new ProblemError("no-leader", `A shard has no leader, and may have data of ${handler}.`);
  },
});
