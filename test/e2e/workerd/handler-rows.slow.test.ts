/**
 * The rows that handlers read and write with many young logs. The nightly run has the full sizes.
 * `goals.slow.test.ts` has the bills of aged logs.
 */

import { env } from "cloudflare:workers";
import { expect, test } from "vitest";
import { defineHandler, type HandlerDefinition } from "../../../src/handlers/runner/definition.ts";
import { RetryAfterError } from "../../../src/handlers/runner/errors.ts";
import { reportedHandlers } from "../../../src/handlers/wire/envelope.ts";
import { CALL_HEADER } from "../../../src/log/limits.ts";
import { encodeRecords } from "../../../src/log/records.ts";
import { appendCommand, createCommand } from "../../../src/log/state.ts";
import type { Command } from "../../../src/log/types.ts";
import { batchOf } from "../../support/handlers/rules/records.ts";
import { range } from "../../support/range.ts";
import { inObject } from "./bare.ts";
import { BilledShard } from "./billed-shard.ts";
import { DAY_MS, handler, type Run } from "./bills/load.ts";
import { noBill } from "./bills/world.ts";

const sizes = env.IS_NIGHTLY
  ? { logs: 1_000, orders: 4_000, stuck: 5_000, failing: 2_000, timers: 100_000 }
  : { logs: 100, orders: 300, stuck: 600, failing: 400, timers: 1_000 };

/** Each append has a producer of its own, as if it had an id. */
const order = (log: string, batch = batchOf([1])): Command =>
  appendCommand(log, batch, { creates: "untyped", producer: { id: crypto.randomUUID(), epoch: 0, seq: 0 } });

const inputs = (count: number): string[] => range(0, count).map((at) => `in/${at}`);

const withShard = (handlers: readonly HandlerDefinition[], use: (shard: BilledShard) => Promise<void>) =>
  inObject(async ({ storage }) => use(await BilledShard.start(storage, handlers)));

async function run(shard: BilledShard, commands: readonly Command[]): Promise<void> {
  shard.send(commands);
  await shard.rest();
}

/** The rows written for each record, at ten a second to many logs in turn, while the Raft log still grows. */
async function steadyRows(shard: BilledShard, batch = batchOf([1])): Promise<number> {
  await run(
    shard,
    inputs(sizes.logs).map((log) => order(log, batch)),
  );
  await shard.checkpoint();
  const { rowsWritten } = await shard.billOf(async () => {
    for (const at of range(0, sizes.orders)) {
      shard.send([order(`in/${at % sizes.logs}`, batch)]);
      await shard.pass(100);
    }
    await shard.checkpoint();
  });
  for (const status of reportedHandlers(shard.leader.report()) ?? [])
    expect(status).toMatchObject({ lag: 0, openLetters: 0 });
  return rowsWritten / sizes.orders;
}

const expectAtMost = (what: string, count: number, most: number): void =>
  expect.soft(count, what).toBeLessThanOrEqual(most);

test("an order in one of many logs, with its invoice", () =>
  withShard([handler(({ seq }, { emit }) => emit("invoices", { json: seq }))], async (shard) => {
    expectAtMost("rows written", await steadyRows(shard), 8);
  }));

test("an order with ten handlers that emit nothing", () =>
  withShard(
    range(0, 10).map((at) => handler(() => {}, {}, `h${at}`)),
    async (shard) => {
      expectAtMost("rows written", await steadyRows(shard), 8);
    },
  ));

test("a call to one of many accounts", () => {
  const deposit: Run = (_, { state }) => ++(state as { balance: number }).balance;
  const ledger = defineHandler(
    "h",
    { logs: "in/*", state: { balance: 0 } },
    { form: "record", run: deposit },
  );
  const records = encodeRecords([
    { format: "json", headers: [[CALL_HEADER, "h"]], value: Uint8Array.of(49) },
  ]);
  return withShard([ledger], async (shard) => {
    expectAtMost("rows written", await steadyRows(shard, { count: 1, records }), 14);
  });
});

