import { Hono } from "hono";
import * as z from "zod";
import { defineLog, handle, timberline } from "../../../src/index.ts";

export { TimberlineNode, TimberlineRunner } from "../../../src/index.ts";

const accounts = defineLog("accounts/:id", z.object({ amount: z.int(), to: z.string().optional() }));

const ledger = handle(
  "ledger",
  { logs: accounts, state: { balance: 0 } },
  async ({ json, id }, { state }) => {
    await scheduler.wait(1);
    if (state.balance + json.amount < 0) return { paid: false };
    state.balance += json.amount;
    if (json.to !== undefined) await ledger.call({ id: json.to }, { json: { amount: -json.amount } }, { id });
    return { paid: true };
  },
);

export default new Hono()
  .route("/log", timberline())
  .post("/withdraw/:id", async (c) => c.json(await ledger.call(c.req.param(), { json: { amount: -1 } })));
