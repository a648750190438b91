import { expect, test } from "vitest";
import { RoundTrips } from "../../src/node/measures.ts";

test("a round trip is the shortest of the last 16 calls to a peer that answers", () => {
  const roundTrips = new RoundTrips();
  for (const ms of [5, ...Array(15).fill(40)]) roundTrips.answered(2, ms);
  roundTrips.answered(3, 90);
  expect(roundTrips.shortestMs).toEqual({ 2: 5, 3: 90 });
  roundTrips.answered(2, 60);
  expect(roundTrips.shortestMs).toEqual({ 2: 40, 3: 90 });
  roundTrips.lost(3);
  expect(roundTrips.shortestMs).toEqual({ 2: 40 });
});
