import { createDurableChatTransport, toDurableStreamResponse } from "@durable-streams/aisdk-transport";
import { DurableStream, stream } from "@durable-streams/client";
import { createStateSchema, createStreamDB } from "@durable-streams/state/db";
import {
  durableStreamConnection,
  materializeSnapshotFromDurableStream,
  toDurableChatSessionResponse,
} from "@durable-streams/tanstack-ai-transport";
import { ChatClient } from "@tanstack/ai-client";
import { createUIMessageStream, readUIMessageStream, type UIMessageChunk } from "ai";
import { sign } from "hono/jwt";
import { expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import { Timberline } from "../../../src/client/index.ts";
import { bearerHeaders, crashLeader } from "../../../src/tools/local/requests.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";
import { PATIENCE_MS } from "../../support/suite/patience.ts";

const TIMBERLINE_ADMIN_TOKEN = "an-admin-token";
const TIMBERLINE_JWT_SECRET = "a secret of a good length, for tests";
const cluster = useCluster({ vars: { TIMBERLINE_ADMIN_TOKEN, TIMBERLINE_JWT_SECRET } });

const urlOf = (name: string) => `${cluster.url}/v1/stream/app/${name}`;
const tokenFor = (...actions: readonly string[]) =>
  sign(
    { actions, prefix: "app/", exp: Math.floor(Date.now() / 1_000) + 1_800 },
    TIMBERLINE_JWT_SECRET,
    "HS256",
  );
const allowing = async (...actions: readonly string[]) => ({
  Authorization: `Bearer ${await tokenFor(...actions)}`,
});

const crash = () => crashLeader(cluster.url, bearerHeaders(TIMBERLINE_ADMIN_TOKEN));

const words = Array.from({ length: 100 }, (_, at) => `wörd ${at}\n`);
const [firstHalf, whole] = [words.slice(0, 50).join(""), words.join("")];

/** The pieces of a model's answer. The second half waits for `goOn`. */
async function* pieces(goOn: Promise<void>): AsyncGenerator<string> {
  yield* words.slice(0, 50);
  await goOn;
  yield* words.slice(50);
}

/** Builds the message of these chunks, as `useChat` does. */
function show(chunks: ReadableStream<UIMessageChunk> | null) {
  if (chunks === null) throw new Error("there is nothing to resume");
  const shown = { text: "" };
  const follow = async () => {
    for await (const { parts } of readUIMessageStream({ stream: chunks, terminateOnError: true }))
      shown.text = parts.map((part) => (part.type === "text" ? part.text : "")).join("");
    return shown.text;
  };
  return Object.assign(shown, { ended: follow() });
}

test("the AI SDK's transport follows an answer and resumes it, with a token in the URL", async () => {
  const goOn = Promise.withResolvers<void>();
  const source = createUIMessageStream({
    async execute({ writer }) {
      writer.write({ type: "text-start", id: "t" });
      for await (const delta of pieces(goOn.promise)) writer.write({ type: "text-delta", id: "t", delta });
      writer.write({ type: "text-end", id: "t" });
    },
  });
  const writeUrl = urlOf("answer");
  const readUrl = `${writeUrl}?access_token=${await tokenFor("read")}`;
  const target = { writeUrl, readUrl, headers: await allowing("create", "append", "close") };
  const transport = createDurableChatTransport({
    api: "https://app.example/chat",
    // The two routes of the application.
    fetchClient: async (_, init) =>
      init?.method === "POST"
        ? toDurableStreamResponse({ source, stream: target })
        : Response.json({ streamUrl: readUrl }),
  });
  const resume = async () => show(await transport.reconnectToStream({ chatId: "1" }));

  const question = { chatId: "1", messageId: undefined, messages: [], abortSignal: undefined };
  const asker = show(await transport.sendMessages({ trigger: "submit-message", ...question }));
  await expect.poll(() => asker.text).toBe(firstHalf);
  const reloaded = await resume();
  await expect.poll(() => reloaded.text).toBe(firstHalf);
  await crash();
  goOn.resolve();
  expect(await Promise.all([asker.ended, reloaded.ended])).toEqual([whole, whole]);
  expect(await (await resume()).ended).toBe(whole);
});

test("TanStack AI's clients share a chat, and one resumes it from a snapshot", async () => {
  const goOn = Promise.withResolvers<void>();
  async function* answer() {
    const [run, message] = [{ threadId: "chat", runId: "run" }, { messageId: "answer" }];
    yield { type: "RUN_STARTED", ...run };
    yield { type: "TEXT_MESSAGE_START", role: "assistant", ...message };
    for await (const delta of pieces(goOn.promise)) yield { type: "TEXT_MESSAGE_CONTENT", delta, ...message };
    yield { type: "TEXT_MESSAGE_END", ...message };
    yield { type: "RUN_FINISHED", ...run };
  }
  const reading = { readUrl: urlOf("chat"), headers: await allowing("read") };
  const target = { writeUrl: urlOf("chat"), headers: await allowing("create", "append") };
  await DurableStream.create({
    url: urlOf("chat"),
    headers: target.headers,
    contentType: "application/json",
  });
  // The route of the application.
  const fetchClient: typeof fetch = (_, init) =>
    toDurableChatSessionResponse({
      stream: target,
      newMessages: JSON.parse(String(init?.body)).messages.slice(-1),
      responseStream: answer(),
    });
  const open = ({ messages, offset }: Awaited<ReturnType<typeof materializeSnapshotFromDurableStream>>) => {
    const options = { sendUrl: "https://app.example/chat", fetchClient, ...reading };
    const connection = durableStreamConnection({ ...options, ...(offset && { initialOffset: offset }) });
    const client = new ChatClient({ connection, threadId: "chat", initialMessages: messages });
    client.subscribe();
    onTestFinished(() => client.dispose());
    return client;
  };
  const textsOf = (client: ChatClient) =>
    client
      .getMessages()
      .map(({ parts }) => parts.map((part) => part.type === "text" && part.content).join(""));

  const asker = open(await materializeSnapshotFromDurableStream(reading));
  const viewer = open({ messages: [] });
  const asked = asker.sendMessage("Why?");
  for (const client of [asker, viewer]) await expect.poll(() => textsOf(client)).toEqual(["Why?", firstHalf]);
  const reloaded = open(await materializeSnapshotFromDurableStream(reading));
  await crash();
  goOn.resolve();
  await asked;
  for (const client of [asker, viewer, reloaded])
    await expect.poll(() => textsOf(client)).toEqual(["Why?", whole]);
});

test("StreamDB confirms a write, and live readers of both kinds and a latecomer get the same rows", async () => {
  const schema = z.object({ id: z.string(), title: z.string() });
  const state = createStateSchema({ todos: { schema, type: "todo", primaryKey: "id" } });
  const target = { url: urlOf("todos"), contentType: "application/json" };
  await DurableStream.create({ ...target, headers: await allowing("create") });
  const open = async (live: "sse" | "long-poll") => {
    const streamOptions = { ...target, headers: await allowing("read", "append") };
    const db = createStreamDB({ streamOptions, state, live });
    onTestFinished(() => db.close());
    await db.preload();
    return db;
  };
  const [writer, reader] = [await open("sse"), await open("long-poll")];
  const titlesOf = (db: typeof writer) => db.collections.todos.toArray.map(({ title }) => title).toSorted();
  const write = (event: unknown) => writer.stream.append(JSON.stringify(event));

  for (const id of ["a", "b", "c"]) await write(state.todos.insert({ value: { id, title: id } }));
  await expect.poll(() => titlesOf(reader)).toEqual(["a", "b", "c"]);
  await crash();
  await write(state.todos.delete({ key: "b" }));
  await write(state.todos.update({ value: { id: "c", title: "changed" }, headers: { txid: "last" } }));
  await writer.utils.awaitTxId("last", PATIENCE_MS);
  expect(titlesOf(writer)).toEqual(["a", "changed"]);
  await expect.poll(() => titlesOf(reader)).toEqual(["a", "changed"]);
  expect(titlesOf(await open("sse"))).toEqual(["a", "changed"]);
});

test("the client reads a stream of several pages to its end, but only one page with `live: false`", async () => {
  const target = { url: urlOf("long"), headers: await allowing("create", "append", "read") };
  const handle = await DurableStream.create({ ...target, contentType: "application/json" });
  for (const letter of "abc") await handle.append(JSON.stringify(letter.repeat(600_000)));
  expect(await (await stream(target)).json()).toHaveLength(3);
  expect(await (await stream({ ...target, live: false })).json()).toHaveLength(1);
});

test("the client goes on at a snapshot's `streamOffset`, and is refused if it would miss trimmed records", async () => {
  const target = { url: urlOf("sum"), headers: await allowing("create", "append", "read") };
  const log = new Timberline({ url: cluster.url, token: TIMBERLINE_ADMIN_TOKEN }).log("app/sum");
  await log.create({ contentType: "application/json" });
  await log.append([1, 2, 3, 4].map((json) => ({ json })));
  const start = async () => {
    const response = await fetch(`${cluster.url}/v1/logs/app%2Fsum/snapshot`, { headers: target.headers });
    return z.object({ streamOffset: z.string() }).parse(await response.json()).streamOffset;
  };
  const read = async (offset: string) => (await stream({ ...target, offset })).json();

  expect(await read(await start())).toEqual([1, 2, 3, 4]);
  await log.trim(1);
  await expect(read(await start())).rejects.toMatchObject({ status: 410 });
  await log.saveSnapshot(2, { json: 3 });
  const older = await start();
  expect(await read(older)).toEqual([3, 4]);
  await log.saveSnapshot(4, { json: 10 }, { trim: true });
  await expect(read(older)).rejects.toMatchObject({ status: 410 });
  expect(await read(await start())).toEqual([]);
});
