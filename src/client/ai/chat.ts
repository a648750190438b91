// The server side of one AI SDK chat: a history of messages (history.ts), and a log for each answer.
//
// Nothing is saved when an answer ends, because the server may crash before that. Instead, the newest message
// is always rebuilt from its answer's log, and the next turn moves it into the history. So the chat contains
// what its viewers saw, even after a stop or a crash.

import { randomId } from "../appending.ts";
import type { Log } from "../log.ts";
import type { Timberline } from "../timberline.ts";
import { type AnswerLog, nullIfLogMissing, stoppedChunk } from "./answer.ts";
import { type AnswersOptions, answerLogOf, answerLogs, type Pieces, writeAnswer } from "./answers.ts";
import { LAST_PARAMETER, messageVersion } from "./events.ts";
import { joinFragments } from "./fragments.ts";
import { beginTurn, type ChatHistory, readHistory, tailIfUnchanged } from "./history.ts";
import { type ChatMessage, type Fields, mergeChunk, messageToChunks, withoutOpenCalls } from "./messages.ts";
import { answerEvents, chatBusyError, parseAnswerPosition, resumeAnswer } from "./responses.ts";
import { mergeSubmission, type Submission } from "./submission.ts";
import { beginAnswer, clearChat } from "./turns.ts";

/** How a chat's answers are written and read. */
export interface ChatOptions extends Omit<AnswersOptions, "keep"> {
  /**
   * Pass `readUIMessageStream` from the `ai` package, so that the server builds messages with the same code
   * as the browser.
   */
  readonly readUIMessageStream: (options: never) => AsyncIterable<ChatMessage>;
}

type Ask = (turn: {
  messages: ChatMessage[];
  messageId: string;
  abortSignal: AbortSignal;
}) => Pieces | Promise<Pieces>;

/**
 * Marks an answer as interrupted. If the answer is stopped right after a tool call, a tab that uses
 * `sendAutomaticallyWhen` would otherwise continue it immediately.
 */
const interrupted = { type: "finish", finishReason: "interrupted" };

/** One chat. The caller has already checked that the request may use it. */
export class Chat {
  readonly #client: Timberline;
  readonly #name: string;
  readonly #options: ChatOptions;
  readonly #log: Log;

  constructor(client: Timberline, name: string, options: ChatOptions) {
    this.#client = client;
    this.#name = name;
    this.#options = options;
    this.#log = client.log(`${name}/messages`);
  }

  async messages(): Promise<readonly ChatMessage[]> {
    const history = await readHistory(this.#log);
    const state = await this.#newest(history)?.state();
    return state?.closed === true ? this.#withAnswer(history) : history.messages;
  }

  async submit(request: Request, sent: Submission, ask: Ask): Promise<Response> {
    const shown = parseAnswerPosition(request).id;
    const history = await readHistory(this.#log);
    if (await this.#newest(history)?.isRunning()) throw chatBusyError();
    const { turn: newest } = history;
    const isCurrent =
      newest === null ||
      (newest.isCurrent && shown === newest.answer) ||
      beganWith(request, history.messages.at(-1));
    const prompt = mergeSubmission(await this.#withAnswer(history), sent, isCurrent);
    const answer = this.#answer(randomId());
    const continued = prompt.at(-1)?.role === "assistant" ? prompt.at(-1) : undefined;
    const message = continued ?? { id: answer.id, role: "assistant", parts: [] };

    const start = await tailIfUnchanged(this.#log, history);
    if (start === null) throw chatBusyError();
    const turn = { answer: answer.id, from: 0, previous: newest?.answer, isCurrent };
    await beginAnswer(answer, async () => {
      // No time to live: until the next turn, this log holds the only copy of the answer.
      await answer.create(null);
      turn.from = await answer.prefill(messageToChunks(message));
      return beginTurn(this.#log, start, history, continued ? prompt : [...prompt, message], turn);
    });
    const writing = writeAnswer(answer.writer(), async function* (abortSignal) {
      const messageId = message.id;
      for await (const chunk of await ask({ messages: withoutOpenCalls(prompt), messageId, abortSignal }))
        yield (chunk as Fields).type === "start" ? { ...(chunk as Fields), messageId } : chunk;
    });
    this.#options.waitUntil?.(writing);
    // Viewers may still be reading the previous answer, so delete the one before that.
    if (newest?.previous) await this.#answer(newest.previous).discard();
    // A tab that continues a message already has its earlier parts, so skip their replay.
    return answerEvents(answer, continued ? turn.from : 0);
  }

  async resume(request: Request): Promise<Response> {
    const position = parseAnswerPosition(request);
    if (position.id !== undefined) return resumeAnswer(this.#answer(position.id), position);
    const history = await readHistory(this.#log);
    const answer = this.#newest(history);
    const last = lastIn(request);
    if (last === null) return resumeAnswer(answer, position);
    // An answer would be out of place in a tab that lacks its question.
    if (!beganWith(request, history.messages.at(-1))) return resumeAnswer(null, position);
    // The answer may have ended while the tab was loading, so even a finished one is replayed. But skip that
    // if the tab already has all of it, because a replay would run the browser's tools again.
    const hasAll =
      (await answer?.state())?.closed && last === messageVersion((await this.#withAnswer(history)).at(-1));
    return resumeAnswer(hasAll ? null : answer, { ...position, evenIfEnded: true });
  }

  async stop(request: Request): Promise<void> {
    const { id } = parseAnswerPosition(request);
    const answer = id === undefined ? this.#newest(await readHistory(this.#log)) : this.#answer(id);
    await answer?.endWith([interrupted, stoppedChunk]);
  }

  async clear(): Promise<void> {
    await clearChat(this.#log, () => answerLogs(this.#client, this.#name));
  }

  /** Returns the messages, with the last one completed from the log of the newest answer. */
  async #withAnswer({ messages, turn }: ChatHistory): Promise<readonly ChatMessage[]> {
    let message = messages.at(-1);
    if (turn === null || message === undefined) return messages;
    const chunks = (await nullIfLogMissing(chunksIn(this.#answer(turn.answer).log, turn.from))) ?? [];
    const stream = new ReadableStream({
      start(controller) {
        for (const chunk of chunks) controller.enqueue(chunk);
        controller.close();
      },
    });
    const source = { message: structuredClone(message), stream };
    for await (const version of this.#options.readUIMessageStream(source as never)) message = version;
    // The SDK leaves fields that are `undefined`, and some frameworks can't pass those to the browser.
    return messages.with(-1, JSON.parse(JSON.stringify(message)));
  }

  #newest({ turn }: ChatHistory): AnswerLog | null {
    return turn && this.#answer(turn.answer);
  }

  #answer(id: string): AnswerLog {
    return answerLogOf(this.#client, this.#name, id, this.#options);
  }
}

const lastIn = ({ url }: Request): string | null => new URL(url).searchParams.get(LAST_PARAMETER);

/** Whether the tab was loaded with any version of this message as its last one. */
function beganWith(request: Request, message: ChatMessage | undefined): boolean {
  return message !== undefined && lastIn(request)?.split(":")[0] === message.id;
}

/** Reads an answer's chunks up to the first error, where the browser would stop too. */
async function chunksIn(log: Log, from: number): Promise<Fields[]> {
  const chunks: Fields[] = [];
  for await (const { json } of joinFragments(log.read({ from }))) {
    const chunk = json as Fields | null;
    if (chunk?.type === "error") break;
    if (chunk !== null) mergeChunk(chunks, chunk);
  }
  return chunks;
}
