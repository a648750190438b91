import { measureAccounts } from "./accounts.ts";
import { measureBacklogs } from "./backlog.ts";
import { measureBills } from "./bill.ts";
import { measureIdleLogs } from "./idle-logs.ts";
import { measureCallOutages, measureCalls, measureTimers } from "./ledger.ts";
import { measureBadLogs, measureSlowJobs, measureWideBacklog } from "./many-logs.ts";
import { neighborGoals } from "./neighbors.ts";
import { withShop } from "./shop.ts";
import { measureStateReaders } from "./state-readers.ts";
import { measureLatencies, measureOutages } from "./times.ts";
import { measureWakes } from "./wake.ts";

/** The rows for handlers, by their names in `--only`. `trace` prints the Worker's log. */
export const handlerGoals = {
  invoice: (trace: boolean) => withShop({}, trace, measureLatencies),
  outages: measureOutages,
  backlog: measureBacklogs,
  bill: (trace: boolean) => withShop({}, trace, measureBills),
  "idle-logs": measureIdleLogs,
  "slow-jobs": measureSlowJobs,
  "wide-backlog": measureWideBacklog,
  "bad-logs": measureBadLogs,
  calls: measureCalls,
  wake: measureWakes,
  accounts: measureAccounts,
  "call-outages": measureCallOutages,
  timers: measureTimers,
  "state-readers": measureStateReaders,
  ...neighborGoals,
};
