import crc32c from "crc-32/crc32c.js";
import type { AppendOutcome } from "../../core/log/outcome.ts";
import { appendCommand } from "../../core/log/state.ts";
import type { AppendCommand } from "../../core/log/types.ts";
import type { AppendMessage } from "../../protocol/sessions/input.ts";
import { sessionLimits } from "../../protocol/sessions/protocol.ts";
import type { AnswerOf } from "../../protocol/transport/answers.ts";
import type { CommandRequest, CommandsRequest, Failure } from "../../protocol/transport/requests.ts";
import { refusalProblem } from "../../routing/refusal.ts";
import { queuedBytesOf } from "../requests/load.ts";
import { type AskableNode, answered, isUndone, mayHaveHappened, PATIENCE_MS, RETRY_MS } from "./ask.ts";
import { FirstBatches } from "./first-batches.ts";

/**
 * Appends after all earlier appends of the session to the same log. Throws the problems of the batch,
 * refusals and failures.
 */
export async function appendInOrder(
  queue: AppendQueue,
  message: AppendMessage,
  cluster: string,
): Promise<AppendOutcome> {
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
 * How long the next call waits for more appends, ms. A client that gets many answers at once then sends as
 * many new appends. Without the wait, the first of them would go alone, and a call costs more than the
 * appends in it.
 */
const GATHER_MS = 1;

/**
 * The most bytes in one call, unless its first append alone is larger. A larger call could use up the bytes
 * that tenants share.
 */
const CALL_BYTES_MAX = 2_097_152;

/**
 * The most calls for one log that are in flight. A leader sends no more messages than that to a peer without
 * an answer.
 */
const CALLS_MAX = 8;

/**
 * How long appends wait for the answers to earlier calls at least, ms. Without the wait, a burst would use up
 * all calls with one append each.
 */
const PIPELINE_MS = 8;

/** A call that takes longer has waited for something else than the distance, ms. */
const CALL_MS_MAX = 400;

type Answered = Waiting & { readonly answer: AppendAnswer };

/** The appends of a session to one log that have no answer yet. */
interface Pipeline {
  readonly log: string;
  /** The appends that are not sent. */
  readonly waiting: Waiting[];
  /** The calls in flight, the oldest first. */
  readonly calls: {
    readonly id: string;
    readonly appends: readonly Waiting[];
    readonly results: Promise<readonly Answered[]>;
  }[];
  readonly firstBatches: FirstBatches;
  /** Called when an append is added. */
  onAdded: () => void;
}

/**
 * Keeps the order of a session's appends to each log. Several calls may be in flight, and may overtake each
 * other. So each names the one before it, and the leader refuses a call that comes too early. After any
 * failure no new call begins until all are settled.
 */
export class AppendQueue {
  readonly #node: AskableNode;
  readonly #logs = new Map<string, Pipeline>();
  /**
   * The logs whose appends got `moved`, the oldest first. A fork can bring such a name to this shard. Its
   * later appends must not be stored then, because the client still has to send the refused one again.
   * Checksums stand for the names, which may be long: a wrong `moved` only costs a new session.
   */
  readonly #moved = new Set<number>();
  /** How many appends went together in the last call. */
  #together = 1;
  readonly #lastCall: { ms: number };
  #isOver = false;

  /** The calls in flight are spread over the time that the `lastCall` of any session took. */
  constructor(node: AskableNode, lastCall = { ms: 0 }) {
    this.#lastCall = lastCall;
    this.#node = node;
  }

  append(command: AppendCommand): Promise<AppendAnswer> {
    return new Promise((resolve, reject) => {
      const one = { command, at: this.#node.now(), resolve, reject };
      const pipeline = this.#logs.get(command.name);
      pipeline?.waiting.push(one);
      if (pipeline !== undefined) pipeline.onAdded();
      else
        void this.#work({
          log: command.name,
          waiting: [one],
          calls: [],
          firstBatches: new FirstBatches(),
          onAdded: () => {},
        });
    });
  }

  /** The client is gone. It may have sent its appends again elsewhere, so unsent appends are dropped. */
  end(): void {
    this.#isOver = true;
  }

  /** Sends the waiting appends, until none is left. */
  async #work(pipeline: Pipeline): Promise<void> {
    const { log, waiting, calls } = pipeline;
    this.#logs.set(log, pipeline);
    while (waiting.length + calls.length > 0) {
      const [oldest] = calls;
      if (oldest === undefined && this.#together > 1) await this.#node.pause(GATHER_MS);
      const results =
        oldest === undefined ? null : await Promise.race([oldest.results, this.#nextCallDue(pipeline)]);
      if (results === null)
        this.#send(
          pipeline,
          pipeline.firstBatches.flag(waiting.splice(0, fitting(waiting)), oldest?.appends[0]),
        );
      else if (results.some(({ answer }) => answer.kind === "failure")) await this.#settle(pipeline);
      else {
        calls.shift();
        for (const { resolve, answer } of results) resolve(answer);
      }
    }
    this.#logs.delete(log);
  }

  /**
   * Resolves when one more call should begin although others are in flight. All calls together are no larger
   * than one may be.
   */
  #nextCallDue(pipeline: Pipeline): Promise<null> {
    const { waiting, calls } = pipeline;
    const hasRoom = (): boolean => {
      const all = [...calls.flatMap(({ appends }) => appends), ...waiting];
      return calls.length < CALLS_MAX && fitting(all) === all.length;
    };
    return new Promise((resolve) => {
      pipeline.onAdded = () => {
        pipeline.onAdded = () => {};
        const waitedMs = Math.max(0, this.#node.now() - (waiting[0]?.at ?? 0));
        const gapMs = Math.max(PIPELINE_MS, this.#lastCall.ms / (CALLS_MAX - 1));
        void this.#node.pause(Math.max(0, gapMs - waitedMs)).then(() => hasRoom() && resolve(null));
      };
      if (waiting.length > 0) pipeline.onAdded();
    });
  }

  /** Sends appends in one call. They happen in their order or not at all. */
  #send({ log, calls, firstBatches }: Pipeline, appends: readonly Waiting[]): void {
    const [id, after] = [crypto.randomUUID(), calls.at(-1)?.id];
    const commands = appends.map(({ command }) => command);
    const beganAt = appends[0]?.at ?? this.#node.now();
    const request: AppendsRequest = { kind: "commands", commands, beganAt, id, ...(after && { after }) };
    const ask = async (): Promise<readonly Answered[]> => {
      try {
        const sentAt = this.#node.now();
        const asked = this.#refusal(log) ?? (await this.#node.ask(request));
        this.#lastCall.ms = Math.min(CALL_MS_MAX, this.#node.now() - sentAt);
        const results = appends.map((one, nth) => ({ ...one, answer: answerIn(asked, nth) }));
        if (results.some(({ answer }) => saysMoved(answer))) this.#noteMoved(log);
        return results;
      } catch (error) {
        for (const { reject } of appends) reject(error);
        return [];
      } finally {
        firstBatches.answered(commands, this.#node.now());
      }
    };
    this.#together = appends.length;
    calls.push({ id, appends, results: ask() });
  }

  /**
   * Waits for all calls, and answers each append once. An append that found no leader or came too early is
   * sent again, unless a later append may have happened. Later appends that the log refused are sent again
   * too, because the missing earlier append may have caused the refusal. An append that failed for another
   * reason, like `busy`, has not happened, and does not hold up the others.
   */
  async #settle(pipeline: Pipeline): Promise<void> {
    const node = this.#node;
    const deadline = node.now() + PATIENCE_MS;
    for (;;) {
      const results = (await Promise.all(pipeline.calls.splice(0).map((call) => call.results))).flat();
      const again = node.now() >= deadline || this.#isOver ? [] : toSendAgain(results);
      const open = new Set(again);
      for (const one of results) if (!open.has(one)) one.resolve(one.answer);
      const [first] = again;
      if (first === undefined) return;
      if (first.answer.kind !== "failure" || first.answer.reason !== "out-of-order")
        await node.pause(RETRY_MS);
      this.#send(pipeline, again);
    }
  }

  /** Why no more appends to a log are sent. Null: they are. */
  #refusal(log: string): Failure | null {
    if (this.#isOver) return unsent;
    return this.#moved.size > 0 && this.#moved.has(crc32c.str(log)) ? moved : null;
  }

  /**
   * Notes a log that has moved. The oldest can go: a client that keeps to its limit of requests has read that
   * refusal.
   */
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

/**
 * The appends to send again. They all come after the last append that may have happened, and the first of
 * them found no leader.
 */
function toSendAgain<T extends { readonly answer: AppendAnswer }>(results: readonly T[]): readonly T[] {
  const open = results.slice(results.findLastIndex(({ answer }) => mayHaveHappened(answer)) + 1);
  const first = open.findIndex(({ answer }) => isUndone(answer));
  if (first === -1) return [];
  return open.slice(first).filter(({ answer }) => isUndone(answer) || answer.kind === "outcome");
}

/**
 * The answer to the append at this position. If the request failed as a whole, each append gets that failure.
 */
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
    return bytes > CALL_BYTES_MAX;
  });
  return beyond === -1 ? waiting.length : Math.max(1, beyond);
}
