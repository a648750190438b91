/**
 * Reports the lag and the failures of handlers. The totals come from memory and from the stored counts, and
 * only a few logs are read. So a report costs the same however many logs wait, but its lag may be too low.
 */

import { dueQueues } from "../../rules/due.ts";
import { handlerKeys } from "../../rules/keys.ts";
import { blockingRetry, handlesLog, hasWork, retryStatus, retryUnlessResumed } from "../../rules/plan.ts";
import { isReadable, positionAfterFailure } from "../../rules/position.ts";
import { type Cursor, type HandlerControl, noCounts } from "../../rules/state.ts";
import type { HandlerLogStatus, IdleAnswer, ShardHandlerStatus } from "../../wire/requests.ts";
import { pendingKeyCounts } from "../cursors/loaded-cursor.ts";
import { readLastFailedCall } from "../metadata/app-state.ts";
import type { HandlerStore } from "../metadata/store.ts";
import type { OverdueTimers } from "../outputs/overdue-timers.ts";
import type { Scheduler } from "../turns/scheduler.ts";
import { whyStranded } from "./stranded.ts";

/** The most logs that a report reads and lists for each handler. */
const LISTED_MAX = 10;

/** How long a large report is cached. It can be needed often, as each new isolate asks for the status. */
const CACHE_MS = 1_000;
const LARGE_LOGS = 500;

const severity = { stopped: 0, failing: 1, active: 2 } as const;

/** What is known about a log without reading it. */
type Estimate = Pick<HandlerLogStatus, "name" | "lag" | "waitingSince" | "status">;

const worstFirst = (a: Estimate, b: Estimate): number =>
  severity[a.status] - severity[b.status] || a.waitingSince - b.waitingSince;

const noWork = { lag: 0, waitingSince: null, failingLogs: 0, stoppedLogs: 0, logs: [] };

export class Reporter {
  readonly #store: HandlerStore;
  readonly #overdue: OverdueTimers;
  #last: { readonly at: number; readonly report: ShardHandlerStatus[] } | null = null;

  constructor(store: HandlerStore, overdue: OverdueTimers) {
    this.#store = store;
    this.#overdue = overdue;
  }

