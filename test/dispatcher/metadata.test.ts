import { expect, test } from "vitest";
import { SUBSCRIPTIONS_LOG } from "../../src/core/log/limits.ts";
import { Store } from "../../src/routing/subscription-store.ts";
import { pull, subscriptionOf } from "./fixture.ts";
import { MemoryBackend } from "./memory-backend.ts";

const named = (id: string) => subscriptionOf(pull, { id });

function fresh() {
  const backend = new MemoryBackend();
  return { backend, store: new Store(backend) };
}

test("reading creates no log, and writing creates it once", async () => {
  const { backend, store } = fresh();
  expect(await store.get("a")).toBeNull();
  expect(await store.all("")).toEqual([]);
  expect(backend.commands).toEqual([]);
  expect(await store.put("a", named("1"), 0)).toBeGreaterThan(0);
  await store.put("b", named("2"), 0);
  expect(backend.commands.map(({ kind }) => kind)).toEqual(["metadata", "create", "metadata", "metadata"]);
  expect(await backend.query({ kind: "describe", name: SUBSCRIPTIONS_LOG })).toMatchObject({ tail: 0 });
});

test("a metadata entry is found by its whole key", async () => {
  const { store } = fresh();
  await store.put("s:ab", named("1"), 0);
  expect(await store.get("s:a")).toBeNull();
  expect((await store.get("s:ab"))?.subscription.id).toBe("1");
});

test("all metadata entries with a prefix are found, for any number of them", async () => {
  const { store } = fresh();
  const keys = Array.from({ length: 50 }, (_, i) => `s:${String(i).padStart(2, "0")}`);
  for (const key of [...keys, "key:signing"]) await store.put(key, named(key), 0);
  expect((await store.all("s:")).map(({ subscription }) => subscription.id)).toEqual(keys);
});

test("a write succeeds only on the version that it expects", async () => {
  const { store } = fresh();
  const version = await store.put("a", named("1"), 0);
  expect(await store.put("a", named("2"), 0)).toBeNull();
  expect(await store.put("a", named("2"), version ?? 0)).toBeGreaterThan(version ?? 0);
  expect(await store.put("a", null, version ?? 0)).toBeNull();
  expect((await store.get("a"))?.subscription.id).toBe("2");
});

test("a write whose answer was lost is recognized by its value", async () => {
  const { backend, store } = fresh();
  const version = await store.put("a", named("1"), 0);
  backend.mishaps.push("lost-after");
  const next = await store.put("a", named("2"), version ?? 0);
  expect(next).toBe((await store.get("a"))?.version);
  backend.mishaps.push("lost-after");
  expect(await store.put("a", null, next ?? 0)).toBe(0);
  expect(await store.get("a")).toBeNull();
});

test.each(["lost-before", "late"] as const)("a write that was %s is repeated", async (mishap) => {
  const { backend, store } = fresh();
  const version = await store.put("a", named("1"), 0);
  backend.mishaps.push(mishap);
  const next = await store.put("a", named("2"), version ?? 0);
  expect(next).toBe((await store.get("a"))?.version);
  expect((await store.get("a"))?.subscription.id).toBe("2");
  backend.mishaps.push(mishap);
  expect(await store.put("a", null, next ?? 0)).toBe(0);
  expect(await store.get("a")).toBeNull();
});

test("a write that is lost again and again may have taken effect", async () => {
  const { backend, store } = fresh();
  await store.put("a", named("1"), 0);
  backend.mishaps.push("lost-before", "lost-before", "lost-before", "lost-before");
  await expect(store.put("b", named("2"), 0)).rejects.toMatchObject({ kind: "outcome-unknown" });
});

test("a write that was lost may have taken effect, even if the next one fails in another way", async () => {
  const { backend, store } = fresh();
  await store.put("a", named("1"), 0);
  backend.mishaps.push("late", "no-leader");
  await expect(store.put("b", named("2"), 0)).rejects.toMatchObject({ kind: "outcome-unknown" });
  expect((await store.get("b"))?.subscription.id).toBe("2");
});

test("any other failure is reported", async () => {
  const { backend, store } = fresh();
  backend.mishaps.push("no-leader");
  await expect(store.put("a", named("1"), 0)).rejects.toMatchObject({ kind: "no-leader" });
});
