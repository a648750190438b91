import { randomUUID } from "node:crypto";
import { pause, unlessAborted } from "../../../src/client/pause.ts";
import { SLOTS, slotOf } from "../../../src/log/slot.ts";
import { median } from "../statistics.ts";
import { Client } from "./client.ts";
import { clientRegions, type DistantCluster, LEADER, shortestMs } from "./cluster.ts";
import { type Fault, split, until } from "./faults.ts";
import { basicKinds, type Kind, newKinds, openKinds, plainAppend } from "./kinds.ts";
import { latencyRow, type Row } from "./row.ts";

/**
 * The pause between two requests of a probe. All nodes and isolates share one thread, which must not be
 * full.
 */
const THINK_MS = 700;
/** The same before the fault. It is well below the time after which a shard falls asleep. */
const WARM_MS = 300;
/** The same for `/healthz`. It is short, so that no stall of that thread goes unseen. */
const WATCH_MS = 40;
/** How long the steady append is in flight when the fault strikes. */
const LEAD_MS = 20;
/** A fault lasts until each probe has this many answers, but at most `FAULT_MS`. */
const ANSWERS = 3;
const FAULT_MS = 5_000;

export interface PauseOptions {
  /** The region of the client that makes all kinds of requests; by default the one that the fault hits. */
  readonly from: string | undefined;
  /** The names of the kinds; empty for all. */
  readonly kinds: readonly string[];
  /** Lets the fault last exactly this long. */
  readonly faultMs: number | undefined;
}

/**
 * The kind whose appends have no pause between them, so that one is in flight at the fault, and the leader is
 * awake.
 */
export const STEADY = "steady-append";

type Part = "requests" | "open before" | "new isolate" | "logs that stay" | "this machine";

/** Makes one kind of request again and again. */
export class Probe {
  readonly part: Part;
  readonly kind: string;
  readonly client: Client;
  readonly request: () => Promise<unknown>;
  /** The time of each request since the fault, with its retries. */
  readonly tookMs: number[] = [];
  /** How long the last request had waited when the measurement ended. */
  unansweredMs = 0;

  constructor(part: Part, kind: string, client: Client, request: () => Promise<unknown>) {
    this.part = part;
    this.kind = kind;
    this.client = client;
    this.request = request;
  }

  get name(): string {
    return `${this.kind} from ${this.client.region}`;
  }

  get longestMs(): number {
    return Math.max(this.unansweredMs, ...this.tookMs);
  }

  /** Runs until the client's signal aborts. A new isolate is new only once, so it gets one request. */
  async run(): Promise<void> {
    const { signal } = this.client;
    do {
      const beganAt = performance.now();
      try {
        await unlessAborted(this.request(), signal);
      } catch (error) {
        if (!signal.aborted) throw error;
        this.unansweredMs = performance.now() - beganAt;
        return;
      }
      this.tookMs.push(performance.now() - beganAt);
      const thinkMs = this.part === "this machine" ? WATCH_MS : THINK_MS;
      if (this.kind !== STEADY) await pause(thinkMs * (0.5 + Math.random()), signal).catch(() => undefined);
    } while (!signal.aborted && this.part !== "new isolate");
  }
}

/** A new name in the half of the slots that a first split moves, or in the other half. */
function logName(moves: boolean): string {
  const name = randomUUID();
  return slotOf(name) >= SLOTS / 2 === moves ? name : logName(moves);
}

/** Makes the probes with their logs. All but those of the new isolate have made requests already. */
async function prepare({ url }: DistantCluster, fault: Fault, options: PauseOptions, signal: AbortSignal) {
  const { from = fault.region, kinds: chosen } = options;
  const near = new Client(url, from, signal);
  const fresh = new Client(url, from, signal);
  // This loads the code of all routes, and calls no node. During the fault, that work would hold up all nodes
  // too.
  await fresh.ask("/openapi.json");
  const probes = (part: Part, client: Client, kinds: Readonly<Record<string, Kind>>) =>
    Object.entries(kinds)
      .filter(([name]) => chosen.length === 0 || chosen.includes(name))
      .map(async ([name, kind]) => {
        const log = fault === split ? logName(part !== "logs that stay") : randomUUID();
        await near.create(log);
        return new Probe(part, name, client, kind(client, log));
      });
  const others = clientRegions.filter((region) => region !== from);
  return Promise.all([
    ...probes("requests", near, { ...newKinds, [STEADY]: plainAppend }),
    ...others.flatMap((region) => probes("requests", new Client(url, region, signal), basicKinds)),
    new Probe("this machine", "no node", near, () => near.ask("/healthz")),
    ...probes("open before", near, openKinds),
    ...probes("new isolate", fresh, newKinds),
    ...(fault === split ? probes("logs that stay", near, { ...basicKinds, [STEADY]: plainAppend }) : []),
  ]).then(warmUp);
}