  report(schedulers: readonly Scheduler[]): readonly ShardHandlerStatus[] {
    const store = this.#store;
    const { app, now } = store.deps;
    const isLarge = schedulers.some(
      ({ cursors }) => cursors.loaded.size + cursors.unprocessed.size > LARGE_LOGS,
    );
    if (isLarge && this.#last !== null && now() - this.#last.at < CACHE_MS) return this.#last.report;

    const patterns = new Map(app.declarations.map(({ name, pattern }) => [name, pattern]));
    const report = Array.from(new Set([...patterns.keys(), ...store.handlers]), (name) => {
      const scheduler = schedulers.find(({ handler }) => handler.name === name);
      const control = store.control(name)?.value;
      const { letters: openLetters, timers } = control ? store.cursorsOf(name).progress.counts : noCounts;
      const pattern = patterns.get(name) ?? null;
      const work = scheduler ? workOf(scheduler) : { ...noWork, isComplete: pattern === null };
      const lastFailedCall = control ? readLastFailedCall(store.cursorsOf(name)) : null;
      const { isPaused = false, hasState = false } = control ?? {};
      const blockedBy = store.whyBlocked(name);
      const heldBack = store.retention.heldBackBy(name);
      return {
        name,
        pattern,
        hasState,
        isPaused,
        blockedBy,
        stranded: whyStranded(store, name, work.logs),
        heldBack,
        openLetters,
        timers,
        overdueTimer: timers === 0 ? null : this.#overdue.of(name),
        lastFailedCall,
        ...work,
      };
    });
    this.#last = isLarge ? { at: now(), report } : null;
    return report;
  }

  /** Whether the handlers are idle, failed or busy, once no scheduler is working. Paused ones don't count. */
  idleness(schedulers: readonly Scheduler[]): IdleAnswer {
    let isIdle = true;
    for (const scheduler of schedulers) {
      const { name } = scheduler.handler;
      if (this.#store.controlOf(name).isPaused) continue;
      const why = this.#store.whyBlocked(name);
      if (why !== null) return { kind: "idle", state: "blocked", why };
      const { logs, isComplete } = workOf(scheduler);
      const log = logs.find(({ failure }) => failure !== null);
      if (log !== undefined) return { kind: "idle", state: "failed", handler: name, log };
      isIdle &&= isComplete && logs.length === 0;
    }
    const { progressIndex } = this.#store;
    return isIdle ? { kind: "idle", state: "idle", progressIndex } : { kind: "idle", state: "busy" };
  }
}

function workOf(scheduler: Scheduler) {
  const { cursors, discovery } = scheduler;
  // A paused handler does not read the list by itself.
  cursors.noticeApplied();
  discovery.readList();
  const stored = { ...cursors.progress.counts };
  for (const item of cursors.loaded.values())
    for (const name of ["waiting", "failing", "stopped"] as const)
      stored[name] -= pendingKeyCounts(item.pending)[name];
  const estimates = [...estimatesOf(scheduler)].sort(worstFirst);
  const sample =
    stored.waiting === 0 ? [] : sampleOf(scheduler, Math.max(LISTED_MAX / 2, LISTED_MAX - estimates.length));
  const listed = new Set([
    ...sample,
    ...estimates.slice(0, LISTED_MAX - sample.length).map(({ name }) => name),
  ]);
  const logs = [...listed].flatMap((name) => readStatus(scheduler, name) ?? []).sort(worstFirst);
  const all = [...logs, ...estimates.filter(({ name }) => !listed.has(name))];
  const unseen = stored.waiting - sample.length;
  const having = (status: Estimate["status"]) => estimates.filter((one) => one.status === status).length;
  const oldest = all.reduce((first, { waitingSince }) => Math.min(first, waitingSince), Infinity);
  return {
    // Each waiting log that was not read counts as one record.
    lag: all.reduce((sum, { lag }) => sum + lag, unseen),
    waitingSince: all.length === 0 ? null : oldest,
    failingLogs: stored.failing + having("failing"),
    stoppedLogs: stored.stopped + having("stopped"),
    logs,
    isComplete: discovery.isComplete && unseen === 0,
  };
}

/** The logs in memory that may have work. */
function* estimatesOf({ cursors, term }: Scheduler): Generator<Estimate> {
  const control = term.store.controlOf(cursors.handler);
  const now = term.deps.host.now();
  for (const { log: name, cursor, tail, isIdle, waitingSince } of cursors.loaded.values()) {
    if (isIdle && cursors.queue.stateOf(name) === null) continue;
    const retry = retryUnlessResumed(blockingRetry(cursor), control);
    const since = sinceOf(cursor, control, waitingSince ?? retry?.since ?? now, now);
    yield { name, lag: Math.max(0, tail - cursor.position), waitingSince: since, status: retryStatus(retry) };
  }
  for (const [name, { start, end, timestamp }] of cursors.unprocessed)
    if (start < end)
      yield { name, lag: end - start, waitingSince: Math.min(now, timestamp), status: "active" };
}

/** Some of the logs that wait in the index by due time, and are not in memory. */
function sampleOf({ cursors, term }: Scheduler, limit: number): readonly string[] {
  const { logs } = term.deps;
  const range = { prefix: dueQueues.cursors(cursors.handler), after: cursors.due.head, limit };
  return logs
    .due(range)
    .map(({ key }) => key.slice(handlerKeys.pending(cursors.handler).prefix.length))
    .filter((log) => !cursors.loaded.has(log));
}

/** An old record only counts as waiting since the replay, or since the handler was first deployed. */
const sinceOf = (
  { replayedAt, outbox }: Cursor,
  { createdAt }: HandlerControl,
  timestamp: number,
  now: number,
) => Math.min(now, Math.max(timestamp, replayedAt, createdAt), outbox?.decidedAt ?? now);

/** Returns null if the log has no work. */
function readStatus({ cursors, term, handler }: Scheduler, name: string): HandlerLogStatus | null {
  const source = term.store.source(handler.name, name);
  if (source === null) return null;
  const { control, incarnation } = source;
  const now = term.deps.host.now();
  const cursor = cursors.peek(source);
  const { position } = cursor;
  const tail = isReadable(incarnation) && handlesLog(handler, name) ? source.tail : 0;
  if (!hasWork(cursor, tail) && cursors.queue.stateOf(name) !== "active") return null;
  const next = Math.max(position, incarnation.state.earliest);
  const oldest = next < tail ? term.deps.logs.batchAt(incarnation.id, next) : null;
  const retry = retryUnlessResumed(blockingRetry(cursor), control);
  return {
    name,
    position,
    lag: Math.max(0, tail - position),
    waitingSince: sinceOf(cursor, control, oldest?.timestamp ?? now, now),
    recordMs: cursors.loaded.get(name)?.recordMs ?? null,
    status: retryStatus(retry),
    failure: retry && {
      error: retry.error,
      ...(retry.reason === "version" && { needsNewerCode: true }),
      at: retry.at,
      attempts: retry.attempts,
      retryAt: retry.backoff?.until ?? null,
      skipTo: retry === cursor.retry ? positionAfterFailure(cursor, source) : null,
    },
  };
}
