/**
 * Pipelines a session's appends, and keeps their order within each log. Waiting appends go to the leader
 * together in one request.
 *
 * Invariants:
 * - Several requests may be in flight, and one can overtake another. So each request names the one before it,
 *   and the leader refuses a request that arrives too early.
 * - Once a failure is seen, no new request starts until all earlier appends have their final answer.
 * - An append is only sent again if neither it nor a later append may have been stored. Anything else could
 *   duplicate or reorder records.
 */

import crc32c from "crc-32/crc32c.js";
import { withFingerprint } from "../../log/fingerprint.ts";
import type { AppendOutcome } from "../../log/outcome.ts";
import { appendCommand } from "../../log/state.ts";
import type { AppendCommand } from "../../log/types.ts";
import type { AppendMessage } from "../../protocol/sessions/input.ts";
import { sessionLimits } from "../../protocol/sessions/protocol.ts";
import type { AnswerOf } from "../../protocol/transport/answers.ts";
import type { CommandRequest, CommandsRequest, Failure } from "../../protocol/transport/requests.ts";
import { refusalProblem } from "../../routing/refusal.ts";
import { queuedBytesOf } from "../requests/load.ts";
import { type AskableNode, answerOrThrow, isSafeToRetry, LEADER_TIMEOUT_MS, mayHaveHappened } from "./ask.ts";
import { FirstBatches } from "./first-batches.ts";

/**
 * Appends a batch after the session's earlier appends to the same log. Throws `ProblemError` if the batch is
 * invalid, the log refuses it, or the request fails.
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
    producer: withFingerprint(message.producer ?? null, batch.records),
    fencingToken: message.fencing_token ?? null,
    closes: message.close,
  });
  const { outcome } = answerOrThrow(await queue.append(command), cluster);
  if (outcome.kind === "refused") throw refusalProblem(outcome.refusal, command.name);
  return outcome;
}

type AppendsRequest = CommandsRequest<AppendCommand>;
type AppendAnswer = AnswerOf<CommandRequest<AppendCommand>>;

interface Waiting {
  readonly command: AppendCommand;
  /** When the append arrived, in ms since the epoch. */
  readonly at: number;
  readonly resolve: (answer: AppendAnswer) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * How long the next request waits for more appends. A client that gets many answers at once responds with as
 * many new appends. Without this wait, the first of them would go alone, and a request costs more than the
 * appends in it.
 */
const GATHER_MS = 1;

/**
 * The most bytes in one request, unless its first append alone is larger. A larger request could use up the
 * node's limit on queued bytes, which all tenants share (see `Load.bytes`).
 */
const REQUEST_BYTES_MAX = 2_097_152;

/** The most requests in flight for one log. A leader has no more messages than this in flight to a peer. */
const REQUESTS_MAX = 8;

/**
 * The minimum time that appends wait while earlier requests are in flight. Without it, a burst would use up
 * all requests with one append each.
 */
const PIPELINE_MS = 8;

/** Caps the measured duration of a request. A slower request was delayed by something other than distance. */
const REQUEST_MS_MAX = 400;

type Answered = Waiting & { readonly answer: AppendAnswer };

/** The appends of a session to one log that have no answer yet. */
interface Pipeline {
  readonly log: string;
  /** The appends that have not been sent yet. */
  readonly waiting: Waiting[];
  /** The requests in flight, oldest first. */
  readonly requests: {
    readonly id: string;
    readonly appends: readonly Waiting[];
    readonly results: Promise<readonly Answered[]>;
  }[];
  readonly firstBatches: FirstBatches;
  /** Called when an append is added. */
  onAdded: () => void;
}

/** The unanswered appends of one session, with a pipeline for each log. */
export class AppendQueue {
  readonly #node: AskableNode;
  readonly #logs = new Map<string, Pipeline>();
  /**
   * The logs for which an append was refused with `moved`, oldest first. Their later appends are refused too.
   * Suppose that append A is refused, a fork then brings that name to this shard, and append B arrives. If B
   * were stored, it would come before A, which the client still has to send again.
   *
   * Names can be long, so this holds their checksums. A collision only costs the client a new session.
   */
  readonly #moved = new Set<number>();
  /** How many appends the last request had. */
  #lastRequestSize = 1;
  readonly #lastRequest: { ms: number };
  #isOver = false;

