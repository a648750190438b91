import { randomId } from "../client/appending.ts";
import { isProblem } from "../client/errors.ts";
import type { Log } from "../client/log.ts";
import type { Timberline } from "../client/timberline.ts";
import { Answer, type AnswerOptions, claim, firstSeqOf, unlessMissing, type Writer } from "./answer.ts";
import { answerHeader, bodyOf, lastLine, placeParameter } from "./events.ts";

/** How a server writes answers. */
export interface AnswersOptions extends AnswerOptions {
  /**
   * Keeps the program running until an answer is written, also after its request has ended. In Next.js it is `after`.
   * @default none, which is right for a server that keeps running
   */
  readonly waitUntil?: (work: Promise<void>) => void;
}

type Pieces = AsyncIterable<unknown> | ReadableStream<unknown>;

/**
 * Asks a model, and gives the pieces of its answer: any JSON values but `null`, each up to 1 MiB. Pass the signal on to the
 * model. It is aborted when the answer is stopped or has failed.
 */
export type AskModel = (abortSignal: AbortSignal) => Pieces | Promise<Pieces>;

/** How long pieces are still taken after a stop, ms. The AI SDK calls `onEnd` only when its stream is read to the end. */
const drainMs = 1_000;

/**
 * The answers of chats, for the routes of your server. A chat has one running answer at most, and any server can show or stop it.
 *
 * `chat` is a log's name of at most 222 characters. Whoever gets a response sees that chat, so check the login first. The client's
 * token needs the actions `read`, `append` and `admin`. If the cluster fails, the methods throw the client's errors.
 * @example
 * const answers = new Answers(client);
 * export const GET = (request: Request) => answers.resume("chats/ann/1", request);
 */
export class Answers {
  readonly #client: Timberline;
  readonly #options: AnswersOptions;

  constructor(client: Timberline, options: AnswersOptions = {}) {
    this.#client = client;
    this.#options = options;
  }

  /**
   * Begins the chat's next answer, and responds with its events. The answer goes on if the viewer leaves. While another answer of
   * the chat runs, the response is 409, and `ask` is not called.
   * @example
   * await answers.start("chats/ann/1", (abortSignal) => toUIMessageStream({ stream: streamText({ model, prompt, abortSignal }).stream }));
   */
  start(chat: string, ask: AskModel): Promise<Response> {
    return refusingBadNames(async () => {
      const id = randomId();
      const answer = this.#answer(chat, id);
      const [newest] = await Promise.all([this.#newest(chat), answer.log.create(answer.settings)]);
      const next = newest?.next ?? (await firstSeqOf(this.#list(chat), answer.settings));
      const isBusy = newest !== null && (await this.#answer(chat, newest.id).isRunning());
      if (isBusy || !(await claim(this.#list(chat), next, id))) {
        // If this fails, the log expires.
        await answer.log.delete().catch(() => {});
        return new Response("Another answer in this chat is still running.", { status: 409 });
      }
      const work = write(answer.writer(), ask);
      this.#options.waitUntil?.(work);
      return responseOf(answer, id, 0);
    });
  }

  /**
   * Responds with the events of the chat's running answer from its beginning, or with 204 if there is none. With `?answer=newest`,
   * an answer that has ended counts too. A request with the id of an event, in `Last-Event-ID` or `?answer=`, gets the rest of
   * that event's answer.
   * @example await answers.resume("chats/ann/1", request);
   */
  resume(chat: string, request: Request): Promise<Response> {
    return this.#at(chat, request, async (answer, { id, from, evenIfEnded }) => {
      const state = await answer.state();
      if (state === null || (state.closed && !evenIfEnded)) return nothing();
      return from > state.tail ? noSuchPlace() : responseOf(answer, id, from);
    });
  }

  /**
   * Stops the answer that the request names as it does for `resume`, by default the newest one. Its viewers get the piece
   * `{ type: "abort" }`. The response is 204, also if the answer has ended before.
   * @example await answers.stop("chats/ann/1", request);
   */
  stop(chat: string, request: Request): Promise<Response> {
    return this.#at(chat, request, (answer) => answer.stop().then(nothing));
  }

  /** Finds the place that a request names, and lets `respond` do the rest. */
  #at(
    chat: string,
    request: Request,
    respond: (answer: Answer, place: Place) => Promise<Response>,
  ): Promise<Response> {
    return refusingBadNames(async () => {
      const named =
        request.headers.get("Last-Event-ID") ?? new URL(request.url).searchParams.get(placeParameter);
      const place = /^(?:newest|([0-9a-f]{24}):(\d{1,15}))$/.exec(named ?? "newest");
      if (place === null) return noSuchPlace();
      const id = place[1] ?? (await this.#newest(chat))?.id;
      if (id === undefined) return nothing();
      return respond(this.#answer(chat, id), {
        id,
        from: Number(place[2] ?? 0),
        evenIfEnded: named !== null,
      });
    });
  }

  /** The id of the chat's newest answer, and the next number in its list. Null: the chat has no answer. */
  async #newest(chat: string): Promise<{ readonly id: string; readonly next: number } | null> {
    const page = await unlessMissing(this.#list(chat).page({ from: { last: 1 } }));
    const record = page?.records.at(-1);
    return record === undefined ? null : { id: String(record.json), next: record.seq + 1 };
  }

  /** The log with the ids of a chat's answers. Its name never ends with an id, so no chat can reach the logs of another chat. */
  #list(chat: string): Log {
    return this.#client.log(`${chat}/answers`);
  }

  #answer(chat: string, id: string): Answer {
    return new Answer(this.#client.log(`${chat}/answers/${id}`), this.#options);
  }
}

interface Place {
  readonly id: string;
  readonly from: number;
  readonly evenIfEnded: boolean;
}

const nothing = (): Response => new Response(null, { status: 204, headers: { "Cache-Control": "no-store" } });
const noSuchPlace = (): Response => new Response("This is not the id of an event.", { status: 400 });

/** A chat's name often comes from a browser. So a name that is not valid is the request's fault. */
function refusingBadNames(respond: () => Promise<Response>): Promise<Response> {
  return respond().catch((error: unknown) => {
    if (isProblem(error, "invalid-request")) return new Response(error.problem.detail, { status: 400 });
    throw error;
  });
}

/** Writes a model's answer to its end. It never throws. */
async function write(writer: Writer, ask: AskModel): Promise<void> {
  let drainsUntil: number | undefined;
  try {
    for await (const piece of await ask(writer.signal)) {
      await writer.write(piece);
      if (!writer.signal.aborted) continue;
      drainsUntil ??= performance.now() + drainMs;
      if (performance.now() > drainsUntil) break;
    }
  } catch (error) {
    writer.fail(error);
  }
  await writer.end();
}

function responseOf(answer: Answer, id: string, from: number): Response {
  async function* events(signal: AbortSignal): AsyncGenerator<string, void, undefined> {
    // Some servers send the headers only with the first bytes.
    yield `id: ${id}:${from}\n\n`;
    for await (const { seq, json } of answer.follow(from, signal))
      yield `id: ${id}:${seq + 1}\n${json === null ? "" : `data: ${JSON.stringify(json)}\n`}\n`;
    yield `${lastLine}\n\n`;
  }
  return new Response(bodyOf(events), {
    headers: {
      "Content-Type": "text/event-stream",
      // These two keep proxies from holding events back.
      "Cache-Control": "no-store, no-transform",
      "X-Accel-Buffering": "no",
      [answerHeader]: id,
      "Access-Control-Expose-Headers": answerHeader,
    },
  });
}
