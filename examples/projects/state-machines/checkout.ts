/** Cancels an order that stays unpaid for a day. An order is never both paid and cancelled. */
import { handle } from "timberline";
import { defineLog } from "timberline/client";
import * as z from "zod";

const logs = defineLog("orders/:id", z.enum(["place", "pay", "expire"]));
const initial: { status: "new" | "unpaid" | "paid" | "cancelled" } = { status: "new" };

export const checkout = handle("checkout", { logs, state: initial }, (record, { state, emit, params }) => {
  const { json, emittedBy } = record;
  if (json === "place" && state.status === "new") {
    state.status = "unpaid";
    emit(logs.of(params), { json: "expire" }, { delay: "1d" });
  }
  if (json === "pay" && state.status === "unpaid") state.status = "paid";
  // Only our own timer counts. It also fires for a paid order, and then does nothing.
  if (json === "expire" && emittedBy === "checkout" && state.status === "unpaid") {
    state.status = "cancelled";
    emit("cancellations", { json: params.id });
  }
  return state.status;
});
