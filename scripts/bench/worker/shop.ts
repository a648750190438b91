/** A shop with one log of orders. The variable `ORDERS` may give its handler a pattern instead of one log. */
import { env } from "cloudflare:workers";
import { Hono } from "hono";
import { z } from "zod";
import { client, handle, timberline } from "../../../src/index.ts";

export { TimberlineCache, TimberlineNode, TimberlineRunner } from "../../../src/index.ts";

const { ORDERS: logs = "orders" } = env as { readonly ORDERS?: string };
const Order = z.object({ price: z.number().positive() });

handle("invoicing", { logs, schema: Order }, (order, { emit }) => {
  emit("invoices", { json: { order: order.seq, total: order.json.price } });
});

const app = new Hono();
app.post("/orders", async (c) => c.json(await client.log("orders").append({ json: await c.req.json() })));
app.route("/", timberline());

// biome-ignore lint/style/noDefaultExport: the entry point of a Worker is its default export.
export default app;
