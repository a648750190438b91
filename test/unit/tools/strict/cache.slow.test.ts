import { expect, test } from "vitest";
import { SimulatedCache } from "../../../../src/tools/strict/cache.ts";
import { limits } from "../../../../src/tools/strict/rules.ts";

/** A cache in front of a Worker whose answers count its runs. */
function cacheWith(headers: Record<string, string>) {
  const worker = { now: 0, runs: 0, status: 200 };
  const cache = new SimulatedCache(() => worker.now);
  const run = async () => new Response(String(++worker.runs), { status: worker.status, headers });
  const get = async () => (await cache.fetch(new Request("https://cache/a"), run)).text();
  return { worker, cache, get };
}

test.each([
  [{}, 7_200],
  [{ "Cache-Control": "max-age=9, s-maxage=5" }, 5],
])("the stand-in cache joins and keeps an answer with %j for %i s", async (headers, seconds) => {
  const { worker, get } = cacheWith(headers);
  expect(await Promise.all([get(), get()])).toEqual(["1", "1"]);
  worker.now = seconds * 1_000 - 1;
  expect(await get()).toBe("1");
  worker.now += 1;
  expect(await get()).toBe("2");
});

test.each(["no-store", "private, max-age=9", "s-maxage=0"])(
  "it shares no answer with %s",
  async (control) => {
    const { get } = cacheWith({ "Cache-Control": control });
    expect(await Promise.all([get(), get(), get()])).toEqual(["1", "2", "3"]);
  },
);

test("it refuses purges beyond the account's burst, until time has passed", async () => {
  const { worker, cache, get } = cacheWith({ "Cache-Tag": "one,Two" });
  for (let purge = 0; purge < limits.purgeBurst; purge += 1) await cache.purge({ tags: ["other"] });
  await get();
  expect([(await cache.purge({ tags: ["two"] })).success, await get()]).toEqual([false, "1"]);
  worker.now += 60_000 / limits.purgesPerMinute;
  expect([(await cache.purge({ tags: ["two"] })).success, await get()]).toEqual([true, "2"]);
});
