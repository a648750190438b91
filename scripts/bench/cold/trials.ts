/** What a new isolate costs: its start, its first request, and an append that finds only new isolates. */
import { cpSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { SignJWT } from "jose";
import { Timberline } from "../../../src/client/timberline.ts";
import { reportedShards } from "../../../src/wording/members.ts";
import { withDirectory } from "../directory.ts";
import { storageDirectory } from "../machine.ts";
import { median } from "../statistics.ts";
import { type Isolates, SECRET, withIsolates } from "./isolates.ts";

const RECORDS = "/v1/logs/bench/records";
const BATCH = '{"records":[{"json":1}]}';

const signedToken = await new SignJWT({ actions: ["append"], prefix: "" })
  .setProtectedHeader({ alg: "HS256" })
  .setExpirationTime("1d")
  .sign(new TextEncoder().encode(`${SECRET} to sign`));

export const requests = {
  append: (origin: string) => send(origin + RECORDS, BATCH),
  read: (origin: string) => send(`${origin + RECORDS}?from=0&limit=1`),
  call: (origin: string) => send(`${origin}/v1/handlers/counter/logs/counters%2Fa/calls`, '{"json":1}'),
  "append with a signed token": (origin: string) => send(origin + RECORDS, BATCH, signedToken),
  "append by `client`": (origin: string) => send(`${origin}/own/append`),
  "call by `client`": (origin: string) => send(`${origin}/own/call`),
};

async function send(url: string, body?: string, token = SECRET): Promise<void> {
  const headers = { Authorization: `Bearer ${token}`, "Content-Type": "application/json" };
  const response = await fetch(url, { headers, ...(body !== undefined && { method: "POST", body }) });
  const text = await response.text();
  if (!response.ok) throw new Error(`${url}: ${response.status} ${text}`);
}

const EMPTY_SCRIPT = "export class TimberlineNode {} export class TimberlineRunner {} export default {};";
const callers = Object.keys(requests).map((_, at) => `caller-${at}`);

/** A single node, so that no heartbeat falls into a measurement. */
export const withOneNode = <T>(script: string, use: (isolates: Isolates) => Promise<T>): Promise<T> =>
  withDirectory(storageDirectory(false), (data) =>
    withIsolates({ script, data, regions: ["wnam"], callers }, use),
  );

const ranMsPerIsolate = (isolates: Isolates): number => isolates.times().ranMs / (callers.length + 1);

/** The part of `startMs` that workerd needs for any script. */
export const emptyStartMs = (): Promise<number> =>
  withOneNode(EMPTY_SCRIPT, async (isolates) => ranMsPerIsolate(isolates));

const WARM_REQUESTS = 5;

/**
 * The processor time of an isolate's start, and how much more each request takes in a new isolate than in a
 * warm one. The node is warm for both.
 */
export function firstRequests(script: string): Promise<{ startMs: number; extraMs: Record<string, number> }> {
  return withOneNode(script, async (isolates) => {
    const startMs = ranMsPerIsolate(isolates);
    const extraMs: Record<string, number> = {};
    const warm = await isolates.connect("node-1");
    for (const [at, [name, request]] of Object.entries(requests).entries()) {
      const warmMs: number[] = [];
      while (warmMs.length < WARM_REQUESTS) warmMs.push(await ranMs(isolates, () => request(warm)));
      const cold = await isolates.connect(`caller-${at}`);
      extraMs[name] = (await ranMs(isolates, () => request(cold))) - median(warmMs);
    }
    return { startMs, extraMs };
  });
}

/** The kernel's count is only exact while the thread sleeps. */
const SETTLE_MS = 15;

async function ranMs(isolates: Isolates, work: () => Promise<void>): Promise<number> {
  const before = isolates.times().ranMs;
  await work();
  await setTimeout(SETTLE_MS);
  return isolates.times().ranMs - before;
}

const distant = { regions: ["wnam", "enam", "weur"], callers: ["caller"] };
const POLL_MS = 500;

/** Leaves a sleeping cluster in `data`, whose leader is beside the caller. */
export function storeSleepingCluster(script: string, data: string): Promise<void> {
  return withIsolates({ ...distant, script, data }, async (isolates) => {
    const url = await isolates.connect("caller");
    await requests.append(url);
    const cluster = new Timberline({ url, token: SECRET }).cluster();
    await cluster.transfer(1);
    await requests.append(url);
    while (!reportedShards(await cluster.status()).every(({ asleep }) => asleep)) await setTimeout(POLL_MS);
  });
}

/**
 * The latency of an append that wakes a copy of that cluster. It leaves out the time in which other programs
 * had the processor. It also lacks the starts, because workerd starts all isolates before it listens.
 */
export function wakeMs(script: string, stored: string): Promise<number> {
  return withDirectory(storageDirectory(false), (data) => {
    cpSync(stored, data, { recursive: true });
    return withIsolates({ ...distant, script, data }, async (isolates) => {
      const origin = await isolates.connect("caller");
      const now = (): number => performance.now() - isolates.times().queuedMs;
      const before = now();
      await requests.append(origin);
      return now() - before;
    });
  });
}