  /**
   * `lastRequest` is the latest round trip of any session at this node. Requests are spaced evenly over that
   * time.
   */
  constructor(node: AskableNode, lastRequest = { ms: 0 }) {
    this.#lastRequest = lastRequest;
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
          requests: [],
          firstBatches: new FirstBatches(),
          onAdded: () => {},
        });
    });
  }

  /** Drops the unsent appends when the client is gone, because it may have sent them again elsewhere. */
  end(): void {
    this.#isOver = true;
  }

  /** Sends the waiting appends until all of them are answered. */
  async #work(pipeline: Pipeline): Promise<void> {
    const { log, waiting, requests } = pipeline;
    this.#logs.set(log, pipeline);
    while (waiting.length + requests.length > 0) {
      const [oldest] = requests;
      if (oldest === undefined && this.#lastRequestSize > 1) await this.#node.pause(GATHER_MS);
      const results =
        oldest === undefined ? null : await Promise.race([oldest.results, this.#nextRequestDue(pipeline)]);
      if (results === null) {
        const next = waiting.splice(0, countFitting(waiting));
        this.#send(pipeline, pipeline.firstBatches.flag(next, oldest?.appends[0]));
      } else if (results.some(({ answer }) => answer.kind === "failure")) await this.#settle(pipeline);
      else {
        requests.shift();
        for (const { resolve, answer } of results) resolve(answer);
      }
    }
    this.#logs.delete(log);
  }

  /**
   * Resolves when another request should start while others are in flight. It does not resolve if there are
   * `REQUESTS_MAX` requests already, or if all appends together would exceed `REQUEST_BYTES_MAX`.
   */
  #nextRequestDue(pipeline: Pipeline): Promise<null> {
    const { waiting, requests } = pipeline;
    const hasRoom = (): boolean => {
      const all = [...requests.flatMap(({ appends }) => appends), ...waiting];
      return requests.length < REQUESTS_MAX && countFitting(all) === all.length;
    };
    return new Promise((resolve) => {
      pipeline.onAdded = () => {
        pipeline.onAdded = () => {};
        const waitedMs = Math.max(0, this.#node.now() - (waiting[0]?.at ?? 0));
        const gapMs = Math.max(PIPELINE_MS, this.#lastRequest.ms / (REQUESTS_MAX - 1));
        void this.#node.pause(Math.max(0, gapMs - waitedMs)).then(() => hasRoom() && resolve(null));
      };
      if (waiting.length > 0) pipeline.onAdded();
    });
  }

  /** Sends appends in one request. The leader decides them in order. */
  #send({ log, requests, firstBatches }: Pipeline, appends: readonly Waiting[]): void {
    const id = crypto.randomUUID();
    const after = requests.at(-1)?.id;
    const commands = appends.map(({ command }) => command);
    // The leader refuses a request that a newer change has overtaken. So date this one by its oldest append,
    // even in a retry.
    const beganAt = appends[0]?.at ?? this.#node.now();
    const request: AppendsRequest = { kind: "commands", commands, beganAt, id, ...(after && { after }) };
    const ask = async (): Promise<readonly Answered[]> => {
      try {
        const sentAt = this.#node.now();
        const asked = this.#refusal(log) ?? (await this.#node.ask(request));
        this.#lastRequest.ms = Math.min(REQUEST_MS_MAX, this.#node.now() - sentAt);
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
    this.#lastRequestSize = appends.length;
    requests.push({ id, appends, results: ask() });
  }

  /**
   * Recovers from a failure: waits for all requests in flight, and retries what `toSendAgain` selects until
   * each append has its final answer.
   */
  async #settle(pipeline: Pipeline): Promise<void> {
    const node = this.#node;
    const since = node.now();
    const deadline = since + LEADER_TIMEOUT_MS;
    for (;;) {
      const results = (
        await Promise.all(pipeline.requests.splice(0).map((request) => request.results))
      ).flat();
      const again = node.now() >= deadline || this.#isOver ? [] : toSendAgain(results);
      const open = new Set(again);
      for (const one of results) if (!open.has(one)) one.resolve(one.answer);
      const [first] = again;
      if (first === undefined) return;
      // A request that only overtook an earlier one needs no pause, because all earlier requests have ended
      // by now.
      const cameTooEarly = first.answer.kind === "failure" && first.answer.reason === "out-of-order";
      if (!cameTooEarly) await node.leaderWaits.backOff(since);
      this.#send(pipeline, again);
    }
  }

  /** The failure with which to answer appends to this log without sending them, if any. */
  #refusal(log: string): Failure | null {
    if (this.#isOver) return unsent;
    return this.#moved.size > 0 && this.#moved.has(crc32c.str(log)) ? moved : null;
  }

  /**
   * Remembers that a log has moved. It is safe to forget the oldest one: a client can only have
   * `sessionLimits.requests` requests in flight, so it has received that refusal by now.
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
 * Selects the appends to retry. An append that found no leader or arrived too early is retried, unless a
 * later append may have been stored.
 *
 * Later appends that the log refused are retried with it. Suppose that a producer's batch 5 finds no leader,
 * and batch 6 is then refused because of the gap. Batch 6 will succeed once batch 5 is stored. An append that
 * failed for another reason, such as `busy`, keeps its failure and does not hold up the others.
 */
function toSendAgain<T extends { readonly answer: AppendAnswer }>(results: readonly T[]): readonly T[] {
  const open = results.slice(results.findLastIndex(({ answer }) => mayHaveHappened(answer)) + 1);
  const first = open.findIndex(({ answer }) => isSafeToRetry(answer));
  if (first === -1) return [];
  return open.slice(first).filter(({ answer }) => isSafeToRetry(answer) || answer.kind === "outcome");
}

/** The answer to the nth append of a request. If the whole request failed, each append gets that failure. */
function answerIn(asked: AnswerOf<AppendsRequest>, nth: number): AppendAnswer {
  const answer = asked.kind === "outcomes" ? asked.answers[nth] : asked;
  if (answer === undefined) throw new Error("a command has no answer");
  return answer;
}

/** How many of the waiting appends go into the next request. */
function countFitting(waiting: readonly Waiting[]): number {
  let bytes = 0;
  const beyond = waiting.findIndex(({ command }) => {
    bytes += queuedBytesOf(command);
    return bytes > REQUEST_BYTES_MAX;
  });
  return beyond === -1 ? waiting.length : Math.max(1, beyond);
}
