import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { slotOf } from "../../../src/log/slot.ts";
import { Program } from "../../support/cli/program.ts";
import { LocalCluster } from "../../support/cluster/local-cluster.ts";

const runbook = readFileSync(new URL("../../../docs/guides/incidents.md", import.meta.url), "utf8");

/** The arguments with which the runbook calls a command. Its file is in `directory`. */
function asInRunbook(command: string, directory: string): readonly string[] {
  const section = runbook.slice(runbook.indexOf("## When a majority is lost"));
  const [, line = ""] = new RegExp(`^npx timberline (${command} .*)$`, "m").exec(section) ?? [];
  return line.split(" ").map((word) => (word.endsWith(".backup") ? join(directory, word) : word));
}

/** A name that belongs to the k-th of four shards. */
const nameIn = (k: number, prefix: string): string =>
  Array.from({ length: 60 }, (_, at) => prefix + at).find((name) => slotOf(name) >> 14 === k) ?? "";

const logs = [0, 1, 2, 3].map((shard) => nameIn(shard, "log"));
/** Each fork has a name of the next shard, and so an alias. */
const forks = [0, 1, 2, 3].map((shard) => nameIn((shard + 1) % 4, "fork"));
const batches = 12;

/**
 * Sends the batch with this number, as a producer does. Returns where it is, and whether the log had it
 * before.
 */
async function produce(url: string, log: string, seq: number): Promise<unknown> {
  const headers = {
    "Producer-Id": "p",
    "Producer-Epoch": "0",
    "Producer-Seq": `${seq}`,
    "Content-Type": "text/plain",
  };
  const body = `${log} ${seq}`.padEnd(20_000, ".");
  return (await fetch(`${url}/v1/logs/${log}/records`, { method: "POST", headers, body })).json();
}

async function fill(url: string): Promise<void> {
  const client = new Timberline({ url });
  for (const [at, name] of logs.entries()) {
    await client.log(name).create();
    for (let seq = 0; seq < batches; seq += 1) await produce(url, name, seq);
    await client.log(name).fork(forks[at] ?? "", { until: 3 });
    await client.log(forks[at] ?? "").append({ data: "its own" });
    await client
      .log(name)
      .consumer("billing")
      .write({ position: 5 + at });
  }
}

/** All that clients see. */
async function seen(url: string) {
  const client = new Timberline({ url });
  const recordsOf = async (name: string) => {
    const records: unknown[] = [];
    for await (const { seq, data } of client.log(name).read()) records.push([seq, data]);
    return records;
  };
  return {
    records: await Promise.all([...logs, ...forks].map(recordsOf)),
    sources: await Promise.all(forks.map(async (name) => (await client.log(name).describe()).fork)),
    positions: await Promise.all(
      logs.map(async (name) => (await client.log(name).consumer("billing").get()).position),
    ),
  };
}

test("the runbook brings everything back after the first shard has lost two of its three nodes", async () => {
  const shard = "0";
  const vars: Record<string, string> = {
    TIMBERLINE_SHARDS: "4",
    TIMBERLINE_ARCHIVE_AFTER_BYTES: "40000",
    TIMBERLINE_ARCHIVE_SEGMENT_BYTES: "60000",
  };
  const cluster = new LocalCluster({ vars });
  onTestFinished(() => cluster.stop().then(() => cluster.remove()));
  await cluster.start();
  const { url, directory } = cluster;
  const post = (path: string) => fetch(url + path, { method: "POST" });
  const status = () => new Timberline({ url }).cluster().status({ shard });
  const program = new Program(directory, { TIMBERLINE_URL: url });
  await fill(url);
  await expect
    .poll(() => readdirSync(join(directory, "data/r2/TIMBERLINE_ARCHIVE/blobs")).length)
    .toBeGreaterThanOrEqual(8);
  const before = await seen(url);
  expect(before.records.map(({ length }) => length)).toEqual([
    ...logs.map(() => batches),
    ...forks.map(() => 4),
  ]);
  await expect
    .poll(async () => new Set((await status()).members.map(({ lastIndex }) => lastIndex)).size)
    .toBe(1);
  await Promise.all([1, 2].map((node) => post(`/v1/local/nodes/${node}/abort?erase=true&shard=${shard}`)));

  const salvage = await program.run(...asInRunbook("backup", directory));
  expect(salvage).toMatchObject({
    code: 0,
    stdout: expect.stringContaining(`Shard ${shard}: read from node 3,`),
  });
  expect(salvage.stdout.match(/read as usual/g)).toHaveLength(3);
  await cluster.stop();
  vars.TIMBERLINE_CLUSTER = "second";
  await cluster.start();
  expect(await program.run(...asInRunbook("restore", directory))).toMatchObject({ code: 0 });

  expect(await seen(url)).toEqual(before);
  for (const log of logs) {
    expect(await produce(url, log, batches - 1)).toMatchObject({ start: batches - 1, duplicate: true });
    expect(await produce(url, log, batches)).toMatchObject({ start: batches, duplicate: false });
  }
});
