import { toBase64Url } from "../codec.ts";
import type { Timberline } from "../timberline.ts";
import type { Pieces } from "./answers.ts";
import { Chat, type ChatOptions } from "./chat.ts";
import { MESSAGES_PARAMETER } from "./events.ts";
import type { ChatMessage } from "./messages.ts";
import { BadRequestError, noContent, refusing, uncached } from "./responses.ts";
import { submissionIn } from "./submission.ts";

/** What the route knows when it asks the model. */
export interface ChatTurn<Message> {
  /**
   * The chat's history with the new question or tool result. Tool calls that never got a result are left out.
   */
  readonly messages: Message[];
  /**
   * Pass it on to the model. It is aborted when the answer is stopped or has failed, or the chat is cleared.
   */
  readonly abortSignal: AbortSignal;
  /** What the option `owner` has returned. */
  readonly owner: string;
  /** The chat's id. */
  readonly id: string;
  /** The id of the message that this answer writes. It replaces an id in the stream. */
  readonly messageId: string;
  /**
   * The request's other fields, such as the transport's `body`. They come from the page, and are not checked.
   */
  readonly body: Readonly<Record<string, unknown>>;
}

/** What your application gives to `chatRoute`. */
export interface ChatRouteOptions<Message> extends ChatOptions {
  /**
   * Says whose chat a request may use: usually the id of the user who has logged in. It is called for each
   * request, and must not read the body. Each owner has chats of their own, so the same `id` is another chat
   * for another owner. To share a chat, return its owner for each user who may use it. Anything but a text of
   * one character or more refuses the request with 403.
   */
  readonly owner: (
    request: Request,
    id: string,
  ) => string | null | undefined | Promise<string | null | undefined>;
  /**
   * Asks the model, and returns a stream of UI message chunks. If it throws, the answer ends with an error.
   */
  readonly answer: (turn: ChatTurn<Message>) => Pieces | Promise<Pieces>;
  /** The names of all logs begin with this: at most 40 characters. @default "chats/" */
  readonly prefix?: string;
}

/** The chats of an application. If the cluster fails, each function throws the client's errors. */
export interface ChatRoute<Message> {
  /**
   * Answers a request about the chat `?id=`: up to 128 letters, digits and `._~:-`. `POST` begins an answer,
   * `GET` resumes it, and `DELETE` stops it. With `&messages`, `GET` gives the messages as JSON, and `DELETE`
   * clears the chat. The refusals are 400, 403, 405, 415, and 409 if another answer runs or the page is out
   * of date.
   */
  readonly fetch: (request: Request) => Promise<Response>;
  /**
   * The messages that a page begins with; `[]` for a new chat. They lack the pieces of a running answer,
   * which the page resumes.
   */
  readonly messages: (owner: string, id: string) => Promise<Message[]>;
  /** Deletes the chat's messages and answers, and ends a running answer. If it throws, call it again. */
  readonly clear: (owner: string, id: string) => Promise<void>;
}

/**
 * Makes the route for chats of the AI SDK 7, whose pages use `resumableTransport`. It keeps each chat's
 * messages until the chat is cleared. The client's token needs the actions `read`, `append` and `admin`.
 * Throws a `TypeError` if a function is missing.
 * @example
 * const chats = chatRoute<UIMessage>(client, {
 *   readUIMessageStream,
 *   owner: (request) => userOf(request),
 *   answer: async ({ messages, abortSignal }) =>
 *     toUIMessageStream({ stream: streamText({ model, messages: await convertToModelMessages(messages), abortSignal }).stream }),
 * });
 */
export function chatRoute<Message extends ChatMessage>(
  client: Timberline,
  options: ChatRouteOptions<Message>,
): ChatRoute<Message> {
  for (const name of ["owner", "answer", "readUIMessageStream"] as const)
    if (typeof options[name] !== "function") throw new TypeError(`chatRoute needs the function \`${name}\`.`);

  async function chatOf(owner: string, id: string): Promise<Chat> {
    if (typeof owner !== "string" || owner === "")
      throw new BadRequestError(403, "You may not use this chat.");
    if (!/^[\w.~:-]{1,128}$/.test(id))
      throw new BadRequestError(400, "A chat needs an `id` of up to 128 letters, digits and ._~:-");
    // An owner such as `ann@example.com` does not fit into a log's name, and one with a slash could reach
    // into another's chats.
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
        ? Response.json(await chat.messages(), { headers: uncached })
        : chat.resume(request);
    if (request.method === "DELETE")
      return (isOfMessages ? chat.clear() : chat.stop(request)).then(noContent);
    if (request.method !== "POST")
      return new Response(null, { status: 405, headers: { Allow: "GET, POST, DELETE" } });
    const sent = await submissionIn(request);
    return chat.submit(request, sent, (turn) =>
      options.answer({ ...turn, messages: turn.messages as Message[], owner, id, body: sent.body }),
    );
  }

  return {
    fetch: (request) => refusing(() => respond(request)),
    messages: async (owner, id) => [...(await (await chatOf(owner, id)).messages())] as Message[],
    clear: async (owner, id) => (await chatOf(owner, id)).clear(),
  };
}
