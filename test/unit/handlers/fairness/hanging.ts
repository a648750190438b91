/** Lets receivers hang, and times the records of those whom that must not delay. */
import { expect } from "vitest";
import {
  defineHandler,
  type HandlerContext,
  type HandlerRecord,
} from "../../../../src/handlers/runner/definition.ts";
import { encodeRecords } from "../../../../src/log/records.ts";
import { appendCommand } from "../../../../src/log/state.ts";
import type { Random } from "../../../simulation/world/random.ts";
import { deployed, HandlerApp, minuteMs } from "../../../support/handlers/leader/handler-app.ts";
import { range } from "../../../support/range.ts";
import { type Culprit, drawPlan, type HandlerPlan, type Load, type Plan } from "./plan.ts";

const DELAY_MS_MAX = 3_000;

/** Long enough that whoever waits for a timeout is too late. */
const TIMEOUT_MS = 8_000;

export async function checkHanging(random: Random, culprit: Culprit, isHeavy: boolean): Promise<void> {
  const plan = drawPlan(random, culprit, isHeavy);
  const app = new HangingApp(plan, random);
  const isCrowded = ({ name }: HandlerPlan) => (app.loadOf(name)?.tenants ?? 0) > 1;
  const hasRoom = ({ name, options }: HandlerPlan) => options.maxConcurrency !== 1 || !app.loadOf(name);
  const promised = plan.handlers.filter((handler) => hasRoom(handler) && !isCrowded(handler));

  if (!plan.isDeployedLate) {
    await app.open();
    // Without this, the neighbors have no states, and the leader knows nothing about its handlers.
    if (random.chance(0.5)) await app.probe(plan.handlers, 0);
  }
  for (const load of plan.loads) await app.hang(load);
  await app.probe(promised, plan.probeBytes, plan.isDeployedLate ? () => app.open() : undefined);
  // A tenant that hangs everywhere may have used up its memory before it reaches the last handler.
  expect(app.hungIn.size, "handlers that hang").toBeGreaterThanOrEqual(Math.min(2, app.loaded.size));

  const isKnown = culprit === "known crowd" && plan.handlers.every(hasRoom);
  if (isKnown) await app.until(() => app.hasEachTimedOut, 10 * minuteMs);
  const endsAt = app.now + 1.25 * TIMEOUT_MS;
  while (app.now < endsAt) {
    await app.pass(random.between(1_000, 3_000));
    await app.probe(isKnown ? plan.handlers.filter(hasRoom) : promised, random.pick([0, 5_000]));
  }
  await app.recover();
}

/** Its logs are `TENANT/HANDLER/KIND`, and the kind says what their receiver does. */
class HangingApp extends HandlerApp {
  readonly hungIn = new Set<string>();
  readonly #plan: Plan;
  readonly #random: Random;
  readonly #tails = new Map<string, number>();
  /** The accepted records, as `LOG SEQ`, until they have succeeded. */
  readonly #open = new Set<string>();
  readonly #failed = new Set<string>();
  readonly #timedOut = new Set<string>();
  /** The records that have had their only attempt, and so need a dead letter. */
  readonly #givenUp = new Set<string>();
  #isDown = true;

  constructor(plan: Plan, random: Random) {
    // With these short steps, a scan meets a few dozen logs as it would meet hundreds.
    super({ nodes: 1, options: { pool: plan.pool, discovery: { ...deployed.discovery, keysMax: 40 } } });
    this.#plan = plan;
    this.#random = random;
  }

  get hasEachTimedOut(): boolean {
    return this.#timedOut.size === this.#plan.loads[0]?.tenants;
  }

