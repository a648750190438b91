// The HTTP route for AI SDK chats. Every request is first mapped to an owner, whose hash is part of the name
// of each log. So no chat id can reach the chats of another owner.

import { aDuration, aFunction, aString, checkedOptions } from "../arguments.ts";
import { toBase64Url } from "../codec.ts";
import type { Timberline } from "../timberline.ts";
import type { Pieces } from "./answers.ts";
import { Chat, type ChatOptions } from "./chat.ts";
import { MESSAGES_PARAMETER } from "./events.ts";
import type { ChatMessage } from "./messages.ts";
import { BadRequestError, catchBadRequest, noCacheHeaders, noContent } from "./responses.ts";
import { readSubmission } from "./submission.ts";

/** The argument of your `answer` function. */
export interface ChatTurn<Message> {
  /**
   * The chat's history with the new question or tool result. Tool calls that never got a result are left out.
   */
  readonly messages: Message[];
  /** Pass this to the model. It aborts when the answer is stopped or fails, or the chat is cleared. */
  readonly abortSignal: AbortSignal;
  /** The result of your `owner` function. */
  readonly owner: string;
  /** The chat's id. */
  readonly id: string;
  /** The id of the message that this answer writes. It overrides any message id in your stream. */
  readonly messageId: string;
  /** The request's other fields, such as the transport's `body`. They come unchecked from the browser. */
  readonly body: Readonly<Record<string, unknown>>;
}

/** The options of `chatRoute`. */
export interface ChatRouteOptions<Message> extends ChatOptions {
  /**
   * Returns the owner of the chat that a request may use, usually the id of the signed-in user. It is called
   * for every request, and must not read the body. If it returns anything but a non-empty string, the
   * response is 403.
   *
   * Each owner has separate chats, so the same `id` means a different chat for a different owner. To share a
   * chat, return its owner for every user who may use it.
   */
  readonly owner: (
    request: Request,
    id: string,
  ) => string | null | undefined | Promise<string | null | undefined>;
  /**
   * Asks the model, and returns a stream of UI message chunks. If it throws, the answer ends with an error.
   */
  readonly answer: (turn: ChatTurn<Message>) => Pieces | Promise<Pieces>;
  /** The prefix of all log names, at most 40 characters long. @default "chats/" */
  readonly prefix?: string;
}

const routeRules = {
  owner: aFunction,
  answer: aFunction,
  readUIMessageStream: aFunction,
  waitUntil: aFunction,
  prefix: aString,
  linger: aDuration,
  silence: aDuration,
  patience: aDuration,
};

/** The chats of an application. Each function throws a `TimberlineError` if the cluster fails. */
export interface ChatRoute<Message> {
  /**
   * Handles a request for the chat `?id=`, whose id has up to 128 letters, digits and `._~:-`. `POST` starts
   * an answer, `GET` resumes it, and `DELETE` stops it. With `&messages`, `GET` returns the messages as JSON,
   * and `DELETE` clears the chat.
   *
   * A bad request gets 400, 403, 405, 413 or 415. The response is 409 if another answer is running, or if the
   * tab is out of date.
   */
  readonly fetch: (request: Request) => Promise<Response>;
  /**
   * Returns the messages to show when a tab loads, or `[]` for a new chat. They don't include the pieces of a
   * running answer, which the tab gets by resuming.
   */
  readonly messages: (owner: string, id: string) => Promise<Message[]>;
  /** Deletes the chat's messages and answers, and ends a running answer. If it throws, call it again. */
  readonly clear: (owner: string, id: string) => Promise<void>;
}

/**
 * Creates the server route for AI SDK 7 chats that use `resumableTransport`. It keeps each chat's messages
 * until the chat is cleared. The client's token needs the actions `read`, `append` and `admin`. Throws a
 * `TypeError` if one of the three functions is missing.
 *
 * A later version may redesign or remove this.
 * @experimental
 * @example
 * const chats = chatRoute<UIMessage>(client, {
 *   readUIMessageStream,
 *   owner: (request) => userOf(request),
 *   async answer({ messages, abortSignal }) {
 *     const prompt = await convertToModelMessages(messages);
 *     const { stream } = streamText({ model, messages: prompt, abortSignal });
 *     return toUIMessageStream({ stream });
 *   },
 * });
 */
export function chatRoute<Message extends ChatMessage>(
  client: Timberline,
  options: ChatRouteOptions<Message>,
): ChatRoute<Message> {
  for (const name of ["owner", "answer", "readUIMessageStream"] as const)
    if (typeof options[name] !== "function") throw new TypeError(`chatRoute needs the function \`${name}\`.`);
  checkedOptions(options, routeRules);

  async function chatOf(owner: string, id: string): Promise<Chat> {
    if (typeof owner !== "string" || owner === "")
      throw new BadRequestError(403, "You may not use this chat.");
    if (typeof id !== "string" || !/^[\w.~:-]{1,128}$/.test(id))
      throw new BadRequestError(400, "A chat needs an `id` of up to 128 letters, digits and ._~:-");
    // The owner is hashed because `Zoë` is not valid in a log name, and because an owner with a
    // slash could reach into somebody else's chats.
    const hash = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(JSON.stringify(owner)));
    const folder = `${options.prefix ?? "chats/"}owner-${toBase64Url(new Uint8Array(hash, 0, 24))}`;
    return new Chat(client, `${folder}/chat-${id}`, options);
  }

  async function respond(request: Request): Promise<Response> {
    const query = new URL(request.url).searchParams;
    const id = query.get("id") ?? "";
    const owner = (await options.owner(request, id)) ?? "";
    const chat = await chatOf(owner, id);
    const isOfMessages = query.has(MESSAGES_PARAMETER);
    if (request.method === "GET")
      return isOfMessages
        ? Response.json(await chat.messages(), { headers: noCacheHeaders })
        : chat.resume(request);
    if (request.method === "DELETE")
      return (isOfMessages ? chat.clear() : chat.stop(request)).then(noContent);
    if (request.method !== "POST")
      return new Response(null, { status: 405, headers: { Allow: "GET, POST, DELETE" } });
    const sent = await readSubmission(request);
    return chat.submit(request, sent, (turn) =>
      options.answer({ ...turn, messages: turn.messages as Message[], owner, id, body: sent.body }),
    );
  }

  return {
    fetch: (request) => catchBadRequest(() => respond(request)),
    messages: async (owner, id) => [...(await (await chatOf(owner, id)).messages())] as Message[],
    clear: async (owner, id) => (await chatOf(owner, id)).clear(),
  };
}
