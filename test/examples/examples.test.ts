import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { type Log, Timberline } from "../../src/client/index.ts";
import { type LocalTimberline, startTimberline } from "../../src/tools/testing.ts";
import { filesOf } from "../docs/page.ts";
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

/** Writes a file that lasts as long as the test, and returns its path. */
function save(name: string, text = ""): string {
  const directory = mkdtempSync(join(tmpdir(), "timberline-example-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, name), text);
  return join(directory, name);
}

const logOf = (name: string): Log => new Timberline({ url: timberline.url }).log(name);

/** Runs an import twice at once. Either run may be refused, so a third one finishes the work. */
async function importTogether(name: string, run: () => Example): Promise<readonly unknown[]> {
  await Promise.all([run().end(), run().end()]);
  expect(await run().end()).toBe(0);
  return (await Array.fromAsync(logOf(name).read())).map(({ data }) => data);
}

const fewLines = Array.from({ length: 200 }, (_, i) => `line ${i}`);

test("import: two runs at once store each line once", async () => {
  const file = save("twice", fewLines.join("\n"));
  expect(await importTogether("files/twice", () => start("import.ts", file))).toEqual(fewLines);
});

test("the guide's import from Kafka: two runs at once store each message once", async () => {
  const program = save("import.mts", filesOf("migrating.md").get("import.ts"));
  const dump = fewLines.map((payload, offset) => JSON.stringify({ offset, ts: 1, payload })).join("\n");
  expect(await importTogether("kafka", () => start(program, "kafka").feed(dump))).toEqual(fewLines);
});

test("import: the leader crashes, then the program is killed, and the next run makes the log equal to the file", async () => {
  const lines = Array.from({ length: 100_000 }, (_, i) => `line ${i}`);
  const file = save("lines", lines.join("\n"));
  const run = () => start("import.ts", file);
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
