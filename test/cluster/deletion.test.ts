import { existsSync, globSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { expect, test, vi } from "vitest";
import { untilServed } from "../../src/local/requests.ts";
import { slotOf } from "../../src/log/slot.ts";
import { Program } from "../cli/program.ts";
import { useCluster } from "./local-cluster.ts";
import { send } from "./requests.ts";

const patient = useCluster();
const hasty = useCluster({
  vars: { ERASE_AFTER_MS: "500", ARCHIVE_AFTER_BYTES: "1000", ARCHIVE_VOLUME_BYTES: "2000" },
});

async function fill(url: string, cluster = "eu", log = "a"): Promise<void> {
  expect((await send(url, "PUT", `/v1/clusters/${cluster}`)).status).toBe(201);
  await untilServed(new URL(`/v1/clusters/${cluster}/logs/${log}`, url), { method: "PUT" });
  for (let i = 0; i < 10; i += 1) {
    const headers = { "Content-Type": "text/plain", "Producer-Id": "p", "Producer-Epoch": "0" };
    const init = {
      method: "POST",
      body: `${i}`.padEnd(1_000, "."),
      headers: { ...headers, "Producer-Seq": `${i}` },
    };
    await untilServed(new URL(`/v1/clusters/${cluster}/logs/${log}/records`, url), init);
  }
}

test("a deleted cluster serves nothing, also after a restart, and comes back with all that it had", async () => {
  const { url } = patient;
  await fill(url);
  const before = await send(url, "GET", "/v1/clusters/eu/logs/a/records");
  const program = new Program(patient.directory, { TIMBERLINE_URL: url });
  expect(await program.run("clusters", "rm", "eu")).toMatchObject({ code: 2 });
  expect(await program.run("clusters", "rm", "eu", "--confirm", "eu")).toMatchObject({ code: 0 });
  expect(await send(url, "GET", "/v1/clusters/eu/logs/a")).toMatchObject({ status: 410 });
  await patient.kill();
  await patient.start();
  expect(await send(url, "GET", "/v1/clusters/eu/logs/a")).toMatchObject({ status: 410 });
  expect(await program.run("clusters", "ls", "--deleted")).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/^eu /m),
  });
  expect(await program.run("clusters", "undelete", "eu")).toMatchObject({ code: 0 });
  await untilServed(new URL("/v1/clusters/eu/logs/a", url), {});
  expect(await send(url, "GET", "/v1/clusters/eu/logs/a/records")).toEqual(before);
});

test("in the end nothing is left of it: no row, no alarm, and no volume", async () => {
  const { url, directory } = hasty;
  await fill(url);
  const volumes = join(directory, "data/r2/ARCHIVE/blobs");
  await vi.waitFor(
    () => expect(existsSync(volumes) && readdirSync(volumes).length).toBeGreaterThan(0),
    30_000,
  );
  expect(await send(url, "DELETE", "/v1/clusters/eu?confirm=eu")).toMatchObject({ status: 200 });
  await vi.waitFor(() => expect(clustersIn(directory)).toEqual(["main", "main", "main"]), 30_000);
  // The local bucket removes its files after it has answered.
  await expect.poll(() => readdirSync(volumes)).toEqual([]);
  expect(await send(url, "PUT", "/v1/clusters/eu")).toMatchObject({ status: 410 });
  expect(await send(url, "GET", "/v1/clusters")).toMatchObject({ body: { clusters: [{ name: "main" }] } });
});

test("a cluster that has split is backed up with both groups, and erased in both", async () => {
  const { url, directory } = hasty;
  expect(slotOf("north")).toBeGreaterThan(0x8001);
  await fill(url, "us", "north");
  await untilServed(new URL("/v1/clusters/us/groups/0/splits", url), { method: "POST" });
  const upper = () =>
    fetch(new URL("/v1/clusters/us/backup?group=8", url)).then((answer) =>
      answer.bytes().then(() => answer.ok),
    );
  await expect.poll(upper).toBe(true);
  const program = new Program(directory, { TIMBERLINE_URL: url });
  const file = join(directory, "us.backup");
  expect(await program.run("backup", file, "--cluster", "us")).toMatchObject({ code: 0 });
  const { stdout } = await program.run("restore", file, "--verify", "--json");
  expect(JSON.parse(stdout)).toMatchObject({ groups: 2, logs: 1, records: 10 });
  await untilServed(new URL("/v1/clusters/us?confirm=us", url), { method: "DELETE" });
  await vi.waitFor(() => expect(clustersIn(directory)).toEqual(["main", "main", "main"]), 30_000);
  await expect.poll(() => readdirSync(join(directory, "data/r2/ARCHIVE/blobs"))).toEqual([]);
});

/** The cluster of each database that holds anything. */
function clustersIn(directory: string): readonly string[] {
  const files = globSync(join(directory, "data/do/timberline-TimberlineNode/*.sqlite"));
  return files.flatMap((file) => {
    if (file.endsWith("metadata.sqlite")) return [];
    const database = new DatabaseSync(file, { readOnly: true });
    try {
      const tables = database.prepare("SELECT name FROM sqlite_master WHERE name = 'node'").all();
      if (tables.length === 0) return [];
      const row = database.prepare("SELECT identity FROM node").get() as { readonly identity: string };
      return (JSON.parse(row.identity) as { readonly cluster: string }).cluster;
    } finally {
      database.close();
    }
  });
}
