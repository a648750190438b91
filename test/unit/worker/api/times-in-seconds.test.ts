import fc from "fast-check";
import { expect, test } from "vitest";
import { Timberline } from "../../../../src/client/index.ts";
import { Harness, oneRegion } from "../../../support/worker/api/harness.ts";

const replay = "/v1/handlers/bill/replay";

const requests = {
  page: (api, time) => api.read("a", `?from=time:${time}`),
  "long read": (api, time) => api.read("a", `?from=time:${time}&limit=20000`),
  "cached read": (api, time) => api.read("a", `?from=time:${time}&consistency=cached`),
  replay: (api, timestamp) => api.sendJson("POST", replay, { timestamp }),
  "count of a replay": (api, time) => api.send("GET", `${replay}?timestamp=${time}`),
} satisfies Record<string, (api: Harness, time: number) => unknown>;

const times = fc.oneof(
  fc.nat(1e9),
  fc.integer({ min: 1e9, max: 1e11 }),
  fc.integer({ min: 1e11, max: 1e13 }),
);
const examples = [0, 1e9 - 1, 1e9, 1_798_761_600, 1e11, 1e11 + 1].map((time): [number] => [time]);

async function withLog(): Promise<Harness> {
  const api = new Harness(oneRegion);
  await api.send("PUT", "/v1/logs/a");
  return api;
}

test.each(Object.entries(requests))("a %s refuses exactly the times from 10⁹ to 10¹¹", async (_, send) => {
  const api = await withLog();
  const property = fc.asyncProperty(times, async (time) => {
    const { status, text } = await send(api, time);
    const isSeconds = time >= 1e9 && time <= 1e11;
    expect([status === 400, text.includes("looks like seconds")]).toEqual([isSeconds, isSeconds]);
  });
  await fc.assert(property, { examples, numRuns: 25 });
});

test("the client throws that refusal, also for a date that was made from seconds", async () => {
  const api = await withLog();
  const url = "http://timberline.localhost";
  const fetch = (to: string, init: RequestInit) =>
    api.request(init.method ?? "GET", to.slice(url.length), init);
  const client = new Timberline({ url, fetch });
  const log = client.log("a");
  const date = new Date(1_798_761_600);
  for (const time of [date, date.getTime()]) {
    await expect(log.page({ from: { time } })).rejects.toThrow("looks like seconds");
    for (const records of [log.read({ from: { time } }), log.tail({ from: { time } })])
      await expect(records[Symbol.asyncIterator]().next()).rejects.toThrow("looks like seconds");
  }
  await expect(client.handler("bill").replay({ from: date })).rejects.toThrow("looks like seconds");
});

test("a site's login can't pass a token's `exp` as the end of its permissions", async () => {
  const authorize = () => ({
    subject: null,
    actions: ["read"] as const,
    prefix: "",
    expiresAt: 1_798_761_600,
  });
  const { json } = await (await withLog()).within("/log", { authorize }).send("GET", "/log/v1/logs/a");
  expect(json.detail).toContain("looks like seconds");
});
