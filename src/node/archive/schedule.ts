import { segmentDueAt } from "../../log/archive.ts";
import type { LogId } from "../../log/types.ts";
import { liveIncarnation } from "../../log/view.ts";
import type { Index } from "../../raft/types.ts";
import type { NodeDeps } from "../host.ts";

type Deps = Pick<NodeDeps, "host" | "raft" | "storage" | "options">;

/** How many logs a step of the pass checks. A shard usually wakes for one request, and then checks fewer. */
const LOGS_MAX = 100;
const LOGS_AFTER_SLEEP = 8;

/** How many waiting logs the hints hold. Another pass finds the others. */
const HINTED_MAX = 2_000;

interface Progress {
  /** The term and the options for which the rest holds. */
  readonly term: number;
  readonly basis: string;
  /** The last entry whose log was noted. */
  noticedIndex: Index;
  /** The last name that the pass has checked, or null if no pass is running. */
  after: string | null;
  /** Whether another pass must follow, because the hints had no room for some logs. */
  mustRepeat: boolean;
}

export interface ScheduleHints {
  readonly archiver?: Progress & { readonly times: readonly (readonly [LogId, number])[] };
}

/**
 * Knows when each log has a segment to archive. A leader passes over all logs once, and otherwise checks only
 * the large logs that change. The times fit in memory, because each stands for a whole segment.
 */
export class ArchiveSchedule {
  readonly #deps: Deps;
  /** In ms since the epoch, in the order in which the logs take turns. */
  readonly #times: Map<LogId, number>;
  readonly #changed = new Set<LogId>();
  #progress: Progress | undefined;
  #hasSlept: boolean;

  constructor(deps: Deps, { archiver }: ScheduleHints) {
    this.#deps = deps;
    this.#times = new Map(archiver?.times);
    this.#progress = archiver;
    this.#hasSlept = archiver !== undefined;
  }

  sleep(): ScheduleHints {
    this.#hasSlept = true;
    if (this.#progress === undefined) return {};
    this.#checkChanged();
    const times = [...this.#times].sort(([, a], [, b]) => a - b).slice(0, HINTED_MAX);
    const mustRepeat = this.#progress.mustRepeat || this.#times.size > HINTED_MAX;
    return { archiver: { ...this.#progress, mustRepeat, times } };
  }

  /** Takes in the newly applied entries. Call this after each cycle, before they can be compacted. */
  notice(upTo: Index): void {
    const { raft, storage, options } = this.#deps;
    const progress = this.#progress;
    if (progress?.term !== raft.state.currentTerm || upTo <= progress.noticedIndex) return;
    const effects = storage.effectsAfter(progress.noticedIndex);
    if (effects === null) progress.mustRepeat = true;
    for (const log of effects?.largeLogs(options.archive.segmentBytes) ?? []) this.#changed.add(log);
    progress.noticedIndex = upTo;
  }

  /** Checks the logs that have changed, and continues the pass. */
  update(upTo: Index): void {
    const { raft, options } = this.#deps;
    const { rule, segmentBytes } = options.archive;
    const term = raft.state.currentTerm;
    const basis = JSON.stringify([rule, segmentBytes]);
    if (this.#progress?.term !== term || this.#progress.basis !== basis)
      this.#progress = { term, basis, noticedIndex: upTo, after: "", mustRepeat: false };
    this.notice(upTo);
    this.#checkChanged();
    this.#continuePass(this.#progress);
    this.#hasSlept = false;
  }

  /**
   * The first result of `take` for a log that is due. Logs take turns, so that one large backlog can't starve
   * the others.
   */
  next<T>(take: (log: LogId) => T | null): T | null {
    const now = this.#deps.host.now();
    for (const [log] of [...this.#times].filter(([, at]) => at <= now)) {
      this.#times.delete(log);
      this.#check(log);
      const taken = take(log);
      if (taken !== null) return taken;
    }
    return null;
  }

  #continuePass(progress: Progress): void {
    const { storage, options } = this.#deps;
    if (progress.after === null) {
      if (!progress.mustRepeat) return;
      progress.mustRepeat = false;
    }
    const limit = this.#hasSlept ? LOGS_AFTER_SLEEP : LOGS_MAX;
    const names = storage.committed.names({ prefix: "", after: progress.after, limit });
    for (const { incarnation, tail } of storage.committed.heads(names))
      if (tail.bytes >= options.archive.segmentBytes) this.#check(incarnation.id);
    progress.after = names[limit - 1] ?? null;
  }

  #checkChanged(): void {
    for (const log of this.#changed) this.#check(log);
    this.#changed.clear();
  }

  #check(log: LogId): void {
    const { rule, segmentBytes } = this.#deps.options.archive;
    const view = this.#deps.storage.committed;
    const incarnation = liveIncarnation(log, view);
    const at = incarnation && segmentDueAt({ incarnation, tail: view.tail(log), view }, rule, segmentBytes);
    if (at === null) this.#times.delete(log);
    else this.#times.set(log, at);
  }
}
