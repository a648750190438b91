/** Nothing that the client promises depends on a timer firing inside the caller's loop. */

import { execFile } from "node:child_process";
import { promisify } from "node:util";
// Each test uses its own `expect`. The global one can't poll once another concurrent test has ended.
import { test } from "vitest";
import { Timberline } from "../../src/client/index.ts";
import { useCluster } from "../cluster/local-cluster.ts";
import { searchSize } from "../suite/nightly.ts";

const cluster = useCluster({ nodes: 1 });
const program = `${import.meta.dirname}/blocking-program.ts`;
const logNamed = (name: string) => new Timberline({ url: cluster.url }).log(name);
const upTo = (length: number) => Array.from({ length }, (_, at) => at);
const fill = (name: string, jobs: number) =>
  logNamed(name).append(
    upTo(jobs).map((json) => ({ json })),
    { close: true },
  );

function start(log: string, role: string, ...times: readonly number[]) {
  const args = [program, cluster.url, log, role, ...times.map(String)];
  const ended = promisify(execFile)(process.execPath, args, { timeout: 300_000, killSignal: "SIGKILL" });
  const jobs: number[] = [];
  ended.child.stdout?.on("data", (text: string) => jobs.push(...text.trim().split("\n").map(Number)));
  return { ended, jobs };
}

/** Two seconds of jobs. We count jobs, because a busy machine slows them down as it does the client. */
const [JOB_MS, JOBS_MAX] = [50, 40];

test.concurrent("two workers run each job once, although the jobs outlast the lease", async ({ expect }) => {
  const jobMs = searchSize({ usual: 700, nightly: 7_000 });
  await fill("long", 20);
  const workers = [1, 2].map(() =>
    start("long", "consume", jobMs, searchSize({ usual: 9_000, nightly: 30_000 })),
  );
  const begun = () => workers.flatMap(({ jobs }) => jobs);
  // A worker that writes only after its lease has expired could be lucky, and still do each job once.
  await expect.poll(() => begun().length, { timeout: 100_000 }).toBeGreaterThan(8);
  expect((await logNamed("long").consumer("c").get()).position).toBeGreaterThan(0);
  await Promise.all(workers.map(({ ended }) => ended));
  expect(begun()).toEqual(upTo(20));
});

test.concurrent.for(["consume", "tail", "produce"])(
  "%s makes progress, and hears SIGTERM",
  async (role, { expect }) => {
    const log = logNamed(role);
    await (role === "produce" ? log.create() : fill(role, 500));
    const { ended, jobs } = start(role, role, JOB_MS);
    await expect.poll(() => jobs.length).toBeGreaterThan(60);
    const begun = jobs.length;
    if (role === "consume")
      expect((await log.consumer("c").get()).position).toBeGreaterThan(begun - JOBS_MAX);
    if (role === "produce") await expect.poll(async () => (await log.describe()).tail).toBeGreaterThan(0);
    ended.child.kill("SIGTERM");
    const before = jobs.length;
    await ended;
    expect(jobs.length).toBeLessThan(Math.min(500, before + JOBS_MAX));
    if (role === "consume")
      expect(await log.consumer("c").get()).toMatchObject({ position: jobs.length, lease: null });
  },
);

test.concurrent("a job that outlasts the lease is reported, and counts if nobody has taken over", async ({
  expect,
}) => {
  await fill("late", 1);
  const { stderr } = await start("late", "consume", 3_500, 3_000).ended;
  expect(stderr).toMatch(/consumer c was blocked for \d+ ms at record 0/);
  expect((await logNamed("late").consumer("c").get()).position).toBe(1);
});

test.concurrent("a producer stores the result of a long job before the next one begins", async ({
  expect,
}) => {
  await logNamed("slow").create();
  const { ended, jobs } = start("slow", "produce", 1_000);
  await expect.poll(() => jobs.length).toBeGreaterThan(2);
  ended.child.kill("SIGKILL");
  await ended.catch(() => {});
  expect((await logNamed("slow").describe()).tail).toBeGreaterThanOrEqual(2);
});
