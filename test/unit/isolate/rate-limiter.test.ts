import fc from "fast-check";
import { expect, test } from "vitest";
import { RateLimiter } from "../../../src/isolate/rate-limiter.ts";
import type { Sender } from "../../../src/isolate/sender.ts";
import { Scheduler } from "../../simulation/world/scheduler.ts";

const QUOTA = 0.25;
const RUN_MS = 10_000;

const user = (subject?: string): Sender => ({ tenant: "lots/", subject });

/** An object's time. If it sees all tenants, its only one may use all of it. */
function objectTime(seesAll: boolean) {
  const scheduler = new Scheduler();
  const after = (ms: number, run: () => void) => {
    let isCancelled = false;
    scheduler.after(ms, () => isCancelled || run());
    return () => {
      isCancelled = true;
    };
  };
  const limiter = new RateLimiter({ quota: QUOTA, now: () => scheduler.now, after, seesAll: () => seesAll });
  const request = (sender: Sender, done: () => void): void => {
    const work = (): void => {
      limiter.charge(sender, 1);
      done();
    };
    if (limiter.mustWait(sender)) limiter.wait(sender, work);
    else work();
  };
  return {
    /** Keeps requests in flight. Each costs `answerMs` more once it has been let in. */
    flood(senderOf: () => Sender, connections: number, answerMs: number): void {
      const send = (sender = senderOf()): void => request(sender, () => after(5, () => answer(sender)));
      const answer = (sender: Sender): void => {
        limiter.charge(sender, answerMs);
        send();
      };
      for (let at = 0; at < connections; at += 1) send();
    },
    /** 100 users send one request a second each. The list gets their waits. */
    visit(): readonly number[] {
      const waits: number[] = [];
      for (let ms = 0; ms < RUN_MS - 1_000; ms += 10)
        after(ms, () => request(user(`${ms % 1_000}`), () => waits.push(scheduler.now - ms)));
      return waits;
    },
    /** Returns the work that was done, in ms. */
    run(): number {
      while (scheduler.nextAt <= RUN_MS) scheduler.step();
      return limiter.workMs;
    },
  };
}

const loads = [fc.boolean(), fc.integer({ min: 1, max: 200 }), fc.nat(40)] as const;
const runs = { numRuns: 15 };

test("whatever one user sends, the others of that tenant hardly wait", () => {
  const property = fc.property(...loads, (seesAll, connections, answerMs) => {
    const time = objectTime(seesAll);
    time.flood(() => user("eve"), connections, answerMs);
    const waits = time.visit();
    time.run();
    expect(waits).toHaveLength(900);
    expect(Math.max(...waits)).toBeLessThan(50);
  });
  fc.assert(property, runs);
});

test("a user who is alone gets as much as a grant without a subject", () => {
  const property = fc.property(...loads, (seesAll, connections, answerMs) => {
    const workOf = (sender: Sender): number => {
      const time = objectTime(seesAll);
      time.flood(() => sender, connections, answerMs);
      return time.run();
    };
    expect(workOf(user("eve")) / workOf(user())).toBeCloseTo(1, 1);
  });
  fc.assert(property, runs);
});

test.each([2, 5, 50, Infinity])("%d subjects buy a tenant one more burst at most", (subjects) => {
  const time = objectTime(false);
  let sent = 0;
  time.flood(() => user(`${sent++ % subjects}`), 50, 1);
  const workMs = time.run();
  expect(workMs).toBeGreaterThan(QUOTA * RUN_MS);
  expect(workMs).toBeLessThan(QUOTA * (RUN_MS + 2 * 500) + 50);
});

test("beside other users, one user can't use up an object that has no other tenant", () => {
  const time = objectTime(true);
  time.flood(() => user("eve"), 50, 0);
  const waits = time.visit();
  expect(time.run() - waits.length).toBeLessThan(1.1 * QUOTA * RUN_MS);
});
