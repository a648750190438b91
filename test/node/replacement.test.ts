import { beforeEach, describe, expect, it, vi } from "vitest";
import { toIndex } from "../../src/core/raft/types.ts";
import { RUN_SPAN } from "../../src/node/storage/sparse-index.ts";
import type { Request } from "../../src/protocol/transport/requests.ts";
import { answersOf } from "./fake-host.ts";
import type { Fleet } from "./fleet.ts";
import {
  asking,
  batch,
  damageAt,
  described,
  filled,
  grow,
  high,
  low,
  newNodes,
  options,
  splitWithout,
  stepOf,
} from "./splitting.ts";

beforeEach(() => void vi.spyOn(console, "error").mockReturnValue());

const records = asking(
  {
    kind: "page",
    name: low,
    from: { at: "earliest" },
    until: null,
    recordsMax: 9,
    bytesMax: 9_000,
    waitMs: 0,
  },
  "local",
);

/** Entry 3 is the first batch of the log `low`. */
const wrongBatch = "UPDATE entries SET data = CAST(data || x'00' AS BLOB) WHERE idx = 3";

const configurationAt = (fleet: Fleet, node: string) => fleet.node(node).configuration;

/** Waits until a node has these voters, and no change is in flight. */
function untilVoters(fleet: Fleet, node: string, voters: readonly number[]): void {
  fleet.until(() => {
    const { voters: present, outgoing, learners } = configurationAt(fleet, node) ?? {};
    return String([present, outgoing, learners]) === String([voters, [], []]);
  });
  fleet.pass(500);
}

const without =
  (...nodes: readonly string[]) =>
  (from: string, to: string): boolean =>
    !nodes.includes(from) && !nodes.includes(to);

/** The calls with which a leader sets up other nodes, and when it makes them. */
function joinsOf(
  fleet: Fleet,
  leader: string,
): readonly { readonly at: number; readonly request: Request }[] {
  const host = fleet.host(leader);
  const [ask, joins] = [host.ask.bind(host), [] as { at: number; request: Request }[]];
  host.ask = (to, request, ...rest) => {
    if (request.kind === "join") joins.push({ at: host.now(), request });
    ask(to, request, ...rest);
  };
  return joins;
}

describe("a node that finds a bad checksum", () => {
  function damaged(): Fleet {
    const fleet = filled();
    fleet.passes = without("main/4");
    fleet.damage("main/2", wrongBatch);
    expect(fleet.ask("main/2", records)).toMatchObject({ kind: "failure" });
    return fleet;
  }

  it("serves nothing but its status from then on, even if the row is right again", () => {
    const fleet = damaged();
    fleet.damage("main/2", "UPDATE entries SET data = substr(data, 1, length(data) - 1) WHERE idx = 3");
    fleet.restart("main/2");
    const { lastIndex } = fleet.node("main/2").status() ?? {};
    for (const request of [records, described(high), batch(low, 3)])
      expect(fleet.ask("main/2", request)).toMatchObject({ reason: "not-leader" });
    expect(fleet.ask("main/1", batch(low, 3))).toMatchObject({ outcome: { start: 3 } });
    expect(fleet.node("main/2").status()).toMatchObject({ damage: "entry 3 is damaged", lastIndex });
    expect(fleet.node("main/2").replica).toBeNull();
  });

  it("counts for no majority and gives no vote", () => {
    const fleet = damaged();
    fleet.passes = without("main/3", "main/4");
    expect(fleet.ask("main/1", batch(low, 3))).toMatchObject({ reason: "outcome-unknown" });
    fleet.pass(10_000);
    expect(fleet.node("main/1").status()).toMatchObject({ role: "pre-candidate", currentTerm: 1 });
  });

  it("keeps its rows, and names the members that it knew", () => {
    const fleet = filled();
    grow(fleet, "main/1", [4]);
    fleet.damage("main/2", wrongBatch);
    fleet.ask("main/2", records);
    untilVoters(fleet, "main/1", [1, 3, 4, 5]);
    const node = fleet.node("main/2");
    expect(node.membersAfter(toIndex(0))?.members.map(({ id }) => id)).toEqual([1, 2, 3, 4]);
    expect(fleet.host("main/2").storage.rows(toIndex(4), toIndex(5), 9_000, 9)).toHaveLength(2);
  });

  it("steps down if it can't send a row that only it has, and the others go on", () => {
    const fleet = filled({ ...options, sleepAfterMs: 0 });
    fleet.passes = without("main/1");
    answersOf(fleet.node("main/1"), batch(low, 3));
    fleet.pass(10);
    fleet.damage("main/1", "UPDATE entries SET data = x'00' WHERE idx = (SELECT max(idx) FROM entries)");
    for (const id of [1, 2, 3]) fleet.restart(`main/${id}`);
    fleet.passes = () => true;
    untilVoters(fleet, "main/2", [2, 3, 4]);
    expect(fleet.ask("main/2", batch(low, 3))).toMatchObject({ outcome: { start: 3 } });
  });

  it.each([3, 4])("answers no read across row %i, if a wrong column takes it out of the index", (row) => {
    const fleet = filled();
    // Row 4 is the anchor of a run. A gap only shows if the log goes on after that run.
    for (let seq = 3; seq <= 3 + RUN_SPAN; seq += 1) fleet.ask("main/1", batch(low, seq));
    fleet.pass(1_000);
    fleet.damage("main/2", "UPDATE entries SET log = log + 64 WHERE idx = ?", row);
    expect(fleet.ask("main/2", records)).toMatchObject({ kind: "failure", reason: "unreadable" });
  });
});

