/**
 * Reports the lag and the failures of handlers. It only looks at the logs in their work queues, so idle logs
 * cost nothing. The work for one report is bounded, and `isComplete` is false if the numbers may be too low.
 */

import { type HandlerSource, nextStep, unlessResumed } from "../../core/handlers/plan.ts";
import { type Cursor, keys } from "../../core/handlers/state.ts";
import type { LogView } from "../../core/log/view.ts";
import type { HandlerLogStatus, HandlerStatus, IdleAnswer } from "../../protocol/transport/handlers.ts";
import type { Scheduler } from "./scheduler.ts";
import type { HandlerDeps, HandlerStore } from "./store.ts";
import type { WorkItem } from "./work-queue.ts";

/** The most logs that a report counts for each handler, and the most that it lists by name. */
const COUNTED_MAX = 500;
const LISTED_MAX = 20;

/** The most bytes of outboxes to read for each handler. One closed target can hold up many large outboxes. */
const BYTES_MAX = 8_388_608;

/** The most handlers that are reported although they are no longer in the code. */
const REMOVED_MAX = 100;

/**
 * How long an expensive report is cached. It can be needed often, as each new isolate asks for the status.
 */
const CACHE_MS = 1_000;

const severity = { stopped: 0, failing: 1, active: 2 } as const;

export class Reporter {
  readonly #deps: HandlerDeps;
  readonly #store: HandlerStore;
  #last: { readonly at: number; readonly index: number; readonly report: HandlerStatus[] } | null = null;

  constructor(deps: HandlerDeps, store: HandlerStore) {
    this.#deps = deps;
    this.#store = store;
  }

  report(schedulers: readonly Scheduler[]): readonly HandlerStatus[] {
    const { raft, host, now } = this.#deps;
    const { commitIndex: index, sleepState } = raft.state;
    const last = this.#last;
    const isCostly = schedulers.some(({ queue }) => queue.size > LISTED_MAX);
    if (isCostly && last !== null) {
      const isFresh = now() - last.at < CACHE_MS || last.index === sleepState?.index;
      if (isFresh) return last.report;
    }

    const patterns = new Map(host.handlers.declarations.map(({ name, pattern }) => [name, pattern]));
    const prefix = keys.control("");
    const stored = this.#store
      .keys(prefix, patterns.size + REMOVED_MAX)
      .map((key) => key.slice(prefix.length));
    const report = Array.from(new Set([...patterns.keys(), ...stored]), (name) => {
      const scheduler = schedulers.find(({ handler }) => handler.name === name);
      return this.#statusOf(name, patterns.get(name) ?? null, scheduler);
    });
    this.#last = isCostly ? { at: now(), index, report } : null;
    return report;
  }

  /** Whether the handlers are idle, failed or busy, once no scheduler is working. Paused ones don't count. */
  idleness(schedulers: readonly Scheduler[], progressIndex: number): IdleAnswer {
    let isIdle = true;
    for (const scheduler of schedulers) {
      const { name } = scheduler.handler;
      if (this.#store.control(name)?.value.isPaused) continue;
      const { logs, isComplete } = this.#logsOf(scheduler);
      const log = logs.find(({ failure }) => failure !== null);
      if (log !== undefined) return { kind: "idle", state: "failed", handler: name, log };
      isIdle &&= isComplete && logs.length === 0;
    }
    return isIdle ? { kind: "idle", state: "idle", progressIndex } : { kind: "idle", state: "busy" };
  }

  #statusOf(name: string, pattern: string | null, scheduler: Scheduler | undefined): HandlerStatus {
    const { logs, isComplete } = scheduler
      ? this.#logsOf(scheduler)
      : { logs: [], isComplete: pattern === null };
    logs.sort((a, b) => severity[a.status] - severity[b.status] || a.waitingSince - b.waitingSince);
    return {
      name,
      pattern,
      isPaused: this.#store.control(name)?.value.isPaused ?? false,
      openLetters: this.#store.openLetters(name),
      lag: logs.reduce((sum, { lag }) => sum + lag, 0),
      waitingSince: logs.length === 0 ? null : Math.min(...logs.map(({ waitingSince }) => waitingSince)),
      failingLogs: logs.filter(({ status }) => status === "failing").length,
      stoppedLogs: logs.filter(({ status }) => status === "stopped").length,
      logs: logs.slice(0, LISTED_MAX),
      isComplete,
    };
  }

  #logsOf({ handler, queue, isComplete }: Scheduler) {
    const { logs: view, host, raft } = this.#deps;
    const items = queue.oldestFirst().toSorted((a, b) => Number(b.isFailing) - Number(a.isFailing));
    const logs: HandlerLogStatus[] = [];
    let bytes = 0;
    for (const [at, item] of items.entries()) {
      if (at === COUNTED_MAX || bytes > BYTES_MAX) return { logs, isComplete: false };
      const source = this.#store.owns(item.log) ? this.#store.source(handler, item.log, view) : null;
      const { value, version } = this.#store.cursor(handler.name, item.log);
      const isCommitted = version <= raft.state.commitIndex;
      const status = source && statusOfLog(item, value, source, { view, now: host.now(), isCommitted });
      if (status !== null) logs.push(status);
      for (const { records } of value.outbox?.outputs ?? []) bytes += records.length;
    }
    return { logs, isComplete };
  }
}

/** Returns null if the log has no work. */
function statusOfLog(
  item: WorkItem,
  stored: Cursor,
  source: HandlerSource,
  { view, now, isCommitted }: { readonly view: LogView; readonly now: number; readonly isCommitted: boolean },
): HandlerLogStatus | null {
  const { control, incarnation, tail } = source;
  const { kind, cursor } = nextStep(stored, source, now);
  const outbox = stored.outbox?.index === item.delivered ? null : stored.outbox;
  const isIdle = kind === "idle";
  if (isIdle && isCommitted && outbox === null && stored.redrives.length === 0) return null;
  const { position } = cursor;
  const retry = unlessResumed(outbox?.retry ?? null, control) ?? (isIdle ? null : cursor.retry);
  const oldest = isIdle ? null : view.batchAt(incarnation.id, Math.max(position, incarnation.state.earliest));
  // An old record only counts as waiting since the replay, or since the handler was first deployed.
  const recordSince = Math.max(oldest?.timestamp ?? now, cursor.replayedAt, control.createdAt);
  const failingStatus = retry?.backoff === null ? "stopped" : "failing";
  return {
    name: item.log,
    position,
    lag: isIdle ? 0 : Math.max(0, tail - position),
    waitingSince: Math.min(now, recordSince, outbox?.decidedAt ?? now),
    status: retry === null ? "active" : failingStatus,
    failure: retry && {
      error: retry.error,
      at: retry.at,
      attempts: retry.attempts,
      retryAt: retry.backoff?.until ?? null,
    },
  };
}
