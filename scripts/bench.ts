/** The command `npm run bench`. It parses the options and starts one of the measurements in `bench/`. */

import { choiceOf, contenderNames, workloadNames } from "./bench/choice.ts";
import { printCheck } from "./bench/commands/check.ts";
import { printCold } from "./bench/commands/cold.ts";
import { printComparison } from "./bench/commands/compare.ts";
import { printAgedBill, printReference, scenarioNames } from "./bench/commands/reference.ts";
import { handlerRowNames, kindNames, printRegions, rowNames, setupNames } from "./bench/commands/regions.ts";
import { printRetention } from "./bench/commands/retention.ts";
import { printStorage, storageNames } from "./bench/commands/storage.ts";
import { printTransfer, transferNames } from "./bench/commands/transfer.ts";
import { storageDirectory, TMPFS, warnIfBusy } from "./bench/machine.ts";
import { integerOption, parseCommandLine, runProgram } from "./options.ts";

const USAGE = `Usage: npm run bench -- [options]

Compares a cluster of three nodes with other systems, all on this machine, in alternating rounds.
The most stable figure is the servers' processor time relative to the skeleton: three objects that make the
same writes and calls without Raft. Other load on the machine affects both, but barely changes their ratio.

  --only NAMES        Contenders and workloads, or families of workloads: --only skeleton,timberline,append
  --rounds N          Rounds over all workloads and contenders (default 5)
  --seconds N         Length of one measurement (default 2)
  --quick             One round, with measurements of one second
  --disk              Storage on disk instead of ${TMPFS}
  --check             Compares only the processor times with those that "npm run figures" has kept; exits with 1 if one is higher
  --regions           Measures latencies, pauses and handlers between distant regions instead: see below
  --reference         Measures the reference application under open load and faults instead: see below
  --bill              Measures the reference application's bill on a live cluster instead, in 40 minutes
  --retention         Measures instead how late retention is among 30,000 logs
  --storage           Measures bills in simulated time, and the store of one node instead: see below
  --cold              Measures new isolates instead: their start, their first request, and waking evicted nodes
  --transfer          Measures long reads, ingestion, a backup and a restore instead: see below
  --help              Shows this help

Contenders: ${contenderNames.join(", ")}
Workloads: ${workloadNames.join(", ")}

With --regions:
  --only NAMES        Clusters and rows. A named row shows each kind of request, by default with three nodes
  --kinds NAMES       Only these kinds of requests during a fault
  --from REGION       Where the requests come from: wnam, enam or weur (default: the region of the fault)
  --seconds N         How long a fault lasts (default: up to 5), or the jitter of the row calm (default 600)
  --trace             Prints the Worker's log, with each vote and change of role

Clusters: ${setupNames.join(", ")}
Rows: ${rowNames.join(", ")}
Rows of handlers: ${handlerRowNames.join(", ")}
Kinds: ${kindNames.join(", ")}

With --cold:
  --against FOLDER    Also measures another checkout, in alternating rounds. Run "npm ci" there first

With --transfer, after "npm run build":
  --only NAMES        Some of: ${transferNames.join(", ")}
  --against FOLDER    Also measures the restore of another checkout. Run "npm ci" there first
  --quick             One round, with a fifth of the records

With --storage:
  --only NAMES        Some of: ${storageNames.join(", ")}
  --quick             Bills one checkpoint instead of three, with fewer idle logs and smaller copies

With --reference:
  --only NAMES        Scenarios. Each runs on a new cluster
  --timeline          Also prints a line for each second
  --rate N            The usual load, in orders a second (default 30). Scenarios with one isolate send 100
  --no-handlers       Leaves out both handlers, which take much of the thread
  --capacity N        The capacity that the scenario overload triples (default: it is measured first)
  --client            Appends through the Worker's client, which retries, instead of the HTTP API
  --trace             Prints the Worker's log, with each vote and change of role

Scenarios: ${scenarioNames.join(", ")}`;

// An interrupted run stops its servers, and removes their storage.
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(1));

await runProgram(USAGE, async () => {
  const { values } = parseCommandLine({
    options: {
      only: { type: "string", default: "" },
      rounds: { type: "string", default: "5" },
      seconds: { type: "string" },
      quick: { type: "boolean", default: false },
      disk: { type: "boolean", default: false },
      check: { type: "boolean", default: false },
      regions: { type: "boolean", default: false },
      kinds: { type: "string", default: "" },
      from: { type: "string" },
      trace: { type: "boolean", default: false },
      reference: { type: "boolean", default: false },
      bill: { type: "boolean", default: false },
      timeline: { type: "boolean", default: false },
      rate: { type: "string", default: "30" },
      "no-handlers": { type: "boolean", default: false },
      capacity: { type: "string" },
      client: { type: "boolean", default: false },
      retention: { type: "boolean", default: false },
      storage: { type: "boolean", default: false },
      cold: { type: "boolean", default: false },
      transfer: { type: "boolean", default: false },
      against: { type: "string" },
    },
  });
  if (values.reference) return printReference(values);
  if (values.bill) return printAgedBill();
  if (values.storage) return printStorage(values.only, values.quick);
  const rounds = values.quick ? 1 : integerOption("rounds", values.rounds, 1, 100);
  if (values.transfer) return printTransfer({ ...values, rounds });
  if (values.cold) return printCold(rounds, values.against);
  const asked = values.seconds === undefined ? undefined : integerOption("seconds", values.seconds, 1, 3_600);
  if (values.regions) return printRegions({ ...values, seconds: asked });
  const seconds = values.quick ? 1 : (asked ?? 2);
  if (values.retention) return printRetention();
  const choice = choiceOf(values.only);
  warnIfBusy();
  const options = { directory: storageDirectory(values.disk), rounds, seconds };
  if (values.check) return printCheck(options, choice.workloads);
  await printComparison({ ...options, ...choice });
});
