import type { BilledWork } from "../../../src/tools/cli/cost.ts";

export interface Figure {
  readonly what: string;
  readonly value: number;
  /** The most that the value may be. */
  readonly goal: number | undefined;
  readonly detail?: string;
  /** The whole bill of one action, if the value is its rows. */
  readonly work?: BilledWork;
}

/** The bills of `test/e2e/workerd/bills/goals.ts`, the quickest first. */
export const billNames = [
  "log",
  "lone",
  "replacement",
  "young",
  "tenth",
  "shop",
  "timers",
  "calls",
  "states",
  "idle",
  "producers",
  "customers",
  "ids",
  "copies",
  "outage",
] as const;

export type BillName = (typeof billNames)[number];
