/**
 * What one user at full speed can do to a shard and to 100 other users, with default options (decision 76).
 * `NIGHTLY=1` plays the whole ten minutes, and `--reporter=verbose` shows the figures.
 */
import { expect, test } from "vitest";
import * as z from "zod";
import {
  defineHandler,
  type HandlerContext,
  type HandlerRecord,
} from "../../../../src/handlers/runner/definition.ts";
import { AFTER_KEYS } from "../../../../src/store/map/keys.ts";
import { other, setUp } from "../../../support/handlers/api/call-fixture.ts";
import { storedMap } from "../../../support/node/database/stored.ts";
import { range } from "../../../support/range.ts";
import { searchSize } from "../../../support/suite/nightly.ts";
import type { Harness } from "../../../support/worker/api/harness.ts";

const TEN_MINUTES_MS = 600_000;
const timeout = searchSize({ usual: 120_000, nightly: 3_600_000 });

/** The round trip between the hostile user and the Worker. */
const ROUND_TRIP_MS = 50;

const lot = "/v1/handlers/other/logs/lots%2Fa";
const bidSchema = z.object({ amount: z.int(), note: z.string().optional() });
type Bid = z.infer<typeof bidSchema>;

/** The amounts with which a user can make the handlers store more than a result. */
const amounts = { losing: 0, failing: -1, deadLetter: -2, newLog: -3 };

/** A stack is stored too. The length of a real one would depend on the folder that the tests run in. */
const error = Object.assign(new Error("The amount is negative."), {
  stack: "\n    at placeBid (worker.js:12345:67)".padEnd(80).repeat(5),
});

function auction({ json: { amount }, seq }: HandlerRecord<Bid>, { state, emit }: HandlerContext): boolean {
  const bids = state as { high: number };
  if (amount === amounts.failing) throw error;
  if (amount === amounts.newLog) emit(`receipts/${seq}`, { json: amount });
  bids.high = Math.max(bids.high, amount);
  return bids.high === amount;
}

function audit({ json: { amount } }: HandlerRecord<Bid>): void {
  if (amount === amounts.deadLetter) throw error;
}

async function openLot() {
  const { app, api, call } = await setUp(
    {},
    other(auction, { logs: "lots/*", state: { high: 0 }, expose: { call: bidSchema, state: ["high"] } }),
    // With retries, ten minutes would not be enough for one dead letter.
    defineHandler("audit", { logs: "lots/*", maxRetries: 0 }, { form: "record", run: audit }),
  );
  await call({ amount: 1 }, "open", lot);
  const authorize = ({ headers }: Request) =>
    ({ subject: headers.get("User") ?? "", actions: ["call", "state"], prefix: "lots/" }) as const;
  // A long run must not keep every request in memory.
  const sleep = (ms: number): Promise<void> => {
    api.nodes.asked.length = 0;
    return api.nodes.world.sleep(ms);
  };
  return { app, sleep, newIsolate: () => api.within("", { authorize }) };
}

type Lot = Awaited<ReturnType<typeof openLot>>;

let lastId = 0;

async function bid(isolate: Harness, user: string, json: Bid, idLength = 1): Promise<number> {
  const headers = { User: user, "Idempotency-Key": (++lastId).toString(36).padEnd(idLength, "-") };
  return (await isolate.sendJson("POST", `${lot}/calls`, { json }, headers)).status;
}

function storedBytes({ app }: Lot): number {
  const map = storedMap(app.cluster.machine(app.leader()).database);
  return [...map.scan("", AFTER_KEYS)].reduce((sum, [key, value]) => sum + key.length + value.length, 0);
}

