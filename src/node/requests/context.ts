import type { Quota } from "../../core/log/metadata.ts";
import type { AppendCommand } from "../../core/log/types.ts";
import type { Asker } from "../../core/raft/state.ts";
import type { Index, NodeId, Term } from "../../core/raft/types.ts";
import type { RateLimiter } from "../../protocol/transport/rate-limiter.ts";
import type {
  Answer,
  BootstrapRequest,
  Failure,
  FailureReason,
  JoinRequest,
  QueryRequest,
  Request,
} from "../../protocol/transport/requests.ts";
import type { SalvageBlockRequest, SalvageRequest } from "../../protocol/transport/salvage.ts";
import type { FailureDetector } from "../failure-detector.ts";
import type { NodeParts } from "../host.ts";
import type { NodeCounters } from "../measures.ts";
import type { RecentLogs } from "../reading/recent.ts";
import type { Replica } from "../reading/replica.ts";
import type { Growth } from "../splits/growth.ts";
import type { Splitter } from "../splits/splitter.ts";
import type { Notifier } from "../tasks/notifier.ts";
import type { Placement } from "../tasks/placement.ts";
import type { StorageLimit } from "../tasks/storage-limit.ts";
import type { Quotas } from "./quotas.ts";
import type { RecentRequests } from "./recent-requests.ts";
import type { Expected, PendingRequest, Waiting } from "./waiting.ts";

/** A request on its way through this node. */
export interface ServeContext {
  readonly pending: PendingRequest;
  /** How long the request may still take, ms. */
  readonly timeoutMs: number;
  /** The end of this node's log when the request was first served. */
  readonly seenIndex: Index;
  /** Whether this node may forward the request to the leader. A request from a peer is not forwarded again. */
  readonly mayForward: boolean;
}

/** An append that waits for others, to share an entry with them. */
interface CoalescingAppend {
  readonly command: AppendCommand;
  readonly caller: Caller;
}

/** The request that a command came with. */
export interface Caller {
  /** The member nearest to the request's client. Null: not known. */
  readonly near: NodeId | null;
  /** See `RequestHeader`. */
  readonly slot: number | undefined;
  /** The limits of its tenant. */
  readonly quotas: readonly Quota[];
  readonly pending: PendingRequest;
}

/** The parts of the node that requests go through. */
export interface MemberParts extends NodeParts {
  readonly replica: Replica;
  readonly storageLimit: StorageLimit;
  readonly limiter: RateLimiter;
  readonly quotas: Quotas;
  readonly waiting: Waiting;
  readonly placement: Placement;
  readonly notifier: Notifier;
  readonly splitter: Splitter;
  readonly growth: Growth;
  readonly counters: NodeCounters;
  readonly detector: FailureDetector;
  readonly recent: RecentRequests;
  /** See `NodeOptions`. */
  readonly writesForReads: boolean;
  /** The logs as of the leader's last entry, committed or not. */
  readonly logs: RecentLogs;
  /** The appends of the current cycle that are not decided yet. */
  readonly coalescing: CoalescingAppend[];
  /** Writes what consensus asks for, so that it can continue. */
  readonly write: () => void;
}

/** The answer to a request that failed at this node. */
export const failure = ({ raft }: MemberParts, reason: FailureReason): Failure => ({
  kind: "failure",
  reason,
  leader: raft.state.leader,
});

/** Runs `work` once: when it is the tenant's turn, or when the request ends before that. */
export function awaitTurn(
  parts: MemberParts,
  tenant: string,
  pending: PendingRequest,
  work: () => void,
): void {
  const { ifLate } = pending;
  let isWaiting = true;
  const run = (): void => {
    if (!isWaiting) return;
    isWaiting = false;
    leave();
    pending.ifLate = ifLate;
    work();
  };
  const leave = parts.limiter.wait(tenant, run);
  pending.ifLate = () => {
    // A long poll whose time runs out keeps its usual answer: the empty page.
    const late = ifLate();
    return late.kind === "failure" ? failure(parts, "too-many-requests") : late;
  };
  pending.atEnd(run);
}

