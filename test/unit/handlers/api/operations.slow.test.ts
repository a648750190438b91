/** How the client and the routes spread a request over shards. The leaders' answers are scripted. */

import { describe, expect, test } from "vitest";
import { Timberline } from "../../../../src/client/index.ts";
import { type Letter, letterId } from "../../../../src/handlers/rules/letters.ts";
import { type AnswerBody, isRequestBody, wrapAnswer } from "../../../../src/handlers/wire/envelope.ts";
import type {
  HandlerOperation,
  HandlerRefusal,
  HandlerResults,
} from "../../../../src/handlers/wire/requests.ts";
import { narrowAnswer } from "../../../../src/protocol/transport/answers.ts";
import { TransportError } from "../../../../src/protocol/transport/transport-error.ts";
import { epochMs } from "../../../simulation/world/wall-clock.ts";
import { batchOf } from "../../../support/handlers/rules/records.ts";
import { fourShards } from "../../../support/worker/api/cluster/four-shards.ts";
import { problem } from "../../../support/worker/api/harness.ts";

const path = "/v1/handlers/bill";
const shards = ["main", "main~4", "main~8", "main~c"];

type Kind = HandlerOperation["kind"];

type Serve<K extends Kind = Kind> = (
  shard: number,
  operation: HandlerOperation & { readonly kind: K },
) => HandlerResults[K] | HandlerRefusal;

type Script = { readonly [K in Kind]?: Serve<K> };

const described = { changedAt: 0, isDeclared: true, hasState: false, isReplaying: false, index: 1, clock: 0 };
const usual: Script = {
  describe: () => described,
  count: () => ({ logs: 0, records: 0, next: null }),
  letters: () => ({ letters: [], next: null }),
  timers: () => ({ timers: [], next: null }),
};
const removed = () => ({ ...described, isDeclared: false });

function lose(): never {
  throw new TransportError("lost");
}

async function scripted(script: Script = {}) {
  const api = await fourShards();
  const operations: (HandlerOperation & { readonly shard: number })[] = [];
  const ask = api.nodes.ask.bind(api.nodes);
  api.nodes.ask = async (address, request, options) => {
    const body = request.kind === "layer" && isRequestBody(request.body) ? request.body : null;
    if (body?.kind !== "handler") return ask(address, request, options);
    const { operation } = body;
    const shard = shards.indexOf(address.shard);
    operations.push({ ...operation, shard });
    const serve = (script[operation.kind] ?? usual[operation.kind]) as Serve | undefined;
    const result = serve?.(shard, operation) ?? null;
    const answer: AnswerBody =
      typeof result === "string" ? { kind: "handler-refused", reason: result } : { kind: "handler", result };
    return { answer: narrowAnswer(request, wrapAnswer(answer)), members: null, shards: shards.length };
  };
  const url = "http://timberline.localhost";
  const methods: string[] = [];
  const client = new Timberline({
    url,
    fetch: (address, init) => api.request(init.method ?? "GET", address.slice(url.length), init),
    onAttempt: ({ method }) => methods.push(method),
  });
  const sent = (kind: Kind) => operations.filter((one) => one.kind === kind);
  return { api, handler: client.handler("bill"), sent, methods };
}

const output = { ...batchOf([{ a_b: 1 }, 2]), log: "out", seq: 3, isJson: true };
const shownOutput = { log: "out", records: [{ a_b: 1 }, 2].map((json) => ({ headers: {}, json })) };

async function collect(items: AsyncIterable<object>): Promise<readonly object[]> {
  const all: object[] = [];
  for await (const item of items) all.push(item);
  return all;
}

const unknownOutcome = { problem: { kind: "outcome-unknown" } };

