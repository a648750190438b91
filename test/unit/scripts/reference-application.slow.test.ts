import { expect, test } from "vitest";
import { goodput, recoveryMs } from "../../../scripts/bench/reference/analysis.ts";
import type { Append } from "../../../scripts/bench/reference/run.ts";
import { arrivals, CUSTOMERS, ordersLog } from "../../../scripts/bench/reference/workload.ts";
import { Random } from "../../simulation/world/random.ts";

const period = { fromMs: 0, toMs: 10_000 };
const LIMIT_MS = 200;

/** An append every 50 ms. `tookMs` returns null for one that is refused at once. */
function appendsTaking(tookMs: (dueMs: number) => number | null): readonly Append[] {
  return Array.from({ length: 200 }, (_, at) => {
    const dueMs = 50 * at;
    const took = tookMs(dueMs);
    const failure = took === null ? "no-leader" : null;
    return {
      failure,
      retryAfterS: null,
      seq: null,
      price: 1,
      log: "orders/0",
      dueMs,
      sentMs: dueMs,
      endedMs: dueMs + (took ?? 0),
    };
  });
}

test.each<[string, (dueMs: number) => number | null, number | null]>([
  ["ignores a single slow second", (ms) => (ms >= 5_000 && ms < 6_000 ? 900 : 100), 0],
  ["must last", (ms) => (ms >= 7_000 ? 900 : 100), null],
  ["lasts until the last slow append", (ms) => (ms <= 2_500 ? 900 : 100), 2_500],
  ["includes a relapse, even of one quick refusal", (ms) => (ms < 1_000 || ms === 6_000 ? null : 100), 6_000],
  ["needs more than one normal second", (ms) => (ms < 9_000 ? null : 100), null],
])("a recovery %s", (_, tookMs, expected) => {
  expect(recoveryMs(appendsTaking(tookMs), period, LIMIT_MS)).toBe(expected);
});

test("goodput counts neither refusals nor what is acknowledged after the load", () => {
  const appends = appendsTaking((ms) => (ms < 1_000 ? null : 5_000));
  expect(goodput(appends, period)).toBe(8);
});

test("orders arrive at their rate from all producers, and a few customers are busy", () => {
  const random = new Random(1);
  const orders = [...arrivals(() => random.float(), { perSecond: 1_000, durationMs: 100_000 })];
  const byLog = Map.groupBy(orders, ({ log }) => log);
  expect(orders.length / 100_000).toBeCloseTo(1, 1);
  expect(new Set(orders.map(({ producer }) => producer.id)).size).toBe(50);
  expect(byLog.size).toBe(CUSTOMERS);
  expect((byLog.get(ordersLog(0))?.length ?? 0) / orders.length).toBeCloseTo(0.1, 2);
});
