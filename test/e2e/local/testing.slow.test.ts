import { existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Miniflare } from "miniflare";
import { expect, onTestFinished, test, vi } from "vitest";
import { startTimberline } from "../../../src/tools/testing.ts";

test("a test's cluster loses its leader and moves leadership on request, and stops when its scope ends", async () => {
  let address = "";
  {
    // A busy machine must not cause an election.
    await using timberline = await startTimberline({
      token: "t",
      vars: { TIMBERLINE_ELECTION_TIMEOUT_MS: "2000" },
    });
    address = timberline.url;
    const status = async () => {
      const response = await fetch(`${address}/v1/cluster`, { headers: { Authorization: "Bearer t" } });
      return (await response.json()) as { leader: number | null };
    };
    expect((await fetch(`${address}/v1/logs`)).status).toBe(401);
    const leader = await timberline.moveLeader(2);
    expect([leader, (await status()).leader]).toEqual([2, 2]);
    expect(await timberline.moveLeader()).toBe(3);
    expect(await timberline.crash()).toBe(3);
    expect(await timberline.crash(1)).toBe(1);
    await expect(timberline.crash(7)).rejects.toThrow(/^The cluster main has no node 7\.$/);
  }
  await expect(fetch(address)).rejects.toThrow();
});

test("a token protects the buckets on all ports of a cluster", async () => {
  const started = vi.spyOn(Miniflare.prototype, "unsafeGetDirectURL");
  await using _timberline = await startTimberline({ nodes: 1, token: "t" });
  const [miniflare] = started.mock.contexts as Miniflare[];
  const bucket = await miniflare?.getR2Bucket("TIMBERLINE_ARCHIVE");
  await bucket?.put("segment", "records");
  const answer = await fetch(
    new URL("/cdn-cgi/local/r2/public/TIMBERLINE_ARCHIVE/segment", await miniflare?.ready),
  );
  expect(answer.status).toBeGreaterThanOrEqual(400);
  expect(await answer.text()).not.toContain("records");
});

test("a test's logs survive in a directory of its own", async () => {
  const data = mkdtempSync(join(tmpdir(), "timberline-testing-"));
  const first = await startTimberline({ nodes: 1, data });
  expect((await fetch(`${first.url}/v1/logs/kept`, { method: "PUT" })).status).toBe(201);
  await first.stop();
  await first.stop();
  const port = Number(new URL(first.url).port);
  const second = await startTimberline({ nodes: 1, data, port });
  expect(second.url).toBe(first.url);
  expect((await fetch(`${second.url}/v1/logs/kept`)).status).toBe(200);
  await expect(startTimberline({ nodes: 1, port })).rejects.toThrow(`Port ${port} is in use.`);
  await second.stop();
  expect(existsSync(data)).toBe(true);
  rmSync(data, { recursive: true });
});

test("another TIMBERLINE_CLUSTER in the same directory begins empty, and leaves the old cluster as it is", async () => {
  const data = mkdtempSync(join(tmpdir(), "timberline-testing-"));
  onTestFinished(() => rmSync(data, { recursive: true }));
  /** Starts the cluster of this name, and creates a log. 201: it is new. */
  const create = async (TIMBERLINE_CLUSTER: string): Promise<number> => {
    await using timberline = await startTimberline({ nodes: 1, data, vars: { TIMBERLINE_CLUSTER } });
    return (await fetch(`${timberline.url}/v1/logs/orders`, { method: "PUT" })).status;
  };
  expect([await create("main"), await create("again"), await create("main")]).toEqual([201, 201, 200]);
});

test("a cluster that nobody could create says so at once, and its directory is removed", async () => {
  const temporary = mkdtempSync(join(tmpdir(), "timberline-testing-"));
  vi.stubEnv("TMPDIR", temporary);
  await expect(startTimberline({ nodes: 1, vars: { TIMBERLINE_JWT_SECRET: "s" } })).rejects.toThrow("401");
  await expect(startTimberline({ vars: { CORS_ORIGIN: "*" } })).rejects.toThrow(
    "CORS_ORIGIN is not a variable",
  );
  expect(readdirSync(temporary)).toEqual([]);
  vi.unstubAllEnvs();
  rmSync(temporary, { recursive: true });
});

test("a project's own configuration gives its handlers D1, at the end of a chain through all shards", async () => {
  const config = join(import.meta.dirname, "shop/wrangler.jsonc");
  await expect(startTimberline({ config, nodes: 1 })).rejects.toThrow("nodes can't be combined with config");
  await using timberline = await startTimberline({ config, path: "/log" });
  const { client } = timberline;
  const { DB } = await timberline.env<{ DB: Awaited<ReturnType<Miniflare["getD1Database"]>> }>();
  await client.log("hops/first").append({ json: 12 });
  await timberline.crash();
  await client.handlersIdle();
  expect(await DB.prepare("SELECT plan FROM arrivals").raw()).toEqual([["pro"]]);

  await DB.exec("DROP TABLE arrivals");
  await client.log("hops/first").append({ json: 3 });
  await expect(client.handlersIdle()).rejects.toThrow(/project is failing at record 1 .*no such table/);
});
