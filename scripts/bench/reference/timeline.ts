import { setTimeout } from "node:timers/promises";
import { processorUs } from "../processor.ts";
import { printTable } from "../table.ts";
import {
  dueIn,
  failuresOf,
  goodput,
  isFailure,
  isSuccess,
  latenciesOf,
  latencyMs,
  type Period,
  secondsOf,
} from "./analysis.ts";
import type { Run } from "./run.ts";

/** The counters at the end of a second. */
interface Sample {
  readonly processorUs: number;
  readonly calls: number;
  /** How long workerd took to tell its count of calls. No node is involved, so this is the thread's queue. */
  readonly queueMs: number;
}

/** Prints a line for each second of a run, once `work` has ended. */
export async function printTimeline(run: Run, work: Promise<unknown>): Promise<void> {
  const pending: Promise<Sample | undefined>[] = [];
  const ended = work.then(() => true);
  do pending.push(sample(run).catch(() => undefined));
  while (!(await Promise.race([ended, setTimeout(Math.max(0, pending.length * 1_000 - run.nowMs))])));
  const samples = await Promise.all(pending);
  printTable(
    secondsOf({ fromMs: 0, toMs: samples.length * 1_000 }).map((second, at) => ({
      s: String(at),
      phase: run.phases.findLast(({ fromMs }) => Math.round(fromMs / 1_000) === at)?.name ?? "",
      ...counterCells(samples[at], samples[at + 1]),
      ...appendCells(run, second),
    })),
  );
  console.log();
}

async function sample(run: Run): Promise<Sample> {
  const askedMs = run.nowMs;
  const [used, calls] = await Promise.all([processorUs([run.cluster.pid()]), run.nodeCalls()]);
  return { processorUs: used, calls, queueMs: run.nowMs - askedMs };
}

function counterCells(start: Sample | undefined, end: Sample | undefined) {
  if (start === undefined || end === undefined) return { "cpu %": "", "queue ms": "", calls: "" };
  return {
    "cpu %": ((end.processorUs - start.processorUs) / 10_000).toFixed(0),
    "queue ms": end.queueMs.toFixed(0),
    // A count that was answered late belongs to another second.
    calls: Math.max(start.queueMs, end.queueMs) > 1_000 ? "?" : String(end.calls - start.calls),
  };
}

/** `acked` counts the acknowledgements of this second. The rest is about the appends sent in it. */
function appendCells({ appends }: Run, second: Period) {
  const due = dueIn(appends, second);
  return {
    acked: goodput(appends, second).toFixed(0),
    sent: String(due.length),
    ok: String(due.filter(isSuccess).length),
    "p50 / p90 / p99 ms": latenciesOf(due.filter(isSuccess)),
    "failed in ms": latencyMs(due.filter(isFailure), 0.5)?.toFixed(0) ?? "",
    failures: failuresOf(due),
  };
}
