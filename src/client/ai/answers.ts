import { randomId } from "../appending.ts";
import type { Log } from "../log.ts";
import type { Timberline } from "../timberline.ts";
import { AnswerLog, type AnswerOptions, claim, stopped, unlessMissing, type Writer } from "./answer.ts";
import { answerEvents, busy, noContent, positionIn, refusing, resumed } from "./responses.ts";

/** How a server writes answers. */
export interface AnswersOptions extends AnswerOptions {
  /**
   * Keeps the program running until an answer is written, also after its request has ended. In Next.js it is
   * `after`.
   * @default none, which is right for a server that keeps running
   */
  readonly waitUntil?: (work: Promise<void>) => void;
}

/** The pieces of an answer, as a model gives them. */
export type Pieces = AsyncIterable<unknown> | ReadableStream<unknown>;

/**
 * Asks a model, and gives the pieces of its answer: any JSON values but `null`, of any size. Pass the signal
 * on to the model. It is aborted when the answer is stopped or has failed.
 */
export type AskModel = (abortSignal: AbortSignal) => Pieces | Promise<Pieces>;

/**
 * How long pieces are still taken after a stop, ms. The AI SDK calls `onEnd` only when its stream is read to
 * the end.
 */
const DRAIN_MS = 1_000;

/**
 * The answers of chats, for a server without the AI SDK; with it, use `chatRoute`. A chat has one running
 * answer at most, and any server can show or stop it.
 *
 * `chat` is a log's name of at most 222 characters. Whoever gets a response sees that chat, so put the user
 * into it. The client's token needs the actions `read`, `append` and `admin`. If the cluster fails, the
 * methods throw the client's errors.
 * @example
 * const answers = new Answers(client);
 * export const GET = (request: Request) => answers.resume(`chats/${userOf(request)}/1`, request);
 */
export class Answers {
  readonly #client: Timberline;
  readonly #options: AnswersOptions;

  constructor(client: Timberline, options: AnswersOptions = {}) {
    this.#client = client;
    this.#options = options;
  }

  /**
   * Begins the chat's next answer, and responds with its events. The answer goes on if the viewer leaves.
   * While another answer of the chat runs, the response is 409, and `ask` is not called.
   * @example
   * await answers.start("chats/ann/1", (abortSignal) => askModel(question, abortSignal));
   */
  start(chat: string, ask: AskModel): Promise<Response> {
    return refusing(async () => {
      const id = randomId();
      const answer = this.#answer(chat, id);
      const [newest] = await Promise.all([this.#newest(chat), answer.create()]);
      const settings = { contentType: "application/json", ttlS: answer.ttlS };
      const next = newest?.next ?? (await this.#list(chat).create(settings)).earliest;
      const isBusy = newest !== null && (await this.#answer(chat, newest.id).isRunning());
      if (isBusy || !(await claim(this.#list(chat), next, { json: id }))) {
        // If this fails, the log expires.
        await answer.log.delete().catch(() => {});
        throw busy();
      }
      const work = writeAnswer(answer.writer(), ask);
      this.#options.waitUntil?.(work);
      return answerEvents(answer, 0);
    });
  }

  /**
   * Responds with the events of the chat's running answer from its beginning, or with 204 if there is none.
   * With `?answer=newest`, an answer that has ended counts too. A request with the id of an event, in
   * `Last-Event-ID` or `?answer=`, gets the rest of that event's answer.
   * @example await answers.resume("chats/ann/1", request);
   */
  resume(chat: string, request: Request): Promise<Response> {
    return refusing(async () => resumed(await this.#named(chat, request), positionIn(request)));
  }

  /**
   * Stops the answer that the request names as it does for `resume`, by default the newest one. Its viewers
   * get the piece `{ type: "abort" }`. The response is 204, also if the answer has ended before.
   * @example await answers.stop("chats/ann/1", request);
   */
  stop(chat: string, request: Request): Promise<Response> {
    return refusing(async () => {
      await (await this.#named(chat, request))?.endWith([stopped]);
      return noContent();
    });
  }

  /**
   * Deletes all answers of the chat, and ends a running one. The response is 204.
   * @example await answers.clear("chats/ann/1");
   */
  clear(chat: string): Promise<Response> {
    return refusing(async () => {
      await unlessMissing(this.#list(chat).delete());
      await deleteAnswers(this.#client, chat);
      return noContent();
    });
  }

  /** The answer that a request names. Null: the chat has none. */
  async #named(chat: string, request: Request): Promise<AnswerLog | null> {
    const id = positionIn(request).id ?? (await this.#newest(chat))?.id;
    return id === undefined ? null : this.#answer(chat, id);
  }

  /** The id of the chat's newest answer, and the next number in its list. Null: the chat has no answer. */
  async #newest(chat: string): Promise<{ readonly id: string; readonly next: number } | null> {
    const page = await unlessMissing(this.#list(chat).page({ from: { last: 1 } }));
    const record = page?.records.at(-1);
    return record === undefined ? null : { id: String(record.json), next: record.seq + 1 };
  }

  /**
   * The log with the ids of a chat's answers. Its name never ends with an id, so no chat can reach the logs
   * of another chat.
   */
  #list(chat: string): Log {
    return this.#client.log(`${chat}/answers`);
  }

  #answer(chat: string, id: string): AnswerLog {
    return answerOf(this.#client, chat, id, this.#options);
  }
}

export function answerOf(client: Timberline, chat: string, id: string, options: AnswerOptions): AnswerLog {
  return new AnswerLog(client.log(`${chat}/answers/${id}`), options);
}

export async function deleteAnswers(client: Timberline, chat: string): Promise<void> {
  const prefix = `${chat}/answers/`;
  // The name of another chat may begin with this prefix.
  for await (const { name } of client.logs({ prefix }))
    if (/^[0-9a-f]{24}$/.test(name.slice(prefix.length))) await unlessMissing(client.log(name).delete());
}

/** Writes a model's answer to its end. It never throws. */
export async function writeAnswer(writer: Writer, ask: AskModel): Promise<void> {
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
