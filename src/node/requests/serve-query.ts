import type { Raft } from "../../core/raft/raft.ts";
import { type Index, toIndex } from "../../core/raft/types.ts";
import { isEnd, isMissing } from "../../protocol/transport/answers.ts";
import { costMs, resultCostMs } from "../../protocol/transport/rate-limiter.ts";
import type {
  Answer,
  PageQuery,
  PageResult,
  QueryRequest,
  RequestHeader,
} from "../../protocol/transport/requests.ts";
import { BlocksMissing } from "../archive/reading.ts";
import { watchKeyOf } from "../reading/changes.ts";
import type { MemberDeps } from "../wiring.ts";
import {
  awaitTurn,
  confirmLeadership,
  type ForwardDeps,
  failure,
  forward,
  type MemberRequest,
  type ServeContext,
} from "./context.ts";
import type { PendingRequest } from "./waiting.ts";

export type QueryDeps = ForwardDeps &
  Pick<MemberDeps, "storage" | "splits" | "options" | "replica" | "limiter" | "storageLimit">;

type Asked = RequestHeader & QueryRequest;

/**
 * A local read becomes linearizable if this node has not committed the read's `minIndex`. The read then sees
 * all that its client can have seen, and never waits for an index that may not come. A pull waits if this
 * node holds that entry, because the message about its commit is on its way.
 */
export function withConsistency(request: MemberRequest, state: Raft["state"]): MemberRequest {
  if (request.kind !== "query") return request;
  const isAhead = request.minIndex > (request.query.kind === "pull" ? state.lastIndex : state.commitIndex);
  return isAhead ? { ...request, consistency: "linearizable" } : request;
}

/**
 * Serves a query. Any node answers from its own rows, once they reach the index that the request must see.
 */
export function serveQuery(deps: QueryDeps, request: Asked, context: ServeContext): void {
  const answerFrom = (index: Index): void => answerQuery(deps, request, index, context.pending);
  // An anonymous reader must not make the owner pay for rows.
  const mayWrite = deps.options.writesForReads && !("onlyPublic" in request.query);
  if (request.consistency === "local") {
    // A node that was just restarted does not know yet what is committed, and waits to learn it. There is
    // always a committed entry after the snapshot, because compaction leaves the last entries.
    answerFrom(toIndex(Math.max(deps.raft.state.snapshot.index + 1, request.minIndex)));
  } else if (deps.raft.state.role.name === "leader") {
    confirmLeadership(deps, toIndex(0), context.pending, answerFrom, null, mayWrite);
  } else {
    const answer = (given: Answer): void => {
      // Another leader has replaced the entry that was to confirm the read.
      const isSuperseded = given.kind === "failure" && given.reason === "superseded";
      if (given.kind === "read-index") answerFrom(given.index);
      else context.pending.answer(isSuperseded ? failure(deps, "not-leader") : given);
    };
    const { id, currentTerm: term } = deps.raft.state;
    // A newer instance of this object may have voted in a later term. Then this instance must not confirm the
    // read.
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
 * Answers once `index` can be read. An incomplete snapshot can't be read. A snapshot may begin during a wait,
 * so each attempt checks again.
 */
function answerQuery(
  deps: QueryDeps,
  request: Asked,
  index: Index,
  pending: PendingRequest,
  hasTurn = false,
): void {
  if (pending.isAnswered) return;
  const { tenant = "" } = request;
  const { commitIndex, snapshot } = deps.raft.state;
  const enough = toIndex(Math.max(index, snapshot.readableIndex));
  if (enough > commitIndex)
    pending.atEnd(
      deps.waiting.commits.add({ index: enough, run: () => answerQuery(deps, request, index, pending) }),
    );
  else if (hasTurn || !deps.limiter.mustWait(tenant)) answerNow(deps, request, pending);
  else awaitTurn(deps, tenant, pending, () => answerQuery(deps, request, index, pending, true));
}

function answerNow(deps: QueryDeps, request: Asked, pending: PendingRequest): void {
  const { query, tenant = "" } = request;
  deps.limiter.charge(tenant, costMs.request);
  const index = deps.raft.state.commitIndex;
  // The shard is checked as of the same index as the rows: a split may have come while the read waited.
  if (deps.splits.hasMoved(request, index)) {
    pending.answer(failure(deps, "moved"));
    return;
  }
  const result = deps.replica.result(query, index);
  if (result instanceof BlocksMissing) {
    pending.ifLate = () => failure(deps, "archive-unavailable");
    deps.replica.fetch(result, {
      tenant,
      isWaiting: () => !pending.isAnswered,
      done: (isThere, hasPaid) => {
        if (isThere) answerQuery(deps, request, toIndex(0), pending, hasPaid);
        else pending.answer(pending.ifLate());
      },
    });
    return;
  }
  if (result === null) {
    pending.answer(failure(deps, "unreadable"));
    return;
  }
  deps.limiter.charge(tenant, resultCostMs(result));
  const marked =
    result.kind === "page" && isCrowded(deps, result) ? { ...result, isCrowded: true as const } : result;
  const answer: Answer = { kind: "result", result: marked, index };
  if (query.kind === "page" && result.kind === "page" && mayWait(query, result)) {
    awaitTail(deps, request, query, result, pending, answer);
  } else {
    pending.answer(answer);
  }
}

/**
 * With this many live readers at one node, a log is crowded. Fewer are cheaper to serve by sockets than
 * through the cache.
 */
export const CROWD = 1_000;

function isCrowded({ replica, waiting: { tails } }: QueryDeps, { log }: PageResult): boolean {
  const missing = CROWD - replica.readersOf(log);
  return tails.size >= missing && tails.count((wait) => wait.log === log) >= missing;
}

/**
 * Whether a read waits. It waits at the end of a log that may grow, unless the position that it asked for is
 * trimmed.
 */
function mayWait({ from, waitMs, allowMissing }: PageQuery, page: PageResult): boolean {
  // The new log may have a time to live that is shorter than this wait.
  if (allowMissing && !isMissing(page)) return false;
  const isMissed = from.at === "seq" && from.seq < page.from;
  return waitMs > 0 && page.from === page.tail && !isEnd(page) && !isMissed;
}

/**
 * Waits at the end of a log, and reads again whenever the log changes. When the time is over, the answer is
 * the empty page. Only the first wait sets the timer.
 */
function awaitTail(
  deps: QueryDeps,
  request: Asked,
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
