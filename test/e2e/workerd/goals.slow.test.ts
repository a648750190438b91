/** The goals for a cluster's bill, as caps. Only the benchmark has the huge ones, and those still missed. */
import { env } from "cloudflare:workers";
import { expect, test } from "vitest";
import type { BillName } from "../../../scripts/bench/storage/figure.ts";
import { inObject } from "./bare.ts";
import { goals } from "./bills/goals.ts";

const usual: readonly BillName[] = ["log"];
const nightly: readonly BillName[] = [
  ...usual,
  "shop",
  "lone",
  "idle",
  "replacement",
  "copies",
  "young",
  "timers",
  "outage",
];

test.for(env.IS_NIGHTLY ? nightly : usual)("the bill meets its goals: %s", { timeout: 900_000 }, (name) =>
  inObject(async ({ storage }) => {
    const newDisk = () => storage.deleteAll().then(() => storage);
    for (const { what, value, goal } of await goals[name]({ newDisk, isQuick: true }))
      if (goal !== undefined) expect.soft(value, what).toBeLessThanOrEqual(goal);
  }),
);
