// The order of the calls of `useHandler`. `browser/react/` has the hook itself, in React.

import fc from "fast-check";
import { beforeEach, expect, it, vi } from "vitest";
import { type CallOptions, Timberline } from "../../../src/client/index.ts";
import { pause } from "../../../src/client/pause.ts";
import { inOrder } from "../../../src/client/react/call-queue.ts";
import { PRODUCER_MEMORY_MS } from "../../../src/log/limits.ts";
import { problem } from "./fake-server.ts";

beforeEach(() => {
  vi.useFakeTimers();
  return () => vi.useRealTimers();
});

const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);

/** What can happen to a request. A late one fails at the client, and reaches the log much later. */
const mishaps = ["slow", "lost", "unanswered", "late", "limited"] as const;
type Fate = (typeof mishaps)[number] | "pending" | "expired" | "invalid";

/** A page whose requests meet these fates, and then succeed. */
function pageWith(fates: Fate[]) {
  const stored = new Map<string | null, unknown>();
  const fetch = async (_: string, { headers, body }: RequestInit): Promise<Response> => {
    const store = () => stored.set(new Headers(headers).get("Idempotency-Key"), JSON.parse(`${body}`).json);
    const fate = fates.shift();
    await pause(fate === "slow" ? 2_000 : 10);
    if (fate === "limited") return new Response("", { status: 429, headers: { "Retry-After": "1" } });
    if (fate === "expired") return problem("unauthorized", 401);
    if (fate === "invalid") return problem("invalid-value", 422);
    if (fate === "late") void pause(90_000).then(store);
    else if (fate !== "lost") store();
    if (fate === "lost" || fate === "late" || fate === "unanswered") throw new TypeError("offline");
    return fate === "pending" ? problem("call-pending", 504) : Response.json({ seq: 0, result: "done" });
  };
  const client = new Timberline({ url: "https://log.test", fetch });
  const call = (json: unknown, options: CallOptions = {}, log = "notes/a") =>
    client
      .handler("editor")
      .call(log, { json }, inOrder(options))
      .catch((error) => error.problem?.kind ?? error.name);
  return { client, call, stored, applied: () => [...stored.values()] };
}

it("each key of a word is applied, in order, through short outages and limits", () =>
  fc.assert(
    fc.asyncProperty(fc.array(fc.constantFrom(...mishaps), { maxLength: 8 }), async (fates) => {
      const { call, applied } = pageWith([...fates]);
      const texts = ["h", "he", "hel", "hell", "hello"];
      const outcomes = Promise.all(texts.map((text) => call(text)));
      await pass(200_000);
      expect([applied(), await outcomes]).toEqual([texts, texts.map(() => "done")]);
    }),
  ));

it("no call overtakes one that has timed out or was aborted, and each outcome is true", () => {
  const fates = fc.array(fc.constantFrom<Fate>(...mishaps, "pending", "expired"), { minLength: 8 });
  const step = fc.record({
    timeout: fc.constantFrom(0, 50, 1_500, 60_000),
    aborts: fc.boolean(),
    thenMs: fc.constantFrom(0, 5, 300, 5_000),
  });
  return fc.assert(
    fc.asyncProperty(fates, fc.array(step, { minLength: 5 }), async (drawn, steps) => {
      const left = [...drawn];
      const { call, applied } = pageWith(left);
      const outcomes: Promise<unknown>[] = [];
      for (const [at, { timeout, aborts, thenMs }] of steps.entries()) {
        const stop = new AbortController();
        outcomes.push(call(at, { timeout, signal: stop.signal }));
        await pass(thenMs);
        if (aborts) stop.abort();
      }
      left.length = 0;
      outcomes.push(call(steps.length));
      await pass(200_000);

      expect(applied()).toEqual([...outcomes.keys()].filter((at) => applied().includes(at)));
      expect([applied().at(-1), vi.getTimerCount()]).toEqual([steps.length, 0]);
      for (const [at, outcome] of (await Promise.all(outcomes)).entries())
        if (outcome !== "AbortError" && outcome !== "outcome-unknown")
          expect(applied().includes(at)).toBe(outcome === "done");
    }),
  );
});

it.each<Fate[]>([["invalid"], ["lost", "invalid"]])(
  "an invalid call holds up no other: %s",
  async (...fates) => {
    const { call, applied } = pageWith(fates);
    for (const json of [1, 2]) void call(json);
    await pass(1_000);
    expect(applied()).toEqual([2]);
  },
);

it("a waiting call keeps its value and its timeout, and another log does not wait", async () => {
  const { call, applied } = pageWith(["slow"]);
  const draft = { text: "a" };
  const [, hurried] = [call(1), call(2, { timeout: 500 }), call(draft), call("other", {}, "notes/b")];
  draft.text = "b";
  await pass(600);
  expect(await Promise.race([hurried, "waits"])).toBe("unreachable");
  await pass(3_000);
  expect(applied()).toEqual(["other", 1, { text: "a" }]);
});

it("after a reset, no call of the previous user is sent or repeated", async () => {
  const { client, call, applied } = pageWith(["lost"]);
  const outcomes = [call(1), call(2)];
  await pass(5);
  client.reset();
  outcomes.push(call(3));
  await pass(10_000);
  expect([applied(), await Promise.all(outcomes)]).toEqual([
    [3],
    ["outcome-unknown", "unauthorized", "done"],
  ]);
});

it("a call is not repeated once its log may have forgotten it", async () => {
  const { call, stored, applied } = pageWith(["unanswered"]);
  const outcome = call("pay", { timeout: 0 });
  await pass(100);
  expect([await outcome, applied()]).toEqual(["outcome-unknown", ["pay"]]);

  // The laptop sleeps, so only the wall clock moves.
  vi.setSystemTime(Date.now() + PRODUCER_MEMORY_MS);
  stored.clear();
  void call("next");
  await pass(1_000);
  expect(applied()).toEqual(["next"]);
});
