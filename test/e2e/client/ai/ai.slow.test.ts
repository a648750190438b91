import { DefaultChatTransport, type UIMessageChunk } from "ai";
import { beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { Answers, type AnswersOptions, resumableTransport } from "../../../../src/client/ai/index.ts";
import { Timberline } from "../../../../src/client/index.ts";
import { useCluster } from "../../../support/cluster/local-cluster.ts";
import { FakeModel, piecesIn } from "./fakes.ts";

// `test/e2e/browser/ai` has the main cases, with the code of the guides. These are the races and the
// failures.

const cluster = useCluster({ nodes: 1, vars: { TIMBERLINE_SHARDS: "2" } });
let client: Timberline;
beforeAll(() => {
  client = new Timberline({ url: cluster.url });
});

const stopped = { type: "abort" };
const broken = { type: "error", errorText: "The answer was interrupted." };
/** A writer with this option writes no keep-alive during a test. To a reader with `hasty` it is dead. */
const mute = { silence: "1h" } as const;
const hasty = { silence: 200 };

const request = (query = "", headers = {}) => new Request(`http://app.test/chat?${query}`, { headers });
const idOf = (response: Response) => response.headers.get("Timberline-Answer")?.split(":")[0];
const namesBelow = async (prefix: string) =>
  (await Array.fromAsync(client.logs({ prefix }))).map(({ name }) => name);

async function piecesOf(response: Response | Promise<Response>): Promise<unknown[]> {
  const lines = (await (await response).text()).split("\n").filter((line) => line.startsWith("data: "));
  expect(lines.pop()).toBe("data: [DONE]");
  return lines.map((line) => JSON.parse(line.slice("data: ".length)));
}

/** Hides what a writer reports, and gives it to the test. */
function reports() {
  const spy = vi.spyOn(console, "error").mockImplementation(() => {});
  onTestFinished(() => spy.mockRestore());
  return spy;
}

describe("Answers", () => {
  async function begin(chat: string, options: AnswersOptions = {}) {
    const model = new FakeModel<unknown>();
    const answers = new Answers(client, options);
    const response = await answers.start(chat, model.ask);
    const log = `${chat}/answers/${idOf(response)}`;
    const untilStored = (...pieces: unknown[]) => expect.poll(() => piecesIn(client, log)).toEqual(pieces);
    return { model, answers, response, log, untilStored };
  }

  test("a thousand pieces take a few appends, and all logs of the chat expire", async () => {
    const { model, response, log } = await begin("many", { keep: "2h" });
    const pieces = Array.from({ length: 1_000 }, (_, i) => i);
    model.say(...pieces);
    model.end();
    expect(await piecesOf(response)).toEqual(pieces);
    const { records } = await client.log(log).page();
    expect(new Set(records.map(({ timestamp }) => timestamp)).size).toBeLessThan(5);
    const logs = await Array.fromAsync(client.logs({ prefix: "many/" }));
    expect(logs.map(({ ttlS }) => ttlS)).toEqual([7_200, 7_200]);
  });

  test("events have no Unicode line break", async () => {
    const { model, response } = await begin("breaks");
    model.say("\u0085\u2028\u2029");
    model.end();
    expect(await response.text()).toContain('data: "\\u0085\\u2028\\u2029"\n');
  });

  test("of questions at once only one is answered, in a new chat and in an old one", async () => {
    const answers = new Answers(client);
    for (const round of [1, 2]) {
      const model = new FakeModel<string>();
      const responses = await Promise.all([1, 2, 3].map(() => answers.start("race", model.ask)));
      expect(responses.map(({ status }) => status).sort()).toEqual([200, 409, 409]);
      expect(model.signals).toHaveLength(1);
      expect(await namesBelow("race/answers/")).toHaveLength(round);
      model.end();
      await Promise.all(responses.map((response) => response.text()));
    }
  });

  test("a chat whose logs have expired takes a new question, but only one", async () => {
    const old = await begin("expired");
    old.model.end();
    await old.response.text();
    for (const name of await namesBelow("expired/")) await client.log(name).delete();
    const model = new FakeModel<string>();
    const responses = await Promise.all([1, 2].map(() => old.answers.start("expired", model.ask)));
    expect(responses.map(({ status }) => status).sort()).toEqual([200, 409]);
    model.end();
    await Promise.all(responses.map((response) => response.text()));
  });

  test("a silent model's writer shows that it lives, so the chat refuses another question", async () => {
    const { model, response, log } = await begin("thinking", { silence: 400 });
    const other = new FakeModel();
    expect((await new Answers(client).start("thinking", other.ask)).status).toBe(409);
    expect(other.signals).toEqual([]);
    model.say("done");
    model.end();
    await expect.poll(async () => (await client.log(log).describe()).closed).toBe(true);
    expect(await piecesOf(response)).toEqual(["done"]);
  });

  test("the next question ends the answer of a dead writer, and that writer can't add to it", async () => {
    const { model, response, untilStored } = await begin("dead", mute);
    model.say("half");
    await untilStored("half");
    const next = await new Answers(client, hasty).start("dead", async function* () {});
    expect(next.status).toBe(200);
    model.say("late");
    await model.untilAborted();
    expect(await piecesOf(response)).toEqual(["half", broken]);
  });

  test("a viewer that gets no records does not end the answer of a writer that has gone on", async () => {
    const { model, response, untilStored } = await begin("lagging");
    model.say("a");
    await untilStored("a");
    const tried = Promise.withResolvers<number>();
    const lagging = new Timberline({
      url: cluster.url,
      async fetch(url, init) {
        if (init.method !== "POST" && url.includes("/records")) await tried.promise;
        const answer = await fetch(url, init);
        if (init.method === "POST") tried.resolve(answer.status);
        return answer;
      },
    });
    const viewer = await new Answers(lagging, hasty).resume("lagging", request(`answer=${idOf(response)}:0`));
    const reader = viewer.body?.getReader();
    // The first event has no piece. The second one comes only after the viewer has tried to end the answer.
    await reader?.read();
    await reader?.read();
    expect(await tried.promise).toBe(412);
    await reader?.cancel();
    model.say("b");
    model.end();
    expect(await piecesOf(response)).toEqual(["a", "b"]);
  });

  test("a stop reaches the writer of a silent model, and its work ends", async () => {
    const works: Promise<void>[] = [];
    const { model, response } = await begin("quiet", { silence: 400, waitUntil: (work) => works.push(work) });
    expect((await new Answers(client).stop("quiet", request())).status).toBe(204);
    await model.untilAborted();
    expect(await Promise.all(works)).toHaveLength(1);
    expect(await piecesOf(response)).toEqual([stopped]);
  });

  test("a stop also ends a generator that ignores the signal", async () => {
    const answers = new Answers(client);
    const ended = Promise.withResolvers<void>();
    const response = await answers.start("deaf", async function* () {
      try {
        for (;;) yield await new Promise((resolve) => setTimeout(resolve, 50, "more"));
      } finally {
        ended.resolve();
      }
    });
    await answers.stop("deaf", request());
    await ended.promise;
    expect((await piecesOf(response)).at(-1)).toEqual(stopped);
  });

  test("a late stop of an old answer leaves the next one alone", async () => {
    const old = await begin("late");
    old.model.end();
    await old.response.text();
    const { model, answers, response } = await begin("late");
    await answers.stop("late", request(`answer=${idOf(old.response)}:0`));
    model.say("whole");
    model.end();
    expect(await piecesOf(response)).toEqual(["whole"]);
  });

  test.for([
    ["a model that throws", (model: FakeModel<unknown>) => model.fail(new Error("secret"))],
    ["a piece that is not JSON", (model: FakeModel<unknown>) => model.say(1n, "after")],
  ] as const)("%s ends the answer with an error, and leaves no gap", async ([name, fault]) => {
    const reported = reports();
    const { model, response, untilStored } = await begin(name.replaceAll(" ", "-"));
    model.say("half");
    await untilStored("half");
    fault(model);
    expect(await piecesOf(response)).toEqual(["half", broken]);
    expect(reported).toHaveBeenCalledOnce();
  });

  test.for([
    ["halves-of-an-emoji", ["\ud83d", { "\ude00": "\ude00" }]],
    ["large", ["€".repeat(700_000), `x${'😀"'.repeat(120_000)}`]],
    ["deep", [JSON.parse("[".repeat(200) + "]".repeat(200))]],
  ] as const)("pieces that no record takes arrive whole: %s", async ([name, pieces]) => {
    const { model, response } = await begin(name);
    model.say(...pieces, "after");
    model.end();
    expect(await piecesOf(response)).toEqual([...pieces, "after"]);
  });

  test("clearing deletes the answers of only that chat, and a running writer brings none back", async () => {
    const works: Promise<void>[] = [];
    const { model, answers } = await begin("gone", { waitUntil: (work) => works.push(work) });
    const other = await begin("gone/answers");
    other.model.end();
    await answers.clear("gone");
    model.say("late");
    await Promise.all(works);
    expect(await namesBelow("gone/")).toEqual(["gone/answers", "gone/answers/answers", other.log]);
  });

  test("a model that hangs is aborted", async () => {
    reports();
    const { model, response } = await begin("hangs", { silence: 400, patience: 300 });
    await model.untilAborted();
    expect(await piecesOf(response)).toEqual([broken]);
  });

  test("an answer that has ended is shown only to a request that asks for it, and only in its own chat", async () => {
    const { model, answers, response } = await begin("ended");
    model.say("a", "b");
    model.end();
    await response.text();
    const position = `${idOf(response)}:0`;
    expect((await answers.resume("ended", request())).status).toBe(204);
    expect(await piecesOf(answers.resume("ended", request("answer=newest")))).toEqual(["a", "b"]);
    const again = request("answer=newest", { "Last-Event-ID": `${idOf(response)}:1` });
    expect(await piecesOf(answers.resume("ended", again))).toEqual(["b"]);
    expect((await answers.resume("other", request(`answer=${position}`))).status).toBe(204);
    expect((await answers.resume("ended", request(`answer=${idOf(response)}:99`))).status).toBe(400);
  });

  test("bad names and positions get 400, and no request about a missing answer makes a log", async () => {
    const answers = new Answers(client);
    const model = new FakeModel();
    for (const chat of ["bad/../x", "bad/a b", "bad/".padEnd(223, "x")])
      expect((await answers.start(chat, model.ask)).status).toBe(400);
    for (const method of ["resume", "stop"] as const) {
      expect((await answers[method]("bad/?", request())).status).toBe(400);
      expect((await answers[method]("bad/1", request("answer=../../x:0"))).status).toBe(400);
      expect((await answers[method]("bad/1", request(`answer=${"0".repeat(24)}:0`))).status).toBe(204);
      expect((await answers[method]("bad/1", request())).status).toBe(204);
    }
    expect(model.signals).toEqual([]);
    expect(await namesBelow("bad/")).toEqual([]);
  });
});

describe("resumableTransport", () => {
  const delta = (text: string): UIMessageChunk => ({ type: "text-delta", id: "0", delta: text });
  type Network = (request: Request, serve: () => Promise<Response>) => Promise<Response>;

  /** A transport whose requests reach `Answers` through `network`. */
  function connect(chat: string, network: Network = (_, serve) => serve()) {
    const model = new FakeModel<UIMessageChunk>();
    const answers = new Answers(client);
    let token = 0;
    const transport = resumableTransport(DefaultChatTransport, {
      api: "http://app.test/chat",
      headers: () => ({ Authorization: `Bearer ${token}` }),
      fetch: (url: string | URL | Request, init?: RequestInit) => {
        const sent = new Request(url, init);
        expect(sent.headers.get("Authorization")).toBe(`Bearer ${token}`);
        // The token of a question has expired when its answer comes.
        if (sent.method === "POST") token += 1;
        return network(sent, () => {
          if (sent.method === "POST") return answers.start(chat, model.ask);
          return answers[sent.method === "GET" ? "resume" : "stop"](chat, sent);
        });
      },
    });
    const send = (abortSignal?: AbortSignal) =>
      transport.sendMessages({
        chatId: chat,
        messages: [],
        trigger: "submit-message",
        messageId: undefined,
        abortSignal,
      });
    return { model, transport, send };
  }

  test("each piece comes once, although each connection ends within an event or a character", async () => {
    let connections = 0;
    const { model, send } = connect("cut", async (_, serve) => {
      connections += 1;
      if (connections === 2) return new Response("Bad gateway", { status: 502 });
      if (connections === 3) throw new TypeError("fetch failed");
      const response = await serve();
      let room = 230 + connections;
      const cut = new TransformStream<Uint8Array, Uint8Array>({
        transform(bytes, controller) {
          controller.enqueue(bytes.slice(0, room));
          room -= bytes.length;
          if (room <= 0) controller.terminate();
        },
      });
      return new Response(response.body?.pipeThrough(cut), response);
    });
    const stream = await send();
    const pieces = Array.from({ length: 8 }, (_, i) => delta(`${i}\u2028id: 🌲🌲🌲\n\n`));
    model.say(...pieces);
    model.end();
    expect(await Array.fromAsync(stream)).toEqual(pieces);
    expect(connections).toBeGreaterThan(8);
  });

  test("a refusal ends the stream with an error", async () => {
    const { model, send } = connect("refused", async ({ method }, serve) =>
      method === "POST" ? new Response("", await serve()) : new Response("Log in.", { status: 401 }),
    );
    await expect(Array.fromAsync(await send())).rejects.toThrow("not available: 401 Log in.");
    model.end();
  });

  test("a stop right after the question reaches its answer, although the page has disconnected", async () => {
    const [sent, arrives] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const { model, transport, send } = connect("early", async ({ method }, serve) => {
      sent.resolve();
      if (method === "POST") await arrives.promise;
      return serve();
    });
    const page = new AbortController();
    const sending = send(page.signal);
    await sent.promise;
    page.abort();
    await expect(sending).rejects.toThrow("aborted");
    const stopping = transport.stop();
    arrives.resolve();
    await stopping;
    model.say(delta("more"));
    await model.untilAborted();
  });

  test("a stop has the page's login, even if the page has shown no answer", async () => {
    const logins: (string | null)[] = [];
    const transport = resumableTransport(DefaultChatTransport, {
      api: "http://app.test/chat",
      headers: { Authorization: "Bearer fixed" },
      fetch: async (_: unknown, init?: RequestInit) => {
        logins.push(new Headers(init?.headers).get("Authorization"));
        return new Response(null, { status: 204 });
      },
    });
    await transport.stop();
    expect(logins).toEqual(["Bearer fixed"]);
  });

  test("a page that only disconnects leaves the answer running, and its next question replaces it", async () => {
    const { model, send } = connect("next");
    const page = new AbortController();
    const first = await send(page.signal);
    page.abort();
    await expect(Array.fromAsync(first)).rejects.toThrow("aborted");
    const viewer = await connect("next").transport.reconnectToStream({ chatId: "next" });
    const second = await send();
    model.say(delta("new"));
    model.end();
    expect(viewer && (await Array.fromAsync(viewer))).toEqual([stopped]);
    expect(await Array.fromAsync(second)).toEqual([delta("new")]);
  });
});
