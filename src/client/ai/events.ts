/**
 * What the server and `resumableTransport` agree on. An answer travels as server-sent events in the format of
 * the AI SDK. The id of each event is a position: `ANSWER:SEQ`, the answer's id and the number of its next
 * record.
 */
import type { ChatMessage } from "./messages.ts";

/** The header of a response that has the position where its events begin. */
export const ANSWER_HEADER = "Timberline-Answer";

/**
 * The parameter of a URL that asks for a position, or for `newest`: the chat's newest answer, even if it has
 * ended.
 */
export const POSITION_PARAMETER = "answer";

/** The parameter of a URL that makes a request one about the chat's messages, and not about an answer. */
export const MESSAGES_PARAMETER = "messages";

/** The parameter of a URL that has the version of the last message that the page was loaded with. */
export const LAST_PARAMETER = "last";

/** The field of a posted body that has the ids of all messages of the page. */
export const SHOWN_IDS_FIELD = "timberlineShownIds";

/** `ID:HASH`, with the 32-bit FNV-1a of the message's parts and metadata. Empty: there is no message. */
export function versionOf(message: ChatMessage | undefined): string {
  if (message === undefined) return "";
  const text = JSON.stringify([message.parts, message.metadata]);
  let hash = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  return `${message.id}:${hash >>> 0}`;
}

/** The line that follows an answer's last piece. A stream that ends without it was cut off. */
export const LAST_LINE = "data: [DONE]";

/**
 * The bytes of a generator's texts. It starts only when somebody reads, and gets a signal that is aborted
 * when the reader leaves.
 */
export function bodyOf(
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
