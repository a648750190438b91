import type { Asker } from "../../core/raft/state.ts";
import type { Index, Term } from "../../core/raft/types.ts";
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
import type { MemberDeps } from "../wiring.ts";
import type { Expected, PendingRequest } from "./waiting.ts";

/** A request on its way through this node. */
export interface ServeContext {
  readonly pending: PendingRequest;
  /** How long the request may still take, ms. */
  readonly timeoutMs: number;
  /** The end of this node's log when the request was first served. */
  readonly seenIndex: Index;
  /**
   * Whether this node may forward the request to the leader. A request from a peer is not forwarded again.
   */
  readonly mayForward: boolean;
}

/** The answer to a request that failed at this node. */
export const failure = ({ raft }: Pick<MemberDeps, "raft">, reason: FailureReason): Failure => ({
  kind: "failure",
  reason,
  leader: raft.state.leader,
});

/** Runs `work` once: when it is the tenant's turn, or when the request ends before that. */
export function awaitTurn(
  deps: Pick<MemberDeps, "raft" | "limiter">,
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
  const leave = deps.limiter.wait(tenant, run);
  pending.ifLate = () => {
    // A long poll whose time runs out keeps its usual answer: the empty page.
    const late = ifLate();
    return late.kind === "failure" ? failure(deps, "too-many-requests") : late;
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
  handler: "outcome-unknown",
  idle: "timeout",
  transfer: "timeout",
  "read-index": "timeout",
};

export type ForwardDeps = Pick<
  MemberDeps,
  "host" | "raft" | "counters" | "detector" | "waiting" | "write" | "enter" | "now"
>;

/** Forwards a request to the leader, once. */
export function forward(
  deps: ForwardDeps,
  request: LeaderRequest,
  context: ServeContext,
  pending: Pick<PendingRequest, "answer">,
): void {
  const { raft, detector } = deps;
  const { leader, id, currentTerm: term } = raft.state;
  if (!context.mayForward || leader === null || leader === id || detector.isLeaderLost) {
    pending.answer(failure(deps, "not-leader"));
    return;
  }
  const lost = (): Failure => failure(deps, ifLost[request.kind]);
  const endWatch = detector.watch(() => context.pending.answer(lost()));
  const give = (answer: Answer): void => {
    endWatch();
    pending.answer(answer);
  };
  context.pending.ifLate = lost;
  context.pending.atEnd(endWatch);
  const commands = request.kind === "command" || request.kind === "commands";
  const entered = commands ? { ...request, near: request.near ?? id, asker: { id, term } } : request;
  deps.counters.calls += 1;
  deps.host.forward(leader, entered, context.timeoutMs, (answer) => {
    if (answer === null) {
      deps.counters.lost(leader);
      deps.enter(() => detector.ping());
    }
    if (answer?.kind !== "provisional") return give(answer ?? lost());
    deps.enter(() => {
      raft.step(answer.durable, deps.now());
      deps.write();
      context.pending.atEnd(afterCommit(deps, { ...answer, term: answer.durable.term }, give, lost));
    });
  });
}

/**
 * Answers once `index` is committed: `Waiting.settle` in `waiting.ts` ends the wait. A deposed leader waits
 * too. Its caller gets `answer` if the next leader has kept the entry, `superseded` if an entry of another
 * term took its place, and `outcome-unknown` if the time runs out first.
 */
export function awaitEntry(
  deps: Pick<MemberDeps, "raft" | "waiting">,
  index: Index,
  term: Term,
  answer: Answer,
  pending: PendingRequest,
): void {
  const expected = { index, term, answer };
  pending.ifLate = () => failure(deps, "outcome-unknown");
  pending.ifCommitted = () => expected;
  pending.atEnd(afterCommit(deps, expected, (given) => pending.answer(given), pending.ifLate));
}

/**
 * Returns a function that cancels the wait. `unknown` makes the answer if the log does not show what has
 * happened.
 */
function afterCommit(
  deps: Pick<MemberDeps, "raft" | "waiting">,
  { index, term, answer }: Expected,
  give: (answer: Answer) => void,
  unknown: () => Answer,
): () => void {
  const run = (): void => {
    // Null: the entry's term is not known any more.
    const isCommitted = deps.raft.isOfTerm(index, term);
    // Of several commands, the first ones may be committed without the last one.
    if (isCommitted === null || (!isCommitted && answer.kind === "outcomes")) give(unknown());
    else give(isCommitted ? answer : failure(deps, "superseded"));
  };
  return deps.waiting.entries.add({ index, run });
}

/**
 * Runs `then` once the log up to `atLeast` is committed, and a majority has confirmed that this node leads.
 * For `asker` and `mayWrite` see `Raft.read`.
 */
export function confirmLeadership(
  deps: Pick<MemberDeps, "raft" | "waiting" | "storageLimit">,
  atLeast: Index,
  pending: Pick<PendingRequest, "answer">,
  then: (index: Index) => void,
  asker: Asker | null = null,
  mayWrite = false,
): void {
  const { storageLimit } = deps;
  const context = deps.raft.read(atLeast, asker, mayWrite && !storageLimit.isFull && !storageLimit.isShort);
  if (context === "not-leader") {
    pending.answer(failure(deps, context));
    return;
  }
  deps.waiting.forRead(context, (index) => {
    if (index === null) pending.answer(failure(deps, "not-leader"));
    else then(index);
  });
}
