import { env } from "cloudflare:workers";
import { Hono } from "hono";
import { type Permissions, scheduled, timberline } from "timberline";
import { encodeId, isProblem } from "timberline/client";
import * as z from "zod";
import { Order, Payment } from "../logs.ts";
import { stock } from "./handlers.ts";
import { jsonBody, limits } from "./input.ts";
import { login, userOf } from "./login.ts";

export { TimberlineNode, TimberlineRunner } from "timberline";

const app = new Hono();
app.route("/api", login);

// The page chooses the id, so an order that it sends twice counts once, and gets the same answer.
app.post("/api/orders", limits, jsonBody(Order.extend({ id: z.uuid() })), async (c) => {
  const user = await userOf(c.req.raw);
  if (user === null) return c.text("Log in first.", 401);
  const { id, ...order } = c.req.valid("json");
  const json = { type: "order", user: user.id, ...order } as const;
  try {
    const result = await stock.call({ product: order.product }, { json }, { id: `${user.id}:${id}` });
    return result.invoice ? c.json(result.invoice, 201) : c.text(result.refusal, 409);
  } catch (error) {
    if (isProblem(error, "batch-mismatch")) return c.text("This id belongs to another order.", 422);
    throw error;
  }
});

// This only starts the payment. The page sees its outcome in the user's invoices.
app.post("/api/payments", limits, jsonBody(Payment), async (c) => {
  const user = await userOf(c.req.raw);
  if (user === null) return c.text("Log in first.", 401);
  const { product, number } = c.req.valid("json");
  const result = await stock.call({ product }, { json: { type: "pay", user: user.id, number } });
  return result.invoice ? c.json(result.invoice, 202) : c.text(result.refusal, 409);
});

app.get("/api/spending", async (c) => {
  const user = await userOf(c.req.raw);
  if (user === null) return c.text("Log in first.", 401);
  const query = "SELECT product, sum(cents) AS cents FROM sales WHERE user = ? GROUP BY 1 ORDER BY 2 DESC";
  const { results } = await env.DB.prepare(query).bind(user.id).all();
  return c.json(results);
});

/** A page may only read, and only its user's logs. An open connection is checked again after five minutes. */
async function authorize(request: Request): Promise<Permissions | null> {
  const user = await userOf(request);
  return (
    user && { actions: ["read"], prefix: `users/${encodeId(user.id)}/`, expiresAt: Date.now() + 300_000 }
  );
}
app.route("/api/log", timberline({ authorize }));

// With a cron trigger and a bucket, `scheduled` makes backups.
export default { fetch: app.fetch, scheduled };
