import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { Consumption } from "../../../../../src/client/consumption.ts";
import { unlessAborted } from "../../../../../src/client/pause.ts";
import { Timberline } from "../../../../../src/client/timberline.ts";
import { type Harness, withLog } from "../../../../support/worker/api/harness.ts";
import { inTime, until, Worker } from "./worker.ts";

let api: Harness;
let worker: Worker;
beforeEach(async () => {
  api = await withLog();
  await api.appendRecords("a", ...Array.from({ length: 10 }, (_, json) => ({ json })));
  worker = new Worker(api);
  vi.useFakeTimers({
    toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval", "Date", "performance"],
  });
});
afterEach(() => {
  expect(vi.getTimerCount()).toBe(0);
  vi.useRealTimers();
});

const stored = async () => {
  const { position, lease } = (await api.send("GET", "/v1/logs/a/consumers/c")).json;
  return { position, isFree: lease === null };
};
/** A write of another worker. */
const other = (body: object) => api.sendJson("PUT", "/v1/logs/a/consumers/c", body);
const lease = (ttl_ms: number) => ({ lease: { holder: "other", ttl_ms } });

it("a record is done when the next one is asked for, not when its work throws", async () => {
  const work = async () => {
    for await (const { seq } of worker.consume(10)) if (seq === 3) throw new Error("no card");
  };
  await expect(work()).rejects.toThrow("no card");
  expect(await stored()).toEqual({ position: 3, isFree: true });
});

it("a worker that stops has done the record at hand only if it says so", async () => {
  for await (const { seq } of worker.consume(10)) if (seq === 2) break;
  expect(await stored()).toEqual({ position: 2, isFree: true });
  const records = worker.consume(10);
  for await (const { seq } of records) if (seq === 4 && (await records.commit())) break;
  expect(await stored()).toEqual({ position: 5, isFree: true });
});

it("a worker that does not follow ends when it has caught up, also if there is nothing to do", async () => {
  const root = "http://log.test";
  const client = new Timberline({
    url: root,
    fetch: (url, init) => api.request(init.method ?? "GET", url.slice(root.length), init),
  });
  for (const count of [10, 0]) {
    let seen = 0;
    for await (const _ of client.log("a").consume("c", { follow: false })) seen += 1;
    expect([seen, await stored()]).toEqual([count, { position: 10, isFree: true }]);
  }
});

it("with commits by hand nothing else is done", async () => {
  const records = worker.consume(10, { commit: "manual" });
  for await (const { seq } of records) {
    if (seq === 4) expect(await records.commit()).toBe(true);
    if (seq === 7) break;
  }
  expect(await stored()).toEqual({ position: 5, isFree: true });
  expect(await records.commit()).toBe(false);
  expect(await stored()).toEqual({ position: 5, isFree: true });
});

it("a commit of a worker that still waits for the lease stores nothing", async () => {
  await other({ position: 6, ...lease(60_000) });
  const records = worker.consume(10, { commit: "manual" });
  const iterator = records[Symbol.asyncIterator]();
  const first = iterator.next();
  expect(await inTime(api, records.commit())).toBe(false);
  expect((await inTime(api, first)).value).toMatchObject({ seq: 6 });
  await iterator.return();
  expect(await stored()).toEqual({ position: 6, isFree: true });
});

it("the signal ends a worker that waits for records, and what it did is stored", async () => {
  const stop = new AbortController();
  const seen: number[] = [];
  const work = async () => {
    for await (const { seq } of worker.consume(10, { signal: stop.signal })) seen.push(seq);
  };
  const ended = expect(work()).rejects.toThrow("evening");
  await until(api, () => seen.length === 10);
  stop.abort(new Error("evening"));
  await ended;
  expect(await stored()).toEqual({ position: 10, isFree: true });
});

it("the position is stored and the lease is prolonged while the work goes on", async () => {
  const seen: number[] = [];
  for await (const { seq } of worker.consume(10)) {
    const end = Date.now() + 100_000;
    await until(api, () => Date.now() >= end);
    expect((await other(lease(1))).json.type).toBe("/problems/lease-held");
    expect(await stored()).toEqual({ position: seq, isFree: false });
    if (seen.push(seq) === 2) break;
  }
  expect(seen).toEqual([0, 1]);
});

it("a worker waits for another one, until that ends or dies", async () => {
  for (const end of [() => other({ position: 4, ...lease(0) }), async () => {}]) {
    await other(lease(30_000));
    const beganAt = api.cluster.now;
    let first: number | null = null;
    const work = async () => {
      for await (const { seq } of worker.consume(10)) {
        first = seq;
        break;
      }
    };
    const ended = work();
    await until(api, () => api.cluster.now - beganAt > 20_000);
    expect(first).toBeNull();
    await end();
    await inTime(api, ended);
    expect(first).toBe(4);
    expect(api.cluster.now - beganAt).toBeLessThan(35_000);
  }
});

it("a commit whose answer was lost is found, and no record comes twice", async () => {
  const records = worker.consume(10);
  const seen: number[] = [];
  for await (const { seq } of records) {
    seen.push(seq);
    if (seq % 3 === 0) {
      worker.faults.push("lost-answer", "lost");
      expect(await inTime(api, records.commit())).toBe(true);
      expect(await stored()).toEqual({ position: seq + 1, isFree: false });
    }
    if (seq === 9) break;
  }
  expect(seen).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
});

