// The request parsing and the responses that `Answers` and `chatRoute` share.

import { isProblem } from "../errors.ts";
import type { AnswerLog } from "./answer.ts";
import { ANSWER_HEADER, LAST_LINE, POSITION_PARAMETER, streamingBody } from "./events.ts";
import { joinFragments } from "./fragments.ts";

/** An error that becomes a 4xx response. The browser shows its message to the user. */
export class BadRequestError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

export const chatBusyError = (): BadRequestError =>
  new BadRequestError(409, "Another answer in this chat is still running.");
const noSuchEvent = (): BadRequestError => new BadRequestError(400, "The event id is not valid.");

export const noCacheHeaders = { "Cache-Control": "no-store" };
export const noContent = (): Response => new Response(null, { status: 204, headers: noCacheHeaders });

/**
 * Turns a `BadRequestError` into a response. An invalid log name becomes a 400 too, because a chat's name
 * often comes from the browser.
 */
export function catchBadRequest(respond: () => Promise<Response>): Promise<Response> {
  return respond().catch((error: unknown) => {
    if (error instanceof BadRequestError) return new Response(error.message, { status: error.status });
    if (isProblem(error, "invalid-request")) return new Response(error.problem.detail, { status: 400 });
    throw error;
  });
}

/** A position in an answer, as a request names it. */
export interface AnswerPosition {
  /** The answer's id, or undefined for the chat's newest answer. */
  readonly id: string | undefined;
  readonly from: number;
  readonly evenIfEnded: boolean;
}

export function parseAnswerPosition(request: Request): AnswerPosition {
  const named =
    request.headers.get("Last-Event-ID") ?? new URL(request.url).searchParams.get(POSITION_PARAMETER);
  const found = /^(?:newest|([0-9a-f]{24}):(\d{1,15}))$/.exec(named ?? "newest");
  if (found === null) throw noSuchEvent();
  return { id: found[1], from: Number(found[2] ?? 0), evenIfEnded: named !== null };
}

/** Streams an answer. Responds with 204 if it is missing, or has ended and `evenIfEnded` is false. */
export async function resumeAnswer(
  answer: AnswerLog | null,
  { from, evenIfEnded }: AnswerPosition,
): Promise<Response> {
  const state = await answer?.state();
  if (!answer || !state || (state.closed && !evenIfEnded)) return noContent();
  if (from > state.tail) throw noSuchEvent();
  return answerEvents(answer, from);
}

/** Escapes the line breaks of Unicode too, because Python's common clients would cut an event at each. */
const jsonLine = (value: unknown): string =>
  JSON.stringify(value).replace(
    /[\u0085\u2028\u2029]/g,
    (raw) => `\\u${raw.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );

export function answerEvents(answer: AnswerLog, from: number): Response {
  const { id } = answer;
  async function* events(signal: AbortSignal): AsyncGenerator<string, void, undefined> {
    // Some servers send the headers only with the first bytes.
    yield `id: ${id}:${from}\n\n`;
    try {
      for await (const { seq, json } of joinFragments(answer.follow(from, signal)))
        yield `id: ${id}:${seq + 1}\n${json === null ? "" : `data: ${jsonLine(json)}\n`}\n`;
      yield `${LAST_LINE}\n\n`;
    } catch (error) {
      // The chat was cleared. The viewer learns that when it connects again.
      if (!isProblem(error, "log-not-found")) throw error;
    }
  }
  return new Response(streamingBody(events), {
    headers: {
      "Content-Type": "text/event-stream; charset=utf-8",
      // These two keep proxies from holding events back.
      "Cache-Control": "no-store, no-transform",
      "X-Accel-Buffering": "no",
      [ANSWER_HEADER]: `${id}:${from}`,
      "Access-Control-Expose-Headers": ANSWER_HEADER,
    },
  });
}
