/**
 * The schedule of the soak test. Each quarter has incidents, then a calm part in which the heap is measured,
 * and then a quiet spell. The third has a backup instead of that spell.
 *
 * An eviction frees whatever an object has leaked. So if all quarters were alike, such a leak would not show.
 * This way, the last quarter has seen one more eviction than the second, and its objects are older too.
 */
import { setTimeout } from "node:timers/promises";
import type { Phase, Run } from "../../../../scripts/bench/reference/run.ts";
import { ORDERS_PER_SECOND, regions } from "../../../../scripts/bench/reference/workload.ts";
import type { DistantCluster } from "../../../../scripts/bench/regions/cluster.ts";
import { until } from "../../../../scripts/bench/regions/faults.ts";
import type { Timberline } from "../../../../src/client/timberline.ts";
import { handlerNames } from "../bad-day/remains.ts";
import { untilIdle } from "../clients/until-idle.ts";
import { type Calm, judgeCalms, meanHeapOf } from "../oracle/judge-soak.ts";
import { describeTimes, keep } from "../report.ts";
import { heapMegabytes, heapSnapshot } from "./heap.ts";

/** The shares of a quarter. */
const shares = { incidents: 0.4, calm: 0.5, ending: 0.1 };

const incidents = (["fail", "hang", "slow"] as const).flatMap((fault) =>
  regions.map((region) => ({ region, fault })),
);

const SAMPLE_EVERY_MS = 15_000;

/** The last carts expire, the nodes fall asleep, and workerd evicts them ten seconds later. */
const QUIET_MS_MIN = 30_000;
const QUIET_SPELLS_MAX = 4;

interface Setting {
  readonly cluster: DistantCluster;
  readonly client: Timberline;
  readonly run: Run;
  readonly quarterMs: number;
  readonly findings: string[];
  backUp(): Promise<void>;
  say(text: string): void;
}

export class Soak {
  readonly #setting: Setting;

  constructor(setting: Setting) {
    this.#setting = setting;
  }

  async play(): Promise<void> {
    const { findings, backUp, say, cluster } = this.#setting;
    const calms: Calm[] = [];
    for (const quarter of [1, 2, 3, 4]) {
      say(`quarter ${quarter}`);
      await this.#underLoad("incidents", (ms) => this.#causeIncidents(ms));
      calms.push(await this.#measureCalm());
      if (quarter % 2 === 0)
        say(`snapshot: ${keep(`soak-${quarter}.heapsnapshot`, await heapSnapshot(cluster))}`);
      if (quarter === 3) await this.#underLoad("ending", (ms) => setTimeout(ms / 4).then(backUp));
      else await this.#keepQuiet();
    }
    say(`the mean heap of each quarter: ${describeHeaps(calms.map(meanHeapOf))}`);
    findings.push(...judgeCalms(calms));
  }

  async #underLoad(part: keyof typeof shares, work: (ms: number) => Promise<void>): Promise<Phase> {
    const { run, quarterMs } = this.#setting;
    const ms = shares[part] * quarterMs;
    const [phase] = await Promise.all([run.load(part, ORDERS_PER_SECOND, ms / 1_000), work(ms)]);
    return phase;
  }

  /** Each fault is followed by as long a time without one. */
  async #causeIncidents(durationMs: number): Promise<void> {
    const { cluster, say } = this.#setting;
    const lastsMs = durationMs / incidents.length / 2;
    for (const { region, fault } of incidents) {
      say(`${region}: ${fault}`);
      await cluster.distance.fault(region, fault);
      await setTimeout(lastsMs);
      await cluster.distance.heal(region);
      await setTimeout(lastsMs);
    }
  }

  async #measureCalm(): Promise<Calm> {
    const { cluster, run, say } = this.#setting;
    const samples: number[] = [];
    const { fromMs } = await this.#underLoad("calm", async (ms) => {
      const beganMs = run.nowMs;
      const count = Math.ceil(ms / SAMPLE_EVERY_MS);
      for (let at = 0; at < count; at += 1) {
        await setTimeout(Math.max(0, beganMs + ((at + 0.5) * ms) / count - run.nowMs));
        samples.push(await heapMegabytes(cluster));
      }
    });
    await run.drain();
    const orders = run.appends.filter(({ dueMs }) => dueMs >= fromMs);
    say(`calm orders: ${describeTimes(orders.map(({ dueMs, endedMs }) => endedMs - dueMs))}`);
    say(`calm heap: ${describeHeaps(samples)}`);
    say(`the nodes' ages, in writes since they started: ${(await this.#writes()).join(", ")}`);
    return { pid: cluster.pid(), heapMegabytes: samples, orders };
  }

  /** Background work may keep the nodes awake for a while, so a spell without an eviction is repeated. */
  async #keepQuiet(): Promise<void> {
    const { cluster, client, run, quarterMs, findings, say } = this.#setting;
    for (const name of handlerNames) await untilIdle(client.handler(name));
    const before = await this.#writes();
    for (let spell = 1; spell <= QUIET_SPELLS_MAX; spell += 1) {
      await setTimeout(Math.max(QUIET_MS_MIN, shares.ending * quarterMs));
      say(`heap after a quiet spell: ${describeHeaps([await heapMegabytes(cluster)])}`);
      // It should be an order that starts the objects again, and not our question.
      await run.sendOne();
      if ((await this.#writes()).every((writes, at) => writes < (before[at] ?? 0))) return;
    }
    findings.push(`a node was not evicted in ${QUIET_SPELLS_MAX} quiet spells`);
  }

  /** How often each node has written since its object started. It asks until all have answered. */
  async #writes(): Promise<readonly number[]> {
    let writes: number[] = [];
    await until("the status of all nodes", async () => {
      const { members } = await this.#setting.client.cluster().status();
      writes = members.flatMap(({ counters }) => counters?.rows ?? []);
      return writes.length === regions.length;
    });
    return writes;
  }
}

const describeHeaps = (megabytes: readonly number[]): string =>
  `${megabytes.map((one) => one.toFixed(1)).join(" ")} MB`;
