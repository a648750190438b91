import fc from "fast-check";
import { afterEach, expect, it, vi } from "vitest";
import { Timberline } from "../../../src/client/timberline.ts";
import { problem } from "./fake-server.ts";
import { recordsOf } from "./fake-socket.ts";

const TAIL = 20;

interface Reply {
  readonly records: number;
  readonly fate: "whole" | "lost" | "broken" | "hangs" | "trimmed";
}

const whole: Reply = { records: 2, fate: "whole" };

/** A log whose requests get these replies in turn, and then whole pages. */
function logWith(replies: readonly Reply[]) {
  const requests: { readonly from: string; readonly signal: RequestInit["signal"] }[] = [];
  const fetch = async (url: string, { signal }: RequestInit): Promise<Response> => {
    const { records, fate } = replies[requests.length] ?? whole;
    const from = new URL(url).searchParams.get("from") ?? "0";
    requests.push({ from, signal });
    if (fate === "lost") throw new TypeError("fetch failed");
    if (fate === "hangs") return new Promise(() => {});
    if (fate === "trimmed") return problem("trimmed", 410, { earliest: TAIL, tail: TAIL });
    const start = Number.parseInt(from, 10);
    const next = Math.min(TAIL, start + records);
    const text = JSON.stringify({ records: recordsOf(start, next), next, tail: TAIL });
    const headers = { "Timberline-Next": `${next}`, "Timberline-Epoch": "7" };
    return new Response(fate === "broken" ? text.slice(0, -1) : text, { headers });
  };
  return {
    requests,
    log: new Timberline({ url: "https://log.test", fetch, retryForMs: 3_600_000 }).log("a"),
  };
}

afterEach(() => vi.useRealTimers());

it("yields each record once and in order, and reports only handled ones, whichever requests fail", async () => {
  vi.useFakeTimers();
  const reply = fc.record({
    records: fc.integer({ min: 1, max: 4 }),
    fate: fc.constantFrom("whole", "whole", "lost", "broken", "hangs"),
  });
  await fc.assert(
    fc.asyncProperty(fc.array(reply), async (replies) => {
      const seen: number[] = [];
      const onProgress = (position: object) => expect(position).toEqual({ seq: seen.length, epoch: 7 });
      const read = async (): Promise<void> => {
        for await (const { seq } of logWith(replies).log.read({ onProgress })) seen.push(seq);
      };
      await Promise.all([read(), vi.runAllTimersAsync()]);
      expect(seen).toEqual(Array.from({ length: TAIL }, (_, seq) => seq));
    }),
  );
});

it("stays one page ahead from the second page on, and asks for each page once", async () => {
  vi.useFakeTimers();
  const { log, requests } = logWith([]);
  const asked: number[] = [];
  for await (const _ of log.read({ until: 8 })) {
    await vi.advanceTimersByTimeAsync(1_000);
    asked.push(requests.length);
  }
  expect(asked).toEqual([1, 1, 3, 3, 4, 4, 4, 4]);
  expect(requests.map(({ from }) => from)).toEqual(["0", "2@7", "4@7", "6@7"]);
});

it.each(["return", "abort"])("ends the request that is ahead on %s", async (how) => {
  const { log, requests } = logWith([whole, whole, { ...whole, fate: "hangs" }]);
  const stop = new AbortController();
  const records = log.read({ signal: stop.signal })[Symbol.asyncIterator]();
  for (let seq = 0; seq < 3; seq += 1) await records.next();
  await vi.waitFor(() => expect(requests[2]?.signal?.aborted).toBe(false));
  if (how === "return") await records.return?.();
  else stop.abort();
  expect(requests[2]?.signal?.aborted).toBe(true);
});

it("throws the refusal of a page only after the records before it", async () => {
  const trimmed: Reply = { ...whole, fate: "trimmed" };
  const seen: number[] = [];
  const read = async (): Promise<void> => {
    for await (const { seq } of logWith([whole, whole, trimmed, trimmed]).log.read()) seen.push(seq);
  };
  await expect(read()).rejects.toMatchObject({ problem: { kind: "trimmed" } });
  expect(seen).toEqual([0, 1, 2, 3]);
});
