import { expect, test } from "vitest";
import { recoveries } from "./recoveries.ts";

const read = (beganMs: number, endedMs: number) => ({ beganMs, endedMs });

test("the cluster has recovered with the first read that began after the fault", () => {
  const reads = [read(5, 12), read(20, 90), read(40, 60)];
  expect(recoveries([10, 30], reads)).toEqual([50, 30]);
});

test("a fault after the last read has no recovery", () => {
  expect(recoveries([10], [read(5, 12)])).toEqual([]);
});