// With a note of 130 bytes, a user empties both buckets at once, which stores the most.
test.for([
  ["the largest bids", amounts.losing, 16_000, 1],
  ["the longest ids", amounts.deadLetter, 0, 255],
  ["losing bids", amounts.losing, 130, 1],
  ["calls that fail", amounts.failing, 130, 1],
  ["calls that become dead letters of another handler", amounts.deadLetter, 130, 1],
  ["calls that each emit to a new log", amounts.newLog, 130, 1],
] as const)(
  "ten minutes of %s store at most 5 MB",
  { timeout },
  async ([, amount, bytes, idLength], { annotate }) => {
    const site = await openLot();
    const isolate = site.newIsolate();
    const json = { amount, note: "x".repeat(bytes) };
    const growthIn = async (ms: number): Promise<number> => {
      const before = storedBytes(site);
      for (let left = ms; left > 0; left -= 1_000) {
        await site.sleep(1_000);
        for (let sent = 0; (await bid(isolate, "mallory", json, idLength)) !== 429; sent++)
          expect(sent).toBeLessThan(200);
      }
      return storedBytes(site) - before;
    };
    const burst = await growthIn(1_000);
    const playedMs = searchSize({ usual: 8_000, nightly: TEN_MINUTES_MS });
    const growth = burst + (await growthIn(playedMs)) * (TEN_MINUTES_MS / playedMs);
    await annotate(`${(growth / 1e6).toFixed(2)} MB`);
    expect(growth).toBeGreaterThan(1e6);
    expect(growth).toBeLessThanOrEqual(5e6);
  },
);

/** Follows the lot, and reports each highest bid. Returns a function that stops. */
async function follow(isolate: Harness, user: string, see: (high: number) => void) {
  const headers = { User: user, Accept: "text/event-stream" };
  const { status, body } = await isolate.request("GET", `${lot}/state`, { headers });
  if (status !== 200 || body === null) throw new Error(`The reader of ${user} got ${status}.`);
  const reader = body.getReader();
  const reading = (async () => {
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read())
      for (const [, high] of Buffer.from(chunk.value)
        .toString()
        .matchAll(/"high":(\d+)/g))
        see(Number(high));
  })();
  return () => reader.cancel().then(() => reading);
}

/** 100 users arrive one by one, follow the lot, and bid and read each period. Returns the longest waits. */
async function waitsOfOthers({ app, sleep }: Lot, isolate: Harness, periods: number, periodMs: number) {
  const waits = { call: 0, read: 0, follow: 0, push: 0 };
  const waited = (kind: keyof typeof waits, since: number): void => {
    waits[kind] = Math.max(waits[kind], Math.ceil(app.now - since));
  };
  const timed = <T>(kind: keyof typeof waits, request: Promise<T>, since = app.now) =>
    request.finally(() => waited(kind, since));
  /** When each amount was bid. */
  const bidAt = [app.now, app.now];
  const seen = new Map<string, number>();
  const visit = async (nth: number) => {
    const user = `user-${nth}`;
    await sleep((nth * periodMs) / 100);
    const see = (high: number): void => {
      const last = seen.get(user) ?? high;
      if (high > last) waited("push", bidAt[last + 1] ?? 0);
      seen.set(user, high);
    };
    const stop = await timed("follow", follow(isolate, user, see));
    for (let period = 0; period < periods; period++) {
      if (period > 0) await sleep(periodMs);
      const called = await timed("call", bid(isolate, user, { amount: bidAt.push(app.now) - 1 }));
      const read = await timed("read", isolate.send("GET", `${lot}/state`, { headers: { User: user } }));
      expect([called, read.status], user).toEqual([200, 200]);
    }
    return stop;
  };
  const stops = await Promise.all(range(0, 100).map(visit));
  await sleep(1_000);
  expect([...seen.values()]).toEqual(new Array(100).fill(bidAt.length - 1));
  await Promise.all(stops.map((stop) => stop()));
  return waits;
}

const { connections, periods, periodMs } = searchSize({
  usual: { connections: 50, periods: 1, periodMs: 3_000 },
  nightly: { connections: 50, periods: 20, periodMs: TEN_MINUTES_MS / 20 },
});

test("100 other users are never refused, and wait at most 1 s", { timeout }, async ({ annotate }) => {
  const site = await openLot();
  const shared = site.newIsolate();
  const isolates = [shared, ...range(0, 3).map(site.newIsolate)];
  let isOver = false;
  let sent = 0;
  const flood = async (isolate: Harness): Promise<void> => {
    for (; !isOver; sent++) {
      await bid(isolate, "mallory", { amount: amounts.losing });
      await site.sleep(ROUND_TRIP_MS);
    }
  };
  const floods = isolates.flatMap((isolate) => range(0, connections).map(() => flood(isolate)));
  const waits = await waitsOfOthers(site, shared, periods, periodMs).finally(() => {
    isOver = true;
    return Promise.all(floods);
  });
  await annotate(`${sent} hostile calls. The longest waits in ms: ${JSON.stringify(waits)}`);
  expect(Math.max(...Object.values(waits))).toBeLessThanOrEqual(1_000);
});
