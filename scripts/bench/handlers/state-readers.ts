/** Many readers follow a state that keeps changing: what they cost, and how far they are behind. */
import { deepEqual, ok } from "node:assert/strict";
import { fileURLToPath } from "node:url";
import type { DeclaredHandler } from "../../../src/client/calls.ts";
import { EXTENT_ROWS } from "../../../src/store/log-rows.ts";
import { runAtFixedRate } from "../../../src/tools/cli/measure.ts";
import { Distance, fetchUntilOk, Platform } from "../../../src/tools/local/requests.ts";
import { Client } from "../regions/client.ts";
import { clientRegions, type DistantCluster, LEADER } from "../regions/cluster.ts";
import { until } from "../regions/faults.ts";
import type { Row } from "../regions/row.ts";
import { median } from "../statistics.ts";
import { untilQuiet } from "./bill.ts";
import { atMost, inParallel, withShop } from "./shop.ts";

const READERS = 1_000;
const GOAL_MS = 100;
const load = { rate: 10, seconds: 10 };
const BILLED_CHANGES = 50;
const LOG = "counters/shared";

const worker = {
  entryPoint: fileURLToPath(new URL("../worker/state-readers.ts", import.meta.url)),
  // The readers are one tenant, with the quota that it has in production.
  vars: { TIMBERLINE_TENANT_QUOTA: "0.25" },
};

type Counter = DeclaredHandler<number, { count: number }, number>;

/** When a caller or a reader learned of a count, by `performance.now()`. */
interface Observation {
  readonly count: number;
  readonly at: number;
}

interface Reader {
  readonly region: string;
  readonly seen: Observation[];
}

/** Only the strict runtime counts rows. The delay is measured without it, because its checks take time. */
export async function measureStateReaders(trace: boolean): Promise<readonly Row[]> {
  const alone = await withShop({ worker }, trace, (cluster) => bill(cluster, 0));
  const followed = await withShop({ worker }, trace, (cluster) => bill(cluster, READERS));
  const note =
    `${alone.rowsWritten} without readers; ${followed.rowsRead} rows read against ${alone.rowsRead}, ` +
    `${Math.round(followed.requests)} requests against ${Math.round(alone.requests)}; ` +
    `connecting wrote ${followed.connecting.rowsWritten} rows before`;
  const what = `rows written for ${BILLED_CHANGES} changes, one at a time`;
  return [
    atMost(what, followed.rowsWritten, alone.rowsWritten, note),
    atMost("their Raft entries", followed.entries, alone.entries, `${alone.entries} without readers`),
    ...(await withShop({ worker: { ...worker, strict: false } }, trace, delays)),
  ];
}

/** The bill runs from one sleep to the next, so it fails if waiting readers keep the shard awake. */
async function bill({ url }: DistantCluster, readers: number) {
  const platform = new Platform(url);
  const increment = callerAt(url);
  // Calls that overlap share their rows, so readers that slow the cluster down would lower its bill.
  const oneAtATime = async (count: number): Promise<readonly Observation[]> => {
    const changes: Observation[] = [];
    while (changes.length < count) changes.push(await increment());
    return changes;
  };
  const closeBill = async () => {
    await untilQuiet(platform);
    const usage = await platform.usage();
    const status = await fetchUntilOk<{ commit_index: number }>(new URL("/v1/cluster", url));
    await platform.beginDay();
    return { ...usage, index: status.commit_index };
  };

  // The first rows of a Raft log exist from the start, so they cost less. Each call takes two.
  await oneAtATime(EXTENT_ROWS / 2);
  await closeBill();
  return withReaders(url, readers, async (audience) => {
    const connecting = await closeBill();
    await untilSeen(audience, await oneAtATime(BILLED_CHANGES));
    const changing = await closeBill();
    return { ...changing, entries: changing.index - connecting.index, connecting };
  });
}

/** Readers that slow the caller down would shorten their own delay, so that has a row too. */
async function delays({ url }: DistantCluster): Promise<readonly Row[]> {
  const increment = callerAt(url);
  const alone = await runAtFixedRate(load, increment);
  return withReaders(url, READERS, async (audience) => {
    const changes = await runAtFixedRate(load, increment);
    await untilSeen(audience, changes);
    const delaysMs = audience
      .filter(({ region }) => region === LEADER)
      .map((reader) => median(changes.map(({ count, at }) => seenAt(reader, count) - at)));
    const callMs = (calls: typeof changes) => median(calls.map(({ at, sentAt }) => at - sentAt));
    const aloneMs = callMs(alone);
    const states = `it got ${median(audience.map(({ seen }) => seen.length - 1))} of ${changes.length} states`;
    return [
      atMost("the median reader's delay after the caller, ms", median(delaysMs), GOAL_MS, states),
      atMost("one call, ms", callMs(changes), aloneMs + GOAL_MS, `${aloneMs.toFixed(0)} without readers`),
    ];
  });
}

function callerAt(url: string) {
  const counter = new Client(url, LEADER).library.handler<Counter>("counter");
  return async () => {
    const sentAt = performance.now();
    const count = await counter.call(LOG, { json: 1 });
    return { count, sentAt, at: performance.now() };
  };
}

/** A reader that skips a change learns of it with the next state that it gets. */
const seenAt = ({ seen }: Reader, count: number): number =>
  seen.find((state) => state.count >= count)?.at ?? Infinity;

function untilSeen(audience: readonly Reader[], changes: readonly Observation[]): Promise<void> {
  const last = Math.max(...changes.map(({ count }) => count));
  return until("the readers to catch up", async () =>
    audience.every(({ seen }) => seen.at(-1)?.count === last),
  );
}

/** Each reader has its own socket, and each region has a third of them. Throws if one of them fails. */
async function withReaders<T>(
  url: string,
  count: number,
  use: (audience: readonly Reader[]) => Promise<T>,
): Promise<T> {
  await new Distance(url).useDirectSockets();
  const clients = clientRegions.map((region) => new Client(`${url}/visitors`, region));
  const audience: Reader[] = [];
  const over = new AbortController();
  const failure = Promise.withResolvers<never>();
  const connect = (at: number) =>
    new Promise<void>((onLive) => {
      const client = clients[at % clients.length];
      ok(client);
      const seen: Observation[] = [];
      audience.push({ region: client.region, seen });
      follow(client, seen, onLive, AbortSignal.any([over.signal])).catch(failure.reject);
    });
  const measured = inParallel(count, connect, 16).then(() => use(audience));
  return Promise.race([measured, failure.promise]).finally(() => over.abort());
}

async function follow(client: Client, seen: Observation[], onLive: () => void, signal: AbortSignal) {
  const counter = client.newLibrary().handler<Counter>("counter");
  const onStatus = (status: string) => status === "live" && onLive();
  for await (const { state } of counter.follow(LOG, { via: "websocket", onStatus, signal })) {
    deepEqual(Object.keys(state), ["count"]);
    ok(state.count >= (seen.at(-1)?.count ?? 0), "A reader went back to an older state.");
    seen.push({ count: state.count, at: performance.now() });
  }
}
