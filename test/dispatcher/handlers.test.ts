import { describe, expect, it } from "vitest";
import { RECORD_BYTES_MAX } from "../../src/core/log/limits.ts";
import { encodeRecords } from "../../src/core/log/records.ts";
import { appendCommand, createCommand } from "../../src/core/log/state.ts";
import { isProducerId } from "../../src/protocol/http/producer-id.ts";
import {
  type Declaration,
  fingerprintOf,
  type WireBatch,
} from "../../src/protocol/subscriptions/declarations.ts";
import type { HandlerInput, HandlerOutput } from "../../src/protocol/subscriptions/handler-schemas.ts";
import { Stage } from "./stage.ts";

type Work = (batch: WireBatch) => unknown;

const hang = () => new Promise(() => {});
const hasBad = ({ records }: WireBatch) => records.some(({ json }) => String(json).startsWith("bad"));
const refuseBad: Work = (batch) => hasBad(batch) && Promise.reject(new Error("no price"));

/** A dispatcher whose code has the handler `h` for `o/*`. */
class Shop extends Stage {
  readonly calls: (WireBatch & { readonly at: number })[] = [];
  /** The values of the calls that have returned. */
  readonly done: unknown[] = [];
  work: Work;
  outages = 0;

  constructor(options: Partial<Declaration> = {}, work = refuseBad) {
    super();
    this.work = work;
    this.deploy(options);
  }

  deploy(options: Partial<Declaration> | null): void {
    const run = async (batch: WireBatch) => {
      this.calls.push({ ...batch, at: this.now });
      await this.work(batch);
      this.done.push(...batch.records.map(({ json }) => json));
    };
    const limits = {
      maxBatchSize: 100,
      maxConcurrency: 4,
      maxRetries: 2,
      retryDelayMs: 1_000,
      timeoutMs: 60_000,
    };
    const usual = { name: "h", pattern: "o/*", from: 0, onFailure: "dead-letter", ...limits, run } as const;
    this.handlers = options === null ? [] : [{ ...usual, outages: () => this.outages, ...options }];
    this.evict();
  }

  async write(log: string, ...values: readonly unknown[]): Promise<void> {
    this.backend.now = this.now;
    const encoded = values.map((value) => new TextEncoder().encode(JSON.stringify(value)));
    const records = encodeRecords(encoded.map((value) => ({ format: "json", headers: [], value })));
    await this.backend.command(createCommand(log));
    await this.backend.command(appendCommand(log, { count: values.length, records }));
    this.subscriptions.notify([log]);
  }

  /** Lets the time pass until the object has no alarm, and so costs nothing. */
  async rest(): Promise<void> {
    while (this.alarmAt !== null) {
      await this.fireAlarm();
      await new Promise((resolve) => setImmediate(resolve));
    }
  }

  called(times: number): Promise<void> {
    return this.until(() => expect(this.calls).toHaveLength(times));
  }

  change(action: HandlerInput["action"], more: Partial<HandlerInput> = {}, beganAt = this.now) {
    return this.operate({
      kind: "change-handler",
      name: "h",
      input: { type: "handler", action, ...more },
      beganAt,
    });
  }

  async report(log?: string): Promise<HandlerOutput | undefined> {
    return ((await this.operate({ kind: "list-handlers", log })).body as { handlers: HandlerOutput[] })
      .handlers[0];
  }

  health = async () => (await this.subscriptions.serve(new Request("https://d/delays"))).json();
  letters = () => this.records("dead-letters/h");
}

