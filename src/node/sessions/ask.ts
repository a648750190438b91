import type { Outcome } from "../../core/log/outcome.ts";
import { toIndex } from "../../core/raft/types.ts";
import type { FollowMessage } from "../../protocol/sessions/input.ts";
import { positionAt, type ReaderPosition, type SocketContext } from "../../protocol/sessions/protocol.ts";
import { type AnswerOf, isMissing } from "../../protocol/transport/answers.ts";
import { type Answer, type Failure, isFailure, type Request } from "../../protocol/transport/requests.ts";
import { failureProblem } from "../../routing/attempts.ts";
import { found } from "../../routing/context.ts";
import { assertInRange, refusalProblem } from "../../routing/refusal.ts";

/** The node of a session, which serves its requests. */
export interface AskableNode {
  readonly ask: <R extends Request>(request: R) => Promise<AnswerOf<R>>;
  /** The time, ms since the epoch. */
  now(): number;
  pause(ms: number): Promise<void>;
}

/** A node, with the slot that its shard never gives away. */
export interface ShardNode extends AskableNode {
  readonly firstSlot: number;
}

/**
 * The node, as one session asks it. Each request carries the session's tenant and limits, and is about one
 * log.
 *
 * A session remembers no range of slots, because a split can come at any time, and the leader knows of it
 * first. If the shard refuses a name, a fork may still live here under that name. So the session asks again,
 * with a slot of this shard. That is safe only because a session never creates a log.
 */
export function askedFor(node: ShardNode, { tenant, limits, alias }: SocketContext): AskableNode {
  const header = { ...(tenant && { tenant }), ...(limits && { limits }) };
  const ask = async <R extends Request>(request: R): Promise<AnswerOf<R>> => {
    const slot = alias && isAbout(request, alias.log) && { slot: alias.slot };
    const byName = await node.ask<R>({ ...request, ...header, ...slot });
    if (byName.kind !== "failure" || byName.reason !== "moved") return byName;
    const byLog = await node.ask<R>({ ...request, ...header, slot: node.firstSlot });
    // Only the shard of a name can say that it has no log.
    return findsNoIncarnation(byLog) ? byName : byLog;
  };
  return { now: node.now, pause: node.pause, ask };
}

function isAbout(request: Request, log: string): boolean {
  if (request.kind === "query") return "name" in request.query && request.query.name === log;
  if (request.kind === "command") return request.command.name === log;
  return request.kind === "commands" && request.commands[0]?.name === log;
}

/**
 * Whether the shard has no log of the name, and has stored nothing. A log can expire between two commands of
 * a request.
 */
function findsNoIncarnation(answer: Answer): boolean {
  const answers = answer.kind === "outcomes" ? answer.answers : [answer];
  return (
    answers.some((one) => findsNoLog(one.kind === "outcome" ? one.outcome : one)) &&
    !answers.some(mayHaveHappened)
  );
}

/** Whether an answer says that there is no such log, or that it is deleted. */
function findsNoLog(answer: Outcome | Answer): boolean {
  if (answer.kind === "result" && isMissing(answer.result)) return true;
  const reason =
    answer.kind === "result" ? answer.result.kind : answer.kind === "refused" && answer.refusal.reason;
  return reason === "log-not-found" || reason === "log-gone";
}

/** Whether the command that got this answer may have had an effect. */
export function mayHaveHappened(answer: Answer): boolean {
  if (answer.kind === "failure") return answer.reason === "outcome-unknown";
  return answer.kind === "outcome" && answer.outcome.kind !== "refused";
}

/** How long to look for a leader, ms: an election may be in progress. */
export const PATIENCE_MS = 10_000;
export const RETRY_MS = 50;

/**
 * Asks until the node knows a leader that serves: a node that has just woken learns of the leader with the
 * next heartbeat. Asks again only if the request had no effect.
 */
async function askWithRetries<R extends Request>(node: AskableNode, request: R): Promise<AnswerOf<R>> {
  const deadline = node.now() + PATIENCE_MS;
  for (;;) {
    const answer = await node.ask(request);
    if (!isUndone(answer) || node.now() >= deadline) return answer;
    await node.pause(RETRY_MS);
  }
}

/** Whether no leader has taken the command, and it should be sent again. */
export function isUndone(answer: Answer): boolean {
  return answer.kind === "failure" && ["not-leader", "superseded", "out-of-order"].includes(answer.reason);
}

/**
 * Finds where a live reader begins, with a read that sees all acknowledged writes. Throws the problems
 * `log-not-found`, `log-gone`, `moved`, `trimmed` and `beyond-tail`, and those of failures.
 */
export async function openReader(
  node: AskableNode,
  wanted: FollowMessage,
  cluster: string,
): Promise<ReaderPosition> {
  const { log: name, from, credit } = wanted;
  const first = { kind: "page", name, from, until: null, recordsMax: 1, bytesMax: 1, waitMs: 0 } as const;
  const query = wanted.allow_missing ? ({ ...first, allowMissing: true } as const) : first;
  const asked = { kind: "query", query, consistency: "linearizable", minIndex: toIndex(0) } as const;
  const answer = answered(await askWithRetries(node, asked), cluster);
  const page = found(answer, name);
  assertInRange(from, page, name);
  const { ttlS, expiresAt } = page.state;
  if (ttlS !== null || expiresAt !== null) await renewAt(node, name, cluster);
  return positionAt(name, { page, index: answer.index }, credit);
}

/**
 * Renews a log at the leader, which also tells whether it has expired. Replicas do not know the leader's
 * time.
 */
async function renewAt(node: AskableNode, name: string, cluster: string): Promise<void> {
  const command = { kind: "renew", name, touch: true } as const;
  const { outcome } = answered(await askWithRetries(node, { kind: "command", command }), cluster);
  if (outcome.kind === "refused") throw refusalProblem(outcome.refusal, name);
}

/** Throws the problem of a failure. */
export function answered<A extends Answer>(answer: A | Failure, cluster: string): A {
  if (isFailure(answer)) throw failureProblem(answer.reason, cluster, answer.limit);
  return answer;
}
