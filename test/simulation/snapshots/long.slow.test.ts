import { expect, test } from "vitest";
import { seedsFrom } from "../search.ts";
import { missedBy, rareCases } from "./coverage.ts";

test("more seeds find nothing, and reach the rare cases of a snapshot", () => {
  expect(missedBy(seedsFrom(11, 80), rareCases)).toEqual([]);
});
