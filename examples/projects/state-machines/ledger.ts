/** An account that is never overdrawn, however many callers withdraw at once. */
import { handle } from "timberline";
import { defineLog } from "timberline/client";
import * as z from "zod";

/** A negative amount is a withdrawal. */
const accounts = defineLog("accounts/:id", z.object({ amount: z.int() }));

export const ledger = handle("ledger", { logs: accounts, state: { balance: 0 } }, ({ json }, { state }) => {
  const paid = state.balance + json.amount >= 0;
  if (paid) state.balance += json.amount;
  // A refusal is a result. An error would be retried.
  return { paid, balance: state.balance };
});
