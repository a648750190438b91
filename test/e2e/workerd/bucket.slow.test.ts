import { expect, test, vi } from "vitest";
import { Bucket } from "../../../src/node/archive/bucket.ts";
import { NodeHistory } from "../../../src/node/history.ts";

/** A bucket of which each call ends like this. */
function bucketOf(call: () => Promise<unknown>, history = new NodeHistory()) {
  const timers: (() => void)[] = [];
  const bucket = new Bucket({
    bucket: { put: call, get: call, list: call, delete: call } as unknown as R2Bucket,
    history,
    prefix: () => "main/",
    after: (_, run) => {
      timers.push(run);
      return () => timers.splice(timers.indexOf(run), 1);
    },
    guard: (run) => run(),
    until: (work) => work,
  });
  return { bucket, timers };
}

test.for([
  ["is refused", () => Promise.reject(new Error("R2 is down"))],
  ["finds no object", () => Promise.resolve(null)],
] as const)("a read that %s is a failure, and said", async ([, call]) => {
  const logged = vi.spyOn(console, "error").mockReturnValue();
  const { bucket, timers } = bucketOf(call);
  const bytes = await new Promise((done) => bucket.get("segment", 0, 9, done));
  expect([bytes, bucket.failures, timers.length, logged.mock.calls.length]).toEqual([null, 1, 0, 1]);
  expect(bucket.isFailing).toBe(true);
  logged.mockRestore();
});

test("a failure still shows after the object was evicted", async () => {
  const logged = vi.spyOn(console, "error").mockReturnValue();
  const history = new NodeHistory();
  const start = () => bucketOf(() => Promise.reject(new Error("R2 is down")), history).bucket;
  expect(start().isFailing).toBe(false);
  await new Promise((done) => start().remove(["segment"], done));
  expect(start().isFailing).toBe(true);
  logged.mockRestore();
});

test("a call that takes too long fails once, whatever comes later", async () => {
  const logged = vi.spyOn(console, "error").mockReturnValue();
  const late = Promise.withResolvers<unknown>();
  const { bucket, timers } = bucketOf(() => late.promise);
  const done = vi.fn();
  bucket.remove(["segment"], done);
  for (const fire of [...timers]) fire();
  late.reject(new Error("much later"));
  await Promise.allSettled([late.promise]);
  expect([done.mock.calls, bucket.failures]).toEqual([[[false]], 1]);
  logged.mockRestore();
});

test("an object that is there already is no failure", async () => {
  const { bucket } = bucketOf(() => Promise.resolve(null));
  await new Promise<void>((done) => bucket.put("segment", new Uint8Array(1), done));
  expect(bucket.failures).toBe(0);
});
