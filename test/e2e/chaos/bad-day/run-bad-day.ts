/** Runs the bad day of the reference application, and then collects and checks what it has left behind. */
import { tmpdir } from "node:os";
import { join } from "node:path";
import { withDirectory } from "../../../../scripts/bench/directory.ts";
import { inParallel } from "../../../../scripts/bench/handlers/shop.ts";
import { withReferenceShop } from "../../../../scripts/bench/reference/shop.ts";
import { CUSTOMERS, invoicesLog, ordersLog } from "../../../../scripts/bench/reference/workload.ts";
import { describeError } from "../../../../src/tools/cli/failure.ts";
import { REFUSAL_NOTICE } from "../../../../src/tools/strict/rules.ts";
import { Trace } from "../../../simulation/world/trace.ts";
import { type Customer, judgeCustomer, WAIT_MS_MAX, waitsOf } from "../oracle/judge-shop.ts";
import { describeTimes, firstOf, keep } from "../report.ts";
import { versionBinding } from "../world/chaos-cluster.ts";
import { WAIT_TIMEOUT_MS } from "../world/scene.ts";
import { until } from "../world/until.ts";
import { Day, erasedLog, garbageLog, hangingLogs } from "./day.ts";
import { Receiver } from "./receiver.ts";
import { customerOf, type Remains, remainsOf } from "./remains.ts";

/** Prints what happened. Returns whether all checks have passed. */
export async function runBadDay(durationMs: number): Promise<boolean> {
  const receiver = new Receiver();
  const trace = new Trace(true);
  const findings: string[] = [];
  const onLog = ({ message }: { readonly message: string }): void => {
    trace.say(receiver.now(), () => `the Worker: ${message}`);
    if (message.startsWith(REFUSAL_NOTICE)) findings.push(message);
  };
  await withDirectory(tmpdir(), (directory) => {
    const worker = {
      data: join(directory, "data"),
      bindings: versionBinding,
      vars: { ACCOUNTS: "true" },
      onLog,
    };
    const options = { client: true, hasHandlers: true, trace: false, listener: receiver.listener, worker };
    return withReferenceShop(options, async (shop) => {
      const day = new Day(shop, { receiver, trace, directory, durationMs });
      await day.play();
      findings.push(...(await check(day, receiver, trace)));
    });
  }).catch((error: unknown) => findings.push(`the run broke: ${describeError(error)}`));
  const file = keep("bad-day.txt", [...(trace.lines ?? []), ...findings, ""].join("\n"));
  console.log([...firstOf(findings), `its trace: ${file}`, `${findings.length} findings`].join("\n"));
  return findings.length === 0;
}

async function check(day: Day, receiver: Receiver, trace: Trace): Promise<readonly string[]> {
  const remains = await remainsOf(day.client, receiver);
  const customers: Customer[] = [];
  await inParallel(CUSTOMERS, async (at) => {
    const log = ordersLog(at);
    if (log === erasedLog) return;
    customers.push({
      ...(await customerOf(day, remains, log)),
      garbage: log === garbageLog ? day.garbage : [],
      isHealthy: log !== garbageLog && !hangingLogs.includes(log),
    });
  });
  for (const customer of customers) trace.say(day.run.nowMs, () => JSON.stringify(customer));
  printFigures(day, customers);
  return [
    ...(await Array.fromAsync(judgeErasure(day, remains))),
    ...customers.flatMap((customer) => judgeCustomer(customer, day.outages)),
  ];
}

async function* judgeErasure(day: Day, { tails, letters, shipments }: Remains): AsyncGenerator<string> {
  for (const log of [erasedLog, invoicesLog(erasedLog)]) if (tails.has(log)) yield `the erased ${log} exists`;
  for (const [handler, all] of letters)
    if (all.some(({ log }) => log === erasedLog)) yield `${handler} has a letter of the erased customer`;
  // A job may have been on its way to a runner.
  if (shipments.get(erasedLog)?.some(({ calledMs }) => calledMs > day.erasedMs + WAIT_MS_MAX))
    yield "the receiver is still called for the erased customer";
  const leftMs = day.erasedMs + WAIT_TIMEOUT_MS - day.run.nowMs;
  if (!(await until(() => day.personalRows() === 0, leftMs, 1_000)))
    yield `${day.personalRows()} rows still have data of the erased customer`;
}

function printFigures({ run, coverage, outages }: Day, customers: readonly Customer[]): void {
  for (const { failure } of run.appends) coverage.count(`orders: ${failure ?? "acknowledged"}`);
  for (const [name, count] of coverage.counts) console.log(`${String(count).padStart(12)}  ${name}`);
  const waits = customers.flatMap((customer) => waitsOf(customer, outages));
  for (const [what, some] of Map.groupBy(waits, (wait) => wait.what))
    console.log(`a healthy order's wait for its ${what}: ${describeTimes(some.map(({ ms }) => ms))}`);
}