describe("a handler", () => {
  it("gets the records of its logs in order and in batches, and a new instance scans nothing", async () => {
    const shop = new Shop({ maxBatchSize: 2 });
    await shop.write("o/a", 1, 2, 3);
    await shop.write("other", 9);
    await shop.rest();
    await shop.write("o/a", 4);
    shop.evict();
    shop.backend.queries.length = 0;
    await shop.rest();
    expect(shop.calls.map(({ records }) => records.map(({ json }) => json))).toEqual([[1, 2], [3], [4]]);
    expect(shop.backend.queries.filter(({ kind }) => kind === "names")).toEqual([]);
  });

  it("finds all of many logs after the dispatcher has lost its storage", async () => {
    const shop = new Shop({ maxConcurrency: 32 });
    // These fill most of the first page of names.
    for (let at = 0; at < 950; at += 1) await shop.backend.command(createCommand(`o/0/${at}`));
    for (let at = 0; at < 110; at += 1) await shop.appendSilently(`o/${at}`);
    shop.storage.clear();
    shop.evict();
    expect(await shop.report()).toMatchObject({ lag: 110, logs: { length: 100 } });
    await shop.rest();
    expect([shop.calls.length, new Set(shop.calls.map(({ log }) => log)).size]).toEqual([110, 110]);
  });

  it("has one call for each log, up to its limit, and a slow log holds up no other", async () => {
    const shop = new Shop({ maxConcurrency: 2 }, (batch) => hasBad(batch) && hang());
    await shop.write("o/a", "bad");
    await shop.called(1);
    for (const log of ["o/a", "o/b", "o/c"]) await shop.write(log, log);
    await shop.until(() => expect(shop.done).toEqual(["o/b", "o/c"]));
    for (const log of ["o/d", "o/e"]) await shop.write(log, "bad");
    await shop.called(4);
    await shop.pass(10_000);
    expect(shop.backend.queries).not.toContainEqual(expect.objectContaining({ name: "o/e" }));
  });

  it("gives ids that fit an append, and differ by handler, log and incarnation", async () => {
    const shop = new Shop();
    for (const log of ["o/a", "o/".padEnd(255, "x")]) await shop.write(log, 1);
    await shop.rest();
    await shop.backend.command({ kind: "delete", name: "o/a" });
    await shop.write("o/a", 1);
    await shop.rest();
    shop.deploy({ name: "n".repeat(64) });
    await shop.report();
    await shop.rest();
    const ids = shop.calls.map(({ records }) => records[0]?.id);
    expect([new Set(ids).size, ids.every(isProducerId)]).toEqual([5, true]);
  });

  it("skips nothing of a log that is deleted and made again during a call", async () => {
    const shop = new Shop({}, async () => {
      shop.work = refuseBad;
      await shop.backend.command({ kind: "delete", name: "o/a" });
      await shop.write("source", 0);
      const fork = { sourceName: "source", anchor: null, subOffset: 0, at: null };
      await shop.backend.command(createCommand("o/a", { fork }));
      await shop.write("o/a", 4);
    });
    await shop.write("o/a", 1, 2, 3);
    await shop.rest();
    expect(shop.done).toEqual([1, 2, 3, 4]);
  });
});

