import { env } from "cloudflare:workers";
import { handle, handleBatch } from "timberline";
import { invoices, orders, prices } from "../logs.ts";

// What a handler emits is stored exactly once, so no order gets two invoices.
handle("invoicing", { logs: orders }, ({ json: order }, { emit, params }) => {
  const cents = prices[order.product] * order.quantity;
  emit(invoices.of(params), { json: { ...order, cents } });
});

// A write to D1 can be repeated after a crash. The record's id is the primary key, so it counts once.
handleBatch("sales", { logs: invoices }, async (records, { params }) => {
  const insert = env.DB.prepare("INSERT OR IGNORE INTO sales (id, user, product, cents) VALUES (?, ?, ?, ?)");
  await env.DB.batch(records.map(({ id, json }) => insert.bind(id, params.id, json.product, json.cents)));
});
