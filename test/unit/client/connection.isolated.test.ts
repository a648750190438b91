import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { afterEach, describe, expect, it, vi } from "vitest";
import { OutcomeUnknownError, TimberlineError } from "../../../src/client/errors.ts";
import { fetchBuffered } from "../../../src/client/failure.ts";
import type { Log } from "../../../src/client/log.ts";
import type { TimberlineOptions } from "../../../src/client/options.ts";
import { pause } from "../../../src/client/pause.ts";
import { Timberline } from "../../../src/client/timberline.ts";
import { inTime } from "./in-time.ts";

type Answer = Response | Error;

const appended = {
  start: 0,
  end: 1,
  tail: 1,
  index: 9,
  term: 1,
  timestamp: 5,
  duplicate: false,
  closed: false,
};

/** A client whose requests get these answers in turn, and the requests. */
function clientOf(answers: readonly Answer[], options: Partial<TimberlineOptions> = {}) {
  const left = [...answers];
  const requests: { readonly url: string; readonly headers: Headers; readonly body: unknown }[] = [];
  const timberline = new Timberline({
    url: "https://log.test/below/",
    ...options,
    fetch: async (url, init) => {
      requests.push({ url, headers: new Headers(init.headers), body: init.body });
      const answer = left.shift();
      if (answer === undefined) throw new Error("one request too many");
      if (answer instanceof Error) throw answer;
      return answer;
    },
  });
  return { log: timberline.log("orders"), requests };
}

function problem(kind: string, status: number, members: object = {}, headers: Record<string, string> = {}) {
  return Response.json(
    { type: `/problems/${kind}`, title: "", status, detail: "why", ...members },
    { status, headers },
  );
}

const later = { "Retry-After": "0" };
const lost = new TypeError("the connection was lost");

afterEach(() => {
  vi.useRealTimers();
});

it("a fetch of one's own may answer at once, as that of an app in the same Worker", async () => {
  const fetch = () => Response.json({ logs: [{ name: "orders" }], cursor: null });
  const timberline = new Timberline({ url: "https://log.test", fetch });
  expect(await Array.fromAsync(timberline.logs())).toEqual([{ name: "orders" }]);
});

it("a lease that would be over before its answer comes is refused, and nothing is sent", async () => {
  const { log, requests } = clientOf([]);
  await expect(log.consume("billing", { lease: 30 })[Symbol.asyncIterator]().next()).rejects.toThrow(
    'A lease of 30 ms is too short. "30s" is 30 seconds.',
  );
  expect(requests).toEqual([]);
});