  /** The handlers that get records which hang. */
  get loaded(): ReadonlySet<string> {
    return new Set(this.#plan.loads.map(({ handler }) => handler));
  }

  loadOf(name: string): Load | undefined {
    return this.#plan.loads.find(({ handler }) => handler === name);
  }

  open(): Promise<void> {
    const definitions = this.#plan.handlers.map((handler) => {
      const { name, form, options, stateBytes } = handler;
      const times = { timeout: TIMEOUT_MS, retryDelay: 50 };
      const state: object = stateBytes > 0 ? { state: {} } : {};
      const run = (input: HandlerRecord | readonly HandlerRecord[], context: HandlerContext) =>
        this.#run(handler, [input].flat(), context);
      return defineHandler(name, { logs: `*/${name}/*`, ...times, ...options, ...state }, { form, run });
    });
    return this.deployAll(definitions);
  }

  async hang({ handler, tenants, logs, records, recordBytes }: Load): Promise<void> {
    const together = records * recordBytes > 100_000 ? 1 : Math.ceil(logs / this.#random.pick([1, 4]));
    for (let first = 0; first < logs; first += together) {
      const numbers = range(first, Math.min(logs, first + together));
      const names = numbers.map((nth) => `bad-${nth % tenants}/${handler}/hangs-${recordBytes}-${nth}`);
      this.#append(names, records, recordBytes);
      await this.pass(1);
    }
    await this.pass(this.#random.between(0, 2_000));
  }

  /** Gives each handler a healthy record, which must be handled in time. */
  async probe(handlers: readonly HandlerPlan[], bytes: number, prepare?: () => Promise<void>): Promise<void> {
    const records = handlers.flatMap(({ name, options }) => {
      // A tenant that hangs in one handler must not even delay itself in another.
      const mayBeBad = this.loaded.size === 1 && !this.loadOf(name);
      const tenant = mayBeBad ? this.#random.pick(["good", "bad-0"]) : "good";
      const kind = this.#random.pick(["computes", "waits", options.maxRetries > 0 ? "fails-once" : "waits"]);
      return this.#append([`${tenant}/${name}/${kind}`], 1, bytes);
    });
    await prepare?.();
    const waiting = () => records.filter((record) => this.#open.has(record));
    for (let ms = 0; ms < DELAY_MS_MAX && waiting().length > 0; ms += 250) await this.pass(250);
    expect(waiting(), `delayed in ${JSON.stringify(this.#plan)}`).toEqual([]);
  }

  /** The receivers come back, and every accepted record must run or have a dead letter. */
  async recover(): Promise<void> {
    this.#isDown = false;
    await this.until(() => [...this.#open].every((record) => this.#givenUp.has(record)));
    await this.untilIdle();
    const operation = { kind: "letters", log: null, seq: null, after: null, limit: 10_000 } as const;
    for (const handler of this.loaded) {
      const answer = this.ask({ kind: "handler", handler, operation });
      if (answer.kind === "handler" && answer.result && "letters" in answer.result)
        for (const { log, seq } of answer.result.letters) this.#open.delete(`${log} ${seq}`);
    }
    expect([...this.#open], "neither handled nor a dead letter").toEqual([]);
  }

  #append(logs: readonly string[], count: number, bytes: number): readonly string[] {
    const record = { format: "binary", headers: [], value: new Uint8Array(bytes) } as const;
    const batch = { count, records: encodeRecords(Array(count).fill(record)) };
    const commands = logs.map((log) => appendCommand(log, batch, { creates: "untyped" }));
    const answers = logs.map(() => ({ outcome: { kind: "appended" } }));
    expect(this.ask({ kind: "commands", commands })).toMatchObject({ answers });

    const records = logs.flatMap((log) => {
      const tail = this.#tails.get(log) ?? 0;
      this.#tails.set(log, tail + count);
      return range(tail, tail + count).map((seq) => `${log} ${seq}`);
    });
    for (const one of records) this.#open.add(one);
    return records;
  }

  async #run(handler: HandlerPlan, records: readonly HandlerRecord[], context: HandlerContext) {
    const { log, state } = context;
    const first = `${log} ${records[0]?.seq}`;
    if (log.includes("hangs") && this.#isDown) {
      if (handler.options.maxRetries === 0 && records.length === 1) this.#givenUp.add(first);
      return this.#neverAnswer(handler, context);
    }
    if (log.endsWith("waits")) await this.io(100);
    if (log.endsWith("fails-once") && !this.#failed.has(first)) {
      this.#failed.add(first);
      throw new Error("503");
    }
    if (!log.includes("hangs")) Object.assign(state ?? {}, { notes: "x".repeat(handler.stateBytes) });
    for (const { seq } of records) this.#open.delete(`${log} ${seq}`);
  }

  #neverAnswer({ name, heedsSignal }: HandlerPlan, { log, signal }: HandlerContext): Promise<void> {
    const [tenant = ""] = log.split("/");
    this.hungIn.add(name);
    return new Promise((_, reject) =>
      signal.addEventListener("abort", () => {
        this.#timedOut.add(tenant);
        if (heedsSignal) reject(signal.reason);
      }),
    );
  }
}
