import type { TailPosition } from "../node/reading/replica.ts";
import { toIndex } from "../raft/types.ts";
import { failureProblem } from "../routing/attempts.ts";
import { assertWithin, type FoundPage } from "../routing/page-reader.ts";
import { refusalProblem } from "../routing/refusal.ts";
import { found } from "../routing/visit.ts";
import type { AnswerOf } from "../transport/answers.ts";
import { type Answer, type Failure, isFailure, type Request } from "../transport/protocol.ts";
import type { TailMessage } from "./input.ts";

/** The node of a session, which serves its requests. */
export interface AskableNode {
  readonly ask: <R extends Request>(request: R) => Promise<AnswerOf<R>>;
  /** The time, ms since the epoch. */
  now(): number;
  pause(ms: number): Promise<void>;
}

/** How long to look for a leader, ms: an election may be under way. */
export const patienceMs = 10_000;
export const retryMs = 50;

/**
 * Asks until the node knows a leader that serves: a node that has just woken learns of the leader with the next heartbeat. Asks
 * again only if the request had no effect.
 */
async function askPatiently<R extends Request>(node: AskableNode, request: R): Promise<AnswerOf<R>> {
  const deadline = node.now() + patienceMs;
  for (;;) {
    const answer = await node.ask(request);
    if (!isUndone(answer) || node.now() >= deadline) return answer;
    await node.pause(retryMs);
  }
}

/** Whether no leader was found, so that the command can be sent again. */
export function isUndone(answer: Answer): boolean {
  return answer.kind === "failure" && (answer.reason === "not-leader" || answer.reason === "superseded");
}

/**
 * Finds where a tail begins, with a read that sees all acknowledged writes. Throws the problems `log-not-found`, `log-gone`,
 * `trimmed` and `beyond-tail`, and those of failures.
 */
export async function openTail(
  node: AskableNode,
  wanted: TailMessage,
  cluster: string,
): Promise<TailPosition> {
  const { log: name, from, credit } = wanted;
  const query = { kind: "page", name, from, until: null, recordsMax: 1, bytesMax: 1, waitMs: 0 } as const;
  const asked = { kind: "query", query, consistency: "linearizable", minIndex: toIndex(0) } as const;
  const answer = answered(await askPatiently(node, asked), cluster);
  const page = found(answer, name);
  assertWithin(from, page, name);
  const { ttlSeconds, expiresAt } = page.state;
  if (ttlSeconds !== null || expiresAt !== null) await renewAt(node, name, cluster);
  return positionAt(name, { page, index: answer.index }, credit);
}

/** The position of a tail that begins where a page begins. */
export function positionAt(name: string, { page, index }: FoundPage, credit: number): TailPosition {
  return { name, log: page.log, next: page.from, credit, minIndex: toIndex(index), stalledAt: null };
}

/** Renews a log at the leader, which also tells whether it has expired. Replicas do not know the leader's time. */
async function renewAt(node: AskableNode, name: string, cluster: string): Promise<void> {
  const command = { kind: "renew", name, touch: true } as const;
  const { outcome } = answered(await askPatiently(node, { kind: "command", command }), cluster);
  if (outcome.kind === "refused") throw refusalProblem(outcome.refusal, name);
}

/** Throws the problem of a failure. */
export function answered<A extends Answer>(answer: A | Failure, cluster: string): A {
  if (isFailure(answer)) throw failureProblem(answer.reason, cluster, answer.limit);
  return answer;
}
