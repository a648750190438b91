import { createScheduledController } from "cloudflare:test";
import { env, exports } from "cloudflare:workers";
import { beforeAll, expect, it, vi } from "vitest";
import { contentsOf } from "../../src/backup/contents.ts";
import { theEnd } from "../../src/backup/moment.ts";
import { partsOf } from "../../src/backup/parts.ts";
import type { Env } from "../../src/http/env.ts";
import { slotOf } from "../../src/log/slot.ts";
import { keyOf } from "../../src/scheduled/backups.ts";
import worker from "../../src/worker.ts";

const night = Date.UTC(2099, 0, 1, 3);
const dayMs = 86_400_000;
const bucket = env.BACKUPS as R2Bucket;

const ring = (at: number, vars: Partial<Env> = {}): Promise<void> =>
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
  const { logs } = await contentsOf(partsOf(object.body), theEnd);
  return Object.fromEntries(logs.map(({ name, tail }) => [name, tail]));
}

beforeAll(async () => {
  expect((await request("PUT", "logs/large")).status).toBe(201);
  // More than one piece of an upload.
  for (let i = 0; i < 10; i++)
    expect((await request("POST", "logs/large/records", new Uint8Array(1_000_000))).status).toBe(200);
});

it("a cron trigger backs up each cluster as a whole", async () => {
  const groups = new Blob([JSON.stringify({ regions: ["weur"], groups: 2 })], { type: "application/json" });
  expect((await request("PUT", "clusters/second", groups)).status).toBe(201);
  // Each group has one of these logs.
  expect(["south", "north"].map((name) => slotOf(name) >> 15)).toEqual([0, 1]);
  for (const name of ["south", "north"])
    expect((await request("PUT", `clusters/second/logs/${name}`)).status).toBe(201);
  await ring(night);
  expect(await tailsIn(keyOf("main", night))).toEqual({ large: 10 });
  expect(await tailsIn(keyOf("second", night))).toEqual({ south: 0, north: 0 });
});

it("the newest backups stay, and whatever else is in the bucket", async () => {
  await bucket.put("main/notes.txt", "mine");
  for (const day of [1, 2, 3]) await ring(night + day * dayMs, { BACKUPS_KEEP: "2" });
  const newest = [2, 3].map((day) => keyOf("main", night + day * dayMs));
  expect((await keys()).filter((key) => key.startsWith("main/"))).toEqual([...newest, "main/notes.txt"]);
});

it("a cluster that can't be backed up keeps its backups, and the others get theirs", async () => {
  const abort = vi.fn(async () => undefined);
  const uploadPart = () => Promise.reject(new Error("the bucket is out of reach"));
  const failing = {
    createMultipartUpload: async (key: string) =>
      key.startsWith("main/") ? { uploadPart, abort } : bucket.createMultipartUpload(key),
    list: (options: R2ListOptions) => bucket.list(options),
    delete: (names: string[]) => bucket.delete(names),
  };
  const before = await keys();
  const logged = vi.spyOn(console, "error").mockReturnValue();
  const rung = ring(night + 9 * dayMs, { BACKUPS: failing as unknown as R2Bucket });
  await expect(rung).rejects.toThrow("not backed up: main");
  expect([abort, logged].map(({ mock }) => mock.calls.length)).toEqual([1, 1]);
  logged.mockRestore();
  expect(await keys()).toEqual([...before, keyOf("second", night + 9 * dayMs)].toSorted());
});

it.each([
  ["without a bucket", { BACKUPS: undefined }, "bind one as BACKUPS"],
  ["with a number that makes no sense", { BACKUPS_KEEP: "none" }, "a whole number from 1 to 900"],
])("%s it fails, and says why", async (_, vars, reason) => {
  await expect(ring(night, vars as Partial<Env>)).rejects.toThrow(reason);
});
