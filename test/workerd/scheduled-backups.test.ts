import { createScheduledController } from "cloudflare:test";
import { env, exports } from "cloudflare:workers";
import { beforeAll, expect, it, vi } from "vitest";
import { contentsOf } from "../../src/core/backup/contents.ts";
import { sectionsOf } from "../../src/core/backup/sections.ts";
import { slotOf } from "../../src/core/log/slot.ts";
import type { Env } from "../../src/protocol/platform/env.ts";
import { serveOwn } from "../../src/worker/own-client.ts";
import { keyOf } from "../../src/worker/scheduled-backups.ts";
import worker from "../../src/worker.ts";

const night = Date.UTC(2099, 0, 1, 3);
const dayMs = 86_400_000;
const bucket = env.TIMBERLINE_BACKUPS as R2Bucket;

const fire = (at: number, vars: Partial<Env> = {}): Promise<void> =>
  worker.scheduled(createScheduledController({ scheduledTime: new Date(at) }), { ...env, ...vars });

const request = (method: string, path: string, body?: BodyInit): Promise<Response> =>
  exports.default.fetch(
    new Request(`http://timberline.localhost/v1/${path}`, { method, body: body ?? null }),
  );

const keys = async (): Promise<readonly string[]> => (await bucket.list()).objects.map(({ key }) => key);

/** How far each log reaches in a backup. */
async function tailsIn(key: string): Promise<Readonly<Record<string, number>>> {
  const object = await bucket.get(key);
  if (object === null) throw new Error(`there is no ${key}`);
  const { logs } = await contentsOf(sectionsOf(object.body));
  return Object.fromEntries(logs.map(({ name, tail }) => [name, tail]));
}

beforeAll(async () => {
  expect((await request("PUT", "logs/large")).status).toBe(201);
  // More than one piece of an upload.
  for (let i = 0; i < 10; i++)
    expect((await request("POST", "logs/large/records", new Uint8Array(1_000_000))).status).toBe(200);
});

it("a cron trigger backs up the cluster as a whole", async () => {
  await fire(night);
  expect(await tailsIn(keyOf("main", night))).toEqual({ large: 10 });
});

it("a backup has all shards, and the name of its cluster", async () => {
  const vars = { TIMBERLINE_CLUSTER: "second", TIMBERLINE_REGIONS: "weur", TIMBERLINE_SHARDS: "2" };
  // Each shard has one of these logs.
  expect(["south", "north"].map((name) => slotOf(name) >> 15)).toEqual([0, 1]);
  for (const name of ["south", "north"]) {
    const making = new Request(`http://timberline.localhost/v1/logs/${name}`, { method: "PUT" });
    expect((await serveOwn(making, { ...env, ...vars })).status).toBe(201);
  }
  await fire(night, vars);
  expect(await tailsIn(keyOf("second", night))).toEqual({ south: 0, north: 0 });
});

it("the newest backups stay, and whatever else is in the bucket", async () => {
  await bucket.put("main/notes.txt", "mine");
  for (const day of [1, 2, 3]) await fire(night + day * dayMs, { TIMBERLINE_BACKUPS_KEEP: "2" });
  const newest = [2, 3].map((day) => keyOf("main", night + day * dayMs));
  expect((await keys()).filter((key) => key.startsWith("main/"))).toEqual([...newest, "main/notes.txt"]);
});

it("a cluster that can't be backed up keeps its backups", async () => {
  const abort = vi.fn(async () => undefined);
  const uploadPart = () => Promise.reject(new Error("the bucket is out of reach"));
  const failing = {
    createMultipartUpload: async () => ({ uploadPart, abort }),
    list: (options: R2ListOptions) => bucket.list(options),
    delete: (names: string[]) => bucket.delete(names),
  };
  const before = await keys();
  const fired = fire(night + 9 * dayMs, {
    TIMBERLINE_BACKUPS: failing as unknown as R2Bucket,
    TIMBERLINE_BACKUPS_KEEP: "1",
  });
  await expect(fired).rejects.toThrow("the bucket is out of reach");
  expect(abort).toHaveBeenCalledOnce();
  expect(await keys()).toEqual(before);
});

it.each([
  ["without a bucket", { TIMBERLINE_BACKUPS: undefined }, "bind one as TIMBERLINE_BACKUPS"],
  ["with a number that makes no sense", { TIMBERLINE_BACKUPS_KEEP: "none" }, "a whole number from 1 to 900"],
])("%s it fails, and says why", async (_, vars, reason) => {
  await expect(fire(night, vars as Partial<Env>)).rejects.toThrow(reason);
});
