import { Chat } from "@ai-sdk/react";
import {
  convertToModelMessages,
  createUIMessageStreamResponse,
  DefaultChatTransport,
  getToolName,
  isToolUIPart,
  readUIMessageStream,
  simulateReadableStream,
  type UIMessage,
  type UIMessageChunk,
} from "ai";
import fc from "fast-check";
import { expect, test } from "vitest";
import { type ChatRoute, chatRoute } from "../../../../src/client/ai/index.ts";
import { Timberline } from "../../../../src/client/index.ts";
import { useCluster } from "../../../support/cluster/local-cluster.ts";
import { searchSize } from "../../../support/suite/nightly.ts";
import { waitUntil } from "../../../support/wait.ts";
import { conversations, type Exchange, type Item, ScriptedModel } from "./conversations.ts";
import { loadTab, type Tab } from "./tab.ts";

// Each conversation runs twice with the SDK's `Chat`: with a route that stores nothing, and with `chatRoute`.
// There, pages are loaded at every piece. After each answer all pages must have the same messages, and both
// models must have got the same prompts.

const cluster = useCluster({ nodes: 1 });
type Page = Chat<UIMessage>;

/** What both runs have: a model, and a user who may stop it. */
class Run {
  readonly model = new ScriptedModel();
  piecesUntilStop = 0;

  begin({ steps, stopAt }: Exchange): void {
    this.model.steps = [...steps];
    this.piecesUntilStop = stopAt ?? Number.POSITIVE_INFINITY;
  }

  protected untilStop(all: UIMessageChunk[]): UIMessageChunk[] {
    const chunks = all.slice(0, this.piecesUntilStop);
    this.piecesUntilStop -= chunks.length;
    return chunks;
  }
}

/** Without Timberline: the page owns the history, and is never loaded again. */
class PlainRun extends Run {
  readonly page = new Chat({
    transport: new DefaultChatTransport({
      fetch: (_, init) => this.#respond(JSON.parse(String(init?.body)).messages),
    }),
  });

  async #respond(messages: UIMessage[]): Promise<Response> {
    // The SDK's option misses a call that was approved and then stopped.
    for (const message of messages.slice(0, -1))
      message.parts = message.parts.filter(
        (part) => !(isToolUIPart(part) && part.state === "approval-responded" && part.approval.approved),
      );
    const prompt = await convertToModelMessages(messages, { ignoreIncompleteToolCalls: true });
    const chunks = this.untilStop(await this.model.answer(prompt));
    return createUIMessageStreamResponse({ stream: simulateReadableStream({ chunks }) });
  }
}

