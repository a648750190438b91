import { MockLanguageModelV4 } from "ai/test";

/**
 * A model that passes on what the test sends at `MODEL_URL`. So the test sets the pace, and sees when a call
 * ends.
 */
export const model = new MockLanguageModelV4({
  async doStream({ abortSignal: signal = null }) {
    const { body } = await fetch(String(process.env.MODEL_URL), { signal });
    async function* parts() {
      yield { type: "text-start", id: "0" } as const;
      for await (const delta of body?.pipeThrough(new TextDecoderStream()) ?? [])
        yield { type: "text-delta", id: "0", delta } as const;
      yield { type: "text-end", id: "0" } as const;
    }
    const all = parts();
    return {
      stream: new ReadableStream({
        async pull(controller) {
          const { done, value } = await all.next();
          if (done === true) controller.close();
          else controller.enqueue(value);
        },
      }),
    };
  },
});
