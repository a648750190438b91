/**
 * What `Answers` and `resumableTransport` agree on. An answer travels as server-sent events in the format of the AI SDK. The id
 * of each event is a place: `ANSWER:SEQ`, the answer's id and the number of its next record.
 */

/** The header of a response that has the answer's id. */
export const answerHeader = "Timberline-Answer";

/** The parameter of a URL that asks for a place, or for `newest`: the chat's newest answer, even if it has ended. */
export const placeParameter = "answer";

/** The line that follows an answer's last piece. A stream that ends without it was cut off. */
export const lastLine = "data: [DONE]";

/** The bytes of a generator's texts. It starts only when somebody reads, and gets a signal that is aborted when the reader leaves. */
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
