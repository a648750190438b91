// Stores one answer of a model in a log of its own, so that any server can stream it or stop it.
//
// The server that calls the model is the answer's writer, and the clients that stream it are its viewers.
// Each value in the log is a piece of the answer, or `null` as a keep-alive. The answer has ended exactly
// when the log is closed. Anyone may close it: the writer learns of a stop when its next append is refused,
// and a viewer closes the log if the writer has died.

import { startInterval } from "../../isolate/timers.ts";
import { aDuration } from "../arguments.ts";
import type { LogRecord, RecordInput } from "../codec.ts";
import { isProblem } from "../errors.ts";
import type { Log } from "../log.ts";
import type { LogDescription } from "../log-description.ts";
import { type Duration, toMs } from "../options.ts";
import type { Producer } from "../producer.ts";
import { toFragments } from "./fragments.ts";

/** How answers are written and kept. Give all servers of an application the same options. */
export interface AnswerOptions {
  /** An answer is deleted when nobody has read it for this long. @default "1d" */
  readonly keep?: Duration;
  /**
   * How long to collect pieces for one append. A longer time costs less, but the text arrives in larger
   * steps.
   * @default 100
   */
  readonly linger?: Duration;
  /**
   * If the writing server has been silent for this long, it is presumed dead, and its answer ends with an
   * error. A healthy server writes at least four times in this period. Keep it above 10 seconds, so that an
   * answer survives an election in the cluster.
   * @default "20s"
   */
  readonly silence?: Duration;
  /** An answer ends with an error if its model or a tool has sent nothing for this long. @default "10m" */
  readonly patience?: Duration;
}

export const answerRules = { keep: aDuration, linger: aDuration, silence: aDuration, patience: aDuration };

/** `stoppedChunk` and `broken` are the AI SDK chunks that end a stopped answer and a failed one. */
export const stoppedChunk = { type: "abort" };
const broken = { type: "error", errorText: "The answer was interrupted." };

/**
 * An append creates a missing log, unless it carries a fencing token. Writers always send this one, so that a
 * late append can't bring a deleted answer back.
 */
const FENCING_TOKEN = "answer";

/** Whether somebody else has ended or deleted the answer. */
const isOver = (error: unknown): boolean => isProblem(error, "log-closed", "fenced", "log-not-found");

/** The log of one answer. */
export class AnswerLog {
  readonly log: Log;
  /** How long the log is kept after its last use, in seconds. */
  readonly ttlS: number;
  readonly #timing: Timing;

  constructor(log: Log, { keep = "1d", linger = 100, silence = "20s", patience = "10m" }: AnswerOptions) {
    this.log = log;
    this.ttlS = Math.ceil(toMs(keep) / 1_000);
    this.#timing = { lingerMs: toMs(linger), silenceMs: toMs(silence), patienceMs: toMs(patience) };
  }

  /** The last part of the log's name. */
  get id(): string {
    return this.log.name.slice(this.log.name.lastIndexOf("/") + 1);
  }

  /**
   * Creates the log.
   * @param ttlS the time to live in seconds, or null to keep the log until it is deleted
   */
  async create(ttlS: number | null = this.ttlS): Promise<void> {
    await this.log.create({ contentType: "application/json", ...(ttlS !== null && { ttlS }) });
    await this.log.fence(FENCING_TOKEN);
  }

  /** Stores the first pieces of a new answer, before it has a writer. Returns how many records they took. */
  async prefill(pieces: readonly unknown[]): Promise<number> {
    const records = pieces.flatMap(toFragments);
    // One record is not worth a producer's session.
    if (records.length === 1) return (await this.log.append(records, { fencingToken: FENCING_TOKEN })).end;
    const producer = this.log.producer({ fencingToken: FENCING_TOKEN });
    for (const record of records) void producer.append(record);
    await producer.close();
    return records.length;
  }

  /** Describes the log. Returns null if the answer never began, or has expired. */
  state(): Promise<LogDescription | null> {
    return nullIfLogMissing(this.log.describe());
  }

  /** Deletes the log. If that fails, the log stays until it expires or its chat is cleared. */
  async discard(): Promise<void> {
    await this.log.delete().catch(() => {});
  }

