import { expect, test } from "vitest";
import type { Customer } from "./judge-shop.ts";
import { asRestored, type Calm, judgeCalms, judgeEventually } from "./judge-soak.ts";

const calm: Calm = { pid: 2, heapMegabytes: [38, 42], orders: [{ seq: 0 }] };
const first = { ...calm, pid: 1, heapMegabytes: [20] };

test.each<[Partial<Calm>, string[]]>([
  [{ heapMegabytes: [40, 48] }, []],
  [{ heapMegabytes: [44, 44.2] }, ["the heap has grown from 40.0 to 44.1 MB"]],
  [{ heapMegabytes: [] }, ["the heap was not measured"]],
  [{ pid: 3 }, ["workerd was replaced after the second quarter"]],
  [{ orders: [{ seq: 0 }, { seq: null }] }, ["quarter 4 acknowledged only 1 of 2 orders without a fault"]],
  [{ orders: [] }, ["quarter 4 acknowledged only 0 of 0 orders without a fault"]],
])("a last quarter with %j has the findings %j", (change, findings) => {
  expect([...judgeCalms([first, calm, calm, { ...calm, ...change }])]).toEqual(findings);
});

const backup = { beganMs: 100, endedMs: 200, restoredMs: 60_000 };
const order = (seq: number | null, endedMs: number) => ({ seq, price: 5, sentMs: 0, endedMs });
const shippedAt = (calledMs: number) => [{ seq: 0, calledMs, acceptedMs: calledMs + 1 }];

const restored: Customer = {
  log: "orders/1",
  tail: 1,
  orders: [order(0, 50), order(null, 60), order(1, 150)],
  garbage: [],
  letters: {},
  invoices: [{ order: 0, total: 5, atMs: 70_000 }],
  shipments: shippedAt(150),
  isHealthy: true,
};

test.each<[Partial<Customer>, string[]]>([
  [{}, []],
  [{ shipments: shippedAt(70_000) }, []],
  [{ shipments: shippedAt(300) }, ["orders/1: order 0 was never shipped"]],
  [{ tail: 0, invoices: [] }, ["orders/1: order 0 was acknowledged, but has no invoice over 5"]],
])("a restored customer with %j has the findings %j", (change, findings) => {
  expect(judgeEventually(asRestored({ ...restored, ...change }, backup))).toEqual(findings);
});
