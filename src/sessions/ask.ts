import type { Command } from "../log/types.ts";
import type { TailPosition } from "../node/reading/replica.ts";
import { toIndex } from "../raft/types.ts";
import { failureProblem } from "../routing/attempts.ts";
import { assertWithin, type FoundPage } from "../routing/page-reader.ts";
import { refusalProblem } from "../routing/refusal.ts";
import { found } from "../routing/visit.ts";
import type { AnswerOf } from "../transport/answers.ts";
import {
  type Answer,
  type CommandRequest,
  type CommandsRequest,
  type Failure,
  isFailure,
  type PageStart,
  type Request,
} from "../transport/protocol.ts";

/** The node of a session, which serves its requests. */
export interface AskableNode {
  readonly ask: <R extends Request>(request: R) => Promise<AnswerOf<R>>;
  /** The time, ms since the epoch. */
  now(): number;
  pause(ms: number): Promise<void>;
}

/** How long to look for a leader, ms: an election may be under way. */
const patienceMs = 10_000;
const retryMs = 50;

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

/** The client that commands come from. */
interface Origin {
  /** When the first command arrived, ms since the epoch. */
  readonly beganAt: number;
  /** Whether the client is gone. It may have sent its commands again elsewhere, so nothing more is sent for it. */
  readonly isGone: () => boolean;
}

const unsent: Failure = { kind: "failure", reason: "not-leader", leader: null };

interface Asking<C extends Command> {
  readonly command: C;
  /** Its position among all commands. */
  readonly at: number;
}

/**
 * Sends all commands at once. They happen in their order or not at all. A command that found no leader is sent again, unless a
 * later command may have happened. Later commands that the log refused are sent again too, because the missing earlier command
 * may have caused the refusal. A command that failed for another reason, like `busy`, has not happened, and does not hold up the
 * others. Each command is answered once.
 */
export async function askInOrder<C extends Command>(
  node: AskableNode,
  commands: readonly C[],
  { beganAt, isGone }: Origin,
  answer: (at: number, answer: AnswerOf<CommandRequest<C>>) => void,
): Promise<void> {
  const deadline = node.now() + patienceMs;
  let left: readonly Asking<C>[] = commands.map((command, at) => ({ command, at }));
  while (left.length > 0) {
    const request: CommandsRequest<C> = {
      kind: "commands",
      commands: left.map(({ command }) => command),
      beganAt,
    };
    const asked: AnswerOf<CommandsRequest<C>> = isGone() ? unsent : await node.ask(request);
    const told = left.map((one, nth) => ({ ...one, answer: answerIn(asked, nth) }));
    const isLate = node.now() >= deadline || isGone();
    const again = new Set(isLate ? [] : toSendAgain(told));
    for (const one of told) if (!again.has(one)) answer(one.at, one.answer);
    left = [...again];
    if (left.length > 0) await node.pause(retryMs);
  }
}

/**
 * The commands to send again. They all come after the last command that may have happened, and the first of them found no leader.
 */
function toSendAgain<T extends { readonly answer: Answer }>(told: readonly T[]): readonly T[] {
  const open = told.slice(told.findLastIndex(({ answer }) => mayHaveHappened(answer)) + 1);
  const first = open.findIndex(({ answer }) => isUndone(answer));
  if (first === -1) return [];
  return open.slice(first).filter(({ answer }) => isUndone(answer) || isForbidden(answer));
}

/** The answer to the command at this position. If the request failed as a whole, each command gets that failure. */
function answerIn<C extends Command>(
  asked: AnswerOf<CommandsRequest<C>>,
  nth: number,
): AnswerOf<CommandRequest<C>> {
  const answer = asked.kind === "outcomes" ? asked.answers[nth] : asked;
  if (answer === undefined) throw new Error("a command has no answer");
  return answer;
}

/** Whether a command may have happened. After a failure, that is possible only if the reason is `outcome-unknown`. */
function mayHaveHappened(answer: Answer): boolean {
  return answer.kind === "failure" ? answer.reason === "outcome-unknown" : !isForbidden(answer);
}

/** Whether the log refused the command. */
function isForbidden(answer: Answer): boolean {
  return answer.kind === "outcome" && answer.outcome.kind === "refused";
}

/** Whether no leader was found, so that the command can be sent again. */
function isUndone(answer: Answer): boolean {
  return answer.kind === "failure" && (answer.reason === "not-leader" || answer.reason === "superseded");
}

/** A tail that a client asks for. */
interface WantedTail {
  readonly cluster: string;
  readonly log: string;
  readonly from: PageStart;
  readonly credit: number;
}

/**
 * Finds where a tail begins, with a read that sees all acknowledged writes. Throws the problems `log-not-found`, `log-gone`,
 * `trimmed` and `beyond-tail`, and those of failures.
 */
export async function openTail(node: AskableNode, wanted: WantedTail): Promise<TailPosition> {
  const { log: name, from, cluster, credit } = wanted;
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
