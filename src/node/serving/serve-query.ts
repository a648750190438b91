// The read path. Every member answers queries from its own committed map, once it reaches the index that the
// read must see. For a linearizable read, that is a read index confirmed by the leader (thesis §6.4). For a
// local read, it is the client's `minIndex`. A long poll that finds nothing waits for its log to change, and
// then reads again.

import { costMs, type RateLimiter } from "../../isolate/rate-limiter.ts";
import { isEndOfClosedLog, isMissingLogPage } from "../../protocol/transport/answers.ts";
import type {
  Answer,
  PageQuery,
  PageResult,
  QueryRequest,
  RequestHeader,
} from "../../protocol/transport/requests.ts";
import type { Raft } from "../../raft/raft.ts";
import { type Index, toIndex } from "../../raft/types.ts";
import { BlocksMissing } from "../archive/reading.ts";
import type { Divergence } from "../comparison/divergence.ts";
import type { NodeDeps } from "../host.ts";
import type { LeaderContact } from "../leader-contact.ts";
import { watchKeyOf } from "../reading/changes.ts";
import type { Replica } from "../reading/replica.ts";
import { resultCostMs } from "../reading/result-cost.ts";
import type { PendingRequest } from "../requests/waiting.ts";
import {
  awaitTurn,
  type ConfirmDeps,
  confirmLeadership,
  type ForwardDeps,
  failureAnswer,
  forward,
  type MemberRequest,
  type ServeContext,
} from "./context.ts";

export interface QueryDeps
  extends ForwardDeps,
    ConfirmDeps,
    Pick<NodeDeps, "storage" | "splits" | "options"> {
  readonly replica: Replica;
  readonly limiter: RateLimiter;
  readonly divergence: Divergence;
  readonly contact: LeaderContact;
}

type ReadRequest = RequestHeader & QueryRequest;

/**
 * Upgrades a local read to a linearizable one if this node has not committed its `minIndex`. That index comes
 * from the client and might never be reached, so waiting for it is not an option. A linearizable read covers
 * everything that the client can have seen. A pull does wait if this node already holds the entry, because
 * news of the commit is on its way.
 */
export function upgradeReadIfBehind(request: MemberRequest, state: Raft["state"]): MemberRequest {
  if (request.kind !== "query") return request;
  const isAhead = request.minIndex > (request.query.kind === "pull" ? state.lastIndex : state.commitIndex);
  return isAhead ? { ...request, consistency: "linearizable" } : request;
}

export function serveQuery(deps: QueryDeps, request: ReadRequest, context: ServeContext): void {
  const answerFrom = (index: Index): void => answerQuery(deps, request, index, context.pending);
  // Confirming a read with an entry is billed as a write, and anonymous readers must not run up that bill.
  const mayWrite = deps.options.writesForReads && !("onlyPublic" in request.query);
  if (request.consistency === "local") {
    answerFrom(request.minIndex);
  } else if (deps.raft.state.role.name === "leader") {
    confirmLeadership(deps, toIndex(0), context.pending, answerFrom, null, mayWrite);
  } else {
    const answer = (given: Answer): void => {
      // Another leader has replaced the entry that was to confirm the read.
      const isSuperseded = given.kind === "failure" && given.reason === "superseded";
      if (given.kind === "read-index") answerFrom(given.index);
      else context.pending.answer(isSuperseded ? failureAnswer(deps, "not-leader") : given);
    };
    const { id, currentTerm: term } = deps.raft.state;
    // The leader counts this request as this node's acknowledgement of its term. If a newer instance of the
    // object has voted in a later term, that would let a deposed leader confirm a stale read.
    deps.storage.assertCurrent();
    const { query: _, consistency: _c, minIndex: _i, ...header } = request;
    const asked = {
      ...header,
      kind: "read-index",
      asker: { id, term },
      ...(mayWrite && { mayWrite }),
    } as const;
    forward(deps, asked, context, { answer });
  }
}

/**
 * Answers once `index` is applied and the map is readable, which it is not in the middle of a snapshot. A
 * snapshot can start during any wait, so every attempt checks again.
 */
