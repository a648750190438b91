import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { answerTo } from "../../../examples/projects/llm-stream/model.ts";

/** A server with the API of OpenAI. `answer` answers the body of a request for a chat completion. */
async function startModel(answer: (response: ServerResponse) => void) {
  const asked: { request: IncomingMessage; body: string }[] = [];
  const server = createServer(async (request, response) => {
    const body = await text(request);
    asked.push({ request, body });
    answer(response);
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  return { asked, env: { MODEL_URL: `http://127.0.0.1:${port}/v1`, MODEL: "small", MODEL_KEY: "key" } };
}

const { signal } = new AbortController();
const piece = (delta: object) => `data: ${JSON.stringify({ choices: [{ delta }] })}\n\n`;

test("a model of the API of OpenAI is asked, and its answer comes in pieces", async () => {
  const answer = [piece({ role: "assistant" }), piece({ content: "Good" }), piece({ content: " dây" })].join(
    "",
  );
  const bytes = `${answer}data: {"choices":[],"usage":{}}\n\ndata: [DONE]\n\n`;
  const { asked, env } = await startModel((response) => {
    response.write(bytes.slice(0, 90));
    response.end(bytes.slice(90));
  });
  expect(await Array.fromAsync(answerTo("How are you?", env, signal))).toEqual(["Good", " dây"]);
  expect(asked[0]?.request).toMatchObject({
    url: "/v1/chat/completions",
    headers: { authorization: "Bearer key" },
  });
  expect(JSON.parse(asked[0]?.body ?? "")).toEqual({
    model: "small",
    stream: true,
    messages: [{ role: "user", content: "How are you?" }],
  });
});

test("a model that refuses gives no answer", async () => {
  const { env } = await startModel((response) => response.writeHead(401).end("no such key"));
  await expect(Array.fromAsync(answerTo("?", env, signal))).rejects.toThrow(
    "The model answers 401: no such key",
  );
});

test("a stop ends the call of the model", async () => {
  let closed: Promise<unknown> | undefined;
  const { env } = await startModel((response) => {
    closed = once(response, "close");
    response.write(piece({ content: "Good" }));
  });
  const stop = new AbortController();
  const answer = answerTo("?", env, stop.signal);
  expect((await answer.next()).value).toBe("Good");
  stop.abort();
  await expect(answer.next()).rejects.toThrow("aborted");
  await closed;
});
