import { expect, test } from "vitest";
import { type Customer, judgeCustomer } from "./judge-shop.ts";

const order = (seq: number | null, price = 5) => ({ seq, price, sentMs: 0, endedMs: 100 });
const invoice = (order: number, atMs = 200) => ({ order, total: 5, atMs });
const shipment = (seq: number, calledMs: number) => ({ seq, calledMs, acceptedMs: calledMs + 200 });

const served: Customer = {
  log: "orders/1",
  tail: 2,
  orders: [order(0), order(1)],
  garbage: [],
  letters: { shipping: [] },
  invoices: [invoice(0), invoice(1)],
  shipments: [shipment(0, 200), shipment(1, 400), shipment(0, 900)],
  isHealthy: true,
};

const late = { invoices: [invoice(0), invoice(1, 15_100)] };
const failed = { orders: [order(0), order(null)] };

test("a shipment may be repeated, and an outage excuses a delay or a failure", () => {
  expect(judgeCustomer(served, [])).toEqual([]);
  for (const change of [late, failed])
    expect(judgeCustomer({ ...served, ...change }, [{ fromMs: 50, toMs: 8_000 }])).toEqual([]);
});

test.each<[string, Partial<Customer>]>([
  ["the invoices have 1 instead of nothing", { invoices: [invoice(0), invoice(1), invoice(1)] }],
  ["the invoices have 1 instead of 0", { invoices: [invoice(1), invoice(0)] }],
  ["the invoices have nothing instead of 1", { invoices: [invoice(0)] }],
  ["order 1 was acknowledged, but has no invoice over 6", { orders: [order(0), order(1, 6)] }],
  ["order 0 was acknowledged, but has no invoice over 5", { orders: [order(0), order(0)] }],
  ["it has more records than were sent", { orders: [order(0)] }],
  ["an order failed at 100 ms, without an outage", failed],
  ["the letters of shipping have 1 instead of nothing", { letters: { shipping: [1] } }],
  ["the letters of shipping have nothing instead of 2", { tail: 3, garbage: [2] }],
  ["order 1 was never shipped", { shipments: [shipment(0, 200)] }],
  ["order 1 was shipped out of turn", { shipments: [shipment(0, 200), shipment(1, 300)] }],
  ["order 1 waited 15000 ms for its invoice", late],
  ["order 1 waited 60000 ms for its shipment", { shipments: [shipment(0, 200), shipment(1, 60_400)] }],
])("it finds that %s", (finding, change) => {
  expect(judgeCustomer({ ...served, ...change }, [])).toContain(`orders/1: ${finding}`);
});
