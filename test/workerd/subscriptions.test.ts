import { evictDurableObject, runDurableObjectAlarm, runInDurableObject } from "cloudflare:test";
import { env, exports } from "cloudflare:workers";
import { afterEach, beforeAll, expect, it, vi } from "vitest";

const patience = { timeout: 50_000, interval: 20 };
const json = { "Content-Type": "application/json" };

/** The object that delivers for `main`. */
const dispatcher = () => env.RUNNERS.get(env.RUNNERS.idFromName("main"));

const insideOf = <T>(body: (state: DurableObjectState) => T | Promise<T>): Promise<T> =>
  runInDurableObject(dispatcher(), (_object, state) => body(state));

function send(method: string, path: string, body?: unknown, token?: string): Promise<Response> {
  const headers = token === undefined ? json : { ...json, Authorization: `Bearer ${token}` };
  const init = { method, headers, ...(body === undefined ? {} : { body: JSON.stringify(body) }) };
  return exports.default.fetch(new Request(`http://timberline.localhost/v1/stream/${path}`, init));
}

const subscription = async (id: string) =>
  (await send("GET", `__ds/subscriptions/${id}`)).json<{
    readonly status: string;
    readonly streams: readonly { readonly path: string; readonly acked_offset: string }[];
  }>();

const eventsOf = async (wakeStream: string) =>
  (await send("GET", wakeStream)).json<readonly { readonly generation: number }[]>();

const untilEvents = (wakeStream: string, count: number) =>
  vi.waitFor(async () => expect(await eventsOf(wakeStream)).toHaveLength(count), patience);

/** Fires the alarms ahead of their time, until there is no other. */
const untilIdle = () =>
  vi.waitFor(async () => {
    await runDurableObjectAlarm(dispatcher());
    const state = await insideOf(async ({ storage }) => [await storage.getAlarm(), storage.kv.get("armed")]);
    expect(state).toEqual([null, undefined]);
  }, patience);

/** What the status and the metrics ask. */
const askForDelays = async () =>
  (await dispatcher().fetch("https://dispatcher/delays", { method: "POST" })).text();

interface Claimed {
  readonly wake_id: string;
  readonly generation: number;
  readonly token: string;
  readonly streams: readonly { readonly path: string; readonly tail_offset: string }[];
}

async function claim(id: string): Promise<Claimed> {
  const response = await send("POST", `__ds/subscriptions/${id}/claim`, { worker: "w" });
  expect(response.status).toBe(200);
  return response.json();
}

function ack(id: string, { wake_id, generation, token, streams }: Claimed): Promise<Response> {
  const acks = streams.map(({ path, tail_offset }) => ({ stream: path, offset: tail_offset }));
  return send("POST", `__ds/subscriptions/${id}/ack`, { wake_id, generation, acks, done: true }, token);
}

/** A pull-wake subscription to all below `name`, with a wake stream of its own. */
async function pull(name: string, ttl: number): Promise<string> {
  expect((await send("PUT", `wake/${name}`, [])).status).toBe(201);
  const body = { type: "pull-wake", pattern: `${name}/*`, wake_stream: `wake/${name}`, lease_ttl_ms: ttl };
  expect((await send("PUT", `__ds/subscriptions/${name}`, body)).status).toBe(201);
  return `wake/${name}`;
}

beforeAll(async () => {
  expect((await send("PUT", "first", [])).status).toBe(201);
});

afterEach(() => {
  vi.restoreAllMocks();
});

it("anonymous callers leave nothing in an object that delivers", async () => {
  const wrong = await send("POST", "__ds/subscriptions/none/ack", { wake_id: "w", generation: 1 }, "token");
  expect(wrong.status).toBe(401);
  expect(await (await send("GET", "__ds/jwks.json")).json()).toEqual({ keys: [] });
  await insideOf(async ({ storage }) => {
    expect(await storage.getAlarm()).toBeNull();
    expect([...(await storage.list())]).toEqual([]);
  });
});

