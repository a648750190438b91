/** A running total for each customer. Writers just append, and a page can follow the totals. */
import { handle } from "timberline";
import { defineLog } from "timberline/client";
import * as z from "zod";

const purchases = defineLog("purchases/:customer", z.object({ cents: z.int() }));
const totals = defineLog("totals/:customer", z.object({ cents: z.int() }));

handle("totals", { logs: purchases, state: { cents: 0 } }, ({ json }, { state, emit, params }) => {
  state.cents += json.cents;
  emit(totals.of(params), { json: state });
});
