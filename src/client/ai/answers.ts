// Resumable answers for servers that don't use the AI SDK.
//
// Each answer has its own log, `CHAT/answers/ID`, and the log `CHAT/answers` lists their ids. A server starts
// an answer by appending its id to that list at an expected position. So if two servers start at the same
// time, only one of them calls the model.

import { randomId } from "../appending.ts";
import { aFunction, aName, checkedOptions, checkedValue } from "../arguments.ts";
import type { Log } from "../log.ts";
import type { Timberline } from "../timberline.ts";
import {
  AnswerLog,
  type AnswerOptions,
  type AnswerWriter,
  answerRules,
  nullIfLogMissing,
  stoppedChunk,
  tryAppendAt,
} from "./answer.ts";
import {
  answerEvents,
  catchBadRequest,
  chatBusyError,
  noContent,
  parseAnswerPosition,
  resumeAnswer,
} from "./responses.ts";
import { beginAnswer, clearChat } from "./turns.ts";

/** How a server writes answers. */
export interface AnswersOptions extends AnswerOptions {
  /**
   * Keeps the server running until an answer is written, even after its request has ended. In Next.js, pass
   * `after`.
   * @default none, which is right for a server that keeps running
   */
  readonly waitUntil?: (work: Promise<void>) => void;
}

/** The pieces of an answer, as the model streams them. */
export type Pieces = AsyncIterable<unknown> | ReadableStream<unknown>;

/**
 * Calls a model and returns the pieces of its answer, which can be any JSON values except `null`, of any
 * size. Pass the signal on to the model: it aborts when the answer is stopped or has failed.
 */
export type AskModel = (abortSignal: AbortSignal) => Pieces | Promise<Pieces>;

/**
 * How long to keep draining the model's stream after a stop. The AI SDK calls `onEnd` only if its stream is
 * read to the end.
 */
const DRAIN_MS = 1_000;

/**
 * Stores and streams the answers in chats. If you use the AI SDK, use `chatRoute` instead. A chat has at most
 * one running answer, which any server can stream or stop.
 *
 * `chat` is a log name of at most 222 characters. These methods don't check who is asking, so include the
 * user in the name. The client's token needs the actions `read`, `append` and `admin`. If a request to the
 * cluster fails, the methods throw a `TimberlineError`.
 *
 * A later version may redesign or remove this.
 * @experimental
 * @example
 * const answers = new Answers(client);
 * export const GET = (request: Request) => answers.resume(`chats/${userOf(request)}/1`, request);
 */
export class Answers {
  readonly #client: Timberline;
  readonly #options: AnswersOptions;

  constructor(client: Timberline, options: AnswersOptions = {}) {
    this.#client = client;
    this.#options = checkedOptions(options, { ...answerRules, waitUntil: aFunction });
  }

  /**
   * Starts the chat's next answer, and responds with server-sent events. The answer continues even if the
   * viewer leaves. If another answer is still running, the response is 409 and `ask` is not called.
   * @example
   * await answers.start("chats/ann/1", (abortSignal) => askModel(question, abortSignal));
   */
  start(chat: string, ask: AskModel): Promise<Response> {
    return catchBadRequest(async () => {
      const id = randomId();
      const answer = this.#answer(chat, id);
      const newest = await this.#newest(chat);
      if (newest?.id && (await this.#answer(chat, newest.id).isRunning())) throw chatBusyError();
      // This refuses a name that leaves no room for the id, before the list is created.
      if (newest === null) await answer.state();
      const settings = { contentType: "application/json", ttlS: answer.ttlS };
      const next = newest?.next ?? (await this.#list(chat).create(settings)).earliest ?? 0;
      await beginAnswer(answer, async () => {
        await answer.create();
        return tryAppendAt(this.#list(chat), next, { json: id });
      });
      const work = writeAnswer(answer.writer(), ask);
      this.#options.waitUntil?.(work);
      return answerEvents(answer, 0);
    });
  }

  /**
   * Streams the chat's running answer from its beginning, or responds with 204 if there is none. With
   * `?answer=newest`, it also streams an answer that has ended. If the request has an event id in
   * `Last-Event-ID` or `?answer=`, it gets the rest of that event's answer.
   * @example await answers.resume("chats/ann/1", request);
   */
  resume(chat: string, request: Request): Promise<Response> {
    return catchBadRequest(async () =>
      resumeAnswer(await this.#named(chat, request), parseAnswerPosition(request)),
    );
  }

  /**
   * Stops the newest answer, or the one whose event id is in the request (see `resume`). Its viewers receive
   * the piece `{ type: "abort" }`. The response is 204, even if the answer had already ended.
   * @example await answers.stop("chats/ann/1", request);
   */
  stop(chat: string, request: Request): Promise<Response> {
    return catchBadRequest(async () => {
      await (await this.#named(chat, request))?.endWith([stoppedChunk]);
      return noContent();
    });
  }

  /**
   * Deletes all answers of the chat, and ends a running one. The response is 204.
   * @example await answers.clear("chats/ann/1");
   */
  clear(chat: string): Promise<Response> {
    return catchBadRequest(async () => {
      await clearChat(this.#list(chat), () => answerLogs(this.#client, chat));
      return noContent();
    });
  }

  /** The answer that a request refers to, or null if the chat has none. */
  async #named(chat: string, request: Request): Promise<AnswerLog | null> {
    const id = parseAnswerPosition(request).id ?? (await this.#newest(chat))?.id;
    return id ? this.#answer(chat, id) : null;
  }

  /** The last id in the chat's list, which is null after `clear`, and the next position. */
  async #newest(chat: string): Promise<{ readonly id: string | null; readonly next: number } | null> {
    const page = await nullIfLogMissing(this.#list(chat).page({ from: { last: 1 } }));
    const record = page?.records.at(-1);
    return record === undefined ? null : { id: record.json as string | null, next: record.seq + 1 };
  }

  /**
   * The log that lists a chat's answers. Its name never ends with an id, so no choice of `chat` can make it
   * collide with an answer of another chat.
   */
  #list(chat: string): Log {
    return this.#client.log(listNameOf(chat));
  }

  #answer(chat: string, id: string): AnswerLog {
    return answerLogOf(this.#client, chat, id, this.#options);
  }
}

/** Without the check, all users whose `chat` is missing would share the chat "undefined". */
const listNameOf = (chat: string): string => `${checkedValue("chat", chat, aName)}/answers`;

export function answerLogOf(client: Timberline, chat: string, id: string, options: AnswerOptions): AnswerLog {
  return new AnswerLog(client.log(`${listNameOf(chat)}/${id}`), options);
}

export async function* answerLogs(client: Timberline, chat: string): AsyncIterable<Log> {
  const prefix = `${listNameOf(chat)}/`;
  // Another chat's name may begin with this prefix too, so yield only names that continue with just an id.
  for await (const { name } of client.logs({ prefix }))
    if (/^[0-9a-f]{24}$/.test(name.slice(prefix.length))) yield client.log(name);
}

/** Writes a model's answer to its end. It never throws. */
export async function writeAnswer(writer: AnswerWriter, ask: AskModel): Promise<void> {
  let drainsUntil: number | undefined;
  try {
    for await (const piece of await ask(writer.signal)) {
      await writer.write(piece);
      if (!writer.signal.aborted) continue;
      drainsUntil ??= performance.now() + DRAIN_MS;
      if (performance.now() > drainsUntil) break;
    }
  } catch (error) {
    writer.fail(error);
  }
  await writer.end();
}