describe("the leader replaces, in the same region,", () => {
  it.each([
    ["a follower", "main/2", "main/1", [1, 3, 4], "enam"],
    ["the leader before it", "main/1", "main/2", [2, 3, 4], "wnam"],
  ])("%s that finds damage while the shard sleeps", (_, node, other, voters, region) => {
    const fleet = filled();
    fleet.pass(1_000);
    fleet.damage(node, wrongBatch);
    fleet.ask(node, records);
    untilVoters(fleet, other, voters);
    const replacement = { member: Number(node.at(-1)), fault: "damaged", by: 4, count: 1 };
    expect(configurationAt(fleet, other)).toMatchObject({ regions: { 4: region }, replacement });
    expect(fleet.ask("main/4", records)).toMatchObject({ result: { from: 0, next: 3 } });
    fleet.until(() => voters.every((id) => fleet.node(`main/${id}`).status()?.asleep));
  });

  it.each(["current_term = 7", "identity = '{'"])("a member whose own row has %s", (change) => {
    const fleet = filled();
    fleet.damage("main/3", `UPDATE node SET ${change}`);
    fleet.restart("main/3");
    untilVoters(fleet, "main/1", [1, 2, 4]);
    expect(configurationAt(fleet, "main/1")?.replacement).toMatchObject({ member: 3, fault: "damaged" });
  });

  it("a member that has lost its storage, and lets Workers find the new members", () => {
    const fleet = filled();
    fleet.wipe("main/3");
    untilVoters(fleet, "main/1", [1, 2, 4]);
    expect(configurationAt(fleet, "main/1")?.replacement).toMatchObject({ member: 3, fault: "storage-lost" });
    expect(fleet.host("main/1").recordedIds).toEqual([4]);
    expect(fleet.node("main/3").status()).toMatchObject({
      isRemoved: true,
      configuration: { voters: [1, 2, 4] },
    });
  });

  it("a member that was absent for long, and comes back empty to a sleeping shard", () => {
    const fleet = filled();
    fleet.passes = without("main/3");
    fleet.ask("main/1", batch(low, 3));
    fleet.until(() => fleet.node("main/1").status()?.asleep === true);
    fleet.wipe("main/3");
    fleet.passes = () => true;
    untilVoters(fleet, "main/1", [1, 2, 4]);
  });

  it("two of five members, one after the other", () => {
    const fleet = filled();
    grow(fleet, "main/1", [4, 5]);
    for (const node of ["main/2", "main/4"]) fleet.wipe(node);
    fleet.ask("main/1", batch(low, 3));
    fleet.until(() => {
      const { voters = [], learners = [], outgoing = [] } = configurationAt(fleet, "main/1") ?? {};
      expect(new Set([...voters, ...learners, ...outgoing]).size).toBeLessThanOrEqual(6);
      return String([voters, outgoing]) === "1,3,5,6,7,";
    });
    expect(configurationAt(fleet, "main/1")?.replacement?.count).toBe(2);
  });

  it("a member whose first replacement loses its storage too", () => {
    const fleet = filled();
    fleet.wipe("main/3");
    fleet.until(() => configurationAt(fleet, "main/1")?.learners.length === 1);
    fleet.wipe("main/4");
    untilVoters(fleet, "main/1", [1, 2, 5]);
  });

  it("a member whose next number an abandoned change has used in another region", () => {
    const fleet = filled();
    const { identity } = fleet.node("main/1");
    if (identity !== null) fleet.node("main/4").prepare({ ...identity, id: 4, region: "apac" });
    fleet.wipe("main/3");
    untilVoters(fleet, "main/1", [1, 2, 5]);
  });
});