/** Requests that only the leader can serve. */
export type LeaderRequest = Exclude<MemberRequest, QueryRequest | { readonly kind: "leader" }>;

/** Requests for a node that takes part in its shard. */
export type MemberRequest = Exclude<
  Request,
  BootstrapRequest | JoinRequest | SalvageRequest | SalvageBlockRequest
>;

/** The failure if the leader's answer to a request is lost. A transfer can simply be asked for again. */
const ifLost: Readonly<Record<LeaderRequest["kind"], FailureReason>> = {
  command: "outcome-unknown",
  commands: "outcome-unknown",
  members: "outcome-unknown",
  split: "outcome-unknown",
  transfer: "timeout",
  "read-index": "timeout",
};

/** Hands a request on to the leader, once. */
export function forward(
  parts: MemberParts,
  request: LeaderRequest,
  context: ServeContext,
  pending: Pick<PendingRequest, "answer">,
): void {
  const { raft, detector } = parts;
  const { leader, id, currentTerm: term } = raft.state;
  if (!context.mayForward || leader === null || leader === id || detector.isLeaderLost) {
    pending.answer(failure(parts, "not-leader"));
    return;
  }
  const lost = (): Failure => failure(parts, ifLost[request.kind]);
  const endWatch = detector.watch(() => context.pending.answer(lost()));
  const give = (answer: Answer): void => {
    endWatch();
    pending.answer(answer);
  };
  context.pending.ifLate = lost;
  context.pending.atEnd(endWatch);
  const commands = request.kind === "command" || request.kind === "commands";
  const entered = commands ? { ...request, near: request.near ?? id, asker: { id, term } } : request;
  parts.counters.calls += 1;
  parts.host.forward(leader, entered, context.timeoutMs, (answer) => {
    if (answer === null) {
      parts.counters.lost(leader);
      parts.enter(() => detector.ping());
    }
    if (answer?.kind !== "provisional") return give(answer ?? lost());
    parts.enter(() => {
      raft.step(answer.durable, parts.now());
      parts.write();
      context.pending.atEnd(afterCommit(parts, { ...answer, term: answer.durable.term }, give, lost));
    });
  });
}

/** Answers once an entry is committed. If an entry of another term takes its place, the request has not happened. */
export function awaitEntry(
  parts: MemberParts,
  index: Index,
  term: Term,
  answer: Answer,
  pending: PendingRequest,
): void {
  const expected = { index, term, answer };
  pending.ifLate = () => failure(parts, "outcome-unknown");
  pending.ifCommitted = () => expected;
  pending.atEnd(afterCommit(parts, expected, (given) => pending.answer(given), pending.ifLate));
}

/** Returns a function that cancels the wait. `unknown` makes the answer if the log does not show what has happened. */
function afterCommit(
  parts: MemberParts,
  { index, term, answer }: Expected,
  give: (answer: Answer) => void,
  unknown: () => Answer,
): () => void {
  const run = (): void => {
    // Null: the entry's term is not known any more.
    const isCommitted = parts.raft.isOfTerm(index, term);
    // Of several commands, the first ones may be committed without the last one.
    if (isCommitted === null || (!isCommitted && answer.kind === "outcomes")) give(unknown());
    else give(isCommitted ? answer : failure(parts, "superseded"));
  };
  return parts.waiting.entries.add({ index, run });
}

/**
 * Runs `then` once the log up to `atLeast` is committed, and a majority has confirmed that this node leads. For `asker` and
 * `mayWrite` see `Raft.read`.
 */
export function confirm(
  parts: MemberParts,
  atLeast: Index,
  pending: Pick<PendingRequest, "answer">,
  then: (index: Index) => void,
  asker: Asker | null = null,
  mayWrite = false,
): void {
  const { storageLimit } = parts;
  const context = parts.raft.read(atLeast, asker, mayWrite && !storageLimit.isFull && !storageLimit.isShort);
  if (context === "not-leader") {
    pending.answer(failure(parts, context));
    return;
  }
  parts.waiting.forRead(context, (index) => {
    if (index === null) pending.answer(failure(parts, "not-leader"));
    else then(index);
  });
}
