/**
 * Waits must end while a test has stopped the date. `test/e2e/package/fake-timers.slow.test.ts` shows that
 * for nodes.
 */

import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { RateLimiter } from "../../../src/isolate/rate-limiter.ts";
import { bypassFakeDate, startPlainTimer } from "../../../src/isolate/timers.ts";
import { LeaderSearch } from "../../../src/routing/leader-search.ts";

let realNow = Date.now();
bypassFakeDate(() => realNow);

describe.for([-3_600_000, 0, 3_600_000])("with a date that is %i ms off", (offsetMs) => {
  beforeEach(() => void vi.setSystemTime(realNow + offsetMs));
  afterEach(() => void vi.useRealTimers());

  test("a tenant gets its quota back", () => {
    const now = () => Date.now();
    const limiter = new RateLimiter({ quota: 0.25, now, after: startPlainTimer, seesAll: () => false });
    const sender = { tenant: "bikes/" };
    limiter.charge(sender, 1_000);
    expect(limiter.mustWait(sender)).toBe(true);
    realNow += limiter.waitMs(sender) + 1;
    expect(limiter.mustWait(sender)).toBe(false);
  });

  test("the search for a leader gets its next turn", () => {
    const search = new LeaderSearch();
    const takeTurn = () => search.takeTurn(Date.now(), 1);
    expect([takeTurn(), takeTurn()]).toEqual([true, false]);
    realNow += search.intervalMs(Date.now());
    expect(takeTurn()).toBe(true);
  });
});