it("a wake outlives the object, before it is claimed and after", async () => {
  const wakeStream = await pull("kept", 30_000);
  expect((await send("PUT", "kept/a", { n: 1 })).status).toBe(201);
  await untilEvents(wakeStream, 1);
  await evictDurableObject(dispatcher());
  const claimed = await claim("kept");
  expect(claimed).toMatchObject({ generation: 1, streams: [{ path: "kept/a" }] });
  await evictDurableObject(dispatcher());
  expect(await (await ack("kept", claimed)).json()).toEqual({ ok: true, next_wake: false });
  expect((await ack("kept", claimed)).status).toBe(409);
  expect(await eventsOf(wakeStream)).toHaveLength(1);
});

it("a lease ends in time though its object was evicted, and there is another wake", async () => {
  const wakeStream = await pull("ended", 1_000);
  await send("PUT", "ended/a", { n: 1 });
  await untilEvents(wakeStream, 1);
  const claimed = await claim("ended");
  await evictDurableObject(dispatcher());
  await untilEvents(wakeStream, 2);
  expect((await ack("ended", claimed)).status).toBe(409);
  expect((await ack("ended", await claim("ended"))).status).toBe(200);
});

it("a webhook that fails is called again, as was written, by an object that knows nothing else", async () => {
  const calls: { readonly generation: number }[] = [];
  vi.spyOn(globalThis, "fetch").mockImplementation(async (_url, init) => {
    calls.push(JSON.parse(String(init?.body)));
    return calls.length === 1 ? new Response("no", { status: 500 }) : Response.json({ done: true });
  });
  const body = { type: "webhook", pattern: "failing/*", webhook: { url: "https://worker.example/" } };
  expect((await send("PUT", "__ds/subscriptions/failing", body)).status).toBe(201);
  await send("PUT", "failing/a", { n: 1 });
  await vi.waitFor(async () => expect((await subscription("failing")).status).toBe("failed"), patience);
  await evictDurableObject(dispatcher());
  await vi.waitFor(async () => expect((await subscription("failing")).status).toBe("active"), patience);
  expect(calls.map(({ generation }) => generation)).toEqual([1, 1]);
  expect((await subscription("failing")).streams).toMatchObject([
    { path: "failing/a", acked_offset: "0000000000000001_0000000000000000" },
  ]);
});

it("a wake whose alarm was lost is delivered after a request for the delays", async () => {
  const wakeStream = await pull("lost", 30_000);
  await untilIdle();
  const setAlarm = await insideOf(({ storage }) => vi.spyOn(storage, "setAlarm").mockResolvedValue());
  await send("PUT", "lost/a", { n: 1 });
  await vi.waitFor(() => expect(setAlarm).toHaveBeenCalled(), patience);
  setAlarm.mockRestore();
  await evictDurableObject(dispatcher());
  await askForDelays();
  await untilEvents(wakeStream, 1);
  expect((await ack("lost", await claim("lost"))).status).toBe(200);
});

it("an object with nothing to do has no alarm, and requests set none", async () => {
  await untilIdle();
  const setAlarm = await insideOf(({ storage }) => vi.spyOn(storage, "setAlarm"));
  await askForDelays();
  expect(setAlarm).not.toHaveBeenCalled();
  await send("POST", "first", { n: 1 });
  expect(await insideOf(({ storage }) => storage.getAlarm())).toBeNull();
});

it("the dispatcher of an earlier cluster does no work, and sets no alarm", async () => {
  const earlier = env.RUNNERS.getByName("earlier");
  expect((await earlier.fetch("https://dispatcher/notify", { method: "POST", body: "null" })).status).toBe(
    503,
  );
  await runInDurableObject(earlier, (_, { storage }) => storage.setAlarm(Date.now() + 60_000));
  expect(await runDurableObjectAlarm(earlier)).toBe(true);
  const left = await runInDurableObject(earlier, async (_, { storage }) => [
    await storage.getAlarm(),
    (await storage.list()).size,
  ]);
  expect(left).toEqual([null, 0]);
});
