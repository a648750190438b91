/** The noisy-neighbour check: one tenant must not be able to starve or lock out another. */

import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { SignJWT } from "jose";
import { withCluster } from "../src/tools/local/cluster.ts";
import { integerOption, parseCommandLine, runProgram } from "./options.ts";

const SECONDS = "20";
const TENANT = fileURLToPath(new URL("./neighbour/tenant.ts", import.meta.url));
const PAUSE_MS = 50;
/** Slower than this by the neighbour fails. */
const FACTOR_MAX = 2;

const USAGE = `Usage: npx node scripts/neighbour.ts [options]

Starts a new local cluster with tokens. Tenant b appends and reads, first alone, and then while tenant a tries
to slow it down or lock it out: long polls that hang up, lists, large and malformed bodies, consumers and
sessions. Exits with 1 if b is refused anything, or if its median wait is ${FACTOR_MAX} times as long or more.

  --seconds N    How long each part lasts (default ${SECONDS})
  --only NAMES   A comma-separated list of attacks: polls, lists, appends, consumers, brackets, sessions
  --help         Shows this help`;

const secret = { TIMBERLINE_ADMIN_TOKEN: crypto.randomUUID(), TIMBERLINE_JWT_SECRET: crypto.randomUUID() };

await runProgram(USAGE, async () => {
  const { values } = parseCommandLine({
    options: { seconds: { type: "string", default: SECONDS }, only: { type: "string", default: "" } },
  });
  const seconds = integerOption("seconds", values.seconds, 1, 3_600);
  const directory = await mkdtemp(join(tmpdir(), "timberline-neighbour-"));
  try {
    const options = { data: join(directory, "data"), nodes: 3, port: 0, vars: secret };
    await withCluster({ ...options, strict: false }, ({ url }) => check(url, seconds * 1_000, values.only));
  } finally {
    await rm(directory, { recursive: true });
  }
});

/** Throws if b suffers. */
async function check(url: string, ms: number, only: string): Promise<void> {
  const b = { url, headers: { Authorization: `Bearer ${await tokenOf("b/")}` } };
  await ask(b, "PUT", "b%2Flog");
  // The first requests load code.
  await timesOf(b, 2_000);
  const alone = await timesOf(b, ms);
  tell("alone", alone);
  const a = fork(TENANT, [url, await tokenOf("a/"), only]);
  const ended = new AbortController();
  a.on("exit", () => ended.abort());
  try {
    await once(a, "message", ended);
    const beside = await timesOf(b, ms);
    tell("beside a", beside);
    a.send("report");
    const [statuses] = await once(a, "message", ended);
    console.log(`Tenant a got these answers, by status: ${JSON.stringify(statuses)}`);
    const factors = (["appends", "reads"] as const).map(
      (kind) => quantile(beside[kind], 0.5) / quantile(alone[kind], 0.5),
    );
    const verdict = `Tenant b waits ${factors.map((factor) => factor.toFixed(2)).join(" and ")} times as long.`;
    if (factors.some((factor) => factor >= FACTOR_MAX)) throw new Error(verdict);
    console.log(verdict);
  } finally {
    a.kill();
  }
}

interface Tenant {
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
}

/** How long each request took, in milliseconds. */
interface Times {
  readonly appends: readonly number[];
  readonly reads: readonly number[];
}

async function timesOf(tenant: Tenant, ms: number): Promise<Times> {
  const times = { appends: [] as number[], reads: [] as number[] };
  for (const until = performance.now() + ms; performance.now() < until; await setTimeout(PAUSE_MS)) {
    times.appends.push(await ask(tenant, "POST", "b%2Flog/records", '{"records":[{"data":"x"}]}'));
    times.reads.push(await ask(tenant, "GET", "b%2Flog/records?from=-1"));
  }
  return times;
}

/** Returns how long it took, in milliseconds. Throws if it is refused. */
async function ask({ url, headers }: Tenant, method: string, path: string, body?: string): Promise<number> {
  const beganAt = performance.now();
  const json =
    body === undefined ? {} : { body, headers: { ...headers, "Content-Type": "application/json" } };
  const response = await fetch(`${url}/v1/logs/${path}`, { method, headers, ...json });
  const text = await response.text();
  if (!response.ok) throw new Error(`Tenant b was refused: ${response.status} ${text}`);
  return performance.now() - beganAt;
}

function tokenOf(prefix: string): Promise<string> {
  const token = new SignJWT({ actions: ["read", "append", "admin"], prefix });
  return token
    .setProtectedHeader({ alg: "HS256" })
    .sign(new TextEncoder().encode(secret.TIMBERLINE_JWT_SECRET));
}

function quantile(values: readonly number[], share: number): number {
  return values.toSorted((a, b) => a - b)[Math.floor((values.length - 1) * share)] ?? Number.NaN;
}

function tell(when: string, { appends, reads }: Times): void {
  const of = (values: readonly number[]) =>
    [0.5, 0.9, 0.99, 1].map((share) => quantile(values, share).toFixed(1)).join(" / ");
  console.log(
    `${when.padEnd(9)} appends ${of(appends)}; reads ${of(reads)} (ms: median / p90 / p99 / longest)`,
  );
}