/** Each probe goes on until the slowest has had two answers, so that no shard falls asleep. */
async function warmUp(probes: readonly Probe[]): Promise<readonly Probe[]> {
  const cold = new Set(probes.filter(({ part }) => part !== "new isolate"));
  await Promise.all(
    Array.from(cold, async (probe) => {
      await probe.request();
      await probe.request();
      cold.delete(probe);
      for (await pause(WARM_MS); cold.size > 0; await pause(WARM_MS)) await probe.request();
    }),
  );
  return probes;
}

/** Runs all kinds of requests side by side during one fault, and heals it. */
export async function probeFault(
  cluster: DistantCluster,
  fault: Fault,
  options: PauseOptions,
): Promise<readonly Probe[]> {
  const over = new AbortController();
  try {
    const probes = await unlessAborted(
      prepare(cluster, fault, options, over.signal),
      AbortSignal.timeout(60_000),
    );
    if (fault.isAsleep)
      await until("sleep", async () => (await cluster.status()).every(({ asleep }) => asleep));
    const struck = pause(LEAD_MS).then(() => fault.strike(cluster));
    const runs = probes.map(async (probe) => {
      if (probe.kind !== STEADY || fault.isAsleep) await struck;
      await probe.run();
    });
    const ended = struck.then(() => untilMeasured(cluster, fault, probes, options)).then(() => over.abort());
    await Promise.all([...runs, ended]);
    return probes;
  } finally {
    over.abort();
    await cluster.distance.heal(fault.region);
  }
}

async function untilMeasured(
  cluster: DistantCluster,
  fault: Fault,
  probes: readonly Probe[],
  { faultMs }: PauseOptions,
): Promise<void> {
  if (fault === split) {
    await until("the split", async () => {
      const shards = await cluster.status();
      return shards.length > 1 && shards.every((shard) => shard.leader !== null && !shard.split);
    });
  }
  if (faultMs !== undefined) return pause(faultMs);
  const endsAt = performance.now() + FAULT_MS;
  const goals = probes.map(({ part, tookMs }) => ({
    tookMs,
    goal: part === "new isolate" ? 1 : tookMs.length + ANSWERS,
  }));
  await until(
    "answers",
    () => performance.now() > endsAt || goals.every(({ tookMs, goal }) => tookMs.length >= goal),
  );
}

/** For each part of the probes, the row of the worst one. */
export function pauseRows(
  cluster: DistantCluster,
  fault: Fault,
  probes: readonly Probe[],
  localMs: number,
): readonly Row[] {
  const lost = fault.region === LEADER ? undefined : fault.region;
  const againstPath = (what: string, tookMs: number, { client, name }: Probe): Row => ({
    ...latencyRow(`${fault.title}: ${what}`, tookMs, localMs, shortestMs(cluster, client.region, lost)),
    note: name,
  });
  const idleMs = probes.find(({ part }) => part === "this machine")?.longestMs ?? 0;
  const rows = probes
    .filter(({ part }) => part !== "this machine")
    .map((probe): Row => {
      const { part, longestMs: measured, name } = probe;
      const note = `${name}; /healthz took up to ${idleMs.toFixed(0)}`;
      if (part === "logs that stay") return againstPath(part, measured, probe);
      const [limit, isCutOff] = [fault.limitMs, measured === probe.unansweredMs];
      return { what: `${fault.title}: ${part}`, measured, limit, holds: measured <= limit, isCutOff, note };
    });
  if (lost === undefined) return worstOf(rows);
  const later = probes
    .filter(({ part, kind }) => part === "requests" && kind in basicKinds)
    .map((probe) => {
      const isCutOff = probe.tookMs.length < 2;
      const tookMs = isCutOff ? probe.longestMs : median(probe.tookMs.slice(1));
      return { ...againstPath("after the first", tookMs, probe), isCutOff };
    });
  const measured = unknownOutcomes(probes);
  return worstOf([
    ...rows,
    ...later,
    { what: `${fault.title}: outcome-unknown`, measured, limit: 0, holds: measured === 0 },
  ]);
}

export const unknownOutcomes = (probes: readonly Probe[]): number =>
  [...new Set(probes.map(({ client }) => client))].reduce((sum, { unknown }) => sum + unknown, 0);

function worstOf(rows: readonly Row[]): readonly Row[] {
  const ratio = ({ measured, limit }: Row): number => (measured ?? 0) / limit;
  return [...Map.groupBy(rows, ({ what }) => what).values()].flatMap((same) =>
    same.sort((a, b) => Number(a.holds) - Number(b.holds) || ratio(b) - ratio(a)).slice(0, 1),
  );
}
