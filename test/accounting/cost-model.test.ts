import { expect, test } from "vitest";
import { countWork } from "../../scripts/cost/count.ts";
import { compare, nodesIn, TOLERANCE, tellMonth } from "../../scripts/cost/month.ts";
import { workOf } from "../../src/tools/cli/cost.ts";
import { searchSize } from "../suite/nightly.ts";

const three = ["wnam", "enam", "weur"];
const shop = { handlers: 1, emits: true };

const usual = [
  { what: "ten logs and a reader", regions: three, terms: { appendsPerS: 10, logs: 10, readers: 1 } },
  { what: "a handler", regions: three, terms: { appendsPerS: 5, ...shop } },
  { what: "lone orders in one region", regions: ["wnam"], terms: { appendsPerS: 0.4, ...shop } },
];
const retention = {
  what: "retention",
  regions: three,
  terms: { appendsPerS: 5, handlers: 1, hasRetention: true },
};

// A stall changes the load: records pile up, and share entries. A wrong model fails each attempt.
test.concurrent.for(searchSize({ usual, nightly: [...usual, retention] }))(
  "the model is within 10 % of the bill for $what",
  { retry: 3 },
  async ({ regions, terms }, { annotate }) => {
    const load = { readers: 0, ...nodesIn(regions), ...terms };
    // Each node deletes its trimmed rows in bursts, at its own times. A short bill may miss half of them.
    const seconds = terms === retention.terms ? 50 : 15;
    const { text, off } = compare(workOf(load), await countWork(load, regions, seconds), load);
    await annotate(text);
    expect(Math.abs(off), text).toBeLessThanOrEqual(TOLERANCE);
  },
);

test("retention bounds the storage of a month, but not that of the outputs", () => {
  const load = { appendsPerS: 10, readers: 0, ...nodesIn(["wnam"]) };
  expect(tellMonth(load, { bytes: 800, keptDays: null })).toContain(" 25.9 GB");
  expect(tellMonth(load, { bytes: 800, keptDays: 3 })).toContain(" 2.6 GB");
  expect(tellMonth({ ...load, ...shop }, { bytes: 800, keptDays: 3 })).toContain(" 28.5 GB");
});
