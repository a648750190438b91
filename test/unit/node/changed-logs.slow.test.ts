/** A prefix that is too large for one scan. The simulation only has small ones. */

import fc from "fast-check";
import { expect, test } from "vitest";
import type { Command } from "../../../src/log/types.ts";
import { resultCostMs } from "../../../src/node/reading/result-cost.ts";
import { nodeOptionsFrom } from "../../../src/protocol/platform/node-options.ts";
import { type Index, toIndex } from "../../../src/raft/types.ts";
import { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import { range } from "../../support/range.ts";

const LOGS = 4_500;
const nameOf = (at: number): string => `${at % 3 === 0 ? "b" : "a"}/${at}`;
const append = (at: number) => appendTo(nameOf(at), { creates: "untyped" });

const cluster = new ScriptedCluster({ regions: ["wnam"], options: nodeOptionsFrom({}) });
const run = (commands: readonly Command[]) => cluster.ask(1, { kind: "commands", commands });
const index = () => toIndex(cluster.node(1).status()?.commitIndex ?? 0);
for (let at = 0; at < LOGS; at += 500) run(range(0, 500).map((offset) => append(at + offset)));

/** The answers of one pass, and what their tenant has paid for them. */
function pass(since: Index, limit: number) {
  const { replica } = cluster.node(1);
  const paidBefore = replica?.limiter.workMs ?? 0;
  const results = [];
  for (let after: string | null = ""; after !== null; ) {
    const query = { kind: "changed-logs", prefix: "a/", after, limit, since, bytesMax: 1_000 } as const;
    const answer = cluster.ask(1, {
      kind: "query",
      query,
      consistency: "local",
      minIndex: since,
      tenant: "a/",
    });
    if (answer.kind !== "result" || answer.result.kind !== "changed-logs") throw new Error(answer.kind);
    results.push(answer.result);
    after = answer.result.next;
  }
  const names = results.flatMap(({ logs }) => logs.map(({ name }) => name));
  return { results, names, paidMs: (replica?.limiter.workMs ?? 0) - paidBefore };
}

test("the Raft log and the scan both find exactly the logs that have changed", () => {
  const logs = fc.uniqueArray(fc.nat(LOGS - 1), { minLength: 1, maxLength: 30 });
  const property = fc.property(logs, fc.integer({ min: 3, max: 40 }), (changed, limit) => {
    const since = index();
    for (const at of changed) run([append(at)]);
    const names = changed.map(nameOf).filter((name) => name.startsWith("a/"));
    const recent = pass(since, limit);
    expect(recent.names).toEqual(names.sort());
    expect(Math.max(...recent.results.map(({ work }) => work.keys))).toBeLessThan(300);
    cluster.untilAsleep();
    cluster.compact(1);
    const old = pass(since, limit);
    expect(old.names).toEqual(names);
    expect(old.results.length).toBeGreaterThan(1);
  });
  fc.assert(property, { numRuns: 8 });
});

test("each query of a long pass is short, and its tenant pays for all that it reads", () => {
  const { results, names, paidMs } = pass(toIndex(0), 1_000);
  expect(names).toHaveLength(3_000);
  expect(Math.max(...results.map(({ logs }) => logs.length))).toBe(200);
  expect(Math.max(...results.map(({ work }) => work.keys))).toBeLessThan(2_500);
  const costMs = results.reduce((sum, result) => sum + resultCostMs(result), 0);
  expect([costMs > 3_000 * 0.06, paidMs > costMs]).toEqual([true, true]);
});
