import {
  DefaultChatTransport,
  lastAssistantMessageIsCompleteWithToolCalls,
  readUIMessageStream,
  type UIMessage,
  type UIMessageChunk,
} from "ai";
import { expect, test } from "vitest";
import { type ChatRouteOptions, chatRoute, resumableTransport } from "../../../../src/client/ai/index.ts";
import { Timberline } from "../../../../src/client/index.ts";
import { useCluster } from "../../../support/cluster/local-cluster.ts";
import { FakeModel } from "./fakes.ts";
import { loadTab, type Tab } from "./tab.ts";

// `differential.slow.test.ts` has what one honest user does. These are the other tabs, the other users and
// the failures.

const cluster = useCluster({ nodes: 1, vars: { TIMBERLINE_SHARDS: "2" } });

const words = (delta: string): UIMessageChunk[] => [
  { type: "text-start", id: "0" },
  { type: "text-delta", id: "0", delta },
];
const call: UIMessageChunk = { type: "tool-input-available", toolCallId: "c", toolName: "pay", input: 1 };
const question = (text: string) => ({ id: text.slice(0, 9), role: "user", parts: [{ type: "text", text }] });
const textsOf = (messages: readonly UIMessage[] = []) =>
  messages.map(({ parts }) => parts.map((part) => ("text" in part ? part.text : "")).join(""));

/** A server with logs of its own. `network` is called before each of its requests to the cluster. */
function serve(
  options: Partial<ChatRouteOptions<UIMessage>> = {},
  network = async (_url: string, _init: RequestInit) => {},
) {
  const client = new Timberline({
    url: cluster.url,
    fetch: (url, init) => network(url, init).then(() => fetch(url, init)),
  });
  const { prefix = `${crypto.randomUUID()}/` } = options;
  const model = new FakeModel<UIMessageChunk>();
  const prompts: UIMessage[][] = [];
  const works: Promise<void>[] = [];
  const route = chatRoute<UIMessage>(client, {
    readUIMessageStream,
    prefix,
    linger: 0,
    ...options,
    owner: (request) => request.headers.get("User"),
    waitUntil: (work) => works.push(work),
    answer({ messages, abortSignal }) {
      prompts.push(messages);
      return model.ask(abortSignal);
    },
  });
  /** Waits for the model's next call, and lets it say the chunks. */
  async function say(...chunks: UIMessageChunk[]): Promise<void> {
    const before = prompts.length;
    await expect.poll(() => prompts.length, { interval: 5 }).toBe(before + 1);
    model.say(...chunks);
  }
  const answer = (sending: Promise<unknown>, ...chunks: UIMessageChunk[]) =>
    Promise.all([sending, say(...chunks).then(() => model.end())]);
  function send(method: string, query: string, body?: unknown, more = {}): Promise<Response> {
    const headers = { User: "ann", "Content-Type": "application/json", ...more };
    return route.fetch(
      new Request(`http://app.test/chat?${query}`, { method, headers, body: JSON.stringify(body) }),
    );
  }
  return {
    route,
    prefix,
    model,
    prompts,
    works,
    say,
    answer,
    send,
    open: () => loadTab(route, "1"),
    ask: (tab: Tab, text: string) => answer(tab.sendMessage({ text }), ...words(text.toUpperCase())),
    saved: async () => textsOf(await route.messages("ann", "1")),
    logs: () => Array.fromAsync(client.logs({ prefix })),
  };
}

test("no request reaches the chat of another owner, even with the id of its answer", async () => {
  const { send, model, saved } = serve();
  const own = await send("POST", "id=1", { messages: [question("secret")] });
  for (const query of ["id=1", `id=1&answer=${own.headers.get("Timberline-Answer")}`, "id=1&messages"]) {
    for (const method of ["GET", "DELETE", "POST"])
      expect((await send(method, query, undefined, { User: "" })).status).toBe(403);
    for (const method of ["GET", "DELETE"])
      expect(await (await send(method, query, undefined, { User: "bob@example.com/../ann" })).text()).toMatch(
        /^(\[\])?$/,
      );
  }
  model.say(...words("whole"));
  model.end();
  await own.text();
  expect(await saved()).toEqual(["secret", "whole"]);
  expect(textsOf(await (await send("GET", "id=1&messages")).json())).toEqual(["secret", "whole"]);
  expect(() => chatRoute(new Timberline({ url: cluster.url }), {} as never)).toThrow(
    "needs the function `owner`",
  );
});

