import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { type Log, Timberline } from "../../../src/client/index.ts";
import { type LocalTimberline, startTimberline } from "../../../src/tools/testing.ts";
import type { Run } from "../../support/cli/program.ts";
import { startExample } from "../../support/examples/example.ts";
import { waitUntil } from "../../support/wait.ts";

let timberline: LocalTimberline;
beforeAll(async () => {
  timberline = await startTimberline();
});
afterAll(() => timberline.stop());

const start = (program: string, ...args: readonly string[]): Run =>
  startExample({ TIMBERLINE_URL: timberline.url }, program, ...args);

const exitCodeOf = async (run: Run) => (await run.ended).code;

/** Writes a file that lasts as long as the test, and returns its path. */
function save(name: string, text = ""): string {
  const directory = mkdtempSync(join(tmpdir(), "timberline-example-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, name), text);
  return join(directory, name);
}

const logOf = (name: string): Log => new Timberline({ url: timberline.url }).log(name);

/** Runs an import twice at once. Either run may be refused, so a third one finishes the work. */
async function importTogether(name: string, run: () => Run): Promise<readonly unknown[]> {
  await Promise.all([run().ended, run().ended]);
  expect(await exitCodeOf(run())).toBe(0);
  return (await Array.fromAsync(logOf(name).read())).map(({ data }) => data);
}

const fewLines = Array.from({ length: 200 }, (_, i) => `line ${i}`);

test("import: two runs at once store each line once", async () => {
  const file = save("twice", fewLines.join("\n"));
  expect(await importTogether("files/twice", () => start("import.ts", file))).toEqual(fewLines);
});

test("from-kafka: two runs at once store each message once", async () => {
  const dump = fewLines.map((payload, offset) => JSON.stringify({ offset, ts: 1, payload })).join("\n");
  expect(await importTogether("kafka", () => start("from-kafka.ts", "kafka").feed(dump))).toEqual(fewLines);
});

test.each([
  {
    name: "kcat",
    dump: [
      { topic: "orders", partition: 0, offset: 7, ts: 1_000, key: "anna", payload: "lamp" },
      { topic: "orders", partition: 0, offset: 9, ts: 1_500, key: null, payload: "chair" },
    ],
    headers: [
      { offset: "7", time: "1000", key: "anna" },
      { offset: "9", time: "1500" },
    ],
  },
  {
    name: "s2",
    dump: [
      { seq_num: 0, timestamp: 1_000, headers: [["customer", "anna"]], body: "lamp" },
      { seq_num: 1, timestamp: 1_500, body: "chair" },
    ],
    headers: [
      { offset: "0", time: "1000", customer: "anna" },
      { offset: "1", time: "1500" },
    ],
  },
])("from-kafka: the output of $name keeps its offsets, and a rerun adds nothing", async (input) => {
  const lines = input.dump.map((record) => JSON.stringify(record)).join("\n");
  const run = () => exitCodeOf(start("from-kafka.ts", input.name).feed(lines));
  expect([await run(), await run()]).toEqual([0, 0]);
  expect(await Array.fromAsync(logOf(input.name).read())).toMatchObject([
    { seq: 0, data: "lamp", headers: input.headers[0] },
    { seq: 1, data: "chair", headers: input.headers[1] },
  ]);
});

test("import: the leader crashes, then the program is killed, and the next run makes the log equal to the file", async () => {
  const lines = Array.from({ length: 100_000 }, (_, i) => `line ${i}`);
  const file = save("lines", lines.join("\n"));
  const run = () => start("import.ts", file);
  const log = logOf("files/lines");
  await log.create();
  const has = (count: number) => waitUntil(async () => (await log.describe()).tail >= count);

  const first = run();
  await has(1);
  await timberline.crash();
  await has(lines.length / 2);
  await first.kill();
  // The next run is refused if something that the first one had sent arrives after its beginning.
  if ((await exitCodeOf(run())) !== 0) expect(await exitCodeOf(run())).toBe(0);
  expect((await Array.fromAsync(log.read())).map(({ data }) => data)).toEqual(lines);
});