describe("the leader replaces nobody", () => {
  it("who is only silent", () => {
    const fleet = filled({ ...options, sleepAfterMs: 0 });
    const joins = joinsOf(fleet, "main/1");
    fleet.passes = without("main/3");
    fleet.pass(50_000);
    expect(joins).toEqual([]);
  });

  it("while the sound voters that answer are no majority", () => {
    const fleet = filled({ ...options, sleepAfterMs: 0, checkQuorum: false });
    const joins = joinsOf(fleet, "main/1");
    fleet.passes = without("main/2");
    fleet.pass(options.electionTimeoutMs);
    fleet.wipe("main/3");
    fleet.pass(10_000);
    expect(joins).toEqual([]);
    fleet.passes = () => true;
    untilVoters(fleet, "main/1", [1, 2, 4]);
  });

  it("until a split is released", () => {
    const fleet = filled();
    splitWithout(fleet, newNodes);
    const joins = joinsOf(fleet, "main/1");
    fleet.pass(100);
    fleet.wipe("main/3");
    fleet.pass(10_000);
    expect([joins, stepOf(fleet)]).toEqual([[], "bootstrapping"]);
    fleet.passes = () => true;
    untilVoters(fleet, "main/1", [1, 2, 4]);
  });
});

describe("a split", () => {
  it("that still copies gives way to a replacement, and none begins meanwhile", () => {
    const fleet = filled();
    fleet.passes = without("main~8/3", "main/4");
    fleet.ask("main/1", { kind: "split" });
    fleet.wipe("main/3");
    fleet.pass(options.electionTimeoutMs);
    expect(stepOf(fleet)).toBeUndefined();
    expect(fleet.ask("main/1", { kind: "split" })).toMatchObject({ reason: "members-silent" });
    fleet.passes = () => true;
    untilVoters(fleet, "main/1", [1, 2, 4]);
  });

  it.each([1, 2])(
    "ends although new node %i loses its storage before it is initialized, and nobody uses the new shard",
    (id) => {
      const fleet = filled();
      splitWithout(fleet, [`main~8/${id}`]);
      fleet.pass(500);
      fleet.wipe(`main~8/${id}`);
      fleet.passes = () => true;
      fleet.until(() => stepOf(fleet) === undefined);
      expect(fleet.ask("main~8/4", described(high))).toMatchObject({ result: { tail: 3 } });
    },
  );
});

it("the pause between attempts doubles while they fail", () => {
  const fleet = filled();
  const joins = joinsOf(fleet, "main/1");
  fleet.passes = without("main/4");
  fleet.wipe("main/3");
  fleet.until(() => joins.length === 6);
  const pauses = joins.slice(1).map(({ at }, before) => at - (joins[before]?.at ?? 0));
  expect(pauses.map((ms) => Math.round(ms / options.electionTimeoutMs))).toEqual([1, 2, 4, 8, 16]);
});

it("a late call does not set up a member again that has lost its storage, because it may have voted", () => {
  const fleet = filled();
  const joins = joinsOf(fleet, "main/1");
  fleet.wipe("main/3");
  untilVoters(fleet, "main/1", [1, 2, 4]);
  fleet.wipe("main/4");
  for (const { request } of joins.slice(0, 2))
    expect(fleet.ask("main/4", request)).toMatchObject({ isJoined: false });
  expect([fleet.node("main/4").identity, damageAt(fleet, "main/4")]).toEqual([null, undefined]);
});

it("an old instance of an object does not say that the storage is lost, because the new one may be a member", () => {
  const host = filled().host("main/4");
  host.storage.assertCurrent = () => {
    throw new Error("superseded");
  };
  const reply = vi.fn();
  expect(() => host.node.receive([], reply)).toThrow("superseded");
  expect(reply).not.toHaveBeenCalled();
});

it("a damaged node names the voters to a new node, whose other sources may all be gone", () => {
  const fleet = filled();
  grow(fleet, "main/1", [4]);
  fleet.damage("main/2", wrongBatch);
  fleet.ask("main/2", records);
  const pull = asking({ kind: "pull", at: 0x8000, after: toIndex(1), bytesMax: 9_000 }, "local");
  expect(fleet.ask("main/2", pull).voters?.map(({ id }) => id)).toEqual([1, 2, 3, 4]);
});
