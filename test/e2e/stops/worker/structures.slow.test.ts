/** The structures that an isolate's requests share, and that take several steps to change (decision 71). */
import { expect, onTestFinished, test, vi } from "vitest";
import type * as running from "../../../../src/handlers/isolate/running-handler.ts";
import type * as membership from "../../../../src/routing/membership-cache.ts";
import { shardInRegions } from "../../../../src/routing/shard.ts";
import type * as store from "../../../../src/store/memory.ts";
import type * as held from "../../../../src/worker/http/held-bytes.ts";
import { atEachPoint } from "../points.ts";

const HOUR_MS = 3_600_000;

test("the bytes that a stopped request held expire", () =>
  atEachPoint<typeof held>("src/worker/http/held-bytes.ts", ({ HeldBytes, HELD_BYTES_MAX }, stopIn) => {
    let now = 0;
    const bytes = new HeldBytes(() => now);
    const sender = { tenant: "a", address: "192.0.2.1" };
    stopIn(() => {
      const permits = [bytes.permit(sender), bytes.permit(sender)];
      for (const permit of permits) {
        permit.hold(100_000);
        permit.hold(200_000);
        permit.share(new Uint8Array(8));
      }
      for (const permit of permits) permit.close();
    });
    now += HOUR_MS;
    expect(bytes.permit({ tenant: "a" }).hold(HELD_BYTES_MAX)).toBe(true);
    expect(bytes.total).toBe(HELD_BYTES_MAX);
  }));

test("a request that is stopped while it learns or forgets shards doubles and hides none", () =>
  atEachPoint<typeof membership>("src/routing/membership-cache.ts", ({ MembershipCache }, stopIn) => {
    const cache = new MembershipCache();
    const first = shardInRegions("main", ["wnam"], 2);
    const learn = () => cache.learnShards(first, 2, [{ at: 0x4000, regions: ["wnam"] }]);
    stopIn(() => {
      learn();
      cache.forgetChanges(first);
    });
    learn();
    const shards = cache.shards(first) ?? [];
    expect(shards.map(({ name }) => name)).toEqual(["main", "main~4", "main~8"]);
    for (const shard of shards) expect(cache.shards(shard)).toBe(shards);
  }));

test("a stopped node leaves the others of its isolate their memory, and its limits", () =>
  atEachPoint<typeof store>("src/store/memory.ts", ({ StoreMemory }, stopIn) => {
    const memory = new StoreMemory({ cacheBytes: 30, changeBytes: 30 });
    const use = () => {
      const items = Array.from({ length: 6 }, () => ({ isCached: true, store: Symbol() }));
      for (const item of items) {
        memory.cache(item, 10, () => Object.assign(item, { isCached: false }));
        memory.touch(items[0] ?? item);
        memory.reserve(item.store, 5);
        memory.reserve(item.store, 10);
      }
      memory.release(items[4] ?? {});
      return items;
    };
    stopIn(use);
    const items = use();
    expect(items.map(({ isCached }) => Number(isCached))).toEqual([1, 0, 0, 0, 0, 1]);
    expect(items.map((item) => Number(memory.hasRoom(item.store)))).toEqual([0, 0, 0, 1, 1, 1]);
  }));

test("without AsyncLocalStorage, a stopped handler does not keep other requests from calling", () => {
  onTestFinished(() => void vi.restoreAllMocks());
  return atEachPoint<typeof running>(
    "src/handlers/isolate/running-handler.ts",
    ({ runAsHandler, whyNotCall }, stopIn) => {
      vi.spyOn(process, "getBuiltinModule").mockReturnValue(undefined);
      const now = vi.spyOn(Date, "now").mockReturnValue(0);
      stopIn(() => runAsHandler({ handler: "a", isOver: false }, () => expect(whyNotCall()).not.toBeNull()));
      now.mockReturnValue(HOUR_MS);
      expect(whyNotCall()).toBeNull();
    },
  );
});
