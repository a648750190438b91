import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { type RunnerReport, TIME_SLICE_MS } from "../../../../src/handlers/rules/invocation.ts";
import { runnerPoolsByPlan } from "../../../../src/protocol/platform/node-options.ts";
import { range } from "../../../support/range.ts";
import { eachRecord, jobOf, runner } from "./invoking.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const io = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

/** Waits for as many ms as its record says, and ignores its signal. */
const waiting = eachRecord(({ json }) => json === 0 || io(Number(json)), { timeout: 1_000 });

const jobsOf = (values: readonly number[]) => values.map((value) => jobOf([value]));

const shown = (reports: readonly RunnerReport[]) =>
  reports.map((report) => report.map(([job, { kind }]) => `${job} ${kind}`).join(", "));

it("a slow job holds back no result, and jobs that end together share a report", async () => {
  const reports: RunnerReport[] = [];
  void runner().invoke(waiting, jobsOf([900, 0, 50, 50]), (report) => reports.push(report));
  await vi.advanceTimersByTimeAsync(60);
  expect(shown(reports)).toEqual(["1 handled", "2 handled, 3 handled"]);
  await vi.runAllTimersAsync();
  expect(shown(reports.slice(2))).toEqual(["0 handled"]);
});

it("invocations share the connections, and a job never waits for one", async () => {
  const own = runner();
  const both = range(0, 2).map(() => own.reports(waiting, jobsOf([9, 9, 9, 9])));
  await vi.runAllTimersAsync();
  expect((await Promise.all(both)).map(shown)).toEqual([
    ["", "0 handled, 1 handled, 2 handled, 3 handled"],
    ["2 declined, 3 declined", "0 handled, 1 handled"],
  ]);
});

it("jobs without I/O keep no connection", async () => {
  const own = runner({ pool: runnerPoolsByPlan.free });
  const both = await Promise.all(range(0, 2).map(() => own.reports(waiting, jobsOf([0, 0]))));
  expect(shown(both.flat())).toEqual(["0 handled, 1 handled", "0 handled, 1 handled"]);
});

it("an abandoned call keeps its connection until it returns", async () => {
  const own = runner({ pool: runnerPoolsByPlan.free });
  void own.reports(waiting, jobsOf([5_000]));
  await vi.advanceTimersByTimeAsync(2_000);
  expect(shown(await own.reports(waiting, jobsOf([0])))).toEqual(["0 declined"]);
  expect(own.needsReset).toBe(true);
  await vi.runAllTimersAsync();
  expect(shown(await own.reports(waiting, jobsOf([0])))).toEqual(["0 handled"]);
});

it("on the free plan, one record has all subrequests of an invocation", async () => {
  const reports = runner({ pool: runnerPoolsByPlan.free }).reports(waiting, [jobOf([0, 9, 9]), jobOf([9])]);
  await vi.runAllTimersAsync();
  expect(await reports).toMatchObject([[[1, { kind: "declined" }]], [[0, { next: 12, failure: null }]]]);
});

it.each([
  ["its time slice is over", eachRecord(() => vi.setSystemTime(Date.now() + TIME_SLICE_MS / 2))],
  ["its results are large", eachRecord((_, { emit }) => emit("out", { bytes: new Uint8Array(500_000) }))],
])("an invocation declines the rest when %s", async (_, handler) => {
  const reports = await runner({ now: () => Date.now() }).reports(handler, jobsOf([0, 0, 0]));
  expect(shown(reports)).toEqual(["0 handled, 1 handled, 2 declined"]);
});

it("a job that can't be decoded is the only one that is lost", async () => {
  const jobs = [jobOf({ count: 1, records: Uint8Array.of(0xc1) }), jobOf([0])];
  expect(shown(await runner().reports(waiting, jobs))).toEqual(["0 lost, 1 handled"]);
});

it("code without the handler blames no record", async () => {
  expect(shown(await runner().reports(undefined, jobsOf([0, 0])))).toEqual(["0 unavailable, 1 unavailable"]);
});
