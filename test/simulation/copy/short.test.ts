import { expect, test } from "vitest";
import { seedsFrom } from "../search.ts";
import { commonCases, missedBy } from "./coverage.ts";
import { simulateCopies } from "./simulate.ts";

test("a few seeds find nothing, and reach the common cases of a copy", () => {
  expect(missedBy(seedsFrom(1, 10), commonCases)).toEqual([]);
});

test("the same seed gives the same run", () => {
  expect({ ...simulateCopies(7, 1_000, true), lines: [] }).toEqual(simulateCopies(7, 1_000));
});
