/** What happens to the reference application, and the goals that it must meet. */
import type { HandlerSummary } from "../../../src/client/handler-status.ts";
import { Timberline } from "../../../src/client/timberline.ts";
import type { RegionFault } from "../../../src/tools/distance/protocol.ts";
import {
  dueIn,
  endedIn,
  goodput,
  isFailure,
  isSuccess,
  keepsUp,
  latenciesOf,
  recoveryMs,
  slowMs,
  tally,
} from "./analysis.ts";
import type { Phase, Run } from "./run.ts";
import { regions } from "./workload.ts";

export interface Figure {
  readonly what: string;
  readonly measured: string;
  readonly goal?: { readonly text: string; readonly holds: boolean };
}

/** Orders a second. */
export interface Rates {
  readonly usual: number;
  /** The scenario `capacity` sets this for `overload`, unless the command line has given it. */
  capacity: number | undefined;
}

type Measure = (run: Run, rates: Rates) => Promise<readonly Figure[]>;

export interface Scenario {
  readonly title: string;
  /** One producer sends all orders, and there are no handlers, as with `timberline dev --distant`. */
  readonly inOneIsolate?: true;
  readonly measure: Measure;
}

const USUAL_S = 3;
const OUTAGE_S = 8;
const AFTER_S = 12;
const RECOVERY_S_MAX = 5;

/** The leader's region and the next one. The node in the third can't win an election alone. */
const majority = regions.slice(0, 2);

export const scenarios: Readonly<Record<string, Scenario>> = {
  usual: { title: "No fault", measure: usualDay },
  "two-fail": { title: "Two regions fail for 8 s", measure: outage("fail") },
  "two-hang": { title: "Two regions hang for 8 s", measure: outage("hang") },
  "one-isolate": {
    title: "Two regions fail for 8 s, with one isolate",
    inOneIsolate: true,
    measure: outage("fail"),
  },
  "each-fails": { title: "Each region fails for 4 s in turn", measure: eachRegion("fail") },
  "each-hangs": { title: "Each region hangs for 4 s in turn", measure: eachRegion("hang") },
  burst: { title: "Twenty times the usual load for a second", measure: burst },
  calls: {
    title: "No leader, and 100 appends a second in one isolate",
    inOneIsolate: true,
    measure: callsUnderLoad,
  },
  "calls-lone": { title: "No leader, and a lone append", inOneIsolate: true, measure: loneCalls },
  capacity: { title: "The load rises until appends fall behind", measure: capacity },
  overload: { title: "Three times the capacity for 10 s", measure: overload },
};

async function usualDay(run: Run, rates: Rates): Promise<readonly Figure[]> {
  const usual = await run.load("usual", rates.usual, 15);
  await run.drain();
  const handlers = await new Timberline({ url: run.cluster.url }).handlers();
  return [usualLatency(run, usual), ...handlers.map((handler) => progress(run, handler))];
}

/** How a handler has kept up since the first order. */
function progress(run: Run, { name, lag, lagAgeMs, complete, status }: HandlerSummary): Figure {
  const perSecond = (1_000 * (run.appends.filter(isSuccess).length - lag)) / run.nowMs;
  const figures = [perSecond.toFixed(0), lag, (lagAgeMs / 1_000).toFixed(1)].join(" / ");
  return {
    what: `${name} (${status}): orders a second / lag in orders / in s`,
    measured: complete ? figures : `${figures} at best`,
  };
}

function outage(fault: RegionFault): Measure {
  return async (run, rates) => {
    const usual = await run.load("usual", rates.usual, USUAL_S);
    await during(run, majority, fault, () => run.load(fault, rates.usual, OUTAGE_S));
    const after = await run.load("healed", rates.usual, AFTER_S);
    await run.drain();
    return [usualLatency(run, usual), recovery(run, usual, after)];
  };
}

function eachRegion(fault: RegionFault): Measure {
  return async (run, rates) => {
    const usual = await run.load("usual", rates.usual, USUAL_S);
    const healed: Phase[] = [];
    for (const region of regions) {
      await during(run, [region], fault, () => run.load(`${region} ${fault}s`, rates.usual, 4));
      healed.push(await run.load(`${region} healed`, rates.usual, 7));
      // Otherwise the next fault would hit the last appends of this recovery.
      await run.load("usual", rates.usual, 1);
    }
    await run.drain();
    return [usualLatency(run, usual), ...healed.map((after) => recovery(run, usual, after))];
  };
}

async function during(run: Run, hit: readonly string[], fault: RegionFault, load: () => Promise<Phase>) {
  const { distance } = run.cluster;
  const struck = Promise.all(hit.map((region) => distance.fault(region, fault)));
  run.meanwhile(struck);
  await load();
  run.meanwhile(struck.then(() => Promise.all(hit.map((region) => distance.heal(region)))));
}

