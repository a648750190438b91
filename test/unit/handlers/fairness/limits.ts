/** What a tenant's stored limits do to the outputs and timers of its logs. */
import { expect } from "vitest";
import { TENANTS_LOG } from "../../../../src/log/limits.ts";
import { encodeLimits, noLimits, type TenantLimits } from "../../../../src/log/metadata.ts";
import { createCommand } from "../../../../src/log/state.ts";
import { sumUsagePart } from "../../../../src/node/reading/usage.ts";
import type { Random } from "../../../simulation/world/random.ts";
import { appending, HandlerApp, minuteMs } from "../../../support/handlers/leader/handler-app.ts";
import { calling } from "../../../support/handlers/leader/ledger.ts";
import { storedView } from "../../../support/node/database/stored.ts";
import { doing } from "../../../support/node/splitting.ts";
import { range } from "../../../support/range.ts";

const tenant = "in/ann/";
const accepted = { outcome: { kind: "appended" } };

/** The reserve of a small limit, and the most that a job emits before its last run. */
const RESERVE_BYTES = 262_144;
const JOB_BYTES = 262_144;

export function limitAnn(app: HandlerApp, limits: Partial<TenantLimits>): void {
  app.ask(doing(createCommand(TENANTS_LOG)));
  const value = encodeLimits({ ...noLimits, ...limits });
  app.do({ kind: "metadata", name: TENANTS_LOG, key: tenant, value, expectedVersion: null });
}

const appendAsAnn = (app: HandlerApp, log: string, value: unknown) =>
  app.ask({ ...doing(appending(log, [value])), tenant });

/** A user begins a trial, and then fills their quota with calls, to keep the trial from ending. */
export async function checkFullTenant(random: Random): Promise<void> {
  const [log, charges] = ["in/ann/plan", random.pick(["charges", "in/ann/charges/all"])];
  const isChargeTimer = random.chance(0.5);
  const app = await new HandlerApp({ nodes: 1 }).deploy(
    { logs: "in/*/*" },
    ({ json }, { emit }) => {
      if (json === "begin") emit(log, { json: "end" }, { delay: minuteMs });
      if (json === "end") emit(charges, { json: "charge" }, isChargeTimer ? { delay: 100 } : undefined);
    },
    null,
  );
  const bytes = random.pick([5_000, 10_000, 30_000]);
  limitAnn(app, { bytes, logs: random.pick([null, 1]), appendsPerSecond: random.pick([null, 2, 50]) });
  const dueAt = app.now + minuteMs;
  expect(appendAsAnn(app, log, "begin")).toMatchObject(accepted);

  let calls = 0;
  for (const length of [bytes / 5, bytes / 20, 0])
    for (; ; calls += 1) {
      await app.pass(1_000);
      const answers = app.cluster.send(1, { ...calling(log, `"${"x".repeat(length)}"`, `${calls}`), tenant });
      await app.until(() => answers.length > 0);
      const isRefused = answers[0]?.kind === "failure";
      expect(answers).toMatchObject([
        isRefused ? { reason: "bytes-limit" } : { call: { status: "returned" } },
      ]);
      if (isRefused) break;
    }
  expect(calls).toBeGreaterThan(0);

  await app.untilAsleep();
  if (random.chance(0.5)) app.restart();
  expect(app.read(charges)).toEqual([]);
  await app.pass(dueAt + 3_000 - app.now);
  expect(app.read(charges)).toEqual(["charge"]);
}

export async function checkRateLimit(random: Random): Promise<void> {
  const rate = random.pick([1, 3, 10]);
  const app = new MultiplyingApp(random, 0);
  await app.begin({ appendsPerSecond: rate });
  // The burst and the reserve are a second's worth each. Every log's job may find both unused.
  const ahead = app.logs.length * (2 * rate + app.fanOut);
  const isEvicted = random.chance(0.5);
  let wasNamed = false;
  let wasRefused = false;
  for (const seconds of range(1, 11)) {
    await app.pass(1_000);
    expect(app.emitted, `after ${seconds} s at ${rate} a second`).toBeLessThanOrEqual(ahead + rate * seconds);
    wasNamed ||= /appends per second/.test(app.errors);
    if (isEvicted && app.cluster.node(1).status()?.asleep) app.restart();
    if (seconds < 8) continue;
    const answer = appendAsAnn(app, "in/ann/not/handled", 0);
    wasRefused ||= answer.kind === "failure" && answer.reason === "appends-limit";
  }
  expect(app.emitted, "the rate is used").toBeGreaterThanOrEqual(7 * rate);
  expect({ wasNamed, wasRefused }).toEqual({ wasNamed: true, wasRefused: true });
  await app.end();
}

