import { isOvertaken } from "../../core/log/decide.ts";
import type { Command } from "../../core/log/types.ts";
import type { MembersChange } from "../../core/raft/membership.ts";
import { type NodeId, toIndex } from "../../core/raft/types.ts";
import type {
  Answer,
  CommandRequest,
  CommandsRequest,
  Request,
  RequestHeader,
  SplitRequest,
} from "../../protocol/transport/requests.ts";
import {
  awaitEntry,
  awaitTurn,
  confirm,
  failure,
  forward,
  type LeaderRequest,
  type MemberParts,
  type MemberRequest,
  type ServeContext,
} from "./context.ts";
import { serveCoalesced, serveCommand, serveCommands } from "./serve-command.ts";
import { serveQuery } from "./serve-query.ts";
import { type Expected, PendingRequest } from "./waiting.ts";

/**
 * Starts the time limit of a request. Call `serve` when its turn comes.
 *
 * Every answer, even a refusal, waits until the entries that it was decided on are committed in the leader's term. A refusal
 * leaves no entry, so it also waits until a majority has confirmed that this node still led when it decided.
 */
export function openRequest(
  parts: MemberParts,
  request: MemberRequest,
  timeoutMs: number,
  mayForward: boolean,
  answer: (answer: Answer) => void,
): { readonly serve: (waitedMs: number) => void; readonly pending: PendingRequest } {
  const pending = new PendingRequest(answer, () => failure(parts, "timeout"));
  pending.atEnd(parts.host.after(timeoutMs, () => pending.answer(pending.ifLate())));
  return {
    serve: (waitedMs) => {
      const seenIndex = parts.raft.state.lastIndex;
      const context = { pending, timeoutMs: Math.max(0, timeoutMs - waitedMs), mayForward, seenIndex };
      if (!pending.isAnswered) serve(parts, request, context);
    },
    pending,
  };
}

/**
 * Makes the function that replies to a request. A follower that got a provisional answer gets no other one. The caller of a command
 * with an id learns the leader's window.
 */
export function replyTo(
  { raft, recent }: MemberParts,
  request: Request,
  give: (answer: Answer) => void,
): (answer: Answer) => void {
  const hasId = request.kind === "command" && request.id !== undefined;
  if (!hasId && request.asker === undefined) return give;
  const withWindow = (answer: Answer): Answer =>
    answer.kind === "provisional"
      ? { ...answer, answer: withWindow(answer.answer) }
      : { ...answer, window: { leader: raft.state.id, id: recent.window } };
  let hasReplied = false;
  return (answer) => {
    if (hasReplied) return;
    hasReplied = true;
    give(hasId && raft.state.role.name === "leader" ? withWindow(answer) : answer);
  };
}

function serve(parts: MemberParts, request: MemberRequest, context: ServeContext): void {
  const { raft } = parts;
  const { pending } = context;
  if (request.kind === "leader") {
    serveLeader(parts, request, pending);
    return;
  }
  if (needsLeader(request)) {
    raft.tickForRequest(parts.now());
    raft.wake(parts.now());
    parts.detector.needLeader(request.suspects);
  }
  if (request.kind === "query") serveQuery(parts, request, context);
  else if (raft.state.role.name !== "leader") forward(parts, request, context, pending);
  else lead(parts, request, context);
}

/** Names the leader. A leader that is pinged begins a read, because that sends each follower a heartbeat. */
function serveLeader(parts: MemberParts, { suspects }: RequestHeader, pending: PendingRequest): void {
  const { raft, detector } = parts;
  raft.tickForRequest(parts.now());
  if (suspects?.includes(raft.state.id) && raft.state.role.name === "leader") {
    raft.wake(parts.now());
    confirm(parts, toIndex(0), pending, () => {});
  }
  detector.needLeader(suspects);
  detector.afterPing(() => {
    const { leader } = raft.state;
    pending.answer(
      leader === null || detector.isLeaderLost ? failure(parts, "not-leader") : { kind: "leader", leader },
    );
  });
}

/** Any entry that is appended from now on confirms the read by its commit. The follower that asks may be the first to see that. */
function serveReadIndex(
  parts: MemberParts,
  { asker, mayWrite }: RequestHeader & { readonly mayWrite?: true },
  pending: PendingRequest,
): void {
  const { lastIndex, currentTerm: term } = parts.raft.state;
  const next = toIndex(lastIndex + 1);
  pending.ifCommitted = () => ({ index: next, term, answer: { kind: "read-index", index: next } });
  confirm(
    parts,
    toIndex(0),
    pending,
    (index) => pending.answer({ kind: "read-index", index }),
    asker,
    mayWrite,
  );
}

/** Serves requests that only a leader can serve. */
function lead(parts: MemberParts, request: LeaderRequest, context: ServeContext): void {
  const { pending } = context;
  switch (request.kind) {
    case "command":
    case "commands":
      serveWrite(parts, request, context);
      break;
    case "transfer":
      serveCoalesced(parts);
      serveTransfer(parts, request.to, pending);
      break;
    case "members":
      serveMembers(parts, request.change, pending);
      break;
    case "split":
      serveCoalesced(parts);
      serveSplit(parts, request, pending);
      break;
    case "read-index":
      serveReadIndex(parts, request, pending);
      break;
    default:
      request satisfies never;
  }
}