describe("a bad record", () => {
  it("is tried alone with growing pauses, becomes a dead letter, and is not fed back", async () => {
    const shop = new Shop({ pattern: "**", retryDelayMs: 600_000 });
    await shop.write("o/a", 1, "bad", 3);
    await shop.rest();
    shop.subscriptions.notify(null);
    await shop.rest();
    const alone = shop.calls.filter(({ records }) => records[0]?.seq === 1);
    const [first = 0, second = 0, third = 0] = alone.map(({ at }) => at);
    expect(alone.map(({ attempts }) => attempts)).toEqual([1, 2, 3]);
    expect([second - first >= 600_000, third - second >= 1_200_000]).toEqual([true, true]);
    expect(shop.done).toEqual([1, 3]);
    expect(await shop.letters()).toMatchObject([
      { handler: "h", log: "o/a", seq: 1, error: "Error: no price", attempts: 3, record: { json: "bad" } },
    ]);
    expect(await shop.report()).toMatchObject({
      status: "active",
      lag: 0,
      dead_letters: 1,
      last_error: { seq: 1 },
    });
  });

  it("has one letter if answers are lost, also if it is the largest record", async () => {
    const shop = new Shop({ maxRetries: 0 }, (batch) => {
      if (shop.calls.length === 1) shop.backend.mishaps.push(async () => {}, "lost-after");
      return refuseBad(batch);
    });
    await shop.write("o/a", "bad".padEnd(RECORD_BYTES_MAX - 2));
    await shop.rest();
    expect([shop.calls.length, await shop.letters()]).toMatchObject([2, [{ seq: 0, record: null }]]);
  });

  it("gets a new letter in a replay only if its last one was trimmed", async () => {
    const shop = new Shop({ maxRetries: 0 });
    await shop.write("o/a", "bad");
    await shop.rest();
    for (const before of [0, 1, 1, 2]) {
      await shop.backend.command({ kind: "trim", name: "dead-letters/h", before });
      await shop.change("replay");
      await shop.rest();
      expect(await shop.report()).toMatchObject({ lag: 0, dead_letters: 1 });
    }
  });

  it("waits while its letter is refused, and the report says why", async () => {
    const shop = new Shop({ maxRetries: 0 });
    await shop.backend.command(createCommand("dead-letters/h", { closed: true }));
    await shop.write("o/a", "bad");
    await shop.until(async () => expect(await shop.health()).toMatchObject({ failing: { count: 1 } }));
    expect((await shop.report())?.last_error?.message).toMatch(/refuses a dead letter: log-closed/);
    await shop.backend.command({ kind: "delete", name: "dead-letters/h" });
    await shop.rest();
    expect(await shop.letters()).toHaveLength(1);
  });

  it("is found if it hangs, and its calls get the signal", async () => {
    const shop = new Shop({ timeoutMs: 5, maxRetries: 0 }, (batch) => hasBad(batch) && hang());
    await shop.write("o/a", 1, "bad", 3);
    await shop.rest();
    expect(await shop.letters()).toMatchObject([
      { seq: 1, error: "Error: The handler took longer than 5 ms." },
    ]);
    expect(shop.calls.map(({ signal }) => signal.aborted)).toEqual([true, false, true, false]);
  });

  it("is found if it crashes the object, and no other record is blamed", async () => {
    const shop = new Shop({ maxRetries: 0 }, async (batch) => {
      const instance = shop.subscriptions;
      if (hasBad(batch)) shop.evict();
      await new Promise((resolve) => setTimeout(resolve, 1));
      if (instance !== shop.subscriptions) await hang();
    });
    await shop.write("o/a", 1);
    await shop.write("o/b", 2, "bad", 3);
    await shop.rest();
    expect(new Set(shop.done)).toEqual(new Set([1, 2, 3]));
    expect(await shop.letters()).toMatchObject([{ log: "o/b", seq: 1, attempts: 6 }]);
  });

  it.each([
    ["resume", {}, [1, 9, "bad", 3]],
    ["replay", { log: "o/a", seq: 2 }, [1, 9, 3]],
  ] as const)("can stop its log, which the health shows, until a %s", async (action, more, done) => {
    const shop = new Shop({ onFailure: "stop" });
    await shop.write("o/a", 1, "bad");
    await shop.rest();
    shop.work = () => {};
    await shop.write("o/a", 3);
    await shop.write("o/b", 9);
    await shop.rest();
    shop.evict();
    expect(await shop.health()).toMatchObject({
      failing: { count: 1 },
      stopped: { longest: { "handler h": expect.any(Number) } },
    });
    expect(await shop.report()).toMatchObject({ status: "stopped", lag: 2, dead_letters: 0 });
    expect(await shop.report("o/b")).toMatchObject({ status: "active", lag: 0 });
    await shop.change(action, more);
    await shop.rest();
    expect([shop.done, await shop.health()]).toMatchObject([done, { stopped: { count: 0 } }]);
  });
});

describe("a failure of the cluster", () => {
  it.each([
    ["throws", () => Promise.reject(new Error("storage-full"))],
    ["hangs", hang],
  ])("counts against no record, if the handler %s because of it", async (_, fail) => {
    const shop = new Shop({ maxRetries: 0, timeoutMs: 5 }, () => {
      if (shop.outages === 5) return;
      shop.outages += 1;
      return fail();
    });
    await shop.write("o/a", 1, 2);
    await shop.rest();
    expect([shop.done, await shop.letters()]).toEqual([[1, 2], []]);
  });

  it("causes a pause also in a busy log, and no record that comes meanwhile is left behind", async () => {
    const shop = new Shop({}, async () => {
      const { length } = shop.calls;
      if (length <= 2) await shop.write("o/a", length + 1);
      if (length === 1) shop.backend.mishaps.push("no-leader");
    });
    await shop.write("o/a", 1);
    const pauseEnd = shop.now + 1_000;
    // The clock stands still until the pause has begun, or has been skipped.
    await shop.until(() =>
      expect(shop.done.length > 1 || shop.storage.get("handler h")?.includes('"due":[],"troubles":[[')).toBe(
        true,
      ),
    );
    await shop.rest();
    expect(shop.done).toEqual([1, 1, 2, 3]);
    expect(shop.calls[1]?.at).toBeGreaterThanOrEqual(pauseEnd);
  });

  it("leaves no record behind if a resume takes effect after its dispatcher is gone", async () => {
    const shop = new Shop();
    await shop.change("pause");
    await shop.write("o/a", 1);
    const late = Promise.withResolvers<void>();
    shop.backend.mishaps.push(() => late.promise);
    const resumed = shop.change("resume");
    shop.evict();
    await shop.rest();
    late.resolve();
    await resumed;
    shop.evict();
    expect(await shop.report()).toMatchObject({ status: "active" });
    await shop.rest();
    expect(shop.done).toEqual([1]);
  });
});