describe("an append", () => {
  it("is sent again as the same batch of the same producer until its answer comes", async () => {
    const { log, requests } = clientOf([
      lost,
      problem("unavailable", 503, {}, later),
      lost,
      Response.json(appended),
    ]);
    expect(await log.append({ json: 1 })).toEqual(appended);
    const tuples = requests.map(({ headers }) => [headers.get("Producer-Id"), headers.get("Producer-Seq")]);
    expect(new Set(tuples.map(String)).size).toBe(1);
    expect(tuples).toHaveLength(4);
  });

  it("uses the producer of the one before it, with the next number", async () => {
    const { log, requests } = clientOf([Response.json(appended), Response.json(appended)]);
    await log.append({ json: 1 });
    await log.append({ json: 2 });
    const [first, second] = requests.map(({ headers }) => headers);
    expect(second?.get("Producer-Id")).toBe(first?.get("Producer-Id"));
    expect([first?.get("Producer-Seq"), second?.get("Producer-Seq")]).toEqual(["0", "1"]);
  });

  it("begins with a new producer if the log has forgotten the old one", async () => {
    const gap = problem("producer-sequence-gap", 409, { expected_producer_seq: 0, received_producer_seq: 1 });
    const { log, requests } = clientOf([Response.json(appended), gap, Response.json(appended)]);
    await log.append({ json: 1 });
    await log.append({ json: 2 });
    expect(requests[2]?.headers.get("Producer-Id")).not.toBe(requests[0]?.headers.get("Producer-Id"));
    expect(requests[2]?.headers.get("Producer-Seq")).toBe("0");
  });

  it("does not create a log that it may have been in", async () => {
    const missing = () => problem("log-not-found", 404);
    const { log, requests } = clientOf([lost, missing()]);
    await expect(log.append({ json: 1 })).rejects.toBeInstanceOf(OutcomeUnknownError);
    expect(requests).toHaveLength(2);
    const known = clientOf([Response.json(appended), lost, missing()]);
    await known.log.append({ json: 1 });
    await expect(known.log.append({ json: 2 })).rejects.toBeInstanceOf(OutcomeUnknownError);
    expect(known.requests).toHaveLength(3);
  });

  it("is sent again if the log was created while it was on its way, unless an attempt may have been stored", async () => {
    const overtaken = () => problem("overtaken", 409);
    const { log, requests } = clientOf([overtaken(), Response.json(appended)]);
    expect(await log.append({ json: 1 })).toEqual(appended);
    expect(requests).toHaveLength(2);
    const unknown = clientOf([lost, overtaken()]).log.append({ json: 1 });
    await expect(unknown).rejects.toBeInstanceOf(OutcomeUnknownError);
  });

  it("reports a conflict with the actual tail", async () => {
    const mismatch = problem("sequence-mismatch", 412, { expected_seq: 3, tail: 5, fencing_token: null });
    const { log } = clientOf([mismatch]);
    await expect(log.append({ json: 1 }, { expectedSeq: 3 })).rejects.toMatchObject({
      problem: { kind: "sequence-mismatch", status: 412, expectedSeq: 3, tail: 5, fencingToken: null },
    });
  });

  it("reports a conflict after a lost answer only if the lost attempt can't be the cause", async () => {
    const ahead = problem("sequence-mismatch", 412, { expected_seq: 3, tail: 5, fencing_token: null });
    await expect(clientOf([lost, ahead]).log.append({ json: 1 }, { expectedSeq: 3 })).rejects.toMatchObject({
      problem: { kind: "sequence-mismatch" },
    });
    const behind = problem("sequence-mismatch", 412, { expected_seq: 3, tail: 2, fencing_token: null });
    const unknown = clientOf([lost, behind]).log.append({ json: 1 }, { expectedSeq: 3 });
    await expect(unknown).rejects.toBeInstanceOf(OutcomeUnknownError);
    await expect(unknown).rejects.toMatchObject({
      cause: { problem: { kind: "sequence-mismatch", tail: 2 } },
    });
  });

  it("does not take a fence after a lost answer for the fate of the lost attempt, which may still arrive", async () => {
    const fenced = () => problem("fenced", 412, { fencing_token: "b", tail: 2 });
    const options = { fencingToken: "a" };
    await expect(clientOf([fenced()]).log.append({ json: 1 }, options)).rejects.toMatchObject({
      problem: { kind: "fenced" },
    });
    await expect(clientOf([lost, fenced()]).log.append({ json: 1 }, options)).rejects.toMatchObject({
      name: "OutcomeUnknownError",
      cause: { problem: { kind: "fenced" } },
    });
  });

  it("has an unknown outcome if no answer comes in time", async () => {
    const { log } = clientOf([lost], { retryForMs: 0 });
    await expect(log.append({ json: 1 })).rejects.toBeInstanceOf(OutcomeUnknownError);
  });
});

it("the number of a refused append is not used for other records", async () => {
  const refused = Response.json(
    { type: "/problems/sequence-mismatch", expected_seq: 1, tail: 0 },
    { status: 412 },
  );
  const { log, requests } = clientOf([refused, Response.json(appended)]);
  await expect(log.append({ json: 1 }, { expectedSeq: 1 })).rejects.toThrow("sequence-mismatch");
  await log.append({ json: 2 });
  expect(new Set(requests.map(({ headers }) => numberIn(headers))).size).toBe(2);
});

