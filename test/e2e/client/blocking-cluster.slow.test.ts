/** Nothing that the client promises depends on a timer firing inside the caller's loop. */

import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
// Each test uses its own `expect`. The global one can't poll once another concurrent test has ended.
import { test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";
import { range } from "../../support/range.ts";
import { searchSize } from "../../support/suite/nightly.ts";

const cluster = useCluster({ nodes: 1 });
const program = `${import.meta.dirname}/blocking-program.ts`;
const logNamed = (name: string) => new Timberline({ url: cluster.url }).log(name);
const fill = (name: string, jobs: number) =>
  logNamed(name).append(
    range(0, jobs).map((json) => ({ json })),
    { close: true },
  );

const fileOf = (log: string) => join(cluster.directory, `${log}.jobs`);

/** The jobs that have begun. If a pipe brought them, a test that stalls would not have the latest ones. */
const jobsOf = (log: string) =>
  readFileSync(fileOf(log), { encoding: "utf8", flag: "a+" }).split("\n").slice(0, -1).map(Number);

function start(log: string, role: string, ...times: readonly number[]) {
  const args = [program, cluster.url, log, fileOf(log), role, ...times.map(String)];
  return promisify(execFile)(process.execPath, args, { timeout: 300_000, killSignal: "SIGKILL" });
}

/** Two seconds of jobs. We count jobs, because a busy machine slows them down as it does the client. */
const [JOB_MS, JOBS_MAX] = [50, 40];

test.concurrent("two workers run each job once, although the jobs outlast the lease", async ({ expect }) => {
  const jobMs = searchSize({ usual: 1_200, nightly: 7_000 });
  await fill("long", 20);
  const workers = [1, 2].map(() =>
    start("long", "consume", jobMs, searchSize({ usual: 18_000, nightly: 30_000 })),
  );
  // A worker that writes only after its lease has expired could be lucky, and still do each job once.
  await expect.poll(() => jobsOf("long").length, { timeout: 100_000 }).toBeGreaterThan(8);
  expect((await logNamed("long").consumer("c").get()).position).toBeGreaterThan(0);
  await Promise.all(workers);
  expect(jobsOf("long")).toEqual(range(0, 20));
});

test.concurrent.for(["consume", "tail", "produce"])(
  "%s makes progress, and hears SIGTERM",
  async (role, { expect }) => {
    const log = logNamed(role);
    await (role === "produce" ? log.create() : fill(role, 500));
    const ended = start(role, role, JOB_MS);
    await expect.poll(() => jobsOf(role).length).toBeGreaterThan(60);
    const begun = jobsOf(role).length;
    if (role === "consume")
      expect((await log.consumer("c").get()).position).toBeGreaterThan(begun - JOBS_MAX);
    if (role === "produce") await expect.poll(async () => (await log.describe()).tail).toBeGreaterThan(0);
    ended.child.kill("SIGTERM");
    const before = jobsOf(role).length;
    await ended;
    expect(jobsOf(role).length).toBeLessThan(Math.min(500, before + JOBS_MAX));
    if (role === "consume")
      expect(await log.consumer("c").get()).toMatchObject({ position: jobsOf(role).length, lease: null });
  },
);

test.concurrent("a job that outlasts the lease is reported, and counts if nobody has taken over", async ({
  expect,
}) => {
  await fill("late", 1);
  const { stderr } = await start("late", "consume", 3_500, 3_000);
  expect(stderr).toMatch(/consumer c was blocked for \d+ ms at record 0/);
  expect((await logNamed("late").consumer("c").get()).position).toBe(1);
});

test.concurrent("a producer stores the result of a long job before the next one begins", async ({
  expect,
}) => {
  await logNamed("slow").create();
  const ended = start("slow", "produce", 1_000);
  await expect.poll(() => jobsOf("slow").length).toBeGreaterThan(2);
  ended.child.kill("SIGKILL");
  await ended.catch(() => {});
  expect((await logNamed("slow").describe()).tail).toBeGreaterThanOrEqual(2);
});
