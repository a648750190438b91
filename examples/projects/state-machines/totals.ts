/** A running total for each customer. Writers just append, and a page can follow the totals. */
import { handle } from "timberline";
import { defineLog } from "timberline/client";
import * as z from "zod";

const purchases = defineLog("purchases/:customer", z.object({ cents: z.int() }));

handle(
  "totals",
  { logs: purchases, state: { cents: 0 }, expose: { state: ["cents"] } },
  ({ json }, { state }) => {
    state.cents += json.cents;
  },
);