class ReloadedRun extends Run {
  readonly #id = crypto.randomUUID();
  readonly #route: ChatRoute<UIMessage> = chatRoute<UIMessage>(new Timberline({ url: cluster.url }), {
    readUIMessageStream,
    linger: 0,
    owner: () => "ann",
    answer: ({ messages }) => this.#answer(messages),
    waitUntil: (work) => this.#works.push(work),
  });
  readonly #works: Promise<void>[] = [];
  #asker: Tab | undefined;
  /** Pages that resume at once, and pages that load so slowly that the answer ends first. */
  readonly #quick: Promise<Tab>[] = [];
  readonly #slow: Tab[] = [];
  /** The calls that any page was told to run during this answer. */
  calls: string[] = [];

  load(): Promise<Tab> {
    return loadTab(this.#route, this.#id, {
      onToolCall: ({ toolCall }) => void this.calls.push(toolCall.toolCallId),
    });
  }

  /** Lets a page send a request, and returns all pages when the answer has ended. */
  async pagesAfter(asker: Tab, act: (page: Page) => Promise<void>): Promise<Tab[]> {
    this.#asker = asker;
    this.calls = [];
    asker.received.length = 0;
    await act(asker);
    await Promise.all(this.#works);
    const late = [...this.#slow.splice(0), await this.load()];
    return Promise.all([asker, ...this.#quick.splice(0), ...late.map(resumed)]);
  }

  async *#answer(messages: UIMessage[]): AsyncGenerator<UIMessageChunk> {
    const chunks = this.untilStop(await this.model.answer(await convertToModelMessages(messages)));
    const asker = this.#asker as Tab;
    // The route begins a new message with a chunk of its own.
    let sent = messages.at(-1)?.role === "user" ? 1 : 0;
    this.#slow.push(await this.load());
    for (const chunk of chunks) {
      yield chunk;
      sent += 1;
      await waitUntil(() => asker.received.length >= sent || asker.error, {
        interval: 2,
      });
      const page = await this.load();
      this.#quick.push(resumed(page));
      await waitUntil(() => page.status !== "ready", { interval: 2 });
    }
    if (this.piecesUntilStop === 0) await asker.server.stop();
  }
}

const resumed = (page: Tab): Promise<Tab> => page.resumeStream().then(() => page);

function begin(page: Page, { action, question: text }: Exchange): Promise<void> {
  const [first] = page.messages;
  if (first !== undefined && action === "regenerate") return page.regenerate();
  if (first !== undefined && action === "edit") return page.sendMessage({ text, messageId: first.id });
  // This is how assistant-ui edits a question.
  if (action === "replace") page.messages = page.messages.slice(0, -2);
  return page.sendMessage({ text });
}

const toolsOf = (page: Page) => page.lastMessage?.parts.filter(isToolUIPart) ?? [];
const waitingIn = (page: Page) =>
  toolsOf(page).filter(({ state }) => state === "approval-requested" || state === "input-available");

async function answerTools(page: Page): Promise<void> {
  for (const part of waitingIn(page)) {
    const { text } = part.input as { text: string };
    const call = { tool: getToolName(part), toolCallId: part.toolCallId };
    if (part.approval)
      await page.addToolApprovalResponse({
        id: part.approval.id,
        approved: call.tool === "approved",
        reason: text,
      });
    else if (call.tool === "page") await page.addToolOutput({ ...call, output: text });
    else await page.addToolOutput({ ...call, state: "output-error", errorText: text });
  }
  await page.sendMessage();
}

/**
 * Without the ids, which are random. A step that has only begun is not visible, and the SDK shows it with the
 * next chunk.
 */
const contentOf = (page: Page) =>
  page.messages.map(({ id: _, parts, ...rest }) => ({
    ...rest,
    parts: parts.slice(0, parts.findLastIndex(({ type }) => type !== "step-start") + 1),
  }));
const promptsOf = ({ model }: Run) => model.mock.doStreamCalls.map(({ prompt }) => prompt);
const idsOf = (page: Page) => page.messages.map(({ id }) => id);

async function compare(conversation: readonly Exchange[]): Promise<void> {
  const [plain, reloaded] = [new PlainRun(), new ReloadedRun()];
  let asker = await reloaded.load();
  for (const exchange of conversation) {
    for (const run of [plain, reloaded]) run.begin(exchange);
    for (let act = (page: Page) => begin(page, exchange); ; act = answerTools) {
      const done = toolsOf(plain.page).filter(({ type }) => type.startsWith("tool-page"));
      await act(plain.page);
      const pages = await reloaded.pagesAfter(asker, act);
      expect(asker.error?.message).toBe(plain.page.error?.message);
      for (const page of pages) {
        expect(contentOf(page)).toEqual(contentOf(plain.page));
        expect(idsOf(page)).toEqual(idsOf(asker));
        expect([undefined, plain.page.error?.message]).toContain(page.error?.message);
      }
      expect(pages.at(-1)?.received, "a page that has the whole answer gets no replay").toEqual([]);
      for (const { toolCallId } of done) expect(reloaded.calls).not.toContain(toolCallId);
      expect(promptsOf(reloaded)).toEqual(promptsOf(plain));
      asker = pages[exchange.goesOnIn % pages.length] ?? asker;
      if (plain.piecesUntilStop === 0 || plain.page.error || waitingIn(plain.page).length === 0) break;
    }
  }
}

const say = (kind: Item["kind"]): Item => ({ kind, texts: ["a"] });
const ask = (steps: Exchange["steps"], stopAt: number | null = null): Exchange => ({
  action: "ask",
  question: "Why?",
  steps,
  stopAt,
  goesOnIn: 1,
});

test.for<[string, Exchange]>([
  ["approvals", ask([[say("reasoning"), say("approved"), say("denied")], [say("approved")]])],
  ["tools in the page", ask([[say("text"), say("page"), say("pageFails")], [say("text")]])],
  ["halves of an emoji", ask([[{ kind: "text", texts: ["\ud83d", "\ude00", "\ud83d"] }]])],
  ["a large image before a tool", ask([[{ ...say("file"), large: true }, say("page")]], 7)],
  ["a stop during a tool's call", ask([[say("server")]], 3)],
  ["a stop right after an approval", ask([[say("approved")]], 7)],
  ["an error in the middle", ask([[say("source"), say("error"), say("source")]])],
])("reloads change nothing: %s, and then another question", ([, exchange]) =>
  compare([exchange, ask([], 1)]),
);

test("reloads change nothing in generated conversations", { timeout: 1_800_000 }, async () => {
  const numRuns = Number(process.env.CONVERSATIONS ?? searchSize({ usual: 1, nightly: 6 }));
  await fc.assert(fc.asyncProperty(conversations, compare), { numRuns, endOnFailure: true });
});