describe("a change", () => {
  test("has one stamp for all shards, above each of theirs", async () => {
    const future = epochMs + 9_000;
    const { handler, sent } = await scripted({
      describe: (shard) => ({ ...described, changedAt: shard === 2 ? future : 0 }),
    });
    await handler.pause();
    expect(sent("pause")).toEqual(shards.map((_, shard) => ({ kind: "pause", at: future + 1, shard })));
  });

  test.each<[object, Serve<"describe">]>([
    [problem(503, "no-leader"), lose],
    [problem(503, "unavailable"), () => "handler-not-found"],
  ])("does not begin while one shard can't take it: %j", async (refusal, odd) => {
    const { api, sent } = await scripted({
      describe: (shard, asked) => (shard === 2 ? odd(shard, asked) : described),
    });
    expect(await api.send("POST", `${path}/pause`)).toMatchObject(refusal);
    expect(sent("pause")).toEqual([]);
  });

  test("is refused for certain only if no shard may have taken it", async () => {
    const outcomeWith = async (last: () => null | "overtaken") => {
      const { api } = await scripted({ pause: (shard) => (shard === 3 ? last() : "overtaken") });
      return api.send("POST", `${path}/pause`);
    };
    expect(await outcomeWith(() => "overtaken")).toMatchObject(problem(409, "overtaken"));
    expect(await outcomeWith(() => null)).toMatchObject(problem(503, "outcome-unknown"));
    expect(await outcomeWith(lose)).toMatchObject(problem(503, "outcome-unknown"));
  });

  test.each([
    ["replay", { seq: 1 }, problem(400, "invalid-body")],
    ["replay", { log: "a", seq: 1, timestamp: 1 }, problem(400, "invalid-body")],
    ["replay", { log: "a" }, problem(404, "log-not-found")],
    ["timers/fire", { log: "a" }, problem(404, "log-not-found")],
    ["timers/fire", { cursor: "YQ==" }, problem(400, "invalid-body")],
    ["dead-letters/dismiss", { seq: 1 }, problem(400, "invalid-body")],
    ["dead-letters/retry", { log: "a" }, problem(404, "log-not-found")],
    ["dead-letters/retry", { log: "a", seq: 1 }, problem(404, "not-found")],
  ])("%s with %j is refused", async (action, body, refusal) => {
    const { api } = await scripted();
    expect(await api.sendJson("POST", `${path}/${action}`, body)).toMatchObject(refusal);
  });
});

describe("a replay", () => {
  test.each([
    [12, { records: 48, complete: true }, 3],
    [Infinity, { records: 200, complete: false }, 10],
  ])("is counted in bounded requests, with %d pages in each shard", async (pages, size, requests) => {
    const { handler, sent, methods } = await scripted({
      count(_, { after }) {
        const page = Number(after) + 1;
        return { logs: 1, records: 1, next: page < pages ? String(page) : null };
      },
    });
    expect(await handler.replay({ dryRun: true })).toEqual(size);
    expect(methods).toHaveLength(requests);
    expect(sent("replay")).toEqual([]);
  });

  test("begins in no shard while one is still replaying", async () => {
    const { api, sent } = await scripted({
      describe: (shard) => ({ ...described, isReplaying: shard === 2 }),
    });
    expect(await api.sendJson("POST", `${path}/replay`, {})).toMatchObject(problem(409, "conflict"));
    expect(sent("replay")).toEqual([]);
  });

  test("begins in no shard if the handler has state in any", async () => {
    const { handler, sent } = await scripted({
      describe: (shard) => ({ ...described, hasState: shard === 2 }),
    });
    await expect(handler.replay()).rejects.toMatchObject({ problem: { kind: "conflict" } });
    expect(sent("replay")).toEqual([]);
  });

  test("is not sent again by the client", async () => {
    const { handler, methods } = await scripted({ replay: lose });
    await expect(handler.replay()).rejects.toMatchObject(unknownOutcome);
    expect(methods).toEqual(["GET", "POST"]);
  });
});

