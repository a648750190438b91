import type { Refusal } from "../log/outcome.ts";
import type { Batch, Command } from "../log/types.ts";
import type { Message } from "../raft/messages.ts";
import { type Persist, voidsMark } from "../raft/ready.ts";
import type { State } from "../raft/state.ts";
import type { NodeId } from "../raft/types.ts";
import { lowered } from "../soft-invariant.ts";
import type { Database, SqlCursor, SqlValue } from "../storage/database.ts";
import {
  type Answer,
  type Failure,
  type FailureReason,
  failureReasons,
  type OutcomeAnswer,
  type Request,
} from "../transport/protocol.ts";
import type { Counters, Durations, MemberMeasures } from "../transport/status.ts";

/** A request from its arrival on. */
interface Metered {
  /** Whether the leader serves it instead, and counts what comes of it. */
  isHandedOn: boolean;
  /** Called once. */
  readonly answer: (answer: Answer) => void;
}

/** Counts what comes of requests, and how long it takes: in memory only, because counting must cost nothing. */
export class Meter {
  readonly appends = new Histogram();
  readonly reads = new Histogram();
  records = 0;
  recordBytes = 0;
  readonly refusals: Record<string, number> = {};
  /** All from the start, because Prometheus sees no increase in the first number of a series. */
  readonly failures = Object.fromEntries(failureReasons.map((reason) => [reason, 0])) as Record<
    FailureReason,
    number
  >;
  readonly #now: () => number;

  /** `now` may jump. */
  constructor(now: () => number) {
    this.#now = now;
  }

  /** Begins to measure a request. Its answer goes through the result, on its way to `give`. */
  arrived(request: Request, give: (answer: Answer) => void): Metered {
    const arrivedAt = this.#now();
    const metered: Metered = {
      isHandedOn: false,
      answer: (answer) => {
        const ms = Math.max(0, this.#now() - arrivedAt);
        if (answer.kind === "failure") this.failures[answer.reason] += 1;
        else if (!metered.isHandedOn) this.#served(request, answer, ms);
        give(answer);
      },
    };
    return metered;
  }

  #served(request: Request, answer: Answer, ms: number): void {
    if (request.kind === "query") {
      if (request.query.kind !== "page" || request.query.waitMs === 0) this.reads.add(ms);
    } else if (request.kind === "command" && answer.kind === "outcome") {
      this.#decided(request.command, answer, ms);
    } else if (request.kind === "commands" && answer.kind === "outcomes") {
      for (const [at, one] of answer.answers.entries()) this.#decided(request.commands[at], one, ms);
    }
  }

  #decided(command: Command | undefined, answer: OutcomeAnswer | Failure, ms: number): void {
    if (answer.kind === "failure") this.failures[answer.reason] += 1;
    else if (answer.outcome.kind === "refused") this.#refused(answer.outcome.refusal);
    else if (command !== undefined) this.#done(command, answer, ms);
  }

  #refused({ reason }: Refusal): void {
    this.refusals[reason] = (this.refusals[reason] ?? 0) + 1;
  }

  #done(command: Command, answer: OutcomeAnswer, ms: number): void {
    if (command.kind === "append") this.appends.add(ms);
    const batch = newBatch(command, answer);
    if (batch === null) return;
    this.records += batch.count;
    this.recordBytes += batch.records.byteLength;
  }
}

/** The records that a command has added; null: none, maybe because an earlier attempt had. */
function newBatch(command: Command, { outcome }: OutcomeAnswer): Batch | null {
  if (command.kind === "append") return outcome.kind === "appended" && !outcome.duplicate ? command : null;
  return command.kind === "create" && outcome.kind === "created" && outcome.fresh ? command.batch : null;
}

/** From a read in memory to a request that waits for an election. Most lie where round trips between regions do. */
const boundsMs: readonly number[] = [5, 10, 25, 50, 75, 100, 150, 200, 300, 500, 1_000, 2_500, 5_000, 10_000];