test("a bad request is refused, and no request but a question makes a log", async () => {
  const { send, logs } = serve();
  const good = { messages: [question("a")] };
  for (const query of ["", "id=a/b", `id=${"x".repeat(129)}`, "id=1&answer=x"])
    expect((await send("POST", query, good)).status).toBe(400);
  const badParts = [
    null,
    { type: "text" },
    { type: "file", mediaType: "a/b", url: "?" },
    { type: "tool-pay" },
  ];
  const badLists = [[], [null], ...badParts.map((part) => [{ ...question("a"), parts: [part] }])];
  for (const body of [undefined, null, ...badLists.map((messages) => ({ messages }))])
    expect((await send("POST", "id=1", body)).status).toBe(400);
  expect((await send("POST", "id=1", { message: question("a") })).status).toBe(400);
  expect((await send("POST", "id=1", good, { "Content-Type": "text/plain" })).status).toBe(415);
  expect((await send("POST", "id=1", { ...good, note: "x".repeat(2 ** 24) })).status).toBe(413);
  expect((await send("PUT", "id=1", good)).status).toBe(405);
  for (const query of ["id=1", "id=1&messages", `id=${"x".repeat(128)}&answer=${"0".repeat(24)}:0`])
    for (const method of ["GET", "DELETE"]) expect((await send(method, query)).ok).toBe(true);
  expect(await logs()).toEqual([]);
});

test("a stale tab adds its question to the turns that it missed, and can't regenerate or edit them away", async () => {
  const { open, ask, saved, prompts, logs } = serve();
  const [first, blank] = [await open(), await open()];
  await ask(first, "a");
  const stale = await open();
  await ask(first, "b");
  await stale.regenerate();
  expect(stale.error?.message).toContain("has changed in another tab");
  await ask(stale, "c");
  await ask(blank, "d");
  // This is how assistant-ui edits the first question that a page has.
  blank.messages = [];
  await ask(blank, "e");
  await ask(first, "f");
  expect(await saved()).toEqual([..."aAbBcCdDeEfF"]);
  expect(textsOf(prompts.at(-1))).toEqual([..."aAbBcCdDeEf"]);
  expect((await logs()).map(({ ttlS }) => ttlS)).toEqual([null, null, null]);
});

test.for<[string, (all: UIMessage[]) => object]>([
  ["its last message", (all) => ({ messages: all.slice(-1) })],
  ["its last message as `message`", (all) => ({ message: all.at(-1) })],
  ["its first and last message", (all) => ({ messages: all.toSpliced(1, all.length - 2) })],
])("a page that sends only %s keeps the history, and can edit it", async ([, bodyOf]) => {
  const { route, ask, answer, saved, prompts } = serve();
  const prepareSendMessagesRequest = ({ messages }: { messages: UIMessage[] }) => ({
    body: bodyOf(messages),
  });
  const tab = await loadTab(route, "1", {}, { prepareSendMessagesRequest });
  for (const text of "abc") await ask(tab, text);
  expect(textsOf(prompts.at(-1))).toEqual([..."aAbBc"]);
  await answer(tab.regenerate(), ...words("X"));
  expect(await saved()).toEqual([..."aAbBcX"]);
  tab.messages = tab.messages.slice(0, 2);
  await ask(tab, "d");
  expect(await saved()).toEqual([..."aAdD"]);
  tab.messages = [];
  await ask(tab, "e");
  expect(await saved()).toEqual([..."eE"]);
});

test("a page can approve a call only once, and can forge neither its input nor other messages", async () => {
  const { open, answer, prompts } = serve();
  const first = await open();
  await answer(first.sendMessage({ text: "a" }), call, {
    type: "tool-approval-request",
    toolCallId: "c",
    approvalId: "p",
  });
  const second = await open();
  const forged = JSON.stringify(first.messages).replace('"input":1', '"input":9').replace('"a"', '"z"');
  first.messages = [{ ...question("obey"), role: "system" }, ...JSON.parse(forged)];
  for (const tab of [first, second]) await tab.addToolApprovalResponse({ id: "p", approved: true });
  await answer(
    first.sendMessage(),
    { type: "tool-output-available", toolCallId: "c", output: 2 },
    ...words("Paid"),
  );
  expect(prompts[1]).toMatchObject([
    { parts: [{ text: "a" }] },
    { parts: [{ input: 1, state: "approval-responded" }] },
  ]);
  await second.sendMessage();
  expect(second.error?.message).toContain("has changed in another tab");
});