describe("dead letters", () => {
  const facts = {
    count: 1,
    timestamp: 5,
    record: null,
    output: null,
    origin: "0",
    error: "bad",
    attempts: 1,
    failedAt: 6,
    emits: true,
  };
  const stored = [230, 0, 100, 7].map((length, shard) =>
    Array.from({ length }, (_, seq): Letter => ({ ...facts, log: `log${9 - shard}`, seq })),
  );
  const letters: Serve<"letters"> = (shard, { after, limit }) => {
    const page = stored[shard]?.filter((one) => letterId(one) > (after ?? "")).slice(0, limit) ?? [];
    return { letters: page, next: page.map(letterId)[limit - 1] ?? null };
  };

  test("of all shards are listed once and in order, in pages of 100", async () => {
    const { handler, methods } = await scripted({ letters });
    const listed: object[] = [];
    for await (const { log, seq } of handler.deadLetters()) listed.push({ log, seq });
    expect(stored.toReversed().flat()).toMatchObject(listed);
    expect(methods).toHaveLength(4);
  });

  test("show a refused output", async () => {
    const letter = { ...facts, log: "a", seq: 3, output };
    const { handler } = await scripted({ letters: () => ({ letters: [letter], next: null }) });
    expect(await collect(handler.deadLetters())).toMatchObject([{ output: shownOutput }]);
  });

  test("of a log are listed during a replay", async () => {
    const { handler } = await scripted({
      count: (_, { from }) => (from === null ? { logs: 1, records: 0, next: null } : "replay-in-progress"),
    });
    expect(await collect(handler.deadLetters({ log: "a" }))).toEqual([]);
  });

  test("are each retried once, by their own shard", async () => {
    const retried = shards.map((): string[] => []);
    const { handler } = await scripted({
      letters,
      redrive(shard, { ids }) {
        retried[shard]?.push(...ids);
        return null;
      },
    });
    expect(await handler.retryDeadLetters()).toEqual({ count: 337 });
    expect(retried).toEqual(stored.map((own) => own.map(letterId)));
  });

  test("have an unknown outcome if a later page is refused", async () => {
    const { handler } = await scripted({
      letters,
      dismiss: (_, { ids }) => (ids.length === 100 ? "handler-not-found" : null),
    });
    await expect(handler.dismissDeadLetters()).rejects.toMatchObject(unknownOutcome);
  });
});

describe("timers", () => {
  test("of all shards are listed with their records", async () => {
    const timer = { handler: "bill", createdAt: 0, id: "7.a", at: 7, output };
    const { handler } = await scripted({
      timers: (shard) => ({ timers: [{ ...timer, log: `log${3 - shard}` }], next: null }),
    });
    expect(await collect(handler.timers())).toEqual(
      shards.map((_, at) => ({
        log: `log${at}`,
        seq: 3,
        dueAt: 7,
        name: null,
        everyMs: null,
        cron: null,
        output: shownOutput,
      })),
    );
  });

  test("fire in steps that keep each leader's first index and time", async () => {
    let index = 0;
    const { handler, sent } = await scripted({
      describe: () => ({ ...described, index: ++index, clock: 10 * index }),
      fire: (shard, { after }) => ({ count: 1, next: shard === 2 && after === null ? "more" : null }),
    });
    expect(await handler.fireTimers({ within: "1s" })).toEqual({ count: 5 });
    expect(sent("fire").at(-1)).toMatchObject({ shard: 2, after: "more", setBy: 3, dueBy: 1_030 });
  });
});

test("a deletion is only for a removed handler, and goes on until each shard is done", async () => {
  expect(await (await scripted()).api.send("DELETE", path)).toMatchObject(problem(409, "conflict"));
  let pagesLeft = 3;
  const { api, handler } = await scripted({
    describe: (shard) => (shard === 1 && pagesLeft > 0 ? removed() : "handler-not-found"),
    delete: (shard) => ({ isDone: shard !== 1 || --pagesLeft === 0 }),
  });
  await handler.delete();
  expect(await api.send("DELETE", path)).toMatchObject(problem(404, "not-found"));
});
