import { type ModelMessage, simulateReadableStream, streamText, tool, toUIMessageStream } from "ai";
import { MockLanguageModelV4 } from "ai/test";
import fc from "fast-check";
import { z } from "zod";

/** Tools that run on the server, that run in the page, and that need an approval. */
const toolNames = ["server", "serverFails", "page", "pageFails", "approved", "denied"] as const;
const kinds = ["text", "reasoning", "source", "file", "error", ...toolNames] as const;

/** One thing that the model says. A `large` one has more than a record takes. */
export interface Item {
  readonly kind: (typeof kinds)[number];
  readonly texts: readonly string[];
  readonly large?: true;
}

/** What the user does, and all that follows until the assistant's message is complete. */
export interface Exchange {
  readonly action: "ask" | "regenerate" | "edit" | "replace";
  readonly question: string;
  /** What each call of the model says. */
  readonly steps: readonly (readonly Item[])[];
  /** The user stops after this many pieces. */
  readonly stopAt: number | null;
  /** Which of the open pages the user goes on in. 0 is the one that has asked. */
  readonly goesOnIn: number;
}

const unit = fc.constantFrom(
  "a",
  "é",
  "😀",
  "\ud83d",
  "\ude00",
  "\0",
  "\n\n",
  "\r",
  "\u2028",
  "\ufeff",
  '"',
  "\\ud",
  "data: [DONE]",
);
const text = fc.string({ unit, maxLength: 3 });
const item = fc.record({
  kind: fc.constantFrom(...kinds),
  texts: fc.array(text, { minLength: 1, maxLength: 2 }),
});

export const conversations: fc.Arbitrary<readonly Exchange[]> = fc.array(
  fc.record({
    action: fc.constantFrom("ask", "ask", "regenerate", "edit", "replace"),
    question: text,
    steps: fc.array(fc.array(item, { minLength: 1, maxLength: 2 }), { minLength: 1, maxLength: 3 }),
    stopAt: fc.option(fc.integer({ min: 1, max: 16 }), { freq: 2 }),
    goesOnIn: fc.nat(20),
  }),
  { minLength: 2, maxLength: 3 },
);

const inputSchema = z.object({ text: z.string() });
const echo = { inputSchema, execute: (input: { text: string }) => input.text };
const tools = {
  server: tool(echo),
  serverFails: tool({ inputSchema, execute: ({ text }): Promise<string> => Promise.reject(new Error(text)) }),
  page: tool({ inputSchema, outputSchema: z.string() }),
  pageFails: tool({ inputSchema, outputSchema: z.string() }),
  approved: tool({ ...echo, needsApproval: true }),
  denied: tool({ ...echo, needsApproval: true }),
};

function partsOf({ kind, texts, large }: Item, id: string): object[] {
  const text = large ? "AAAA".repeat(270_000) : texts.join("");
  const providerMetadata = { mock: { id } };
  if (kind === "error") return [{ type: "error", error: text }];
  if (kind === "source")
    return [{ type: "source", sourceType: "url", id, url: "https://a.example", title: text }];
  if (kind === "file")
    return [{ type: "file", mediaType: "image/png", data: { type: "data", data: large ? text : "AAAA" } }];
  if (kind === "text" || kind === "reasoning") {
    const deltas = texts.map((delta) => ({ type: `${kind}-delta`, id, delta }));
    return [{ type: `${kind}-start`, id, providerMetadata }, ...deltas, { type: `${kind}-end`, id }];
  }
  const input = JSON.stringify({ text });
  const call = { type: "tool-call", toolCallId: id, toolName: kind, input, providerMetadata };
  if (texts.length === 1) return [call];
  const deltas = [input.slice(0, 10), input.slice(10)].map((delta) => ({
    type: "tool-input-delta",
    id,
    delta,
  }));
  return [{ type: "tool-input-start", id, toolName: kind }, ...deltas, call];
}

/**
 * The real `streamText` with a model that plays `steps`. Two of them give the same chunks for the same
 * prompts.
 */
export class ScriptedModel {
  steps: (readonly Item[])[] = [];
  #ids = 0;
  readonly #id = () => `id-${this.#ids++}`;
  readonly mock = new MockLanguageModelV4({
    doStream: async () => {
      const parts = (this.steps.shift() ?? []).flatMap((item) => partsOf(item, this.#id()));
      const usage = { inputTokens: {}, outputTokens: {} };
      const chunks = [...parts, { type: "finish", finishReason: { unified: "stop" }, usage }] as never[];
      return { stream: simulateReadableStream({ chunks, initialDelayInMs: null, chunkDelayInMs: null }) };
    },
  });

  answer(messages: ModelMessage[]) {
    const { stream } = streamText({
      model: this.mock,
      messages,
      tools,
      onError() {},
      stopWhen: () => this.steps.length === 0,
      _internal: { generateId: this.#id },
    });
    const messageMetadata = ({ part }: { part: { type: string } }) =>
      part.type === "start" || part.type === "finish"
        ? { [`${part.type}-${messages.length}`]: true }
        : undefined;
    return Array.fromAsync(toUIMessageStream({ stream, sendSources: true, messageMetadata }));
  }
}
