// The counters behind the status and `/metrics`, and the log line of a traced request. Storing counters would
// cost billed writes, so they live in memory and start from zero whenever the object restarts.
// The counters of writes are the exception: the store keeps them in the rows that it writes anyway.

import { checkedSubtract } from "../base/soft-invariant.ts";
import type { Command } from "../log/types.ts";
import { failureReasons } from "../protocol/transport/failures.ts";
import type { Answer, Failure, OutcomeAnswer, Request } from "../protocol/transport/requests.ts";
import type { DurationHistogram, MemberMeasures, ObjectMeasures } from "../protocol/transport/status.ts";
import { membersOf } from "../raft/configuration.ts";
import type { Message } from "../raft/messages.ts";
import type { State } from "../raft/state.ts";
import type { NodeId } from "../raft/types.ts";

/** A request that is measured from its arrival to its answer. */
interface MeasuredRequest {
  /** Whether the node forwarded the request. If so, the leader counts the result instead. */
  isForwarded: boolean;
  /** Counts the answer and passes it to the caller. Must be called only once. */
  readonly answer: (answer: Answer) => void;
}

/** Counts a member's requests, elections and RPCs. */
export class NodeCounters {
  alarms = 0;
  /** RPCs to peers, under the name that they have in the status. */
  calls = 0;
  readonly #now: () => number;
  readonly #counts = {
    appends: new Histogram(),
    reads: new Histogram(),
    handlerCalls: new Histogram(),
    callOutcomes: zeros(["returned", "failed", "pending", "gone"]),
    refusals: {},
    /** Each reason starts at 0. Otherwise Prometheus misses its first increase. */
    failures: zeros(failureReasons),
    lostCalls: {},
    snapshotChunks: 0,
    elections: 0,
    leaderChanges: 0,
    leaderlessMs: 0,
  };
  /** When the node lost its leader, or null while it has one. */
  #leaderlessSince: number | null = null;
  /** The last term in which the node was a candidate, or 0 if it never was. */
  #candidateTerm = 0;
  /** The last term in which the node knew the leader, or 0 if it never did. */
  #ledTerm = 0;

  /** `now` is the wall clock, which may jump. */
  constructor(now: () => number) {
    this.#now = now;
  }

  /**
   * Returns the counts so far. Every peer is listed in `lostCalls`, so that Prometheus sees its first loss.
   */
  measures({ id, configuration }: State) {
    const peers = membersOf(configuration).filter((peer) => peer !== id);
    const lostCalls = { ...zeros(peers), ...this.#counts.lostCalls };
    const leaderlessMs = this.#counts.leaderlessMs + msSince(this.#leaderlessSince, this.#now());
    return { ...this.#counts, lostCalls, leaderlessMs } satisfies Partial<MemberMeasures>;
  }

  sent(messages: readonly Message[]): void {
    this.calls += 1;
    for (const { type } of messages) if (type === "InstallSnapshot") this.#counts.snapshotChunks += 1;
  }

  /** Counts an RPC that the peer did not answer. */
  lost(peer: NodeId): void {
    increment(this.#counts.lostCalls, peer);
  }

  /**
   * Counts elections, leader changes and time without a leader. Called whenever Raft's state may have
   * changed.
   */
  watchLeader({ role, currentTerm, leader }: State): void {
    const now = this.#now();
    if (role.name === "candidate" && this.#candidateTerm !== currentTerm) {
      this.#candidateTerm = currentTerm;
      this.#counts.elections += 1;
    }
    if (leader === null) {
      this.#leaderlessSince ??= now;
      return;
    }
    this.#counts.leaderlessMs += msSince(this.#leaderlessSince, now);
    this.#leaderlessSince = null;
    if (this.#ledTerm === currentTerm) return;
    // Objects restart often, so the first leader that an instance hears of does not count as a change.
    if (this.#ledTerm !== 0) this.#counts.leaderChanges += 1;
    this.#ledTerm = currentTerm;
  }

  /** Begins to measure a request. The result's `answer` counts the answer, and passes it to `give`. */
  arrived(request: Request, give: (answer: Answer) => void): MeasuredRequest {
    const arrivedAt = this.#now();
    const measured: MeasuredRequest = {
      isForwarded: false,
      answer: (answer) => {
        const ms = msSince(arrivedAt, this.#now());
        if (answer.kind === "failure") increment(this.#counts.failures, answer.reason);
        else if (!measured.isForwarded) this.#served(request, answer, ms);
        give(answer);
      },
    };
    return measured;
  }

  #served(request: Request, answer: Answer, ms: number): void {
    if (request.kind === "query") {
      // Leave out long polls. Their duration shows when the next record came, not how fast the node is.
      if (request.query.kind !== "page" || request.query.waitMs === 0) this.#counts.reads.add(ms);
    } else if (request.kind === "command" && answer.kind === "outcome") {
      this.#decided(request.command, answer, ms);
    } else if (request.kind === "commands" && answer.kind === "outcomes") {
      for (const [at, one] of answer.answers.entries()) this.#decided(request.commands[at], one, ms);
    }
  }

  #decided(command: Command | undefined, answer: OutcomeAnswer | Failure, ms: number): void {
    if (answer.kind === "failure") increment(this.#counts.failures, answer.reason);
    else if (answer.outcome.kind === "refused")
      increment(this.#counts.refusals, answer.outcome.refusal.reason);
    else if (command !== undefined) this.#done(command, answer, ms);
  }

  #done(command: Command, answer: OutcomeAnswer, ms: number): void {
    if (answer.call !== undefined) {
      this.#counts.handlerCalls.add(ms);
      increment(this.#counts.callOutcomes, answer.call.status);
    } else if (command.kind === "append") this.#counts.appends.add(ms);
  }
}

function zeros(keys: readonly (string | number)[]): Record<string, number> {
  return Object.fromEntries(keys.map((key) => [key, 0]));
}

function increment(counts: Record<string, number>, key: string | number): void {
  counts[key] = (counts[key] ?? 0) + 1;
}

/** The time elapsed since `since`. Returns 0 if `since` is null or the clock was set back. */
const msSince = (since: number | null, now: number): number =>
  since === null ? 0 : Math.max(0, now - since);

/**
 * The upper bounds of the histogram's buckets, ranging from an in-memory read to a wait for an election. They
 * are closest together around the round-trip times between regions.
 */
const boundsMs: readonly number[] = [5, 10, 25, 50, 75, 100, 150, 200, 300, 500, 1_000, 2_500, 5_000, 10_000];

class Histogram implements DurationHistogram {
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

/**
 * The round-trip time to a peer is estimated as the fastest of this many recent RPCs. The slower ones
 * include time spent waiting for a disk or a busy node.
 */
const RPCS_MAX = 16;

/** Counts what only a node's Durable Object sees: what Cloudflare bills, and how long RPCs to peers take. */
export class ObjectCounters {
  requests = 0;
  socketMessages = 0;
  /** The rows written or deleted, including index rows. Setting the alarm counts as one row. */
  rowsWritten = 0;
  readonly #now: () => number;
  #inFlight = 0;
  /** When the object became active, or null while it is idle. */
  #activeSince: number | null = null;
  #activeMs = 0;
  /** The durations of the most recent RPCs to each peer. */
  readonly #rpcsMs = new Map<NodeId, readonly number[]>();

  /** `now` is the wall clock, which may jump. */
  constructor(now: () => number) {
    this.#now = now;
  }

  get measures() {
    const { requests, socketMessages } = this;
    const activeMs = this.#activeMs + msSince(this.#activeSince, this.#now());
    const roundTripsMs = Object.fromEntries(
      Array.from(this.#rpcsMs, ([peer, ms]) => [peer, Math.min(...ms)]),
    );
    return {
      requests,
      socketMessages,
      activeMs,
      roundTripsMs,
    } satisfies Partial<ObjectMeasures>;
  }

  answered(peer: NodeId, ms: number): void {
    this.#rpcsMs.set(peer, [...(this.#rpcsMs.get(peer) ?? []), Math.max(0, ms)].slice(-RPCS_MAX));
  }

  /** Forgets the round-trip time of a peer that has stopped answering. */
  lost(peer: NodeId): void {
    this.#rpcsMs.delete(peer);
  }

  /** Adds the wait for `work` to the Durable Object's active time, which Cloudflare bills. */
  async until<T>(work: Promise<T>): Promise<T> {
    this.#activeSince ??= this.#now();
    this.#inFlight += 1;
    try {
      return await work;
    } finally {
      this.#inFlight = checkedSubtract(this.#inFlight, 1, "the billed calls in flight");
      if (this.#inFlight === 0) {
        this.#activeMs += msSince(this.#activeSince, this.#now());
        this.#activeSince = null;
      }
    }
  }
}

/** Formats a traced request and its result at this node as a log line. Returns null if it is not traced. */
export function servedRequestLogLine(
  request: Request,
  answer: Answer,
  { node, durationMs }: { readonly node: string | undefined; readonly durationMs: number },
): string | null {
  const [, trace_id, request_id] = request.traceparent?.split("-") ?? [];
  if (trace_id === undefined) return null;
  const subject =
    request.kind === "command" ? request.command : request.kind === "query" ? request.query : request;
  const log = subject !== request && "name" in subject ? subject.name : undefined;
  const fields = { request: subject.kind, log, ...resultOf(answer) };
  return JSON.stringify({ kind: "served", trace_id, request_id, node, ...fields, duration_ms: durationMs });
}

/** The outcome for a log line. `seq` is the first record that was appended or read. */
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