function answerQuery(
  deps: QueryDeps,
  request: ReadRequest,
  index: Index,
  pending: PendingRequest,
  hasTurn = false,
): void {
  if (pending.isAnswered) return;
  const { readableIndex } = deps.storage;
  // The Worker asks another node then. A new isolate does not know yet that it should avoid this one.
  if (deps.divergence.hasDiverged) pending.answer(failureAnswer(deps, "not-leader"));
  else if (readableIndex === null || index > readableIndex)
    pending.atEnd(deps.waiting.commits.add({ index, run: () => answerQuery(deps, request, index, pending) }));
  else if (hasTurn || !deps.limiter.mustWait(request)) answerNow(deps, request, pending);
  else awaitTurn(deps, request, pending, () => answerQuery(deps, request, index, pending, true));
}

function answerNow(deps: QueryDeps, request: ReadRequest, pending: PendingRequest): void {
  const { query, tenant = "", subject } = request;
  deps.limiter.charge(request, costMs.request);
  const index = deps.storage.appliedIndex;
  // Admission has checked the slot, but a split may have committed while the read waited. The new shard may
  // have newer records by now, so check again at the index that is actually read.
  if (deps.splits.hasMoved(request, index)) {
    pending.answer(failureAnswer(deps, "moved"));
    return;
  }
  // The reader would take this node's silence for a quiet prefix, and come back here.
  if (query.kind === "changed-logs" && deps.contact.isCutOff) {
    pending.answer(failureAnswer(deps, "not-leader"));
    return;
  }
  const result = deps.replica.result(query);
  if (result instanceof BlocksMissing) {
    pending.ifLate = () => failureAnswer(deps, "archive-unavailable");
    deps.replica.fetch(result, {
      tenant,
      subject,
      isWaiting: () => !pending.isAnswered,
      done: (isThere, hasPaid) => {
        if (isThere) answerQuery(deps, request, toIndex(0), pending, hasPaid);
        else pending.answer(pending.ifLate());
      },
    });
    return;
  }
  if (result === null) {
    pending.answer(failureAnswer(deps, "unreadable"));
    return;
  }
  deps.limiter.charge(request, resultCostMs(result));
  const marked =
    result.kind === "page" && isCrowded(deps, result) ? { ...result, isCrowded: true as const } : result;
  const answer: Answer = { kind: "result", result: marked, index };
  if (query.kind === "page" && result.kind === "page" && mayWait(query, result)) {
    // The next record may never come here, so the Worker must wait at another node.
    if (deps.contact.isCutOff) pending.answer(failureAnswer(deps, "not-leader"));
    else awaitTail(deps, request, query, result, pending, answer);
  } else {
    pending.answer(answer);
  }
}

/**
 * A log counts as crowded once it has this many live readers at one node. Below that, WebSockets are cheaper
 * than reading through the cache.
 */
export const CROWDED_READERS_MIN = 1_000;

function isCrowded({ replica, waiting: { tails } }: QueryDeps, { log }: PageResult): boolean {
  const missing = CROWDED_READERS_MIN - replica.readersOf(log);
  return tails.size >= missing && tails.count((wait) => wait.log === log) >= missing;
}

/**
 * Whether a read should wait for more records. It waits at the tail of a log that can still grow, unless the
 * position that it asked for has been trimmed.
 */
function mayWait({ from, waitMs, allowMissing }: PageQuery, page: PageResult): boolean {
  // A reader that was waiting for the log to exist is told right away, even if the log is empty. With a short
  // time to live, the log could be gone again by the end of the wait.
  if (allowMissing && !isMissingLogPage(page)) return false;
  const isMissed = from.at === "seq" && from.seq < page.from;
  return waitMs > 0 && page.from === page.tail && !isEndOfClosedLog(page) && !isMissed;
}

/**
 * Waits at the tail of a log, and reads again whenever the log changes. If time runs out, the answer is the
 * empty page. Repeated reads have an infinite `waitMs`, so that only the first sets a timer.
 */
function awaitTail(
  deps: QueryDeps,
  request: ReadRequest,
  query: PageQuery,
  page: PageResult,
  pending: PendingRequest,
  empty: Answer,
): void {
  const from = { at: "seq", seq: page.from } as const;
  const again = { ...request, query: { ...query, from, waitMs: Number.POSITIVE_INFINITY } };
  const log = watchKeyOf({ log: page.log, name: query.name });
  pending.ifLate = () => empty;
  pending.atEnd(deps.waiting.tails.add({ log, run: () => answerQuery(deps, again, toIndex(0), pending) }));
  if (Number.isFinite(query.waitMs))
    pending.atEnd(deps.host.after(query.waitMs, () => pending.answer(pending.ifLate())));
}