it("a worker that slept while another one took over leaves its position alone, and continues from there", async () => {
  const seen: number[] = [];
  const work = async () => {
    for await (const { seq } of worker.consume(10)) {
      seen.push(seq);
      if (seq === 2) {
        // The whole machine stands still, but for the clock.
        vi.setSystemTime(Date.now() + 60_000);
        api.cluster.pass(60_000);
        await other({ position: 5, ...lease(5_000) });
      }
      if (seq === 8) break;
    }
  };
  await inTime(api, work());
  expect(seen).toEqual([0, 1, 2, 5, 6, 7, 8]);
});

it("a worker that also slept while its lease was prolonged gets no record before it is prolonged again", async () => {
  const seen: number[] = [];
  const request = api.request.bind(api);
  const sleep = () => {
    vi.setSystemTime(Date.now() + 60_000);
    api.cluster.pass(60_000);
  };
  const work = async () => {
    for await (const { seq } of worker.consume(10)) {
      seen.push(seq);
      if (seq === 6) break;
      if (seq > 0) continue;
      sleep();
      api.request = async (...asked) => {
        const response = await request(...asked);
        api.request = request;
        sleep();
        await other({ position: 5, ...lease(5_000) });
        return response;
      };
    }
  };
  await inTime(api, work());
  expect(seen).toEqual([0, 5, 6]);
});

it("a worker waits for its turn however long the network is away", async () => {
  let isOffline = false;
  const waiting = new Worker(api, () => (isOffline ? "lost" : undefined));
  await other(lease(100_000));
  const next = waiting.consume(10)[Symbol.asyncIterator]();
  const first = next.next();
  const start = Date.now();
  await until(api, () => Date.now() > start + 10_000);
  isOffline = true;
  await until(api, () => Date.now() > start + 200_000);
  isOffline = false;
  expect((await inTime(api, first)).value?.seq).toBe(0);
  await inTime(api, next.return());
});

it("a commit that arrives after another worker's changes nothing", async () => {
  const records = worker.consume(10);
  for await (const { seq } of records) {
    if (seq < 2) continue;
    worker.faults.push("late", "late", "late");
    const committed = records.commit();
    api.cluster.pass(60_000);
    await other({ position: 7, ...lease(30_000) });
    expect(await inTime(api, committed)).toBe(false);
    break;
  }
  await other(lease(0));
  expect(worker.late.length).toBeGreaterThan(0);
  for (const arrive of worker.late) expect((await arrive()).status).toBe(412);
  expect(await stored()).toEqual({ position: 7, isFree: true });
});

it("a lease that was taken without an answer is given back if the worker stops", async () => {
  const stop = new AbortController();
  worker.faults.push("lost-answer");
  const work = async () => {
    for await (const _ of worker.consume(10, { signal: stop.signal })) throw new Error("a record");
  };
  const ended = expect(work()).rejects.toThrow("evening");
  while ((await stored()).position === undefined);
  stop.abort(new Error("evening"));
  await inTime(api, ended);
  expect(await stored()).toEqual({ position: 0, isFree: true });
});

it("a refusal ends the work with its problem", async () => {
  const work = async () => {
    for await (const { seq } of worker.consume(10)) if (seq === 1) await api.send("DELETE", "/v1/logs/a");
  };
  await expect(inTime(api, work())).rejects.toMatchObject({ problem: { kind: "log-not-found" } });
});

/** Deletes the consumer, and expects that the worker throws instead of creating it again. */
async function expectEndAfterDeletion(next: Promise<unknown>, wake = () => {}): Promise<void> {
  expect((await api.send("DELETE", "/v1/logs/a/consumers/c?holder=other")).status).toBe(204);
  wake();
  await expect(inTime(api, next)).rejects.toMatchObject({ problem: { kind: "not-found" } });
  expect((await api.send("GET", "/v1/logs/a/consumers/c")).status).toBe(404);
}

it.each([0, 1])("an idle worker throws once its consumer is deleted, with %d lost answers", async (lost) => {
  await other({ position: 10 });
  const appended = Promise.withResolvers<void>();
  let readers = 0;
  const records = new Consumption(
    worker.consumer,
    async function* ({ signal }, onCaughtUp) {
      readers += 1;
      onCaughtUp();
      await unlessAborted(appended.promise, signal);
      yield { seq: 10, timestamp: 0, headers: {}, json: 10 };
    },
    {},
  );
  const next = records[Symbol.asyncIterator]().next();
  await until(api, () => readers === 2);
  worker.faults.push(...Array(lost).fill("lost-answer"));
  await expectEndAfterDeletion(next, appended.resolve);
});

it("a worker that has only waited for the lease throws once its consumer is deleted", async () => {
  await other({ position: 6, ...lease(60_000) });
  const next = worker.consume(10)[Symbol.asyncIterator]().next();
  const start = Date.now();
  await until(api, () => Date.now() > start + 1_000);
  await expectEndAfterDeletion(next);
});