describe("logs in trouble", () => {
  it("leave half of the calls to the others", async () => {
    const shop = new Shop({ maxConcurrency: 2 });
    for (const log of ["o/a", "o/b"]) await shop.write(log, "bad");
    await shop.called(2);
    shop.work = (batch) => hasBad(batch) && hang();
    await shop.pass(5_000);
    await shop.write("o/c", 1);
    await shop.until(() => expect([shop.done, shop.calls.length]).toEqual([[1], 4]));
  });

  it("are forgotten if they are deleted, also if only a new leader reports that", async () => {
    const shop = new Shop({ onFailure: "stop", maxRetries: 0 });
    for (const log of ["o/a", "o/b"]) await shop.write(log, "bad");
    await shop.rest();
    for (const [name, count] of [
      ["o/a", 1],
      ["o/b", 0],
    ] as const) {
      await shop.backend.command({ kind: "delete", name });
      shop.subscriptions.notify(null);
      await shop.rest();
      expect(await shop.health()).toMatchObject({ stopped: { count } });
    }
  });
});

describe("an operator", () => {
  it("pauses a handler, which then reports what was trimmed meanwhile", async () => {
    const shop = new Shop();
    await shop.write("o/a", 1);
    await shop.rest();
    await shop.change("pause");
    shop.evict();
    await shop.write("o/a", 2, 3);
    await shop.write("o/new", 4, 5);
    for (const name of ["o/a", "o/new"]) await shop.backend.command({ kind: "trim", name, before: 2 });
    await shop.rest();
    expect([shop.done, await shop.report()]).toMatchObject([[1], { status: "paused" }]);
    await shop.change("resume");
    shop.evict();
    await shop.rest();
    expect(shop.done).toEqual([1, 3]);
    expect((await shop.letters()).map((letter) => Object(letter).error).sort()).toEqual([
      "The records 0 to 1 were trimmed before they were handled.",
      "The records 1 to 1 were trimmed before they were handled.",
    ]);
  });

  it.each([{}, { log: "o/a" }])("replays %j with the same ids, also during a call", async (more) => {
    const shop = new Shop({}, () => shop.calls.length === 1 && shop.change("replay", more));
    await shop.write("o/a", 1, 2);
    await shop.rest();
    expect(shop.done).toEqual([1, 2, 1, 2]);
    expect(shop.calls[1]?.records).toEqual(shop.calls[0]?.records);
  });

  it("skips nothing with a replay of all logs from a later time", async () => {
    const shop = new Shop();
    await shop.write("o/a", 1);
    await shop.rest();
    await shop.write("o/a", 2);
    await shop.write("o/b", 3);
    await shop.change("replay", { timestamp: shop.now + 1 });
    await shop.rest();
    expect(shop.done.sort()).toEqual([1, 2, 3]);
  });

  it("is refused a late change, a foreign log and a position beyond the tail", async () => {
    const shop = new Shop();
    await shop.write("o/a", 1);
    await shop.change("resume");
    await expect(shop.change("pause", {}, shop.now - 5_000)).rejects.toMatchObject({ kind: "overtaken" });
    expect(await shop.change("replay", { log: "x" })).toMatchObject({ status: 400 });
    expect(await shop.change("replay", { log: "o/a", seq: 2 })).toMatchObject({ status: 409 });
  });
});

describe("a deployment", () => {
  it("begins at the tail with the first append, even if the dispatcher gets the code later", async () => {
    const shop = new Shop();
    const fingerprint = fingerprintOf(shop.handlers);
    shop.storage.clear();
    shop.deploy(null);
    await shop.write("o/a", "old");
    await shop.pass(3_600_000);
    await shop.write("o/a", "first");
    shop.subscriptions.notify(["o/a"], fingerprint);
    await shop.pass(30_000);
    shop.deploy({ from: "tail" });
    await shop.rest();
    expect(shop.done).toEqual(["first"]);
  });

  it.each([
    ["o/*", [1, 2]],
    ["**", [1, 2, 3]],
  ])("brings a removed handler back for %s, where it was", async (pattern, done) => {
    const shop = new Shop();
    await shop.write("o/a", 1);
    await shop.rest();
    shop.deploy(null);
    await shop.write("o/a", 2);
    await shop.write("p", 3);
    await shop.rest();
    shop.deploy({ pattern });
    await shop.report();
    await shop.rest();
    expect(shop.done.sort()).toEqual(done);
  });
});
