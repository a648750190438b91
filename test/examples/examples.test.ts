import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { Store } from "../../examples/projects/key-value/store.ts";
import { Queue } from "../../examples/projects/work-queue/queue.ts";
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

test("a work queue: a worker is killed, and another one does its job; a bad job holds up none, and is put aside", async () => {
  const queue = new Queue(new Timberline({ url: timberline.url }), "jobs", [0, 100]);
  for (const id of ["a", "b", "b", "bad", "c"]) await queue.add(id, id);
  const killed = start("../test/examples/queue-worker.ts", "b");
  await vi.waitUntil(() => killed.lines.includes("b"), { timeout: 30_000 });
  await killed.kill();
  expect(killed.lines).toEqual(["a", "b"]);
  const next = start("../test/examples/queue-worker.ts");
  const errors = ["Error: It is bad.", "Error: It is bad."];
  for await (const { json } of logOf("jobs/dead").tail({ from: "earliest" })) {
    expect(json).toEqual({ id: "bad", task: "bad", errors });
    break;
  }
  // The first job may come again too, because a worker notes only now and then how far it is.
  const begun = () => next.lines.filter((id) => id !== "a");
  await vi.waitUntil(() => begun().length === 4, { timeout: 30_000 });
  expect(begun().toSorted()).toEqual(["b", "bad", "bad", "c"]);
});

test("the queue and the store run on a cluster with eight shards", async () => {
  await using eight = await startTimberline({ nodes: 1, vars: { SHARDS: "8" } });
  const client = new Timberline({ url: eight.url });
  const [queue, store] = [new Queue(client, "jobs", [0, 0]), new Store(client)];
  await store.set("job", "new");
  await queue.add("done");
  const stop = new AbortController();
  const working = queue.work(async ({ task, errors }) => {
    if (errors.length === 0) throw new Error("The first attempt fails.");
    await store.set("job", String(task));
  }, stop.signal);
  const { value: change } = await new Store(client).watch(1).next();
  stop.abort();
  await working;
  expect(change).toEqual({ key: "job", value: "done", revision: 2 });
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