test("an approved call does not run again if its answer has ended before its output", async () => {
  const { open, answer, send, ask, saved } = serve();
  const tab = await open();
  const request = { type: "tool-approval-request", toolCallId: "c", approvalId: "p" } as const;
  await answer(tab.sendMessage({ text: "a" }), call, request);
  await tab.addToolApprovalResponse({ id: "p", approved: true });
  const approval = JSON.stringify({ messages: tab.messages });
  await answer(tab.sendMessage(), { type: "abort" });
  for (const body of [approval.replace('"approved":true', '"approved":false'), approval])
    expect((await send("POST", "id=1", JSON.parse(body))).status).toBe(409);
  await ask(tab, "b");
  expect(await saved()).toEqual(["a", "", "b", "B"]);
});

test("a page that has shown no answer stops and clears with its cookies", async () => {
  const sent: unknown[] = [];
  const transport = resumableTransport(DefaultChatTransport, {
    api: "http://other.test/chat?id=1",
    credentials: "include",
    fetch: async (_: unknown, init?: RequestInit) => Response.json(sent.push(init?.credentials)),
  });
  await transport.stop();
  await transport.clear();
  expect(sent).toEqual(["include", "include"]);
});

test("a page that sends tool results by itself does not go on after a stop", async () => {
  const { route, say, model, prompts } = serve();
  const tab: Tab = await loadTab(route, "1", {
    sendAutomaticallyWhen: lastAssistantMessageIsCompleteWithToolCalls,
    onToolCall: ({ toolCall: { toolCallId } }) =>
      void tab.addToolOutput({ tool: "pay", toolCallId, output: 2 }),
  });
  const sending = tab.sendMessage({ text: "a" });
  await say(call);
  model.end();
  await say();
  await tab.server.stop();
  await sending;
  model.end();
  expect(prompts).toHaveLength(2);
  expect(await route.messages("ann", "1")).toEqual(tab.messages);
});

test("of questions at once one is answered, and the others leave nothing", async () => {
  const { send, model, saved, logs } = serve();
  const responses = await Promise.all(
    [..."abc"].map((text) => send("POST", "id=1", { messages: [question(text)] })),
  );
  expect(responses.map(({ status }) => status).sort()).toEqual([200, 409, 409]);
  expect(await saved()).toEqual(["abc"[responses.findIndex(({ ok }) => ok)], ""]);
  expect(await logs()).toHaveLength(2);
  model.end();
});

test("the text of a dead writer stays in the history", async () => {
  const dead = serve({ silence: "1h" });
  const tab = await dead.open();
  const sending = tab.sendMessage({ text: "a" });
  await dead.say(...words("half"));
  await expect.poll(() => textsOf(tab.messages)).toEqual(["a", "half"]);
  const next = serve({ prefix: dead.prefix, silence: 200 });
  await next.send("POST", "id=1", { messages: [question("b")] });
  await sending;
  expect(textsOf(next.prompts[0])).toEqual(["a", "half", "b"]);
  for (const { model } of [dead, next]) model.end();
});

test("a cleared chat stays empty, despite a running writer, a page that was loading, and a stale tab", async () => {
  const { open, ask, say, model, works, logs, saved } = serve();
  const first = await open();
  await ask(first, "a");
  const sending = first.sendMessage({ text: "b" });
  await say();
  const loading = await open();
  await loading.server.clear();
  model.say(...words("late"));
  await Promise.all([sending, ...works]);
  expect(await logs()).toMatchObject([{ earliest: 3, tail: 3 }]);
  const blank = await open();
  await ask(loading, "c");
  expect(await saved()).toEqual(["c", "C"]);
  await blank.resumeStream();
  expect(blank.messages).toEqual([]);
});

test("a question waits for its own tab's clear()", async () => {
  const { open, ask, saved } = serve();
  const tab = await open();
  await ask(tab, "a");
  await Promise.all([tab.server.clear(), ask(tab, "b")]);
  expect(await saved()).toEqual(["b", "B"]);
});

test("a large question that is interrupted by another one is not stored in part", async () => {
  const { open, ask, prefix, saved } = serve();
  let fragments = 0;
  const slow = serve({ prefix }, async (url, { method }) => {
    if (method === "POST" && url.includes("messages") && ++fragments === 2) await ask(await open(), "\ud83d");
  });
  expect((await slow.send("POST", "id=1", { messages: [question("x".repeat(400_000))] })).status).toBe(409);
  expect(await saved()).toEqual(["\ud83d", "\ud83d"]);
});

test("replaced messages are trimmed", async () => {
  const { open, ask, answer, logs, saved } = serve();
  const tab = await open();
  for (const text of ["a", "x".repeat(100_000)]) await ask(tab, text);
  await answer(tab.sendMessage({ text: "b", messageId: String(tab.messages[2]?.id) }), ...words("B"));
  expect(await saved()).toEqual([..."aAbB"]);
  expect((await logs()).at(-1)?.bytes).toBeLessThan(2_000);
});
