/**
 * Leader election (paper §5.2), with pre-vote (thesis §9.6) and leadership transfer (thesis §3.10).
 *
 * - A node votes at most once per term, and its vote only counts once it is durable. So a term has at most
 *   one leader.
 * - A node only votes for a log that is at least as up to date as its own. So a leader has every committed
 *   entry.
 * - A pre-vote promises nothing: granting one changes neither the term nor the vote.
 */
import { isVoter, votersOf } from "./configuration.ts";
import { becomeLeader, quorumHeardAt } from "./leader.ts";
import type {
  Message,
  PreVote,
  PreVoteResponse,
  RequestVote,
  RequestVoteResponse,
  TimeoutNow,
} from "./messages.ts";
import { electionResult } from "./progress.ts";
import { wake } from "./sleep.ts";
import {
  becomeFollower,
  configurationBefore,
  enterTerm,
  hasPartialSnapshot,
  resetElectionDeadline,
  type State,
  takeRole,
  voteFor,
} from "./state.ts";
import type { VoteRefusal } from "./trace.ts";
import type { Index, NodeId, Term } from "./types.ts";

/**
 * Starts an election with a pre-vote, which asks whether a majority would vote for this node (thesis §9.6).
 * Without it, a partitioned node would raise its term at every timeout. When it came back, its higher term
 * would depose a healthy leader.
 */
export function campaign(state: State, now: number, why: "election-timeout" | "leader-suspected"): void {
  resetElectionDeadline(state, now);
  if (!canLead(state)) return;
  state.leader = null;
  const votes = new Map([[state.id, true]]);
  takeRole(state, { name: "pre-candidate", votes }, why);
  const { lastIndex, lastTerm } = state;
  requestVotes(state, { type: "PreVote", term: state.currentTerm + 1, lastIndex, lastTerm });
  if (electionResult(state.configuration, votes) === "won") becomeCandidate(state, now, "pre-votes-won");
}

/**
 * Takes over from a leader that is transferring its leadership (thesis §3.10). The pre-vote is skipped: the
 * other nodes still hear the leader, so they would refuse it.
 */
export function onTimeoutNow(state: State, { lastIndex }: TimeoutNow, now: number): void {
  // If the log has grown since, the leader has carried on, and a late message must not depose it.
  const isTimely = lastIndex === state.lastIndex;
  if (isTimely && state.role.name === "follower" && canLead(state))
    becomeCandidate(state, now, "leadership-handed-over");
}

/**
 * Handles the news that this node was removed. A removal is final, so even a late message is true. Only a
 * leader that is awake ignores it, because it may be in the middle of completing its own removal.
 */
export function onRemoved(state: State, now: number): void {
  if (state.role.name === "leader" && state.sleepState === null) return;
  wake(state, now);
  state.isRemoved = true;
  state.effects.hardStateChanged = true;
  becomeFollower(state, state.currentTerm, null, now, "removed");
}

/**
 * Whether this node may campaign. Learners and nodes that know of their removal may not. Neither may a node
 * with a partial snapshot, which lacks committed entries and maybe even the newest configuration.
 *
 * A voter whose removal is not committed yet may still campaign, but its own vote doesn't count (thesis
 * §4.2.2). Suppose that the leader of two nodes appends the configuration without itself, and restarts before
 * sending it. The other node needs the leaving node's vote, but can't get it with a shorter log. Only the
 * leaving node can win.
 */
export function canLead(state: State): boolean {
  const { configuration, configurationIndex, commitIndex, id } = state;
  if (state.isRemoved || hasPartialSnapshot(state)) return false;
  if (isVoter(configuration, id)) return true;
  return configurationIndex > commitIndex && isVoter(configurationBefore(state), id);
}

/**
 * Starts the real election (paper §5.2). The candidate's own vote counts when it is durable: see
 * `onOwnVoteDurable`.
 */
function becomeCandidate(state: State, now: number, why: "pre-votes-won" | "leadership-handed-over"): void {
  enterTerm(state, state.currentTerm + 1, state.id, "candidacy");
  resetElectionDeadline(state, now);
  takeRole(state, { name: "candidate", votes: new Map() }, why);
  const { currentTerm: term, lastIndex, lastTerm } = state;
  const isTransfer = why === "leadership-handed-over";
  requestVotes(state, { type: "RequestVote", term, lastIndex, lastTerm, isTransfer });
}

type Addressing = "from" | "to" | "configurationIndex";
type VoteRequest = Omit<PreVote, Addressing> | Omit<RequestVote, Addressing>;

function requestVotes(state: State, request: VoteRequest): void {
  const { id: from, configuration, configurationIndex, effects } = state;
  for (const to of votersOf(configuration)) {
    if (to !== from) effects.messages.push({ ...request, from, to, configurationIndex });
  }
}

/**
 * The election restriction (paper §5.4.1). Every majority includes a node that holds a given committed entry,
 * and this check makes that node refuse a candidate that lacks it.
 */
