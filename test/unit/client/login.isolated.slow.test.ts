import { beforeEach, expect, it, vi } from "vitest";
import { Timberline, type TimberlineOptions } from "../../../src/client/index.ts";
import { FakeServer, problem } from "./fake-server.ts";
import { inTime } from "./in-time.ts";

// A client whose user changes. react-store.test.ts shows what the hook does then.

beforeEach(() => {
  vi.useFakeTimers();
  return () => vi.useRealTimers();
});

const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);
const failureOf = (promise: Promise<unknown>) => promise.catch((error: unknown) => error);
const signed = (claims: object) => `e30.${btoa(JSON.stringify(claims))}.`;
const ended = { problem: { kind: "unauthorized", detail: expect.stringContaining("user has changed") } };

/** A client whose token function returns these results in turn, and the tokens that it has sent. */
function clientOf(tokens: (string | Promise<string>)[], options: Partial<TimberlineOptions> = {}) {
  const server = new FakeServer({ token: () => tokens.shift() ?? "", ...options });
  const client = new Timberline(server.options);
  const sent = () => server.requests.map(({ headers }) => headers.get("Authorization")?.split(" ")[1]);
  return { server, client, log: client.log("orders"), sent };
}

it("never sends the previous user's pending writes after a reset, but its handles go on", async () => {
  const { server, client, log, sent } = clientOf(["ada", "bob"], { WebSocket: null });
  server.answers.push(new Error("lost"));
  const inDoubt = failureOf(log.append({ json: 1 }));
  while (sent().length === 0) await Promise.resolve();
  const unsent = [log.append({ json: 2 }), log.producer().append({ json: 3 })].map(failureOf);
  client.reset();
  await pass(60_000);
  expect(await inDoubt).toMatchObject({ name: "OutcomeUnknownError", cause: ended });
  expect(await Promise.all(unsent)).toMatchObject([ended, ended]);
  await log.page();
  expect(sent()).toEqual(["ada", "bob"]);
});

it.each(["websocket", "events", "poll"] as const)("ends a live reader over %s at a reset", async (via) => {
  const { server, client, log, sent } = clientOf(["ada", "bob"]);
  server.events = () => new Response(new ReadableStream());
  const reading = failureOf(log.tail({ via }).stream().getReader().read());
  await pass(100);
  client.reset();
  expect(via === "websocket" ? server.sockets[0]?.isClosed : server.requests[1]?.signal?.aborted).toBe(true);
  expect(await inTime(reading)).toMatchObject(ended);
  expect(sent()).not.toContain("bob");
});

it("ignores a token that was requested before the reset", async () => {
  const { client, log, sent } = clientOf([new Promise((resolve) => setTimeout(resolve, 500, "ada")), "bob"]);
  const early = failureOf(log.page());
  await pass(100);
  client.reset();
  await pass(1_000);
  await log.page();
  expect(await early).toMatchObject(ended);
  expect(sent()).toEqual(["bob"]);
});

it.each([
  ["sub", problem("unauthorized", 401)],
  ["prefix", problem("forbidden", 403)],
])("resets itself if a new token has another %s", async (claim, refusal) => {
  const [ada, bob] = [signed({ [claim]: "ada" }), signed({ [claim]: "bob" })];
  const { server, log, sent } = clientOf([ada, bob, bob]);
  server.answers.push(refusal);
  await expect(log.append({ json: 1 })).rejects.toMatchObject(ended);
  await log.page();
  expect(sent()).toEqual([ada, bob]);
});

it("gets past an error page and a token request that never answers", async () => {
  const { log, sent } = clientOf(["<h1>502</h1>", new Promise(() => {}), "ada"]);
  await inTime(log.page());
  expect(sent()).toEqual(["ada"]);
});

it("takes a late token, because a browser delays each request behind one that hangs", async () => {
  const token = vi.fn(() => new Promise<string>((resolve) => setTimeout(resolve, 21_000, "ada")));
  token.mockReturnValueOnce(new Promise(() => {}));
  const { log, sent } = clientOf([], { token });
  const page = failureOf(log.page());
  await pass(32_000);
  expect(sent()).toEqual(["ada"]);
  expect(await page).toMatchObject({ records: [] });
});
