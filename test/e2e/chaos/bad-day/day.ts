/** What goes wrong on the bad day of the reference application. Its orders keep coming all the while. */

import { setTimeout } from "node:timers/promises";
import * as noisy from "../../../../scripts/bench/handlers/noisy-tenants.ts";
import { Run } from "../../../../scripts/bench/reference/run.ts";
import type { Shop } from "../../../../scripts/bench/reference/shop.ts";
import { invoicesLog, ordersLog, producers, regions } from "../../../../scripts/bench/reference/workload.ts";
import { Timberline } from "../../../../src/client/timberline.ts";
import type { RegionFault } from "../../../../src/tools/distance/protocol.ts";
import { currentLeader, Platform } from "../../../../src/tools/local/requests.ts";
import { Coverage, type Trace } from "../../../simulation/world/trace.ts";
import { useDatabases } from "../../../support/cluster/databases.ts";
import { copiesOf } from "../../../support/node/database/files.ts";
import type { Outage } from "../oracle/judge-shop.ts";
import type { Receiver } from "./receiver.ts";

/** The busiest customer places a tenth of these. Its receiver can take five a second. */
const ORDERS_PER_SECOND = 20;

/** These customers place a quarter of the orders. */
export const hangingLogs = Array.from({ length: 50 }, (_, at) => ordersLog(10 + at));
export const garbageLog = ordersLog(5);
/** This customer has dead letters and a hanging call when it is erased. */
export const erasedLog = ordersLog(10);
/** Only the records of the erased customer have this text. */
const PERSONAL_DATA = "17 Larch Lane";

const TIMERS = 15_000;

const garbage = { records: 50, everyMs: 5_000 };
const incident = { lastsMs: 8_000, everyMs: 20_000 };

/** The regions are counted from that of the leader, which is 0. */
type Incident = readonly [kind: RegionFault | "restart" | "deployment", ...regions: number[]];

/** They come in this order, again and again. */
const incidents: readonly Incident[] = [
  ["fail", 0],
  ["deployment"],
  ["hang", 0, 1],
  ["restart", 0],
  ["hang", 0],
  ["fail", 1, 2],
  ["hang-in", 0],
  ["hang", 1],
  ["hang-out", 0],
];

interface Setting {
  readonly receiver: Receiver;
  readonly trace: Trace;
  /** The cluster keeps to `data` in it. */
  readonly directory: string;
  readonly durationMs: number;
}

/** All times are in ms since the day began. */
export class Day {
  readonly run: Run;
  readonly client: Timberline;
  readonly coverage = new Coverage();
  readonly outages: Outage[] = [];
  /** The positions of the invalid records in `garbageLog`. */
  readonly garbage: number[] = [];
  erasedMs = Infinity;
  readonly #setting: Setting;

  constructor(shop: Shop, setting: Setting) {
    this.run = new Run(shop, producers);
    this.client = new Timberline({ url: shop.cluster.url });
    this.#setting = setting;
    setting.receiver.now = () => this.run.nowMs;
  }

  async play(): Promise<void> {
    await Promise.all([
      this.run.load("the bad day", ORDERS_PER_SECOND, this.#setting.durationMs / 1_000),
      this.#hangReceivers(),
      this.#sendGarbage(),
      this.#beNoisy(),
      this.#eraseCustomer(),
      this.#causeIncidents(),
    ]);
    await this.run.drain();
  }

  /** How many rows of all nodes have data of the erased customer. */
  personalRows(): number {
    const { directory } = this.#setting;
    return useDatabases(directory, null, (database) => copiesOf(database, PERSONAL_DATA)).reduce(
      (sum, copies) => sum + copies,
      0,
    );
  }

  async #hangReceivers(): Promise<void> {
    const { receiver, durationMs } = this.#setting;
    await this.#until(0.1 * durationMs);
    receiver.hang(hangingLogs);
    this.#note("receivers hang");
    await this.#until(0.8 * durationMs);
    this.#note("calls that hung", receiver.recover());
  }

  async #sendGarbage(): Promise<void> {
    const records = Array.from({ length: garbage.records }, (_, at) =>
      at % 2 === 0 ? { json: { price: "free" } } : { data: "<order" },
    );
    while (this.run.nowMs < this.#setting.durationMs) {
      const { start } = await this.client.log(garbageLog).append(records);
      this.garbage.push(...records.map((_, at) => start + at));
      this.#note("invalid records", records.length);
      await setTimeout(garbage.everyMs);
    }
  }

  /** Other tenants misbehave in handlers of their own. Each case checks that it has lost nothing. */
  async #beNoisy(): Promise<void> {
    this.#note("tiny jobs hang beside large states");
    await noisy.hangBesideLargeStates(this.client);
    this.#note("large records hang");
    await noisy.hangLargeRecords(this.client);
    this.#note("timers in a burst", TIMERS);
    await noisy.burstTimers(this.client, TIMERS);
  }

  /** As the guide says, the customer's writers stop first. */
  async #eraseCustomer(): Promise<void> {
    const orders = this.client.log(erasedLog);
    await orders.append({ json: { address: PERSONAL_DATA } });
    await this.#until(0.5 * this.#setting.durationMs);
    this.run.stopOrders(erasedLog);
    await orders.append({ json: { price: 1, address: PERSONAL_DATA } });
    await this.run.drain();
    if (this.personalRows() === 0) throw new Error("the customer's data is not found before its erasure");
    for (const log of [erasedLog, invoicesLog(erasedLog)]) await this.client.erase({ log });
    this.erasedMs = this.run.nowMs;
    this.#note("customer erased");
  }

  async #causeIncidents(): Promise<void> {
    for (let atMs = incident.everyMs / 2; ; )
      for (const next of incidents) {
        if (atMs >= this.#setting.durationMs) return;
        await this.#until(atMs);
        await this.#cause(next);
        atMs += incident.everyMs;
      }
  }

  async #cause([kind, ...places]: Incident): Promise<void> {
    const { url, distance } = this.run.cluster;
    const { leader } = await currentLeader(url);
    const hit = places.map((place) => regions[(leader - 1 + place) % regions.length] ?? "");
    this.#note([kind, ...places.map((place) => (place === 0 ? "leader" : "follower"))].join(", "));
    if (kind === "deployment") await new Platform(url).update(300);
    else if (kind === "restart") await Promise.all(hit.map((region) => distance.restart(region)));
    else {
      const fromMs = this.run.nowMs;
      await Promise.all(hit.map((region) => distance.fault(region, kind)));
      await setTimeout(incident.lastsMs);
      await Promise.all(hit.map((region) => distance.heal(region)));
      if (hit.length > 1) this.outages.push({ fromMs, toMs: this.run.nowMs });
    }
  }

  #note(what: string, times = 1): void {
    this.coverage.count(what, times);
    this.#setting.trace.say(this.run.nowMs, () => `*** ${what}`);
  }

  #until(atMs: number): Promise<void> {
    return setTimeout(Math.max(0, atMs - this.run.nowMs));
  }
}
