import { expect, test } from "vitest";
import { keptFigures } from "../../../scripts/bench/figures.ts";
import { ORDERS_PER_SECOND } from "../../../scripts/bench/reference/workload.ts";
import { compare, fullWorkOf, scaled, TOLERANCE, tellMonth } from "../../../scripts/cost/month.ts";
import { shopLoad, shopRecords } from "../../../scripts/cost/shop.ts";
import { priceOf, prices } from "../../../src/tools/cli/cost.ts";

const shop = { handlers: 1, emitting: 1 };

test("the model is within 10 % of the aged shop's published bill, which has checkpoints", () => {
  const load = shopLoad(ORDERS_PER_SECOND);
  const { text, off } = compare(
    fullWorkOf(load, shopRecords),
    scaled(keptFigures().bills.shop, ORDERS_PER_SECOND),
    load,
  );
  expect(Math.abs(off), text).toBeLessThanOrEqual(TOLERANCE);
});

test("retention bounds the storage of a month, but not that of the outputs", () => {
  const load = { appendsPerS: 10, readers: 0, nodes: 1, roundTripMs: 0 };
  expect(tellMonth(load, { bytes: 800, keptDays: null })).toContain(" 25.9 GB");
  expect(tellMonth(load, { bytes: 800, keptDays: 3 })).toContain(" 2.6 GB");
  expect(tellMonth({ ...load, ...shop }, { bytes: 800, keptDays: 3 })).toContain(" 28.5 GB");
});

test("what exceeds an allowance is rounded up to a whole million", () => {
  const ofGbS = (gbS: number) => priceOf(prices.activeS, gbS / 0.128).toFixed(2);
  expect([400_000, 400_001, 1_399_999, 1_400_001].map(ofGbS)).toEqual(["0.00", "12.50", "12.50", "25.00"]);
  expect(priceOf(prices.requests, 1_500_000)).toBeCloseTo(0.15);
});
