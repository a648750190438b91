// Overlaps a question with `clear()`: one of them is held before each of its requests, while the other runs.

import { readUIMessageStream } from "ai";
import { describe, expect, test } from "vitest";
import { Answers, chatRoute } from "../../../../src/client/ai/index.ts";
import { Timberline } from "../../../../src/client/index.ts";

// The path is computed, because the types of the Worker and those of the AI SDK don't fit into one program.
const { Harness, oneRegion } = await import(`${import.meta.dirname}/../../../support/worker/api/harness.ts`);
const api = new Harness(oneRegion);
// Simulated time passes by itself only for readers that wait in a call.
api.nodes.refuseSockets();

/** A client of the simulated cluster, which waits for `hold` before each request. */
function connect(hold?: () => unknown): Timberline {
  const url = "http://log.test";
  return new Timberline({
    url,
    WebSocket: null,
    async fetch(address, init) {
      await hold?.();
      return api.request(init.method ?? "GET", address.slice(url.length), init);
    },
  });
}

/** Both kinds of chat. Their model answers with its question. */
const servers = {
  chatRoute(client: Timberline, chat: string) {
    const route = chatRoute(client, {
      readUIMessageStream,
      prefix: `${chat}/`,
      linger: 0,
      owner: () => "ann",
      answer: ({ messages }) => answerTo(messages.at(-1)?.id),
    });
    return {
      ask(text: string) {
        const body = JSON.stringify({ messages: [{ id: text, role: "user", parts: [] }] });
        const headers = { "Content-Type": "application/json" };
        return route.fetch(new Request("http://app.test/?id=1", { method: "POST", headers, body }));
      },
      clear: () => route.clear("ann", "1"),
    };
  },
  Answers(client: Timberline, chat: string) {
    const answers = new Answers(client, { linger: 0 });
    return {
      ask: (text: string) => answers.start(chat, () => answerTo(text)),
      clear: () => answers.clear(chat),
    };
  },
};

async function* answerTo(question: unknown) {
  yield { type: "data-answer", data: `${question} answer` };
}

/** The records of each of the chat's logs that has any, as text. */
async function contentsOf(client: Timberline, chat: string): Promise<string[]> {
  const contents: string[] = [];
  for await (const { name } of client.logs({ prefix: `${chat}/` })) {
    const { records } = await client.log(name).page({ from: "earliest" });
    if (records.length > 0) contents.push(JSON.stringify(records));
  }
  return contents;
}

describe.each(Object.entries(servers))("%s", (_, serve) => {
  /** Returns false if the held call made too few requests to be held at `step`. */
  async function overlap(held: "ask" | "clear", step: number, isUsed: boolean): Promise<boolean> {
    const chat = crypto.randomUUID();
    const client = connect();
    const other = serve(client, chat);
    if (isUsed) await (await other.ask("earlier")).text();
    async function finish(response: Response): Promise<void> {
      expect([200, 409]).toContain(response.status);
      await response.text();
    }
    let requests = 0;
    let overlapping: Promise<unknown> | undefined;
    const slow = connect(() => {
      if (requests++ === step) overlapping = held === "ask" ? other.clear() : other.ask("later").then(finish);
      return overlapping;
    });
    const response = await serve(slow, chat)[held]("later");
    // The writer's requests come after this, and other tests clear a chat while it writes.
    requests = Infinity;
    if (held === "ask" && response) await finish(response);
    if (overlapping === undefined) return false;
    await overlapping;

    const contents = await contentsOf(client, chat);
    expect(contents.join(), `step ${step}`).not.toContain("earlier");
    expect(contents, `step ${step}`).toHaveLength(contents.join().includes("later answer") ? 2 : 0);
    return true;
  }

  test.for([
    ["ask", "new"],
    ["ask", "used"],
    ["clear", "new"],
    ["clear", "used"],
  ] as const)("a slow %s in a %s chat keeps the whole new turn, or nothing", async ([held, age]) => {
    let step = 0;
    while (await overlap(held, step, age === "used")) step += 1;
    expect(step).toBeGreaterThan(1);
  });
});
