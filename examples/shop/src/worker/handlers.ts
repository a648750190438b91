import { env } from "cloudflare:workers";
import { handle, handleBatch } from "timberline";
import { invoices, products } from "../logs.ts";
import { provider } from "./provider.ts";

// The card is charged here, after the decision is committed. A provider may take the money and still answer
// with an error. So this handler asks until it knows, always with the record's id as the idempotency key.
handle("payments", { logs: invoices, maxRetries: Infinity }, async ({ id, json }, { emit, params }) => {
  if (json.status !== "paying") return;
  const type = await provider.charge(params.id, json.cents, id);
  emit(products.of({ product: json.product }), { json: { type, number: json.number } });
});

// A write to D1 can be repeated after a crash. The record's id is the primary key, so it counts once.
handleBatch("sales", { logs: invoices }, async (records, { params }) => {
  const paid = records.filter(({ json }) => json.status === "paid");
  if (paid.length === 0) return;
  const insert = env.DB.prepare("INSERT OR IGNORE INTO sales (id, user, product, cents) VALUES (?, ?, ?, ?)");
  await env.DB.batch(paid.map(({ id, json }) => insert.bind(id, params.id, json.product, json.cents)));
});
