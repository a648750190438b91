import { expect, test } from "vitest";
import { keptFigures } from "../../scripts/bench/figures.ts";
import { ORDERS_PER_SECOND } from "../../scripts/bench/reference/workload.ts";
import { countWork } from "../../scripts/cost/count.ts";
import { compare, distancesOf, fullWorkOf, scaled, TOLERANCE, tellMonth } from "../../scripts/cost/month.ts";
import { shopLoad, shopRecords } from "../../scripts/cost/shop.ts";
import { priceOf, prices, workOf } from "../../src/tools/cli/cost.ts";
import { searchSize } from "../suite/nightly.ts";

const three = ["wnam", "enam", "weur"];
const shop = { handlers: 1, emitting: 1 };

const usual = [
  { what: "ten logs and a reader", regions: three, terms: { appendsPerS: 10, logs: 10, readers: 1 } },
  {
    what: "a handler that waits, many logs and distant producers",
    regions: three,
    terms: { appendsPerS: 5, logs: 40, waitMs: 200, ...shop },
  },
  { what: "lone orders in one region", regions: ["wnam"], terms: { appendsPerS: 0.4, ...shop } },
];
const retention = {
  what: "retention",
  regions: three,
  terms: { appendsPerS: 5, handlers: 1, hasRetention: true },
};
const calls = {
  what: "calls with state and timers",
  regions: three,
  terms: { appendsPerS: 5, logs: 40, handlers: 1, areCalls: true, hasState: true, setsTimers: true },
};

// A stall changes the load: records pile up, and share entries. A wrong model fails each attempt.
test.concurrent.for(searchSize({ usual, nightly: [...usual, retention, calls] }))(
  "the model is within 10 % of the bill for $what",
  { retry: 3 },
  async ({ regions, terms }, { annotate }) => {
    const places = { nodes: regions, producers: "waitMs" in terms ? regions : ["wnam"] };
    const load = { readers: 0, ...distancesOf(places), ...terms };
    const { text, off } = compare(workOf(load), await countWork(load, places, 15), load);
    await annotate(text);
    expect(Math.abs(off), text).toBeLessThanOrEqual(TOLERANCE);
  },
);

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
