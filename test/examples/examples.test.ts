import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { type Log, Timberline } from "../../src/client/index.ts";
import { type LocalTimberline, startTimberline } from "../../src/tools/testing.ts";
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
