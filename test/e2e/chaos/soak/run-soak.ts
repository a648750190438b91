/** Runs the reference application on the packed package for a long time, and checks it and its backup. */
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import getPort from "get-port";
import { withDirectory } from "../../../../scripts/bench/directory.ts";
import { withReceiver } from "../../../../scripts/bench/handlers/receiver.ts";
import { inParallel } from "../../../../scripts/bench/handlers/shop.ts";
import { exposeGc } from "../../../../scripts/bench/inspector.ts";
import { Run } from "../../../../scripts/bench/reference/run.ts";
import { Sender } from "../../../../scripts/bench/reference/sender.ts";
import { createCustomers } from "../../../../scripts/bench/reference/shop.ts";
import * as workload from "../../../../scripts/bench/reference/workload.ts";
import {
  type DistantCluster,
  setups,
  withDistantCluster,
} from "../../../../scripts/bench/regions/cluster.ts";
import type { Timberline } from "../../../../src/client/timberline.ts";
import { nodeOptionsFrom } from "../../../../src/protocol/platform/node-options.ts";
import { describeError } from "../../../../src/tools/cli/failure.ts";
import { REFUSAL_NOTICE } from "../../../../src/tools/strict/rules.ts";
import { Trace } from "../../../simulation/world/trace.ts";
import { pack } from "../../../support/package/archive.ts";
import { Receiver } from "../bad-day/receiver.ts";
import { customerOf, remainsOf } from "../bad-day/remains.ts";
import { type Customer, waitsOf } from "../oracle/judge-shop.ts";
import { asRestored, judgeEventually } from "../oracle/judge-soak.ts";
import { describeTimes, firstOf, keep } from "../report.ts";
import { versionBinding } from "../world/chaos-cluster.ts";
import { type Installed, install } from "./installed.ts";
import { Soak } from "./soak.ts";

/**
 * All producers of a region share one simulated isolate. Each of those is a copy of the modules, of 3 MB, in
 * the heap that we measure. With 50 copies, a tenth of the heap would have room for a leak of 16 MB.
 */
const producers = workload.producers.map(({ id, region }) => ({ id: id % workload.regions.length, region }));

/** How long the shop runs before its deployment, as a share of the run. */
const DEPLOYMENT_SHARE = 1 / 60;

/** Prints what happens. Returns whether all checks have passed. */
export async function runSoak(durationMs: number, tarball: string | undefined): Promise<boolean> {
  const receiver = new Receiver();
  const trace = new Trace(true);
  const findings: string[] = [];
  exposeGc();
  await withDirectory(tmpdir(), async (directory) => {
    const installed = await install(tarball ?? pack(directory), directory);
    const port = await getPort({ host: "127.0.0.1" });
    await withReceiver(receiver.listener, (receiverUrl) =>
      play({ installed, directory, port, receiver, receiverUrl, trace, findings }, durationMs),
    );
  }).catch((error: unknown) => findings.push(`the run broke: ${describeError(error)}`));
  const file = keep("soak.txt", [...(trace.lines ?? []), ...findings, ""].join("\n"));
  console.log([...firstOf(findings), `its trace: ${file}`, `${findings.length} findings`].join("\n"));
  return findings.length === 0;
}

interface Site {
  readonly installed: Installed;
  readonly directory: string;
  /** All deployments have the same port. */
  readonly port: number;
  readonly receiver: Receiver;
  readonly receiverUrl: string;
  readonly trace: Trace;
  readonly findings: string[];
}

async function play(site: Site, durationMs: number): Promise<void> {
  const { installed, findings } = site;
  const run = await withDeployment(site, "main", (cluster) =>
    open(site, cluster, DEPLOYMENT_SHARE * durationMs),
  );
  const { url } = run.cluster;
  const backup = { beganMs: 0, endedMs: 0 };
  const backUp = async (): Promise<void> => {
    backup.beganMs = run.nowMs;
    say(site, await installed.command(url, "backup", "shop.backup"));
    backup.endedMs = run.nowMs;
  };

  await withDeployment(site, "main", async (cluster) => {
    say(site, "deployed again");
    await run.drain();
    const setting = { cluster, client: installed.clientOf(url), run, findings, backUp };
    await new Soak({ ...setting, quarterMs: durationMs / 4, say: (text) => say(site, text) }).play();
    printFigures(site, run, await check(site, run, "the shop", (customer) => customer));
  });

  await withDeployment(site, "restored", async () => {
    const times = { ...backup, restoredMs: run.nowMs };
    say(site, await installed.command(url, "restore", "shop.backup"));
    await check(site, run, "the restored shop", (customer) => asRestored(customer, times));
  });
}

