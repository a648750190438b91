import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { type Log, Timberline } from "../../src/client/index.ts";
import { type LocalTimberline, startTimberline } from "../../src/tools/testing.ts";
import { crashLeaderOf } from "./crash.ts";
import { Example } from "./example.ts";

let timberline: LocalTimberline;
beforeAll(async () => {
  timberline = await startTimberline();
});
afterAll(() => timberline.stop());

function start(program: string, ...parameters: readonly string[]): Example {
  const example = new Example({ TIMBERLINE_URL: timberline.url }, program, ...parameters);
  onTestFinished(() => example.kill());
  return example;
}

const logOf = (name: string): Log => new Timberline({ url: timberline.url }).log(name);

async function valuesIn(log: Log): Promise<readonly unknown[]> {
  return (await log.page()).records.map(({ json }) => json);
}

test("an account: two processes take out what is there and no more, though the leader crashes", async () => {
  await start("account.ts", "anna", "30").end();
  const takers = [1, 2].map(() => start("account.ts", "anna", ...Array(25).fill("-1")));
  const log = logOf("accounts/anna");
  await vi.waitUntil(async () => (await log.describe()).tail > 5, { timeout: 30_000 });
  await timberline.crash();
  expect(await Promise.all(takers.map((taker) => taker.end()))).toEqual([0, 0]);
  const said = takers.flatMap(({ lines }) => lines);
  expect(said.filter((line) => line === "-1 paid")).toHaveLength(30);
  expect(said.filter((line) => line === "-1 refused")).toHaveLength(20);
  expect(await valuesIn(log)).toEqual([{ amount: 30 }, ...Array(30).fill({ amount: -1 })]);
});

test("a work queue on eight shards: the leader crashes during a job; a bad job is tried again, and put aside", async () => {
  const worker = "examples/projects/work-queue/worker.ts";
  await using queue = await startTimberline({ worker, nodes: 1, vars: { TIMBERLINE_SHARDS: "8" } });
  const calls: (readonly [key: unknown, job: unknown])[] = [];
  await using service = createServer(async ({ url, headers }, response) => {
    if (calls.push([headers["idempotency-key"], url]) === 2) await crashLeaderOf(queue.url, "jobs/shop", 8);
    response.writeHead(url === "/bad" ? 500 : 204).end();
  });
  await once(service.listen(0, "127.0.0.1"), "listening");
  const origin = `http://127.0.0.1:${(service.address() as AddressInfo).port}`;
  for (const job of ["a", "b", "b", "bad", "c"]) {
    const body = JSON.stringify({ url: `${origin}/${job}` });
    const init = { method: "POST", headers: { "Idempotency-Key": job }, body };
    expect((await fetch(`${queue.url}/jobs/shop`, init)).status).toBe(202);
  }
  // A job may come again, but only with the same key.
  await expect.poll(() => [...new Map(calls).values()]).toEqual(["/a", "/b", "/bad", "/c"]);
  const client = new Timberline({ url: queue.url });
  const results = [0, 1, 3].map((seq) => ({ log: "jobs/shop", seq, status: 204 }));
  await expect.poll(() => valuesIn(client.log("results"))).toEqual(results);
  expect(await Array.fromAsync(client.handler("jobs").deadLetters())).toMatchObject([
    { seq: 2, attempts: 3, error: expect.stringContaining("/bad answers 500") },
  ]);
});

test("import: the leader crashes, then the program is killed, and the next run makes the log equal to the file", async () => {
  const directory = mkdtempSync(join(tmpdir(), "timberline-import-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const lines = Array.from({ length: 100_000 }, (_, i) => `line ${i}`);
  writeFileSync(join(directory, "lines"), lines.join("\n"));
  const run = () => start("import.ts", join(directory, "lines"));
  const log = logOf("files/lines");
  await log.create();
  const has = (count: number) =>
    vi.waitUntil(async () => (await log.describe()).tail >= count, { timeout: 30_000 });

  const first = run();
  await has(1);
  await timberline.crash();
  await has(lines.length / 2);
  await first.kill();
  // The next run is refused if something that the first one had sent arrives after its beginning.
  if ((await run().end()) !== 0) expect(await run().end()).toBe(0);
  expect((await Array.fromAsync(log.read())).map(({ data }) => data)).toEqual(lines);
});
