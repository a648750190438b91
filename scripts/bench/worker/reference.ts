/** The Worker of the reference application. The variable `RECEIVER` is the URL that it sends orders to. */

import { env } from "cloudflare:workers";
import { Hono } from "hono";
import { z } from "zod";
import { TimberlineError } from "../../../src/client/index.ts";
import { client, handle, timberline } from "../../../src/index.ts";
import { ALL_ORDERS, invoicesLog } from "../reference/workload.ts";
import { declareAccounts } from "./accounts.ts";

export { TimberlineCache, TimberlineNode, TimberlineRunner } from "../../../src/index.ts";

const {
  RECEIVER = "",
  HANDLERS,
  ACCOUNTS,
} = env as Partial<Record<"RECEIVER" | "HANDLERS" | "ACCOUNTS", string>>;
const orders = { logs: ALL_ORDERS, schema: z.object({ price: z.number().positive() }) };

if (HANDLERS === "true") {
  handle("invoicing", orders, (order, { log, emit }) => {
    emit(invoicesLog(log), { json: { order: order.seq, total: order.json.price } });
  });

  handle("shipping", orders, async (order, { log, signal }) => {
    const url = `${RECEIVER}${log}/${order.seq}`;
    const response = await fetch(url, { method: "POST", body: JSON.stringify(order.json), signal });
    if (!response.ok) throw new Error(`The receiver answered ${response.status}.`);
  });
}

// On the bad day, noisy tenants share the cluster with the shop.
if (ACCOUNTS === "true") declareAccounts();

const app = new Hono();
app.post("/shop/:log", async (c) => {
  try {
    return c.json(await client.log(c.req.param("log")).append({ json: await c.req.json() }));
  } catch (error) {
    if (!(error instanceof TimberlineError)) throw error;
    return c.json({ type: `/problems/${error.problem.kind}` }, 503);
  }
});
app.route("/", timberline());

// biome-ignore lint/style/noDefaultExport: the entry point of a Worker is its default export.
export default app;