async function burst(run: Run, rates: Rates): Promise<readonly Figure[]> {
  const usual = await run.load("usual", rates.usual, USUAL_S);
  await run.load("burst", 20 * rates.usual, 1);
  const after = await run.load("burst over", rates.usual, AFTER_S);
  await run.drain();
  return [usualLatency(run, usual), recovery(run, usual, after)];
}

function callsUnderLoad(run: Run, rates: Rates): Promise<readonly Figure[]> {
  return callsWithoutLeader(run, 3, () => run.load("no leader", rates.usual, OUTAGE_S));
}

function loneCalls(run: Run): Promise<readonly Figure[]> {
  return callsWithoutLeader(run, 20, () => run.sendOne());
}

/** The regions never heal, so each append makes all the calls that it ever would. */
async function callsWithoutLeader(
  run: Run,
  limit: number,
  send: () => Promise<unknown>,
): Promise<readonly Figure[]> {
  await Promise.all(majority.map((region) => run.cluster.distance.fault(region, "fail")));
  // Only the first append still takes the lost node for the leader.
  await run.sendOne();
  const before = { calls: await run.nodeCalls(), appends: run.appends.length };
  await send();
  await run.drain();
  const appends = run.appends.slice(before.appends);
  const each = ((await run.nodeCalls()) - before.calls) / appends.length;
  return [
    { what: "calls to nodes for each append", measured: each.toFixed(1), goal: atMost(each, limit) },
    { what: "time to fail, p50 / p90 / p99 ms", measured: latenciesOf(appends) },
  ];
}

const STEP_S = 3;
const STEP_FACTOR = 1.3;

/** The load rises until the cluster no longer keeps up. The capacity is the highest goodput of any step. */
async function capacity(run: Run, rates: Rates): Promise<readonly Figure[]> {
  let best = 0;
  for (let rate = rates.usual; ; rate = Math.round(rate * STEP_FACTOR)) {
    const step = await run.load(`${rate} a second`, rate, STEP_S);
    best = Math.max(best, Math.round(goodput(run.appends, step)));
    if (!keepsUp(endedIn(run.appends, step))) break;
  }
  await run.drain();
  rates.capacity ??= best;
  return [{ what: "capacity, appends a second", measured: String(best) }];
}

async function overload(run: Run, rates: Rates): Promise<readonly Figure[]> {
  if (!rates.capacity) throw new Error("The capacity is not known.");
  const term = await run.term();
  const usual = await run.load("usual", rates.usual, USUAL_S);
  const peak = await run.load("overload", 3 * rates.capacity, 10);
  const after = await run.load("overload over", rates.usual, AFTER_S);
  await run.drain();
  const elections = (await run.term()) - term;
  const percent = (100 * goodput(run.appends, peak)) / rates.capacity;
  return [
    usualLatency(run, usual),
    {
      what: "successes, p50 / p90 / p99 ms",
      measured: latenciesOf(dueIn(run.appends, peak).filter(isSuccess)),
    },
    {
      what: `goodput, % of ${rates.capacity} a second`,
      measured: percent.toFixed(0),
      goal: { text: "≥ 70", holds: percent >= 70 },
    },
    { what: "elections (new terms)", measured: String(elections), goal: atMost(elections, 0) },
    ...refusals(run, peak),
    recovery(run, usual, after),
  ];
}

function refusals(run: Run, peak: Phase): readonly Figure[] {
  const failed = dueIn(run.appends, peak).filter(isFailure);
  const refused = failed.filter(({ retryAfterS }) => retryAfterS !== null);
  const others = failed.length - refused.length;
  return [
    { what: "refusals, p50 / p90 / p99 ms", measured: latenciesOf(refused) },
    { what: "their Retry-After", measured: tally(refused.map(({ retryAfterS }) => `${retryAfterS} s`)) },
    { what: "failures without Retry-After", measured: String(others), goal: atMost(others, 0) },
  ];
}

export const atMost = (value: number, limit: number) => ({ text: `≤ ${limit}`, holds: value <= limit });

function usualLatency({ appends }: Run, usual: Phase): Figure {
  const measured = latenciesOf(endedIn(appends, usual).filter(isSuccess));
  return { what: "usual latency, p50 / p90 / p99 ms", measured };
}

function recovery({ appends }: Run, usual: Phase, after: Phase): Figure {
  const limitMs = slowMs(appends, usual);
  // The last appends that were due in `usual` ran into the fault, so look only at those that ended in it.
  if (!keepsUp(endedIn(appends, usual)))
    return {
      what: after.name,
      measured: "overloaded before the fault",
      goal: atMost(Infinity, RECOVERY_S_MAX),
    };
  const ms = recoveryMs(appends, after, limitMs);
  return {
    what: `${after.name}: s until appends take ≤ ${limitMs.toFixed(0)} ms`,
    measured: ms === null ? "no recovery" : (ms / 1_000).toFixed(1),
    goal: atMost((ms ?? Infinity) / 1_000, RECOVERY_S_MAX),
  };
}
