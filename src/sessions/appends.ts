import crc32c from "crc-32/crc32c.js";
import type { Appended } from "../log/outcome.ts";
import { appendCommand } from "../log/state.ts";
import type { AppendCommand } from "../log/types.ts";
import { queuedBytesOf } from "../node/requests/load.ts";
import { refusalProblem } from "../routing/refusal.ts";
import type { AnswerOf } from "../transport/answers.ts";
import type { CommandRequest, CommandsRequest, Failure } from "../transport/protocol.ts";
import { type AskableNode, answered, isUndone, mayHaveHappened, patienceMs, retryMs } from "./ask.ts";
import { FirstBatches } from "./first-batches.ts";
import type { AppendMessage } from "./input.ts";
import { sessionLimits } from "./protocol.ts";

/** Appends after all earlier appends of the session to the same log. Throws the problems of the batch, refusals and failures. */
export async function appendInOrder(
  queue: AppendQueue,
  message: AppendMessage,
  cluster: string,
): Promise<Appended> {
  const { contentType, ...batch } = message.batch();
  const command = appendCommand(message.log, batch, {
    contentType,
    expectedSeq: message.expected_seq ?? null,
    producer: message.producer ?? null,
    fencingToken: message.fencing_token ?? null,
    closes: message.close,
  });
  const { outcome } = answered(await queue.append(command), cluster);
  if (outcome.kind === "refused") throw refusalProblem(outcome.refusal, command.name);
  return outcome;
}

type AppendsRequest = CommandsRequest<AppendCommand>;
type AppendAnswer = AnswerOf<CommandRequest<AppendCommand>>;

interface Waiting {
  readonly command: AppendCommand;
  /** When the append arrived, ms since the epoch. */
  readonly at: number;
  readonly resolve: (answer: AppendAnswer) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * How long the next call waits for more appends, ms. A client that gets many answers at once then sends as many new appends.
 * Without the wait, the first of them would go alone, and a call costs more than the appends in it.
 */
const gatherMs = 1;

/**
 * The most bytes in one call, unless its first append alone is larger. A larger call could use up the room that tenants share.
 */
const callBytesMax = 2_097_152;

/**
 * Keeps the order of a session's appends to each log. Two calls may overtake each other on their way to the leader, so only one
 * call per log is under way at a time. Appends that arrive meanwhile go together in the next call.
 */
export class AppendQueue {
  readonly #node: AskableNode;
  /** For each log that has a call under way: the appends that wait. */
  readonly #logs = new Map<string, Waiting[]>();
  /**
   * The logs whose appends got `moved`, the oldest first. A fork can bring such a name to this group. Its later appends
   * must not be stored then, because the client still has to send the refused one again. Checksums stand for the names, which may
   * be long: a wrong `moved` only costs a new session.
   */
  readonly #moved = new Set<number>();
  /** How many appends went together in the last call. */
  #together = 1;
  #isOver = false;

  constructor(node: AskableNode) {
    this.#node = node;
  }

  append(command: AppendCommand): Promise<AppendAnswer> {
    return new Promise((resolve, reject) => {
      const one = { command, at: this.#node.now(), resolve, reject };
      const waiting = this.#logs.get(command.name);
      if (waiting === undefined) void this.#work(command.name, [one]);
      else waiting.push(one);
    });
  }

  /** The client is gone. It may have sent its appends again elsewhere, so unsent appends are dropped. */
  end(): void {
    this.#isOver = true;
  }

  /** Sends the waiting appends, until none is left. */
  async #work(log: string, waiting: Waiting[]): Promise<void> {
    this.#logs.set(log, waiting);
    const firstBatches = new FirstBatches();
    while (waiting.length > 0) {
      if (this.#together > 1) await this.#node.pause(gatherMs);
      const appends = firstBatches.flag(waiting.splice(0, fitting(waiting)), this.#node.now());
      this.#together = appends.length;
      await this.#ask(log, appends).catch((error: unknown) => {
        for (const { reject } of appends) reject(error);
      });
    }
    this.#logs.delete(log);
  }

  /**
   * Sends the appends in one call. They happen in their order or not at all. An append that found no leader is sent again, unless
   * a later append may have happened. Later appends that the log refused are sent again too, because the missing earlier append
   * may have caused the refusal. An append that failed for another reason, like `busy`, has not happened, and does not hold up the
   * others. Each append is answered once.
   */
  async #ask(log: string, appends: readonly Waiting[]): Promise<void> {
    const node = this.#node;
    const beganAt = appends[0]?.at ?? node.now();
    const deadline = node.now() + patienceMs;
    let left = appends;
    while (left.length > 0) {
      const commands = left.map(({ command }) => command);
      const request: AppendsRequest = { kind: "commands", commands, beganAt };
      const asked = this.#refusal(log) ?? (await node.ask(request));
      const told = left.map((one, nth) => ({ ...one, answer: answerIn(asked, nth) }));
      if (told.some(({ answer }) => saysMoved(answer))) this.#noteMoved(log);
      const isLate = node.now() >= deadline || this.#isOver;
      const again = new Set(isLate ? [] : toSendAgain(told));
      for (const one of told) if (!again.has(one)) one.resolve(one.answer);
      left = [...again];
      if (left.length > 0) await node.pause(retryMs);
    }
  }

  /** Why no more appends to a log are sent. Null: they are. */
  #refusal(log: string): Failure | null {
    if (this.#isOver) return unsent;
    return this.#moved.size > 0 && this.#moved.has(crc32c.str(log)) ? moved : null;
  }

  /** Notes a log that has moved. The oldest can go: a client that keeps to its limit of requests has read that refusal. */
  #noteMoved(log: string): void {
    const [oldest = 0] = this.#moved.add(crc32c.str(log));
    if (this.#moved.size > sessionLimits.requests) this.#moved.delete(oldest);
  }
}

const unsent: Failure = { kind: "failure", reason: "not-leader", leader: null };
const moved: Failure = { ...unsent, reason: "moved" };

function saysMoved(answer: AppendAnswer): boolean {
  if (answer.kind === "failure") return answer.reason === "moved";
  return answer.outcome.kind === "refused" && answer.outcome.refusal.reason === "moved";
}

/** The appends to send again. They all come after the last append that may have happened, and the first of them found no leader. */
function toSendAgain<T extends { readonly answer: AppendAnswer }>(told: readonly T[]): readonly T[] {
  const open = told.slice(told.findLastIndex(({ answer }) => mayHaveHappened(answer)) + 1);
  const first = open.findIndex(({ answer }) => isUndone(answer));
  if (first === -1) return [];
  return open.slice(first).filter(({ answer }) => isUndone(answer) || answer.kind === "outcome");
}

/** The answer to the append at this position. If the request failed as a whole, each append gets that failure. */
function answerIn(asked: AnswerOf<AppendsRequest>, nth: number): AppendAnswer {
  const answer = asked.kind === "outcomes" ? asked.answers[nth] : asked;
  if (answer === undefined) throw new Error("a command has no answer");
  return answer;
}

/** How many of the waiting appends go into the next call. */
function fitting(waiting: readonly Waiting[]): number {
  let bytes = 0;
  const beyond = waiting.findIndex(({ command }) => {
    bytes += queuedBytesOf(command);
    return bytes > callBytesMax;
  });
  return beyond === -1 ? waiting.length : Math.max(1, beyond);
}
