/** A lot closes 30 seconds after its last bid, and the winner's wallet pays for it. */
import { handle } from "timberline";
import { defineLog } from "timberline/client";
import * as z from "zod";

const Bid = z.object({ type: z.literal("bid"), amount: z.int().positive() });
const Open = z.object({ type: z.literal("open"), reserve: z.int() });
const Step = z.object({ type: z.enum(["close", "paid", "declined"]) });
const lots = defineLog("lots/:lot", z.union([Bid, Open, Step]));
const wallets = defineLog("users/:user/wallet", z.object({ lot: z.string(), price: z.int() }));

export const auction = handle(
  "auction",
  {
    logs: lots,
    state: { phase: "not open", high: 0, leader: "", reserve: 0 },
    // Users can only bid, and never see the reserve.
    expose: { call: Bid, state: ["phase", "high", "leader"] },
  },
  ({ json, caller }, { state, setTimer, emit, params }) => {
    if (json.type === "open" && state.phase === "not open") {
      state.phase = "open";
      state.reserve = json.reserve;
    }
    if (json.type === "bid") {
      if (!caller || state.phase !== "open" || json.amount <= state.high) return false;
      state.high = json.amount;
      state.leader = caller;
      setTimer("close", { json: { type: "close" } }, { delay: "30s" }); // replaces the last one
    }
    if (json.type === "close" && state.phase === "open") {
      state.phase = state.high >= state.reserve ? "closed" : "not sold";
      const charge = { lot: params.lot, price: state.high };
      if (state.phase === "closed") emit(wallets.of({ user: state.leader }), { json: charge });
    }
    if (json.type === "paid") state.phase = "sold";
    if (json.type === "declined") state.phase = "not sold";
    return true;
  },
);

export const wallet = handle(
  "wallet",
  { logs: wallets, state: { balance: 100 }, expose: { state: ["balance"] } },
  ({ json: { lot, price } }, { state, emit }) => {
    const type = price <= state.balance ? "paid" : "declined";
    if (type === "paid") state.balance -= price;
    emit(lots.of({ lot }), { json: { type } });
  },
);