test("a post costs the same for each feed, whether it has 99 or 100", () => {
  const post: Run = ({ json }, { emit }) => {
    for (const feed of range(0, Number(json))) emit(`feeds/${feed}`, { json });
  };
  return withShard([handler(post)], async (shard) => {
    const posts = (feeds: number) => run(shard, [order("in/posts", batchOf(Array(20).fill(feeds)))]);
    await posts(100);
    for (const feeds of [99, 100]) {
      const { rowsWritten } = await shard.billOf(() => posts(feeds));
      expectAtMost(`rows written for each of 20 posts to ${feeds} feeds`, rowsWritten / 20, 35);
    }
  });
});

/** Bounds the rows that lone requests read, before and after an eviction. */
async function expectCheapRequests(shard: BilledShard): Promise<void> {
  const requests = {
    status: () => expect(reportedHandlers(shard.leader.report())).toHaveLength(1),
    "an unrelated append": () => run(shard, [order("other")]),
    "a handled append": () => run(shard, [order("in/healthy", batchOf([0]))]),
  };
  for (const isEvicted of [false, true])
    for (const [name, request] of Object.entries(requests)) {
      if (isEvicted) shard.evict();
      const { rowsRead, rowsWritten } = await shard.billOf(request);
      const what = `${name}${isEvicted ? " after an eviction" : ""}`;
      expectAtMost(`rows read by ${what}`, rowsRead, 500);
      expectAtMost(`rows written by ${what}`, rowsWritten, 27);
    }
}

test.for([
  { how: "stopped", options: { onFailure: "stop", maxRetries: 1 }, error: new Error("503") },
  { how: "failing", options: {}, error: new RetryAfterError("503", "1h") },
] as const)("lone requests among many $how logs", ({ how, options, error }) => {
  const fail: Run = ({ json }) => {
    if (json !== 0) throw error;
  };
  return withShard([handler(fail, options)], async (shard) => {
    await run(
      shard,
      inputs(sizes.stuck).map((log) => order(log)),
    );
    expect(reportedHandlers(shard.leader.report())).toMatchObject([{ [`${how}Logs`]: sizes.stuck }]);
    await expectCheapRequests(shard);
  });
});

test("many logs fail for ten minutes", () => {
  let attempts = 0;
  const fail = (): never => {
    attempts += 1;
    throw new Error("503");
  };
  return withShard([handler(fail)], async (shard) => {
    const logs = inputs(sizes.failing);
    await run(
      shard,
      logs.map((log) => createCommand(log)),
    );
    const { rowsWritten } = await shard.billOf(() => {
      shard.send(logs.map((log) => order(log)));
      return shard.pass(600_000);
    });
    expect(attempts).toBeGreaterThan(10 * logs.length);
    expectAtMost("rows written for each log, with its append", rowsWritten / logs.length, 30);
  });
});

test("timers that are due next week wake no node, and make no request dearer", () => {
  const remind: Run = ({ seq, json }, { emit }) => {
    // Records with the same delay would share a timer.
    if (json !== 0) emit("reminders", { json }, { delay: 7 * DAY_MS + seq });
  };
  return withShard([handler(remind)], async (shard) => {
    await run(
      shard,
      inputs(sizes.timers / 100).map((log) => order(log, batchOf(Array(100).fill(1)))),
    );
    expect(reportedHandlers(shard.leader.report())).toMatchObject([{ timers: sizes.timers, lag: 0 }]);
    await expectCheapRequests(shard);
    const week = await shard.billOf(() => shard.pass(6.99 * DAY_MS));
    expect(week).toEqual(noBill);
    await shard.pass(0.02 * DAY_MS);
    expect(reportedHandlers(shard.leader.report())).toMatchObject([{ timers: 0, openLetters: 0 }]);
  });
});
