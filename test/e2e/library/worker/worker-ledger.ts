import { Hono } from "hono";
import * as z from "zod";
import { defineLog, handle, timberline } from "../../../../src/index.ts";

export { TimberlineNode, TimberlineRunner } from "../../../../src/index.ts";

const accounts = defineLog(
  "accounts/:id",
  z.object({ amount: z.int(), to: z.string().optional(), calls: z.string().optional() }),
);

const ledger = handle(
  "ledger",
  { logs: accounts, state: { balance: 0 }, allowLoops: true },
  async ({ json, id }, { state, emit }) => {
    await scheduler.wait(1);
    if (state.balance + json.amount < 0) return { paid: false };
    state.balance += json.amount;
    const credit = { json: { amount: -json.amount } };
    if (json.to !== undefined) emit(accounts.of({ id: json.to }), credit);
    if (json.calls !== undefined) await ledger.call({ id: json.calls }, credit, { id });
    return { paid: true };
  },
);

export default new Hono()
  .route("/log", timberline())
  .post("/withdraw/:id", async (c) => c.json(await ledger.call(c.req.param(), { json: { amount: -1 } })));