/** Runs a new version of the Worker in a new process. Only the storage of earlier ones remains. */
function withDeployment<T>(
  site: Site,
  name: string,
  use: (cluster: DistantCluster) => Promise<T>,
): Promise<T> {
  const worker = {
    entryPoint: site.installed.entryPoint,
    data: join(site.directory, name),
    port: site.port,
    strict: {},
    inspect: true,
    bindings: versionBinding,
    vars: {
      RECEIVER: site.receiverUrl,
      HANDLERS: "true",
      TIMBERLINE_CLUSTER: name,
      // These are the defaults, which a local cluster would change.
      TIMBERLINE_FOLLOW_WRITERS: "on",
      TIMBERLINE_TENANT_QUOTA: String(nodeOptionsFrom({}).tenantQuota),
    },
    onLog({ message }: { readonly message: string }): void {
      site.trace.say(site.receiver.now(), () => `the Worker: ${message}`);
      if (message.startsWith(REFUSAL_NOTICE) || /invariant/i.test(message)) site.findings.push(message);
    },
  };
  return withDistantCluster({ ...setups.three, regions: workload.regions, worker }, false, use);
}

/** Opens the shop, and returns after `ms`. Its load goes on for as long again, through the deployment. */
async function open({ receiver }: Site, cluster: DistantCluster, ms: number): Promise<Run> {
  const sender = new Sender(cluster.url, true);
  await createCustomers(sender, producers);
  const run = new Run({ cluster, sender }, producers);
  receiver.now = () => run.nowMs;
  run.meanwhile(run.load("deployment", workload.ORDERS_PER_SECOND, (2 * ms) / 1_000));
  await setTimeout(ms);
  return run;
}

/** Waits until the handlers have caught up, and then judges each customer as `view` shows it. */
async function check(
  site: Site,
  run: Run,
  name: string,
  view: (customer: Customer) => Customer,
): Promise<readonly Customer[]> {
  const client = site.installed.clientOf(run.cluster.url);
  const remains = await remainsOf(client, site.receiver);
  const customers: Customer[] = [];
  await inParallel(workload.CUSTOMERS, async (at) => {
    const customer = view(await customerOf({ client, run }, remains, workload.ordersLog(at)));
    const findings = [...judgeEventually(customer), ...(await checkRetained(client, customer))];
    if (findings.length > 0) site.trace.say(run.nowMs, () => JSON.stringify(customer));
    site.findings.push(...findings.map((finding) => `${name}: ${finding}`));
    customers.push(customer);
  });
  say(site, `checked ${customers.reduce((sum, { tail }) => sum + tail, 0)} orders of ${name}`);
  return customers;
}

/** The orders that retention keeps must still read as they did when they were invoiced. */
async function checkRetained(
  client: Timberline,
  { log, tail, invoices }: Customer,
): Promise<readonly string[]> {
  const from = Math.max(0, tail - workload.ordersRetention.records);
  const prices = await Array.fromAsync(
    client.log<workload.Order>(log).read({ from }),
    ({ json }) => json.price,
  );
  const totals = invoices.slice(from).map(({ total }) => total);
  return prices.join() === totals.join()
    ? []
    : [`${log}: the orders from ${from} on differ from their invoices`];
}

function printFigures(site: Site, { appends }: Run, customers: readonly Customer[]): void {
  for (const [outcome, some] of Map.groupBy(appends, ({ failure }) => failure ?? "acknowledged"))
    say(
      site,
      `${some.length} orders ${outcome}: ${describeTimes(some.map((one) => one.endedMs - one.dueMs))}`,
    );
  const waits = customers.flatMap((customer) => waitsOf(customer, []));
  for (const [what, some] of Map.groupBy(waits, (wait) => wait.what))
    say(site, `an order's wait for its ${what}: ${describeTimes(some.map(({ ms }) => ms))}`);
}

function say({ trace, receiver }: Site, text: string): void {
  trace.say(receiver.now(), () => `*** ${text}`);
  console.log(`${(receiver.now() / 1_000).toFixed(0).padStart(5)} s  ${text}`);
}
