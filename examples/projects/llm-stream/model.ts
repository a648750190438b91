/** Where the answers come from. */
export interface ModelEnv {
  readonly MODEL_URL: string;
  readonly MODEL: string;
  readonly MODEL_KEY?: string;
}

/**
 * The answer of a model, in the pieces in which it comes. Throws if there is none, or if the signal is
 * aborted.
 */
export async function* answerTo(
  question: string,
  env: ModelEnv,
  signal: AbortSignal,
): AsyncGenerator<string, void, undefined> {
  if (env.MODEL_URL === "") return yield* standIn(question);
  const response = await fetch(`${env.MODEL_URL}/chat/completions`, {
    method: "POST",
    signal,
    headers: { Authorization: `Bearer ${env.MODEL_KEY}`, "Content-Type": "application/json" },
    body: JSON.stringify({
      model: env.MODEL,
      stream: true,
      messages: [{ role: "user", content: question }],
    }),
  });
  if (!response.ok || response.body === null)
    throw new Error(`The model answers ${response.status}: ${await response.text()}`);
  for await (const line of linesOf(response.body)) {
    if (!line.startsWith("data: {")) continue;
    const text = JSON.parse(line.slice("data: ".length)).choices[0]?.delta.content;
    if (text) yield text;
  }
}

async function* linesOf(body: ReadableStream<Uint8Array>): AsyncGenerator<string, void, undefined> {
  let rest = "";
  const decoder = new TextDecoder();
  for await (const chunk of body) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split("\n");
    rest = lines.pop() ?? "";
    yield* lines;
  }
}

/** Stands in for a model, and needs no key: the same question always gets the same answer, in ten seconds. */
async function* standIn(question: string): AsyncGenerator<string, void, undefined> {
  yield `No model is set, so this only counts. You asked: ${question}\n`;
  for (let i = 1; i <= 100; i += 1) {
    await new Promise((resolve) => setTimeout(resolve, 100));
    yield `${i} `;
  }
}
