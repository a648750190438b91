import fc from "fast-check";
import { afterEach, expect, test, vi } from "vitest";
import { pause } from "../../../src/client/pause.ts";
import { Alarm, CHAIN_STEPS, Deadlines, startPlainTimer } from "../../../src/isolate/timers.ts";

interface Scheduled {
  readonly at: number;
  readonly run: () => void;
}

const earliest = (all: Iterable<Scheduled>) => [...all].sort((a, b) => a.at - b.at)[0];

/** One object on Cloudflare. Its clock stands still while code runs, and never passes a timer. */
class Platform {
  /** The true time, which the program can't see. Its work adds to this. */
  trueMs = 0;
  readonly events = new Set<Scheduled>();
  readonly #timers = new Set<Scheduled>();
  #enteredAt = 0;

  constructor() {
    vi.stubGlobal("setTimeout", (run: () => void, ms: number) => {
      const timer = { at: this.now() + Math.max(0, Math.trunc(ms)), run };
      this.#timers.add(timer);
      return timer;
    });
    vi.stubGlobal("clearTimeout", (timer: Scheduled) => this.#timers.delete(timer));
  }

  readonly now = (): number => Math.min(this.#enteredAt, earliest(this.#timers)?.at ?? Infinity);

  /** Each turn of the event loop takes a millisecond, and has all events that have arrived and one timer. */
  turn(): void {
    this.trueMs += 1;
    for (const event of [...this.events].filter(({ at }) => at <= this.trueMs).sort((a, b) => a.at - b.at)) {
      this.#enteredAt = this.trueMs;
      if (this.events.delete(event)) event.run();
    }
    const timer = earliest(this.#timers);
    if (timer === undefined || timer.at > this.trueMs) return;
    this.#timers.delete(timer);
    this.#enteredAt = timer.at;
    timer.run();
  }

  runUntil(ms: number): void {
    while (this.trueMs < ms) this.turn();
  }
}

afterEach(() => void vi.unstubAllGlobals());

const tenths = (max: number) => fc.nat(10 * max).map((count) => count / 10);

test.for(["timers", "deadlines"])("a loop of %s that waits for any time gets past it", (kind) => {
  fc.assert(
    fc.property(tenths(30), (until) => {
      const platform = new Platform();
      const after = kind === "timers" ? startPlainTimer : new Deadlines(platform.now).after;
      const wait = (): unknown => platform.now() <= until && after(until - platform.now(), wait);
      wait();
      platform.runUntil(until + 2 * CHAIN_STEPS);
      expect(platform.now()).toBeGreaterThan(until);
    }),
  );
});

test("the client's pause is never too short", () => {
  const platform = new Platform();
  void pause(11.4);
  platform.runUntil(20);
  expect(platform.now()).toBe(12);
});

test("no chain of deadlines starves a heartbeat, and no flood of requests starves the chain", () => {
  const heartbeatMs = 250;
  const chains = fc.record({ pauseMs: tenths(5), workMs: fc.integer({ min: 1, max: 40 }) });
  const bursts = fc.array(fc.record({ at: fc.nat(2_000), size: fc.nat(100) }), { maxLength: 20 });
  fc.assert(
    fc.property(chains, bursts, fc.boolean(), ({ pauseMs, workMs }, requests, isFlooded) => {
      const platform = new Platform();
      const deadlines = new Deadlines(platform.now);
      const request = (at: number) => platform.events.add({ at, run: () => deadlines.beginEvent() });
      for (const { at, size } of requests) for (let sent = 0; sent < size; sent += 1) request(at);
      if (isFlooded) for (let at = 0; at < 2_000; at += 1) request(at);

      const steps = [0];
      const step = (): void => {
        steps.push(platform.trueMs);
        platform.trueMs += workMs;
        deadlines.after(pauseMs, step);
      };
      const beats = [0];
      let beatAt = heartbeatMs;
      let runningAt: number | null = null;
      const alarm = new Alarm(
        (at) => at !== runningAt && platform.events.add({ at, run: () => fire(at) }),
        2_000,
      );
      const fire = (at: number): void => {
        runningAt = at;
        deadlines.beginEvent();
        alarm.fired(at);
        if (platform.now() >= beatAt) {
          beats.push(platform.trueMs);
          beatAt = platform.now() + heartbeatMs;
        }
        alarm.ensure(beatAt, platform.now());
      };
      alarm.ensure(beatAt, 0);
      step();
      platform.runUntil(2_000);

      const longestGap = (times: number[]) =>
        Math.max(...times.map((ms, at) => (times[at + 1] ?? 2_000) - ms));
      expect(longestGap(beats)).toBeLessThanOrEqual(heartbeatMs + 3 * workMs + 2);
      expect(longestGap(steps)).toBeLessThanOrEqual(workMs + 20);
    }),
    { numRuns: 40 },
  );
});

test("pauses that always overlap don't hold the clock back, and only their timer ends them", () => {
  const message = fc.record({
    workMs: fc.nat(5),
    /** Each of these begins when the one before ends. */
    pausesMs: fc.array(fc.integer({ min: 1, max: 8 }), { minLength: 1, maxLength: 2 }),
  });
  fc.assert(
    fc.property(fc.array(message, { minLength: 1, maxLength: 8 }), fc.nat(3_000), (messages, stallMs) => {
      const platform = new Platform();
      const [deadlines, pauses] = [new Deadlines(platform.now), new Deadlines(platform.now)];
      const open = new Set<{ turn: number }>();
      let turn = 0;
      let isInEvent = false;
      const wait = ([ms, ...later]: readonly number[]): void => {
        if (ms === undefined) return;
        const begun = { turn };
        open.add(begun);
        pauses.after(ms, () => {
          expect(isInEvent).toBe(false);
          open.delete(begun);
          wait(later);
        });
      };
      const tick = (): unknown => deadlines.after(0, tick);
      tick();
      const turnsAt: number[] = [];
      for (; turn < 100; turn += 1) {
        turnsAt.push(platform.trueMs);
        for (const { workMs, pausesMs } of messages) {
          const run = (): void => {
            isInEvent = true;
            pauses.beginEventFor(deadlines);
            expect(platform.now()).toBeGreaterThanOrEqual(turnsAt.at(-5) ?? 0);
            wait(pausesMs);
            platform.trueMs += workMs;
            isInEvent = false;
          };
          platform.events.add({ at: 0, run });
        }
        platform.turn();
        if (turn === 20) platform.trueMs += stallMs;
        expect(turn - Math.min(...Array.from(open, (begun) => begun.turn))).toBeLessThan(12);
      }
    }),
    { numRuns: 40 },
  );
});

test("an event runs the deadlines that were due when it began, once, at the true time", () => {
  const platform = new Platform();
  const deadlines = new Deadlines(platform.now);
  const ran: string[] = [];
  const note = (name: string) => () => ran.push(`${name} at ${platform.now()}`);
  deadlines.after(5, () => deadlines.after(0, note("next")));
  for (const ms of [10, 40, 60]) deadlines.after(ms, note(String(ms)));
  platform.trueMs = 49;
  const run = (): void => {
    deadlines.beginEvent();
    note("event")();
  };
  platform.events.add({ at: 0, run });
  platform.runUntil(100);
  expect(ran).toEqual(["10 at 50", "40 at 50", "event at 50", "next at 50", "60 at 60"]);
});

test("a chain is reported once, and only if no event interrupts it", () => {
  const platform = new Platform();
  const onChain = vi.fn();
  const deadlines = new Deadlines(platform.now, onChain);
  const step = (): unknown => deadlines.after(0, step);
  step();
  for (let at = 0; at < 100; at += 4) platform.events.add({ at, run: () => deadlines.beginEvent() });
  platform.runUntil(100);
  expect(onChain).not.toHaveBeenCalled();
  platform.runUntil(200);
  expect(onChain).toHaveBeenCalledOnce();
});