/** Counts durations by their length. */
class Histogram implements Durations {
  readonly boundsMs = boundsMs;
  readonly counts: number[] = Array(boundsMs.length + 1).fill(0);
  sumMs = 0;

  add(ms: number): void {
    const found = boundsMs.findIndex((bound) => ms <= bound);
    const at = found === -1 ? boundsMs.length : found;
    this.counts[at] = (this.counts[at] ?? 0) + 1;
    this.sumMs += ms;
  }
}

/** Counts work that is billed, to show that a sleeping cluster costs nothing, and calls that were in vain. */
export class Tally implements Counters {
  alarms = 0;
  calls = 0;
  rows = 0;
  /** Calls without an answer. */
  readonly lostCalls: Record<NodeId, number> = {};
  /** Segments of snapshots that were sent. */
  snapshotSegments = 0;

  called(messages: readonly Message[]): void {
    this.calls += 1;
    for (const { type } of messages) if (type === "InstallSnapshot") this.snapshotSegments += 1;
  }

  lost(peer: NodeId): void {
    this.lostCalls[peer] = (this.lostCalls[peer] ?? 0) + 1;
  }

  /** Hard state, the sleep mark and the snapshot's mark are in one row. */
  wrote(persist: Persist): void {
    const { hardState, sleep, snapshot, append } = persist;
    const isMarkWritten = sleep !== null && !voidsMark(persist);
    const isNodeWritten = hardState !== null || isMarkWritten || snapshot !== null;
    this.rows += append.length + (snapshot?.rows.length ?? 0) + (isNodeWritten ? 1 : 0);
  }
}

type Seen = Pick<MemberMeasures, "elections" | "leaderChanges" | "leaderlessMs">;
type Leadership = Pick<State, "role" | "currentTerm" | "leader">;

/** Counts what a node sees of leadership. All times are ms on one clock, which may jump. */
export class LeaderWatch {
  #elections = 0;
  #leaderChanges = 0;
  #leaderlessMs = 0;
  /** Since when it knows no leader; null: it knows one. */
  #leaderlessSince: number | null = null;
  /** The last term in which it was a candidate, and the last whose leader it knew; 0: none. */
  #ownTerm = 0;
  #ledTerm = 0;

  /** A node that starts in its sleep knows its leader already. */
  constructor(state: Leadership, now: number) {
    this.review(state, now);
  }

