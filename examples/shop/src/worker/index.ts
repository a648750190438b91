import { env } from "cloudflare:workers";
import { Hono } from "hono";
import { client, type Permissions, scheduled, timberline } from "timberline";
import { encodeId, isProblem } from "timberline/client";
import * as z from "zod";
import { Order, orders } from "../logs.ts";
import { jsonBody, limits } from "./input.ts";
import { login, userOf } from "./login.ts";
import "./handlers.ts";

export { TimberlineNode, TimberlineRunner } from "timberline";

const app = new Hono();
app.route("/api", login);

// The page chooses the id, so an order that it sends twice is stored once.
app.post("/api/orders", limits, jsonBody(Order.extend({ id: z.uuid() })), async (c) => {
  const user = await userOf(c.req.raw);
  if (user === null) return c.text("Log in first.", 401);
  const { id, ...order } = c.req.valid("json");
  try {
    const { start } = await client.log(orders.of({ id: user.id })).append({ json: order }, { id });
    return c.json({ order: start }, 201);
  } catch (error) {
    if (isProblem(error, "batch-mismatch")) return c.text("This id belongs to another order.", 422);
    throw error;
  }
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