describe("an append without an answer", () => {
  it("that was aborted keeps its number, even if the reason looks like a refusal", async () => {
    const controller = new AbortController();
    const { signal } = controller;
    const refusal = new TimberlineError({ kind: "log-not-found", status: 404, detail: "of another log" });
    const { log, requests } = clientOf([lost, Response.json(appended)], {
      onAttempt: () => controller.abort(refusal),
    });
    await expect(log.append({ json: 1 }, { signal })).rejects.toBe(refusal);
    await log.append({ json: 2 });
    const [first, second] = requests.map(({ headers }) => numberIn(headers));
    expect(second).not.toBe(first);
  });

  it("has an unknown outcome if no token can be had to send it again", async () => {
    const tokens = ["token"];
    const { log } = clientOf([lost, problem("unauthorized", 401)], {
      token: async () => tokens.pop() ?? Promise.reject(new Error("no login")),
    });
    await expect(log.append({ json: 1 })).rejects.toMatchObject({
      name: "OutcomeUnknownError",
      cause: { problem: { kind: "no-token" }, cause: { message: "no login" } },
    });
  });
});

describe("a request", () => {
  it("goes below the prefix of the URL", async () => {
    const page = () => Response.json({ records: [], next: 0, tail: 0, complete: true, closed: false });
    const { log, requests } = clientOf([page(), page()]);
    await log.page();
    expect(requests[0]?.url).toBe("https://log.test/below/v1/logs/orders/records");
    await log.page({ from: { last: 2 } });
    expect(requests[1]?.url).toBe("https://log.test/below/v1/logs/orders/records?from=-2");
  });

  it("for a fork goes to the new log, and names the source", async () => {
    const { log, requests } = clientOf([Response.json({ created: true, tail: 7 }, { status: 201 })]);
    expect(await log.fork("a/b", { until: 7 })).toEqual({ created: true, tail: 7 });
    expect(requests[0]?.url).toBe("https://log.test/below/v1/logs/a%2Fb");
    expect(requests[0]?.body).toBe('{"fork":{"source":"orders","until":7}}');
  });

  it("that changes something is not sent again after a lost answer if it has another effect twice", async () => {
    const { log, requests } = clientOf([lost]);
    await expect(log.fence("b", { expected: "a" })).rejects.toBeInstanceOf(OutcomeUnknownError);
    expect(requests).toHaveLength(1);
  });

  it("fails at once if the address is wrong, and says that nothing was sent or who answers there", async () => {
    const plain = createServer((socket) => {
      socket.once("data", () => socket.end("HTTP/1.1 400 Bad Request\r\n\r\n"));
    }).listen(0, "127.0.0.1");
    await once(plain, "listening");
    const { port } = plain.address() as AddressInfo;
    const at = (url: string) => new Timberline({ url }).log("orders").append({ json: 1 });
    const noTls = /does not speak TLS: try http:.*Nothing was sent/;
    await expect(at(`https://127.0.0.1:${port}`)).rejects.toMatchObject({
      problem: { kind: "unreachable", detail: expect.stringMatching(noTls) },
    });
    await new Promise((resolve) => plain.close(resolve));
    await expect(at(`http://127.0.0.1:${port}`)).rejects.toMatchObject({
      problem: { kind: "unreachable", detail: expect.stringMatching(/ECONNREFUSED.*Nothing was sent/) },
    });
    const broken = (url: string) => () => new Timberline({ url });
    expect(broken("https://anna:secret@log.test")).toThrow(/^The URL contains a user name.*Use a token/);
    expect(broken("https://log.test/#/logs/orders")).toThrow("Remove #/logs/orders from");

    const moved = clientOf([new Response(null, { status: 308, headers: { Location: "https://new.test/" } })]);
    await expect(moved.log.append({ json: 1 })).rejects.toThrow(
      "redirects elsewhere (308): https://new.test/",
    );
    for (const page of ["<h1>Sign in</h1>", "{}"]) {
      const foreign = clientOf([new Response(page), new Response(page)]);
      await expect(foreign.log.page()).rejects.toThrow("The answer 200 did not come from Timberline");
      await expect(foreign.log.append({ json: 1 })).rejects.toBeInstanceOf(OutcomeUnknownError);
      expect(foreign.requests).toHaveLength(2);
    }
  });

  it("is not sent again after a lost answer if others may have changed the same meanwhile", async () => {
    for (const change of [
      (log: Log) => log.deleteSnapshot(),
      (log: Log) => log.consumer("billing").move(0),
    ]) {
      const { log, requests } = clientOf([lost, new Response(null, { status: 204 })]);
      await expect(change(log)).rejects.toBeInstanceOf(OutcomeUnknownError);
      expect(requests).toHaveLength(1);
    }
  });

  it("is not sent again after a lost answer if it deletes a log", async () => {
    const { log, requests } = clientOf([Response.json({}), lost, new Response(null, { status: 204 })]);
    await expect(log.delete()).rejects.toBeInstanceOf(OutcomeUnknownError);
    expect(requests).toHaveLength(2);
  });

  it("that can't be sent as it is fails at once", async () => {
    const { log, requests } = clientOf([], { retryForMs: 0 });
    await expect(log.append({ json: 1 }, { id: "注文-1" })).rejects.toBeInstanceOf(TypeError);
    expect(requests).toEqual([]);
    expect(() => new Timberline({ url: "localhost:8787" })).toThrow(TypeError);
  });

  it("has all the time that its answer needs to arrive", async () => {
    vi.useFakeTimers();
    const text = JSON.stringify({ records: [], next: 0, tail: 0, complete: true, closed: false });
    const body = (signal: AbortSignal) =>
      new ReadableStream({
        async start(controller) {
          signal.addEventListener("abort", () => controller.error(signal.reason));
          for (const character of text) {
            await pause(10_000, signal);
            controller.enqueue(new TextEncoder().encode(character));
          }
          controller.close();
        },
      });
    const timberline = new Timberline({
      url: "https://log.test",
      retryForMs: 0,
      fetch: async (_, { signal }) => new Response(body(signal as AbortSignal)),
    });
    const page = timberline.log("orders").page();
    await inTime(page);
    expect((await page).complete).toBe(true);
    expect(vi.getTimerCount()).toBe(0);
  });

  it.each<[string, (timberline: Timberline) => Promise<unknown>]>([
    ["a long poll", (timberline) => timberline.log("orders").page({ waitMs: 30_000 })],
    ["a status", (timberline) => timberline.cluster().status({ timeoutMs: 30_000 })],
    ["a purge", (timberline) => timberline.cluster().purge("old")],
  ])("waits for as long as it allows the server to take: %s", async (_, ask) => {
    vi.useFakeTimers();
    const timberline = new Timberline({
      url: "https://log.test",
      retryForMs: 0,
      fetch: async (_, { signal }) => {
        await pause(30_000, signal as AbortSignal);
        return Response.json({ records: [], next: 0, tail: 0 });
      },
    });
    const answer = ask(timberline);
    await inTime(answer);
    expect(await answer).toMatchObject({ tail: 0 });
  });

  it("shares one listener on a signal with all others, and leaves none", async () => {
    const { signal } = new AbortController();
    const added = vi.spyOn(signal, "addEventListener").mock;
    const removed = vi.spyOn(signal, "removeEventListener").mock;
    const any = vi.spyOn(AbortSignal, "any");
    const { log } = clientOf([
      ...Array.from({ length: 20 }, () => problem("unavailable", 503, {}, later)),
      ...Array.from({ length: 20 }, () => Response.json(appended)),
    ]);
    await Promise.all(Array.from({ length: 20 }, () => log.append({ json: 1 }, { signal })));
    expect(added.calls.length).toBeLessThan(20);
    expect(removed.calls.length).toBe(added.calls.length);
    expect(any).not.toHaveBeenCalled();
  });

  it("ends at once when it is aborted, though it waits for a token", async () => {
    const { log } = clientOf([], { token: () => new Promise(() => {}) });
    await expect(log.describe({ signal: AbortSignal.timeout(1) })).rejects.toThrow("timeout");
  });

  it("asks for another token, once, if the server refuses the first", async () => {
    const refused: (string | undefined)[] = [];
    const token = (old?: string) => `token-${refused.push(old)}`;
    const unauthorized = () => problem("unauthorized", 401);
    const { log, requests } = clientOf([unauthorized(), unauthorized()], { token });
    await expect(log.describe()).rejects.toMatchObject({ problem: { kind: "unauthorized" } });
    expect(refused).toEqual([undefined, "token-1"]);
    expect(requests.map(({ headers }) => headers.get("Authorization"))).toEqual([
      "Bearer token-1",
      "Bearer token-2",
    ]);
  });

  it("has the token of the one before it, until that is refused or expires soon", async () => {
    vi.useFakeTimers({ toFake: ["Date"], now: 0 });
    const signed = (exp: number) => `e30.${btoa(JSON.stringify({ exp }))}.`;
    const tokens = [signed(60), signed(120), "opaque", "another"];
    const token = vi.fn(async (_refused?: string) => tokens.shift() ?? "");
    const listed = () => Response.json({ logs: [], cursor: null });
    const answers = [listed(), listed(), listed(), problem("unauthorized", 401), listed(), listed()];
    const fetch = vi.fn((_url: string, _init: RequestInit) => answers.shift() ?? listed());
    const client = new Timberline({ url: "https://log.test", token, fetch });
    await Promise.all([client.logsPage(), client.cluster().status()]);
    vi.setSystemTime(55_000);
    await client.logsPage();
    await Promise.all([client.logsPage(), client.logsPage()]);
    expect(token.mock.calls).toEqual([[undefined], [undefined], [signed(120)]]);
    const used = fetch.mock.calls.map(([, { headers }]) => new Headers(headers).get("Authorization"));
    expect(new Set(used)).toEqual(new Set([signed(60), signed(120), "opaque"].map((one) => `Bearer ${one}`)));
    expect(fetch.mock.calls.every(([, { cache }]) => cache === "no-store")).toBe(true);
  });

  it("ends at once with the signal's reason", async () => {
    const controller = new AbortController();
    const { log } = clientOf([problem("no-leader", 503, {}, { "Retry-After": "1000" })], {
      retryForMs: Number.POSITIVE_INFINITY,
      onAttempt: () => setTimeout(() => controller.abort(new Error("enough"))),
    });
    await expect(log.page({ signal: controller.signal })).rejects.toThrow("enough");
  });

  it("fails as it is, if a proxy answers for the server", async () => {
    const { log } = clientOf([new Response("<h1>Not here</h1>", { status: 404 })]);
    const failed = log.describe();
    await expect(failed).rejects.toBeInstanceOf(TimberlineError);
    await expect(failed).rejects.toMatchObject({ problem: { kind: "unexpected-answer", status: 404 } });
  });

  it("reads locally with the index of what this client has written or read", async () => {
    const description = Response.json({}, { headers: { "Timberline-Index": "12" } });
    const { log, requests } = clientOf([
      Response.json(appended),
      description,
      Response.json({ records: [] }),
    ]);
    await log.append({ data: "mine" });
    await log.describe({ consistency: "local" });
    await log.page({ from: "tail", consistency: "local" });
    const asked = requests.map(({ url }) => new URL(url).searchParams.get("min_index"));
    expect(asked).toEqual([null, "9", "12"]);
  });
});

const numberIn = (headers: Headers): string =>
  ["Id", "Epoch", "Seq"].map((part) => headers.get(`Producer-${part}`)).join();

it("a short response whose body stalls times out, even if `fetch` ignores the signal", async () => {
  const stalled = async () => new Response(new ReadableStream());
  await expect(fetchBuffered(stalled, 1, true)).rejects.toThrow("no answer in time");
});
