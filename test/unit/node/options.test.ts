import { describe, expect, it } from "vitest";
import { leaderRankOf } from "../../../src/node/tasks/placement.ts";
import { ProblemError } from "../../../src/protocol/http/problem.ts";
import { nodeOptionsFrom, testKnobs } from "../../../src/protocol/platform/node-options.ts";

const vars = {
  TIMBERLINE_LOCAL: "on",
  TIMBERLINE_ELECTION_TIMEOUT_MS: "3000",
  TIMBERLINE_HEARTBEAT_MS: "500",
  TIMBERLINE_SLEEP_AFTER_MS: "10000",
  TIMBERLINE_LEADER_REGIONS: "",
  TIMBERLINE_FOLLOW_WRITERS: "on",
  TIMBERLINE_WRITERS_WINDOW_MS: "10000",
};

it.each(testKnobs)("%s changes a local node, and no deployed one", (name) => {
  const turned = { TIMBERLINE_ELECTION_TIMEOUT_MS: "8000000", [name]: "1000000" };
  const usual = nodeOptionsFrom({ TIMBERLINE_ELECTION_TIMEOUT_MS: "8000000" });
  expect(nodeOptionsFrom({ ...turned, TIMBERLINE_LOCAL: "on" })).not.toEqual(usual);
  expect(nodeOptionsFrom(turned)).toEqual(usual);
});

describe("the timing of a node", () => {
  it("comes from the configuration", () => {
    const timing = { electionTimeoutMs: 3_000, heartbeatMs: 500, sleepAfterMs: 10_000 };
    expect(nodeOptionsFrom(vars)).toMatchObject({ ...timing, checkQuorum: true });
  });

  it("has four heartbeats in an election timeout", () => {
    expect(nodeOptionsFrom({})).toMatchObject({ electionTimeoutMs: 2_000, heartbeatMs: 500 });
    expect(nodeOptionsFrom({ TIMBERLINE_ELECTION_TIMEOUT_MS: "6000" })).toMatchObject({ heartbeatMs: 1_500 });
  });

  it("0 keeps a cluster awake for ever", () => {
    expect(nodeOptionsFrom({ ...vars, TIMBERLINE_SLEEP_AFTER_MS: "0" })).toMatchObject({ sleepAfterMs: 0 });
  });

  it.each(["", "0", "-5", "1.5", "soon", "1e999"])(
    "is refused where it is no number of milliseconds: %j",
    (value) => {
      expect(() =>
        nodeOptionsFrom({ ...vars, TIMBERLINE_ELECTION_TIMEOUT_MS: value, TIMBERLINE_HEARTBEAT_MS: "1" }),
      ).toThrow(ProblemError);
      expect(() => nodeOptionsFrom({ ...vars, TIMBERLINE_HEARTBEAT_MS: value })).toThrow(ProblemError);
    },
  );

  it.each(["", "-5", "1.5", "soon", "1e999"])("so is an idle time: %j", (value) => {
    expect(() => nodeOptionsFrom({ ...vars, TIMBERLINE_SLEEP_AFTER_MS: value })).toThrow(ProblemError);
  });

  it("is refused where a heartbeat could come too late", () => {
    expect(() => nodeOptionsFrom({ ...vars, TIMBERLINE_ELECTION_TIMEOUT_MS: "900" })).toThrow(
      "at least twice",
    );
  });
});

describe("the regions where a leader is wanted", () => {
  it.each([
    ["", []],
    ["weur", ["weur"]],
    [" weur, enam,", ["weur", "enam"]],
  ])("are listed by commas: %j", (value, leaderRegions) => {
    expect(nodeOptionsFrom({ ...vars, TIMBERLINE_LEADER_REGIONS: value })).toMatchObject({ leaderRegions });
  });

  it("rank a node by its own, all others last", () => {
    const ranks = ["weur", "enam", "apac", "oc"].map((region) => leaderRankOf(["weur", "enam"], region));
    expect(ranks).toEqual([0, 1, 2, 2].map((rank) => ({ rank, ranks: 3 })));
    expect(leaderRankOf([], "weur")).toEqual({ rank: 0, ranks: 1 });
  });
});

describe("following the writers", () => {
  it("is on or off, and counts in windows of the length given", () => {
    const writers = { windowMs: 10_000, coolDownMs: 120_000 };
    expect(nodeOptionsFrom(vars)).toMatchObject({ followWriters: true, writers });
    expect(nodeOptionsFrom({ ...vars, TIMBERLINE_FOLLOW_WRITERS: "off" })).toMatchObject({
      followWriters: false,
    });
  });

  it.each(["", "yes", "ON"])("is refused where it is neither: %j", (value) => {
    expect(() => nodeOptionsFrom({ ...vars, TIMBERLINE_FOLLOW_WRITERS: value })).toThrow(
      'must be "on" or "off"',
    );
  });
});

describe("the plan", () => {
  it("paid: a node fills its object, and shards split by themselves only if asked to", () => {
    expect(nodeOptionsFrom({ TIMBERLINE_PLAN: "paid-auto-split" }).split.isAutomatic).toBe(true);
    expect(nodeOptionsFrom({ TIMBERLINE_PLAN: "paid", TIMBERLINE_SHARDS: "16" })).toMatchObject({
      storageBytesMax: 10e9,
      split: { shardsMax: 16, isAutomatic: false, writesPerSecond: 300, afterMs: 180_000 },
    });
  });

  it.each([
    [{}, 1e9],
    [{ TIMBERLINE_REGIONS: "wnam,enam,weur,eeur,apac" }, 1e9],
    [{ TIMBERLINE_REGIONS: "wnam,enam,weur,eeur,apac", TIMBERLINE_SHARDS: "4" }, 250e6],
    [{ TIMBERLINE_SHARDS: "2" }, 833_333_333],
  ])("free: the nodes of %j fit the account, and no shard splits by itself", (given, storageBytesMax) => {
    expect(nodeOptionsFrom(given)).toMatchObject({ storageBytesMax, split: { shardsMax: 1 } });
  });

  it("limits a local node too, however large the disk is", () => {
    expect(
      nodeOptionsFrom({ TIMBERLINE_LOCAL: "on", TIMBERLINE_STORAGE_MAX_BYTES: "50000000000" })
        .storageBytesMax,
    ).toBe(1e9);
  });

  it.each(["", "Paid", "pro"])("is refused if it is neither: %j", (TIMBERLINE_PLAN) => {
    expect(() => nodeOptionsFrom({ TIMBERLINE_PLAN })).toThrow('TIMBERLINE_PLAN must be "free" or "paid"');
  });
});

it.each([
  [{ TIMBERLINE_PLAN: "paid" }, true],
  [{ TIMBERLINE_PLAN: "free" }, false],
  [{ TIMBERLINE_PLAN: "paid", TIMBERLINE_LOCAL: "on" }, false],
  [{ TIMBERLINE_PLAN: "paid", TIMBERLINE_LOCAL: "on", TIMBERLINE_DISTANT: "on" }, true],
])("reads write only where that saves time, and can't use up the rows of a day: %o", (vars, writes) => {
  expect(nodeOptionsFrom(vars).writesForReads).toBe(writes);
});