  writer(): AnswerWriter {
    return new AnswerWriter(this, this.#timing);
  }

  /** Appends the last pieces and closes the log, unless the answer has ended or does not exist. */
  async endWith(pieces: readonly object[], expectedSeq?: number): Promise<void> {
    const state = await this.state();
    if (state?.closed !== false) return;
    const terms = { close: true, expectedSeq, fencingToken: state.fencingToken ?? undefined };
    await this.log.append(pieces.flatMap(toFragments), terms).catch((error: unknown) => {
      if (!isOver(error)) throw error;
    });
  }

  /**
   * Yields the records from `from` to the end of the answer. If the writer is silent for too long, this ends
   * the answer with an error, for every viewer.
   */
  async *follow(from: number, signal?: AbortSignal): AsyncGenerator<LogRecord, void, undefined> {
    // The silence may be our own fault, if this reader lags behind a healthy writer. So the log is closed
    // only if it still ends at `next`. If the request fails, the next tick tries again.
    const watch = (next: number) =>
      startInterval(this.#timing.silenceMs, () => this.endWith([broken], next).catch(() => {}));
    let cancelTimer = watch(from);
    try {
      for await (const record of this.log.tail({ from, signal })) {
        cancelTimer();
        yield record;
        cancelTimer = watch(record.seq + 1);
      }
    } finally {
      cancelTimer();
    }
  }

  /**
   * Whether the answer's writer is still alive. This waits for its next record instead of looking at the age
   * of the last one, which would mean comparing the clocks of two machines.
   */
  async isRunning(): Promise<boolean> {
    const state = await this.state();
    if (state?.closed !== false) return false;
    const records = this.follow(state.tail);
    await nullIfLogMissing(records.next());
    await records.return();
    return (await this.state())?.closed === false;
  }
}

interface Timing {
  readonly lingerMs: number;
  readonly silenceMs: number;
  readonly patienceMs: number;
}

/**
 * Appends the pieces of an answer in batches, and keep-alives while there are no pieces. Its methods never
 * throw.
 */
export class AnswerWriter {
  readonly #answer: AnswerLog;
  readonly #lost = new AbortController();
  readonly #producer: Producer;
  readonly #stopBeats: () => void;
  /** The number of timer ticks since the last piece. */
  #idleBeats = 0;
  #ending: Promise<void> | null = null;

  constructor(answer: AnswerLog, { lingerMs, silenceMs, patienceMs }: Timing) {
    // Every second beat without a piece writes a keep-alive. So the longest silence is two beats.
    const beatMs = silenceMs / 8;
    this.#answer = answer;
    this.#producer = answer.log.producer({
      lingerMs,
      fencingToken: FENCING_TOKEN,
      signal: this.#lost.signal,
    });
    this.#stopBeats = startInterval(beatMs, () => {
      this.#idleBeats += 1;
      if (this.#idleBeats * beatMs > patienceMs)
        this.fail(new Error("The model has sent nothing for too long."));
      else if (this.#idleBeats % 2 === 0) this.#append(null);
    });
  }

  /** Aborts when the log accepts no more pieces, because the answer was stopped or has failed. */
  get signal(): AbortSignal {
    return this.#lost.signal;
  }

  /** Adds a piece, and waits until there is room for more. A piece after the answer's end is dropped. */
  async write(piece: unknown): Promise<void> {
    this.#idleBeats = 0;
    this.#append(piece);
    await this.#producer.ready().catch(() => {});
  }

  /** Flushes all pieces and closes the log. After `fail`, this only waits until the failure is stored. */
  end(): Promise<void> {
    this.#ending ??= this.#finish(null);
    return this.#ending;
  }

  /**
   * Stores all pieces, and ends the answer with an error. The viewers don't get the reason, which may contain
   * secrets.
   */
  fail(reason: unknown): void {
    this.#ending ??= this.#finish({ reason });
  }

  #append(json: unknown): void {
    if (this.#ending !== null) return;
    // A producer skips a record that it can't store and carries on, which would leave a gap in the answer.
    const abandon = (error: unknown) => {
      this.#lose(error);
      this.fail(error);
    };
    try {
      for (const record of toFragments(json)) this.#producer.append(record).catch(abandon);
    } catch (error) {
      this.fail(error);
    }
  }

  async #finish(failure: { readonly reason: unknown } | null): Promise<void> {
    this.#stopBeats();
    try {
      await this.#producer.close();
      if (failure !== null) throw failure.reason;
      await this.#answer.log.close();
    } catch (error) {
      this.#lose(error);
      // If this fails too, a viewer ends the answer.
      await this.#answer.endWith([broken]).catch(() => {});
    }
  }

  #lose(error: unknown): void {
    if (this.signal.aborted) return;
    if (!isOver(error)) console.error(`The answer in ${this.#answer.log.name} broke off.`, error);
    // The AI SDK treats any reason but the default one as an error of the model.
    this.#lost.abort();
  }
}

/**
 * Appends a record at exactly `seq`, and returns false if another caller got there first. Racing to create
 * the log would not do: if the winner's response is lost, its retry reports `created: false` too.
 */
export async function tryAppendAt(log: Log, seq: number, record: RecordInput): Promise<boolean> {
  try {
    await log.append(record, { expectedSeq: seq });
    return true;
  } catch (error) {
    if (isProblem(error, "sequence-mismatch", "log-not-found")) return false;
    throw error;
  }
}

/** Awaits a request about a log, and returns null if the log does not exist. */
export function nullIfLogMissing<T>(result: Promise<T>): Promise<T | null> {
  return result.catch((error: unknown) => {
    if (isProblem(error, "log-not-found")) return null;
    throw error;
  });
}