export async function checkByteLimit(random: Random): Promise<void> {
  const bytes = random.pick([10_000, 200_000]);
  const padding = random.pick([5_000, 20_000]);
  const app = new MultiplyingApp(random, padding);
  await app.begin({ bytes });
  await app.pass(10_000);
  const { emitted } = app;
  if (random.chance(0.5)) app.restart();
  await app.pass(20_000);
  await app.untilAsleep();

  const used = sumUsagePart(
    { prefix: tenant, after: null },
    storedView(app.cluster.machine(1).database),
  ).bytes;
  const inFlight = app.logs.length * (JOB_BYTES + app.fanOut * padding);
  expect(used, "the reserve is used").toBeGreaterThan(bytes + RESERVE_BYTES);
  expect(used).toBeLessThan(bytes + RESERVE_BYTES + inFlight);
  expect(app.emitted).toBe(emitted);
  expect(app.errors).toMatch(/used up its bytes/);
  expect(appendAsAnn(app, "in/ann/0", 0)).toMatchObject({ reason: "bytes-limit" });
  await app.end();
}

/** Each of Ann's records emits several more to its own log. Each has its own number. */
class MultiplyingApp extends HandlerApp {
  readonly logs: readonly string[];
  readonly fanOut: number;
  emitted = 0;
  /** Ends the growth if no limit does. */
  #emittedMax = 600;
  readonly #padding: string;
  readonly #optionsOf: (nth: number) => { delay: number } | { at: number } | undefined;

  constructor(random: Random, padding: number) {
    super({ nodes: 1 });
    this.logs = range(0, random.between(1, 3)).map((nth) => `in/ann/${nth}`);
    this.fanOut = random.pick([2, 2, 3, 15]);
    this.#padding = "x".repeat(padding);
    const past = this.now - minuteMs;
    this.#optionsOf = random.pick([
      () => undefined,
      () => ({ at: past }),
      (nth: number) => ({ at: past - nth }),
      (nth: number) => ({ delay: 20 + nth }),
    ]);
  }

  get errors(): string {
    return String(this.status()?.logs.map(({ failure }) => failure?.error));
  }

  async begin(limits: Partial<TenantLimits>): Promise<void> {
    await this.deploy(
      { logs: "in/*/*", allowLoops: true, maxRetries: 0 },
      ({ json }, { log, emit }) => {
        if (json === "remind") emit("reminders", { json }, { delay: 100 });
        else if (this.emitted < this.#emittedMax)
          for (const nth of range(0, this.fanOut))
            emit(log, { json: [this.emitted++, this.#padding] }, this.#optionsOf(nth));
      },
      null,
    );
    limitAnn(this, limits);
    for (const log of this.logs) this.append(log, "begin");
  }

  /** Checks that a neighbor does not wait. Then lifts the limit, and checks that nothing was dropped. */
  async end(): Promise<void> {
    this.append("in/bob/0", "remind");
    await this.pass(3_000);
    expect(this.read("reminders")).toEqual(["remind"]);

    // Nor do the logs that multiply starve another one of their own tenant.
    if (this.errors.includes("appends")) {
      this.append("in/ann/calm", "remind");
      await this.until(() => this.calls.some(({ log }) => log === "in/ann/calm"));
    }

    this.#emittedMax = 0;
    limitAnn(this, {});
    await this.untilIdle(2 * minuteMs);
    const outputs = this.logs.flatMap((log) => this.read(log).slice(1)) as [number, string][];
    expect(outputs.map(([number]) => number).sort((a, b) => a - b)).toEqual(range(0, this.emitted));
    expect(this.calls).toHaveLength(this.logs.length + this.emitted + this.read("reminders").length);
    expect(this.letters()).toEqual([]);
  }
}
