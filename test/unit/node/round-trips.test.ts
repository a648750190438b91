import { expect, test } from "vitest";
import { ObjectCounters } from "../../../src/node/measures.ts";

test("a round trip is the shortest of the last 16 calls to a peer that answers", () => {
  const counters = new ObjectCounters(Date.now);
  for (const ms of [5, ...Array(15).fill(40)]) counters.answered(2, ms);
  counters.answered(3, 90);
  expect(counters.measures.roundTripsMs).toEqual({ 2: 5, 3: 90 });
  counters.answered(2, 60);
  expect(counters.measures.roundTripsMs).toEqual({ 2: 40, 3: 90 });
  counters.lost(3);
  expect(counters.measures.roundTripsMs).toEqual({ 2: 40 });
});
