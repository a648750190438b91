import { expect, test } from "vitest";
import { seedsFrom } from "../search.ts";
import { commonCases, missedBy } from "./coverage.ts";
import { simulateSnapshots } from "./simulate.ts";

test("a few seeds find nothing, and reach the common cases of a snapshot", () => {
  expect(missedBy(seedsFrom(1, 11), commonCases)).toEqual([]);
});

test("the same seed gives the same run", () => {
  expect({ ...simulateSnapshots(7, 1_000, true), lines: [] }).toEqual(simulateSnapshots(7, 1_000));
});
