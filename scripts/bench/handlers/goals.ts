import { measureBacklogs } from "./backlog.ts";
import { measureBills } from "./bill.ts";
import { measureIdleLogs } from "./idle-logs.ts";
import { withShop } from "./shop.ts";
import { measureLatencies, measureOutages } from "./times.ts";

/** The rows for the README's application, by their names in `--only`. `trace` prints the Worker's log. */
export const handlerGoals = {
  invoice: (trace: boolean) => withShop({}, trace, measureLatencies),
  outages: (trace: boolean) => withShop({}, trace, measureOutages),
  backlog: measureBacklogs,
  bill: (trace: boolean) => withShop({}, trace, measureBills),
  "idle-logs": measureIdleLogs,
};
