/** A log that keeps too much for a handler makes the sources of its outputs wait (decision 77). */
import { expect, it } from "vitest";
import {
  defineHandler,
  type HandlerContext,
  type HandlerRecord,
} from "../../../../src/handlers/runner/definition.ts";
import { createCommand, defaultSettings, keepAll } from "../../../../src/log/state.ts";
import { appending, HandlerApp, minuteMs, nameIn } from "../../../support/handlers/leader/handler-app.ts";
import { doing } from "../../../support/node/splitting.ts";
import { range } from "../../../support/range.ts";

const LIMIT = 5;

/** Three logs with retention. A record lists the logs that it has still to visit, and `bill` passes it on. */
class Pipeline extends HandlerApp {
  readonly first = nameIn("main", "in/a");
  readonly last = nameIn("main", "in/c");
  readonly middle: string;
  /** The ids of the records that have reached the end of their route. */
  readonly arrived = new Set<string>();
  failuresLeft = 0;

  constructor(shards: number) {
    super({ nodes: shards === 1 ? 1 : 3, options: { heldBackMax: { records: LIMIT, bytes: 1e6 } } });
    this.middle = nameIn(shards === 1 ? "main" : "main~8", "in/b");
    if (shards > 1) this.split();
  }

  /** The handler `audit` also reads the last log. */
  async open(by: string, delay = 50): Promise<this> {
    const run = ({ json, id }: HandlerRecord, { emit }: HandlerContext): void => {
      if (this.failuresLeft-- > 0) throw new Error("a hiccup");
      const [next, ...rest] = json as string[];
      if (next === undefined) this.arrived.add(id);
      else emit(next, { json: rest }, by === "timers" ? { delay } : undefined);
    };
    await this.deployAll([
      defineHandler("bill", { logs: "in/*", allowLoops: true, maxBatchSize: 1 }, { form: "record", run }),
      defineHandler("audit", { logs: this.last }, { form: "record", run: () => {} }),
    ]);
    const settings = { ...defaultSettings, retention: { ...keepAll, records: 1 } };
    for (const log of [this.first, this.middle, this.last]) this.do(createCommand(log, { settings }));
    return this;
  }

  switchAudit(kind: "pause" | "resume"): void {
    this.ask({ kind: "handler", handler: "audit", operation: { kind, at: this.now } });
  }

  offer(route: readonly string[]): boolean {
    const answer = this.ask(doing(appending(this.first, [route])));
    return answer.kind === "outcome" && answer.outcome.kind === "appended";
  }

  async expectArrivals(count: number): Promise<void> {
    await this.until(() => this.arrived.size >= count, 10 * minuteMs);
    await this.untilIdle();
    expect([this.arrived.size, this.letters()]).toEqual([count, []]);
  }
}

const kinds = ["outputs", "timers"];
const ways = kinds.flatMap((by) => [1, 2].map((shards) => ({ by, shards })));

it.each(ways)("a paused handler stops a chain of $by in $shards shards, and none is lost", async (way) => {
  const app = await new Pipeline(way.shards).open(way.by);
  app.switchAudit("pause");
  const accepted: number[] = [];
  for (const second of range(0, 70)) {
    if (app.offer([app.middle, app.last])) accepted.push(second);
    await app.pass(1_000);
    if (second === 50) app.restart();
  }
  // A log fills with `LIMIT + 2` records. Each of the two sources can also turn that many into timers.
  expect(accepted.at(-1)).toBeLessThan(5 * (LIMIT + 2));
  expect(app.read(app.last)).toHaveLength(LIMIT + 2);
  expect(app.status()?.logs.find(({ name }) => name === app.first)?.failure?.error).toContain(app.middle);

  app.switchAudit("resume");
  await app.expectArrivals(accepted.length);
});

it.each(ways)("full logs that send $by in a circle in $shards shards all catch up", async (way) => {
  const app = await new Pipeline(way.shards).open(way.by);
  const { first, middle, last } = app;
  const shards = ["main", "main~8"].slice(0, way.shards);
  for (const shard of shards) app.operate({ kind: "pause", at: app.now }, shard);
  app.append(first, ...Array(12).fill([middle, last, first]));
  app.append(middle, ...Array(12).fill([last, last, middle]));
  app.append(last, ...Array(16).fill([first, middle]));
  await app.pass(2_000);
  for (const shard of shards) app.operate({ kind: "resume", at: app.now }, shard);
  await app.expectArrivals(40);
});

it.each(kinds)("%s to a handler's own log wait for another handler, even in a burst", async (by) => {
  const app = await new Pipeline(1).open(by);
  app.switchAudit("pause");
  app.append(app.last, Array(20).fill(app.last));
  await app.pass(10_000);
  expect(app.read(app.last)).toHaveLength(LIMIT + 2);
  app.switchAudit("resume");
  await app.expectArrivals(1);
});

it("a timer to its own log fires on time, however far its own handler is behind", async () => {
  const app = await new Pipeline(1).open("timers", 5_000);
  app.append(app.first, [app.first, "deadline"]);
  await app.until(() => app.status()?.timers === 1);
  app.operate({ kind: "pause", at: app.now });
  app.append(app.first, ...Array(20).fill([]));
  await app.pass(5_500);
  expect(app.read(app.first).at(-1)).toEqual(["deadline"]);
});

it("an earlier wait for a timer does not lengthen the delay after a failure", async () => {
  const app = await new Pipeline(1).open("timers");
  app.switchAudit("pause");
  app.append(app.last, ...Array(20).fill([]));
  app.offer([app.last]);
  await app.pass(minuteMs);
  app.switchAudit("resume");
  await app.expectArrivals(21);

  app.failuresLeft = 1;
  app.offer([]);
  await app.pass(10_000);
  expect(app.arrived.size).toBe(22);
});