/**
 * Serves commands once the usage of their tenant is counted. After a count the request begins again: the leader may have changed.
 */
function serveWrite(
  parts: MemberParts,
  request: RequestHeader & (CommandRequest | CommandsRequest),
  context: ServeContext,
): void {
  const { pending } = context;
  // An uncommitted split counts too: the command's entry would follow it. The answer waits for its commit, and so can name the split.
  const { lastIndex } = parts.raft.state;
  if (parts.splits.hasMoved(request, lastIndex)) {
    confirm(parts, lastIndex, pending, () => pending.answer(failure(parts, "moved")));
    return;
  }
  const commands = request.kind === "command" ? [request.command] : request.commands;
  const quotas = parts.quotas.of(request, commands, context.seenIndex);
  const again = (): void => {
    if (!pending.isAnswered) serve(parts, request, context);
    parts.write();
  };
  if (quotas === "counting") awaitTurn(parts, request.tenant ?? "", pending, () => parts.enter(again));
  else if (lacksDate(parts, request, commands)) pending.answer(failure(parts, "undated"));
  else if (request.kind === "commands") {
    if (isInOrder(parts, request, pending)) serveCommands(parts, request, quotas, pending);
  } else if (isFirstCopy(parts, request, pending))
    serveCommand(parts, request.command, request, quotas, pending);
}

/** Whether no other copy of a command can have run. Otherwise this one gets its answer here. */
function isFirstCopy(parts: MemberParts, { id, window }: CommandRequest, pending: PendingRequest): boolean {
  if (id === undefined) return true;
  const awaitCommit = ({ index, term, answer }: Expected): void =>
    awaitEntry(parts, index, term, answer, pending);
  if (window === undefined || parts.recent.accepts(window))
    return parts.recent.isFirstCopy(id, pending, awaitCommit);
  pending.answer(failure(parts, "unknown-window"));
  return false;
}

/** Whether a session's call comes after the one before it. Otherwise it gets its answer here. */
function isInOrder(parts: MemberParts, { id, after }: CommandsRequest, pending: PendingRequest): boolean {
  if (after !== undefined) {
    serveCoalesced(parts);
    if (!parts.recent.isInLog(after, parts.raft.state.currentTerm)) {
      pending.answer(failure(parts, "out-of-order"));
      return false;
    }
  }
  if (id !== undefined) parts.recent.addCall(id, pending);
  return true;
}

/** How long a call may be on its way, ms: far longer than the platform tries to deliver it. */
const wayMsMax = 60_000;

/** Whether the request does not say when it began, although a command needs that time because its log changed recently. */
function lacksDate(
  { logs, host }: MemberParts,
  { beganAt }: CommandRequest | CommandsRequest,
  commands: readonly Command[],
): boolean {
  if (beganAt !== null) return false;
  const now = host.now();
  return commands.some((command) => isOvertaken(command, logs, now, now - wayMsMax));
}

/** Whether a request must wake the shard. A node that is asleep answers local reads from its own committed rows. */
const needsLeader = (request: Request): boolean =>
  request.kind !== "query" || request.consistency === "linearizable";

/** Begins a hand-over. The answer says only that it has begun. Whether leadership moves shows in the status. */
function serveTransfer(parts: MemberParts, to: NodeId, pending: PendingRequest): void {
  const { raft, placement, host } = parts;
  const begun = to === raft.state.id ? "begun" : placement.handOver(to, "request", parts.now(), host.now());
  pending.answer(begun === "begun" ? { kind: "transferring" } : failure(parts, begun));
}

/** Changes the members. A refusal is valid only if this node still leads, so a majority must confirm that first. */
function serveMembers(parts: MemberParts, change: MembersChange, pending: PendingRequest): void {
  const begun = parts.raft.changeMembers(change, parts.now());
  const { configuration, configurationIndex, lastIndex } = parts.raft.state;
  if (begun === "not-leader") pending.answer(failure(parts, begun));
  else if (typeof begun === "string") {
    const refused = { kind: "members-refused", reason: begun, configuration, configurationIndex } as const;
    confirm(parts, lastIndex, pending, () => pending.answer(refused));
  } else {
    const answer = { kind: "members", configuration, configurationIndex } as const;
    awaitEntry(parts, begun.index, begun.term, answer, pending);
  }
}

/** Plans or cancels a split. The other steps follow by themselves. */
function serveSplit(parts: MemberParts, { cancel }: SplitRequest, pending: PendingRequest): void {
  const { splitter, raft } = parts;
  const before = raft.state.lastIndex;
  const at = cancel === undefined ? splitter.plan() : splitter.cancel(cancel);
  const { lastIndex, currentTerm } = raft.state;
  if (at === "not-leader") {
    pending.answer(failure(parts, at));
    return;
  }
  const answer: Answer =
    typeof at === "number" ? { kind: "split", at } : { kind: "split-refused", reason: at };
  if (lastIndex > before) awaitEntry(parts, lastIndex, currentTerm, answer, pending);
  else confirm(parts, lastIndex, pending, () => pending.answer(answer));
}