function isUpToDate(state: State, lastIndex: Index, lastTerm: Term): boolean {
  return lastTerm > state.lastTerm || (lastTerm === state.lastTerm && lastIndex >= state.lastIndex);
}

/**
 * Whether a message is the pre-vote of a member that has fallen behind, as every absent member has. It has no
 * newer term to tell of, and can't get this node's vote. So a sleeping node refuses it without waking.
 */
export function isLaggingPreVote(state: State, message: Message): boolean {
  if (message.type !== "PreVote" || message.term > state.currentTerm + 1) return false;
  return !isUpToDate(state, message.lastIndex, message.lastTerm);
}

/**
 * Whether this node has heard from a leader within an election timeout. If so, it supports no candidate
 * except in a leadership transfer, so that one node with a bad link can't depose a leader that the others can
 * reach (thesis §4.2.3).
 *
 * A follower goes by the configured timeout. Slow links delay its heartbeats, but leave no longer gaps
 * between them. If it waited longer, one slow follower would hold up the election that needs its vote.
 */
export function hasLiveLeader(state: State, now: number): boolean {
  if (state.role.name === "leader")
    return now - quorumHeardAt(state, state.role, now) < state.electionTimeoutMs;
  return state.leader !== null && now - state.leaderHeardAt < state.options.electionTimeoutMs;
}

export function onPreVote(state: State, message: PreVote, now: number): void {
  // If our own leader asks for a pre-vote, it has restarted or stepped down. Forget it, or its last heartbeat
  // would make us refuse every candidate for another election timeout.
  if (message.from === state.leader && message.term > state.currentTerm) state.leader = null;
  const refusedFor = preVoteRefusal(state, message, now);
  traceVote(state, message, refusedFor);
  const granted = refusedFor === null;
  const term = granted ? message.term : state.currentTerm;
  state.effects.messages.push({ type: "PreVoteResponse", from: state.id, to: message.from, term, granted });
}

export function onPreVoteResponse(state: State, message: PreVoteResponse, now: number): void {
  if (state.role.name !== "pre-candidate") return;
  // A grant carries the term that it was given for. A late grant for another term must not count.
  const sameElection = !message.granted || message.term === state.currentTerm + 1;
  if (!sameElection) return;
  const win = (): void => becomeCandidate(state, now, "pre-votes-won");
  countVote(state, state.role.votes, message.from, message.granted, now, win);
}

function preVoteRefusal(state: State, message: PreVote, now: number): VoteRefusal | null {
  if (message.term <= state.currentTerm) return "older-term";
  if (hasLiveLeader(state, now)) return "live-leader";
  return isUpToDate(state, message.lastIndex, message.lastTerm) ? null : "older-log";
}

function voteRefusal(state: State, message: RequestVote): VoteRefusal | null {
  if (state.votedFor !== null && state.votedFor !== message.from) return "voted-for-another";
  if (state.votedFor === null && state.leader !== null) return "has-leader";
  return isUpToDate(state, message.lastIndex, message.lastTerm) ? null : "older-log";
}

export function traceVote(
  { trace }: State,
  { type, from: candidate, term }: PreVote | RequestVote,
  refusedFor: VoteRefusal | null,
): void {
  trace?.({ kind: "vote", candidate, term, isPreVote: type === "PreVote", refusedFor });
}

/**
 * Answers a request for a vote in the current term.
 *
 * Learners vote too. Suppose that a learner is promoted, and the leader crashes before the learner gets that
 * entry. A candidate that has the entry may need the learner's vote to win. Granting it is safe, because a
 * candidate only counts the voters of its own configuration.
 */
export function onRequestVote(state: State, message: RequestVote, now: number): void {
  const refusedFor = voteRefusal(state, message);
  traceVote(state, message, refusedFor);
  const granted = refusedFor === null;
  if (granted) {
    if (state.votedFor === null) voteFor(state, message.from);
    resetElectionDeadline(state, now);
  }
  const { id: from, currentTerm: term } = state;
  state.effects.messages.push({ type: "RequestVoteResponse", from, to: message.from, term, granted });
}

export function onRequestVoteResponse(state: State, message: RequestVoteResponse, now: number): void {
  if (state.role.name !== "candidate") return;
  countVote(state, state.role.votes, message.from, message.granted, now, becomeLeader);
}

/**
 * Counts a candidate's own vote, now that it is durable. Otherwise a single voter, which needs no other vote,
 * would begin to lead a term that a crash could still make it forget.
 */
export function onOwnVoteDurable(state: State, now: number): void {
  if (state.role.name !== "candidate") return;
  countVote(state, state.role.votes, state.id, true, now, becomeLeader);
}

function countVote(
  state: State,
  votes: Map<NodeId, boolean>,
  from: NodeId,
  granted: boolean,
  now: number,
  win: (state: State, now: number) => void,
): void {
  // A vote is never taken back: a refusal that arrives later answers an older request.
  votes.set(from, granted || votes.get(from) === true);
  const result = electionResult(state.configuration, votes);
  if (result === "won") win(state, now);
  if (result === "lost") becomeFollower(state, state.currentTerm, null, now, "election-lost");
}
