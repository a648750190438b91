// Next.js steers a render by throwing from `fetch`, `cookies()` or `redirect()`, and must get the same error
// back. So the client neither retries nor wraps it.
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { OutcomeUnknownError } from "../../../src/client/errors.ts";
import { Timberline } from "../../../src/client/timberline.ts";

const url = "https://log.test";
const dynamic = Object.assign(new Error("Dynamic server usage"), { digest: "DYNAMIC_SERVER_USAGE" });

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** What the promise has rejected with after ten seconds, if anything. */
async function errorOf(promise: Promise<unknown>): Promise<unknown> {
  const rejected = vi.fn();
  promise.catch(rejected);
  await vi.advanceTimersByTimeAsync(10_000);
  return rejected.mock.lastCall?.[0];
}

const first = (items: AsyncIterable<unknown>) => items[Symbol.asyncIterator]().next();

const operations: Readonly<Record<string, (client: Timberline) => Promise<unknown>>> = {
  page: (client) => client.log("a").page(),
  read: (client) => first(client.log("a").read()),
  tail: (client) => first(client.log("a").tail()),
  consume: (client) => first(client.log("a").consume("c")),
  describe: (client) => client.log("a").describe(),
  snapshot: (client) => client.log("a").snapshot(),
  append: (client) => client.log("a").append({ data: "x" }),
  close: (client) => client.log("a").close(),
  logs: (client) => first(client.logs()),
  status: (client) => client.cluster().status(),
  state: (client) => client.handler("h").state("a"),
  follow: (client) => first(client.handler("h").follow("a")),
  call: (client) => client.handler("h").call("a", { json: 1 }),
};

describe.each(["fetch", "token"])("a framework's error from the %s function", (option) => {
  test.each(Object.entries(operations))("ends %s at once, and is not wrapped", async (_, operation) => {
    const throwing = vi.fn(() => Promise.reject(dynamic));
    expect(await errorOf(operation(new Timberline({ url, [option]: throwing })))).toBe(dynamic);
    expect(throwing).toHaveBeenCalledOnce();
  });
});

test("it does not hide that an earlier attempt may have been stored", async () => {
  const fetch = vi.fn().mockRejectedValueOnce(new TypeError("fetch failed")).mockRejectedValue(dynamic);
  const error = await errorOf(new Timberline({ url, fetch }).log("a").append({ data: "x" }));
  expect(error).toBeInstanceOf(OutcomeUnknownError);
  expect(error).toHaveProperty("cause", dynamic);
});
