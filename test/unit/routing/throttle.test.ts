/** The rules that throttle an isolate. `test/simulation/workloads/load/` shows their effect under load. */

import { describe, expect, test, vi } from "vitest";
import { ConcurrencyLimit } from "../../../src/routing/concurrency-limit.ts";
import { SilentNodes } from "../../../src/routing/hedging.ts";
import { LeaderSearch } from "../../../src/routing/leader-search.ts";
import { Harness, problem, withLog } from "../../support/worker/api/harness.ts";

const body = '{"records":[{"data":"x"}]}';
const producer = { "Producer-Id": "p", "Producer-Epoch": "0", "Producer-Seq": "0" };
const now = 1_000_000;

describe("without a leader", () => {
  test("reads share one search", async () => {
    const api = await withLog();
    api.nodes.leaderless.add("main");
    const replies = await Promise.all(Array.from({ length: 100 }, () => api.read("a")));
    for (const reply of replies) expect(reply).toMatchObject(problem(503, "no-leader"));
    expect(api.nodes.asked.length + api.nodes.probed.length).toBeLessThanOrEqual(300);
  });

  test("a turn that is never used holds up the search only briefly, even if the clock is set back", () => {
    const search = new LeaderSearch();
    while (!search.isOn(now)) search.failed(now);
    const turns = [now, now + 1, now + 200, now - 60_000].map((at) => search.takeTurn(at, 1));
    expect(turns).toEqual([true, false, true, true]);
  });

  test("a follower that keeps naming a lost leader ends the search only once", () => {
    const search = new LeaderSearch();
    const news = [1, 1, 2].map((leader) => {
      search.failed(now);
      return search.isNews(leader);
    });
    expect(news).toEqual([true, false, true]);
  });
});

test("a caller whose time limit is too short for any answer does not hold up the others", async () => {
  const api = await withLog();
  api.cluster.network.latencyMs = 40;
  const readHastily = () => api.read("a", "?timeout_ms=1");
  for (let sent = 0; sent < 100; sent++) expect((await readHastily()).status).toBe(503);
  const sentAt = api.elapsedMs;
  let isAnswered = false;
  const append = api.append("a", body, {}, "?timeout_ms=1000").finally(() => {
    isAnswered = true;
  });
  while (!isAnswered) await readHastily();
  expect((await append).status).toBe(200);
  expect(api.elapsedMs - sentAt).toBeLessThan(200);
});

test("a long call is hedged only once while its node answers probes", async () => {
  let at = now;
  const onSlow = vi.fn();
  const watched = { hedgeMs: 400, waitMs: 0, now: () => at, onSlow, probe: async () => true };
  const { afterMs, notify } = new SilentNodes().watch({ shard: "main", id: 1, region: "weur" }, watched);
  at += afterMs;
  while (at < now + 5_000) at += await Promise.resolve(notify());
  expect(onSlow).toHaveBeenCalledTimes(1);
});

describe("an append that the leader sheds", () => {
  test("is sent to it twice more, and then refused with Retry-After", async () => {
    const api = await withLog();
    await api.append("a", body);
    api.nodes.asked.length = 0;
    api.nodes.faults.set("main/1", Array(5).fill("overloaded"));
    const reply = await api.append("a", body);
    expect(reply).toMatchObject(problem(429, "too-many-requests"));
    expect(reply.headers.get("Retry-After")).toBe("1");
    expect(api.nodes.asked.map(({ node }) => node)).toEqual([1, 1, 1]);
  });

  test("keeps trying if an earlier attempt is in doubt", async () => {
    const api = await withLog();
    await api.append("a", body);
    api.nodes.faults.set("main/1", ["lost-after"]);
    api.nodes.faults.set("main/2", Array(5).fill("overloaded"));
    expect(await api.append("a", body, producer)).toMatchObject({ status: 200, json: { duplicate: true } });
  });
});

describe.each([
  ["a plain append", (api: Harness) => api.append("a", body)],
  ["an append of a producer", (api: Harness) => api.append("a", body, producer)],
  ["a read", (api: Harness) => api.read("a")],
])("%s at a leader that takes long", (_, send) => {
  test.each([
    { hasShed: false, delayMs: 600, isHedged: true },
    { hasShed: true, delayMs: 600, isHedged: false },
    { hasShed: true, delayMs: 1_000, isHedged: true },
  ])("is hedged later if the leader has just shed a request: %j", async ({ hasShed, delayMs, isHedged }) => {
    const api = new Harness({ TIMBERLINE_LOCAL: "on", TIMBERLINE_DISTANT: "on" });
    await api.send("PUT", "/v1/logs/a");
    if (hasShed) api.nodes.faults.set("main/1", ["overloaded"]);
    await api.append("a", body);
    const { network, world } = api.cluster;
    const call = network.call.bind(network);
    const asked = new Set<number>();
    network.call = (from, to, ...rest) => {
      asked.add(to.id);
      world.after(to.id === 1 ? delayMs : 0, () => call(from, to, ...rest));
    };
    expect((await send(api)).status).toBe(200);
    expect(asked.size > 1).toBe(isHedged);
  });
});

describe("the concurrency limit", () => {
  /** Takes up to 100 permits, and never returns them. */
  const takeAll = (limit: ConcurrencyLimit, at: number, tenant = "", subject?: string) =>
    Array.from({ length: 100 }, () => limit.take({ tenant, subject }, at)).filter(
      (permit) => permit !== null,
    );

  function afterShedding(): ConcurrencyLimit {
    const limit = new ConcurrencyLimit();
    for (const permit of takeAll(limit, now - 100)) {
      limit.shed(permit, now);
      limit.release(permit);
    }
    return limit;
  }

  test("shrinks once for all requests that were in flight together", () => {
    expect(takeAll(afterShedding(), now)).toHaveLength(70);
  });

  test("takes one stall of the leader for no overload, but repeated shedding for one", () => {
    const limit = afterShedding();
    const permits = takeAll(limit, now + 1_500);
    expect(limit.overloadMs(now + 1_500)).toBe(0);
    for (const permit of permits) limit.shed(permit, now + 1_600);
    expect([1_600, 6_000].map((ms) => limit.overloadMs(now + ms))).toEqual([1_600, 0]);
  });

  test("leaves room for another user", () => {
    const limit = afterShedding();
    expect(["eve", "anna"].map((user) => takeAll(limit, now, "lots/", user).length)).toEqual([35, 18]);
  });

  test("leaves room for another tenant", () => {
    const limit = afterShedding();
    takeAll(limit, now, "noisy/");
    expect(takeAll(limit, now, "quiet/")).toHaveLength(35);
  });

  test("leaves room for another tenant even at its lowest", () => {
    const limit = new ConcurrencyLimit();
    limit.shed({ tenant: "noisy/", takenAt: now - 100 }, now);
    expect(["noisy/", "quiet/"].map((tenant) => takeAll(limit, now, tenant).length)).toEqual([1, 1]);
  });

  test("gets back the permits of cancelled requests, and is lifted when the overload ends", () => {
    const limit = afterShedding();
    expect([0, 500, 1_000, 3_000].map((ms) => takeAll(limit, now + ms).length)).toEqual([70, 0, 70, 100]);
  });
});