  /** To be called whenever consensus may have changed. */
  review({ role, currentTerm, leader }: Leadership, now: number): void {
    if (role.name === "candidate" && this.#ownTerm !== currentTerm) {
      this.#ownTerm = currentTerm;
      this.#elections += 1;
    }
    if (leader === null) {
      this.#leaderlessSince ??= now;
      return;
    }
    this.#leaderlessMs += this.#sinceLoss(now);
    this.#leaderlessSince = null;
    if (this.#ledTerm === currentTerm) return;
    // Objects start often. The first leader that one hears of is no news.
    if (this.#ledTerm !== 0) this.#leaderChanges += 1;
    this.#ledTerm = currentTerm;
  }

  seen(now: number): Seen {
    const leaderlessMs = this.#leaderlessMs + this.#sinceLoss(now);
    return { elections: this.#elections, leaderChanges: this.#leaderChanges, leaderlessMs };
  }

  #sinceLoss(now: number): number {
    return this.#leaderlessSince === null ? 0 : Math.max(0, now - this.#leaderlessSince);
  }
}

/** Where a request was served, and how long that took, ms. */
interface Service {
  readonly node: string | undefined;
  readonly durationMs: number;
}

/** A line for the log about a request of a trace: what it was, and what came of it at this node. */
export function servedLine(request: Request, answer: Answer, { node, durationMs }: Service): string | null {
  const [, trace_id, request_id] = request.traceparent?.split("-") ?? [];
  if (trace_id === undefined) return null;
  const did = { request: subjectOf(request)?.kind ?? request.kind, log: logOf(request), ...resultOf(answer) };
  return JSON.stringify({ kind: "served", trace_id, request_id, node, ...did, duration_ms: durationMs });
}

/** What is asked for: the command or the query. */
function subjectOf(request: Request) {
  if (request.kind === "command") return request.command;
  return request.kind === "query" ? request.query : null;
}

function logOf(request: Request): string | undefined {
  const subject = subjectOf(request);
  return subject !== null && "name" in subject ? subject.name : undefined;
}

/** `seq` is the first record that was appended or read. */
function resultOf(answer: Answer): { readonly outcome: string; readonly seq?: number } {
  if (answer.kind === "failure") return { outcome: answer.reason };
  if (answer.kind === "result") {
    const { result } = answer;
    return { outcome: result.kind, ...(result.kind === "page" && { seq: result.from }) };
  }
  if (answer.kind !== "outcome") return { outcome: answer.kind };
  const { outcome } = answer;
  if (outcome.kind === "refused") return { outcome: outcome.refusal.reason };
  return { outcome: outcome.kind, ...(outcome.kind === "appended" && { seq: outcome.start }) };
}

/** Of so many calls to a peer the shortest counts: the others also waited for a disk or for a busy node. */
const callsMax = 16;

/** How long calls to the peers take, in memory only. */
export class RoundTrips {
  readonly #lastMs = new Map<NodeId, readonly number[]>();

  answered(peer: NodeId, ms: number): void {
    this.#lastMs.set(peer, [...(this.#lastMs.get(peer) ?? []), Math.max(0, ms)].slice(-callsMax));
  }

  /** The way to a peer that does not answer is not known. */
  lost(peer: NodeId): void {
    this.#lastMs.delete(peer);
  }

  /** The shortest of the last calls to each peer, ms. */
  get shortestMs(): Readonly<Record<NodeId, number>> {
    return Object.fromEntries(Array.from(this.#lastMs, ([peer, times]) => [peer, Math.min(...times)]));
  }
}

/** The storage of a Durable Object, whose cursors say what is billed. */
interface BilledDatabase extends Database {
  readonly sql: {
    exec<T extends Record<string, SqlValue>>(
      query: string,
      ...bindings: (SqlValue | ArrayBufferView)[]
    ): SqlCursor<T> & { readonly rowsWritten: number };
    readonly databaseSize: number;
  };
}

/** Counts what Cloudflare bills for an object beside the events that it receives. */
export class Bill {
  /** Rows written or removed, with index rows, and each alarm that was set. */
  rowsWritten = 0;
  readonly #now: () => number;
  #underWay = 0;
  #since = 0;
  #activeMs = 0;

  /** `now` may jump. */
  constructor(now: () => number) {
    this.#now = now;
  }

  /** How long the object has worked, or waited for others to answer, ms. */
  get activeMs(): number {
    return this.#activeMs + (this.#underWay > 0 ? this.#sinceBegin() : 0);
  }

  /** Counts the time until the work is done. */
  async until<T>(work: Promise<T>): Promise<T> {
    if (this.#underWay === 0) this.#since = this.#now();
    this.#underWay += 1;
    try {
      return await work;
    } finally {
      this.#underWay = lowered(this.#underWay, 1, "the billed calls under way");
      if (this.#underWay === 0) this.#activeMs += this.#sinceBegin();
    }
  }

  /** The same storage; its rows are counted. A statement that writes has run to its end when `exec` returns. */
  counting(storage: BilledDatabase): Database {
    const { sql } = storage;
    return {
      sql: {
        exec: (query, ...bindings) => {
          const cursor = sql.exec<never>(query, ...bindings);
          this.rowsWritten += cursor.rowsWritten;
          return cursor;
        },
        get databaseSize() {
          return sql.databaseSize;
        },
      },
      kv: storage.kv,
      transactionSync: (body) => storage.transactionSync(body),
    };
  }

  #sinceBegin(): number {
    return Math.max(0, this.#now() - this.#since);
  }
}
