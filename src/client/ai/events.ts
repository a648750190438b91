// The protocol between the server and `resumableTransport`. An answer travels as server-sent events in the AI
// SDK's format. Each event id is a position to resume from, `ANSWER:SEQ`: the answer's id, and the sequence
// number of its next record.

import type { ChatMessage } from "./messages.ts";

/** The response header with the position at which the events begin. */
export const ANSWER_HEADER = "Timberline-Answer";

/**
 * The query parameter with the position to resume from. The value `newest` asks for the chat's newest answer,
 * even if it has ended.
 */
export const POSITION_PARAMETER = "answer";

/** With this query parameter, GET and DELETE apply to the chat's messages instead of an answer. */
export const MESSAGES_PARAMETER = "messages";

/**
 * The query parameter that says which message was last when the browser loaded the chat: see
 * `messageVersion`.
 */
export const LAST_PARAMETER = "last";

/**
 * The field of a POST body that lists the ids of all messages that the browser shows. Without it, the server
 * could not tell a message that was left out of the request from one that an edit has removed.
 */
export const SHOWN_IDS_FIELD = "timberlineShownIds";

/**
 * Identifies a message and its content as `ID:HASH` (32-bit FNV-1a), or returns "" if there is none. An
 * answer keeps its id while it grows, so only the hash tells the server whether the browser has all of it.
 */
export function messageVersion(message: ChatMessage | undefined): string {
  if (message === undefined) return "";
  const text = JSON.stringify([message.parts, message.metadata]);
  let hash = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  return `${message.id}:${hash >>> 0}`;
}

/** The line that follows an answer's last piece. A stream that ends without it was cut off. */
export const LAST_LINE = "data: [DONE]";

/**
 * Turns a generator of strings into a response body. The generator runs only when somebody reads, and its
 * signal aborts when the reader cancels.
 */
export function streamingBody(
  begin: (signal: AbortSignal) => AsyncGenerator<string, void, undefined>,
): ReadableStream {
  const left = new AbortController();
  const texts = begin(left.signal);
  const utf8 = new TextEncoder();
  return new ReadableStream(
    {
      async pull(controller) {
        const { done, value } = await texts.next();
        if (done === true) controller.close();
        else controller.enqueue(utf8.encode(value));
      },
      async cancel() {
        left.abort();
        await texts.return();
      },
    },
    { highWaterMark: 0 },
  );
}
