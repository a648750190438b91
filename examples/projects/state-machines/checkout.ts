/** Cancels an order that stays unpaid for a day. An order is never both paid and cancelled. */
import { handle } from "timberline";
import { defineLog } from "timberline/client";
import * as z from "zod";

const logs = defineLog("orders/:id", z.enum(["place", "pay", "expire"]));
const initial: { status: "new" | "unpaid" | "paid" | "cancelled" } = { status: "new" };

export const checkout = handle("checkout", { logs, state: initial }, ({ json, emittedBy }, context) => {
  const { state, setTimer, cancelTimer, emit, params } = context;
  if (json === "place" && state.status === "new") {
    state.status = "unpaid";
    setTimer("expire", { json: "expire" }, { delay: "1d" });
  }
  if (json === "pay" && state.status === "unpaid") {
    state.status = "paid";
    cancelTimer("expire");
  }
  // Only our own timer counts.
  if (json === "expire" && emittedBy === "checkout") {
    state.status = "cancelled";
    emit("cancellations", { json: params.id });
  }
  return state.status;
});
