import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { createCommand } from "../../src/log/state.ts";
import { toSeq } from "../../src/log/types.ts";
import { toIndex } from "../../src/raft/types.ts";
import type { Answer, Request } from "../../src/transport/protocol.ts";
import { appendTo } from "../storage/fixture.ts";
import { answersOf } from "./fake-host.ts";
import { Fleet } from "./fleet.ts";
import { MemoryBucket } from "./memory-bucket.ts";
import {
  asking,
  batch,
  cuts,
  damage,
  described,
  doing,
  filled,
  grow,
  high,
  isBorn,
  listed,
  low,
  newNodes,
  options,
  splitWithout,
  stepOf,
} from "./splitting.ts";

test("the survivor of a forced recovery splits only once it has new members, because a new group is found by its first nodes", () => {
  vi.spyOn(console, "error").mockReturnValue();
  const fleet = filled();
  fleet.passes = (...ends) => ends.every((node) => node !== "main/1" && node !== "main/2");
  fleet.ask("main/3", described(low));
  fleet.pass(3_000);
  fleet.ask("main/3", { kind: "recover", lost: [1, 2] });
  expect(fleet.ask("main/3", { kind: "split" })).toMatchObject({ reason: "change-under-way" });
  grow(fleet, "main/3", [4, 5]);
  expect(fleet.ask("main/3", { kind: "split" })).toMatchObject({ kind: "split" });
  vi.restoreAllMocks();
});

describe("after a forced recovery at a node that knows only the plan", () => {
  const lost = ["main/1", "main/2"];

  function recover(fleet: Fleet, cutOff: readonly string[]): void {
    fleet.passes = (from, to) => [from, to].every((node) => ![...lost, ...cutOff].includes(node));
    fleet.pass(3_000);
    expect(fleet.ask("main/3", { kind: "recover", lost: [1, 2] })).toMatchObject({ kind: "members" });
  }

  test("the upper half stays closed until the new group says that it serves", () => {
    const fleet = filled();
    splitWithout(fleet, ["main/3"]);
    expect(fleet.ask("main~8/1", batch(high, 3))).toMatchObject({ outcome: { start: 3 } });
    recover(fleet, newNodes);
    expect(stepOf(fleet, "main/3")).toBe("in-doubt");
    expect(fleet.ask("main/3", batch(high, 3))).toMatchObject({ reason: "not-leader" });
    expect(fleet.ask("main/3", listed)).toMatchObject({ reason: "not-leader" });
    expect(fleet.ask("main/3", batch(low, 3))).toMatchObject({ outcome: { start: 3 } });
    const cancel = { at: 0x8000, acceptsLoss: false };
    expect(fleet.ask("main/3", { kind: "split", cancel })).toMatchObject({ reason: "in-doubt" });
    fleet.passes = (from, to) => !lost.includes(from) && !lost.includes(to);
    fleet.until(() => stepOf(fleet, "main/3") === undefined);
    expect(fleet.ask("main/3", batch(high, 4))).toMatchObject({ reason: "moved", cuts });
  });

  test("a read that waits at the end of an upper log ends at once", () => {
    const fleet = filled();
    splitWithout(fleet, ["main/3"]);
    const page = { from: { at: "tail" }, until: null, recordsMax: 1, bytesMax: 100, waitMs: 60_000 } as const;
    const read = asking({ kind: "page", name: high, ...page }, "local");
    const answers: Answer[] = [];
    fleet.node("main/3").request(read, 60_000, true, (answer) => answers.push(answer));
    recover(fleet, newNodes);
    expect(answers).toMatchObject([{ reason: "not-leader" }]);
  });

  test("the upper half comes back once all new nodes have promised never to be born", () => {
    const fleet = filled();
    splitWithout(fleet, ["main/3", ...newNodes]);
    fleet.pass(100);
    recover(fleet, ["main~8/1"]);
    fleet.pass(3_000);
    expect(fleet.node("main/3").status()?.split).toMatchObject({ step: "in-doubt", waitsFor: [1] });
    fleet.passes = (from, to) => !lost.includes(from) && !lost.includes(to);
    fleet.until(() => stepOf(fleet, "main/3") === undefined);
    expect(fleet.ask("main/3", batch(high, 3))).toMatchObject({ outcome: { start: 3 } });
    fleet.passes = (from, to) => from !== "main/3" && to !== "main/3";
    fleet.pass(15_000);
    expect(newNodes.map((node) => isBorn(fleet, node))).toEqual([false, false, false]);
  });

  describe("if only one new node is born", () => {
    const unborn = ["main~8/2", "main~8/3"];
    let fleet: Fleet;

    function goOnAlone(): void {
      fleet.ask("main~8/1", described(high));
      fleet.pass(3_000);
      expect(fleet.ask("main~8/1", { kind: "recover", lost: [2, 3] })).toMatchObject({ kind: "members" });
      expect(fleet.ask("main~8/1", batch(high, 3))).toMatchObject({ outcome: { start: 3 } });
    }

    function expectDoubt(waitsFor: readonly number[]): void {
      fleet.pass(3_000);
      expect(fleet.node("main/3").status()?.split).toMatchObject({ step: "in-doubt", waitsFor });
    }

    beforeEach(() => {
      vi.spyOn(console, "error").mockReturnValue();
      fleet = filled();
      splitWithout(fleet, ["main/3", ...unborn]);
      fleet.until(() => isBorn(fleet, "main~8/1"));
    });
    afterEach(() => void vi.restoreAllMocks());

    test("the upper half stays closed while that node is silent, because it may have gone on alone", () => {
      goOnAlone();
      recover(fleet, ["main~8/1"]);
      expectDoubt([1]);
    });

    test("the upper half stays closed if that node has lost its storage, because it may have added members", () => {
      goOnAlone();
      grow(fleet, "main~8/1", [4, 5]);
      fleet.wipe("main~8/1");
      recover(fleet, ["main~8/4", "main~8/5"]);
      expectDoubt([]);
    });

    test("the split completes once the members that it has added tell the unborn nodes of themselves", () => {
      goOnAlone();
      grow(fleet, "main~8/1", [4, 5]);
      fleet.wipe("main~8/1");
      recover(fleet, []);
      fleet.until(() => stepOf(fleet, "main/3") === undefined);
      expect(fleet.ask("main/3", batch(high, 4))).toMatchObject({ reason: "moved" });
    });

    test("the upper half stays closed if that node has a damaged step, and so can't tell what it has committed", () => {
      damage(fleet, "main~8/1", "planned");
      recover(fleet, []);
      expectDoubt([]);
    });

    test("the split completes once an operator lets that node go on alone", () => {
      recover(fleet, []);
      expectDoubt([]);
      goOnAlone();
      fleet.until(() => stepOf(fleet, "main/3") === undefined);
      expect(fleet.ask("main/3", batch(high, 4))).toMatchObject({ reason: "moved", cuts });
    });
  });

  test("the upper half stays with a born node, even if the others seem never to have been born", () => {
    const fleet = filled();
    splitWithout(fleet, ["main/3", "main~8/3"]);
    expect(fleet.ask("main~8/1", batch(high, 3))).toMatchObject({ outcome: { start: 3 } });
    fleet.wipe("main~8/2");
    recover(fleet, []);
    fleet.until(() => stepOf(fleet, "main/3") === undefined);
    expect(fleet.ask("main/3", batch(high, 3))).toMatchObject({ reason: "moved", cuts });
  });

  test("the upper half stays closed if one node is silent, and another may have lost what both had committed", () => {
    const fleet = filled();
    splitWithout(fleet, ["main/3", "main~8/3"]);
    expect(fleet.ask("main~8/1", batch(high, 3))).toMatchObject({ outcome: { start: 3 } });
    fleet.wipe("main~8/2");
    recover(fleet, ["main~8/1"]);
    fleet.pass(3_000);
    fleet.restart("main~8/2");
    fleet.pass(3_000);
    expect(stepOf(fleet, "main/3")).toBe("in-doubt");
  });

  test.each([
    ["knows of no commit", []],
    ["is silent", ["main~8/3"]],
  ])(
    "the upper half stays closed if most new nodes have lost their storage, and the last one %s",
    (_, silent) => {
      const fleet = filled();
      splitWithout(fleet, ["main/3"]);
      fleet.until(() => isBorn(fleet, "main~8/3"));
      fleet.ask("main~8/1", batch(high, 3));
      fleet.pass(20);
      fleet.restart("main~8/3");
      for (const node of ["main~8/1", "main~8/2"]) fleet.wipe(node);
      recover(fleet, silent);
      fleet.pass(3_000);
      expect(stepOf(fleet, "main/3")).toBe("in-doubt");
      expect(fleet.ask("main~8/3", { kind: "recover", lost: [1, 2] })).toMatchObject({ kind: "members" });
      expect(fleet.ask("main~8/3", described(high))).toMatchObject({ result: { tail: 4 } });
    },
  );

  test("the upper half is not the group's at the indexes of the doubt, by which the archive may be swept later", () => {
    const fleet = filled();
    splitWithout(fleet, ["main/3"]);
    fleet.ask("main~8/1", batch(high, 3));
    recover(fleet, newNodes);
    const index = toIndex(fleet.node("main/3").status()?.commitIndex ?? 0);
    fleet.passes = (from, to) => !lost.includes(from) && !lost.includes(to);
    fleet.until(() => stepOf(fleet, "main/3") === undefined);
    const query = { kind: "rows", after: index, bytesMax: 1, countMax: 1 } as const;
    expect(fleet.node("main/3").replica?.result(query, index)).toMatchObject({ slots: { until: 0x8000 } });
  });
});

describe("a new group that an operator may still give up", () => {
  const cancel: Request = { kind: "split", cancel: { at: 0x8000, acceptsLoss: true } };
  const trim = doing({ kind: "trim", name: high, before: toSeq(6) });
  const sleeps = (fleet: Fleet, node: string): boolean => fleet.node(node).status()?.asleep === true;
  let bucket: MemoryBucket;
  let fleet: Fleet;
  let volumes: readonly string[];

  /** Only calls within the new group pass, and calls between it and these nodes. */
  function reachOnly(...nodes: readonly string[]): void {
    fleet.passes = (...ends) => ends.every((node) => node.includes("~") || nodes.includes(node));
  }

  function giveUp(): void {
    reachOnly();
    fleet.pass(3_000);
    fleet.ask("main/3", { kind: "recover", lost: [1, 2] });
    expect(fleet.ask("main/3", cancel)).toMatchObject({ kind: "split" });
  }

  // Nodes 1 and 2 release the new group, and node 3 knows only the plan.
  beforeEach(() => {
    vi.spyOn(console, "error").mockReturnValue();
    bucket = new MemoryBucket();
    const archive = { ...options.archive, rule: { afterBytes: 0, afterAgeMs: null } };
    fleet = new Fleet({ ...options, archive }, bucket);
    fleet.ask("main/1", doing(createCommand(high)));
    for (let count = 0; count < 6; count += 1) {
      fleet.ask("main/1", doing(appendTo(high, { bytes: 60 })));
      fleet.pass(110);
    }
    splitWithout(fleet, ["main/3"]);
    fleet.until(() => stepOf(fleet) === "clearing");
    volumes = [...bucket.objects.keys()];
    expect(volumes).not.toEqual([]);
  });
  afterEach(() => void vi.restoreAllMocks());

  test("serves and sleeps, but removes no volume and does not split until all old members hold the release", () => {
    expect(fleet.ask("main~8/1", trim)).toMatchObject({ outcome: { kind: "altered" } });
    fleet.until(() => sleeps(fleet, "main~8/1"));
    expect(fleet.ask("main~8/1", { kind: "split" })).toMatchObject({ reason: "split-under-way" });
    expect([...bucket.objects.keys()]).toEqual(volumes);
    fleet.passes = () => true;
    fleet.until(() => sleeps(fleet, "main/1"));
    fleet.ask("main~8/1", described(high));
    fleet.until(() => bucket.objects.size === 0);
    expect([stepOf(fleet, "main~8/1"), sleeps(fleet, "main/1")]).toEqual([undefined, true]);
  });

  test("removes no volume after it was given up, and stops for good once it reaches the old group", () => {
    giveUp();
    fleet.until(() => sleeps(fleet, "main~8/1"));
    fleet.ask("main~8/1", trim);
    fleet.pass(3_000);
    reachOnly("main/3");
    fleet.ask("main~8/1", described(high));
    fleet.until(() => sleeps(fleet, "main~8/1"));
    reachOnly();
    for (const node of newNodes) fleet.restart(node);
    for (const node of newNodes)
      expect(fleet.ask(node, batch(high, 0))).toMatchObject({
        reason: "moved",
        cuts: [{ isCancelled: true }],
      });
    expect([...bucket.objects.keys()]).toEqual(expect.arrayContaining([...volumes]));
  });

  test("is not stopped by a cancellation that a second recovery loses, so that one group keeps the logs", () => {
    const apart = (some: readonly string[], from: string, to: string) =>
      some.includes(from) === some.includes(to);
    reachOnly();
    fleet.pass(3_000);
    fleet.ask("main/3", { kind: "recover", lost: [1, 2] });
    fleet.passes = (from, to) => apart(["main/3", "main/4", "main/5"], from, to);
    grow(fleet, "main/3", [4, 5]);
    fleet.passes = (from, to) => apart(["main/3", "main/4"], from, to) && ![from, to].includes("main/5");
    expect(fleet.ask("main/3", cancel)).toMatchObject({ kind: "split" });
    fleet.pass(3_000);
    expect(fleet.ask("main/5", { kind: "recover", lost: [3, 4] })).toMatchObject({ kind: "members" });
    reachOnly("main/5");
    fleet.pass(6_000);
    // The new group has never heard of node 5, so a lost node answers its question first.
    reachOnly("main/3");
    fleet.ask("main~8/1", described(high));
    fleet.pass(3_000);
    const answers = ["main/5", "main~8/1"].map((node) => fleet.ask(node, described(high)));
    expect(answers.filter(({ kind }) => kind === "result")).toMatchObject([{ result: { tail: 6 } }]);
  });

  test("is not released if it has stopped, even if the old group has forgotten that it gave it up", () => {
    reachOnly();
    fleet.pass(3_000);
    fleet.ask("main/3", { kind: "recover", lost: [1, 2] });
    const host = fleet.host("main~8/1");
    const forgotten = cuts.map((cut) => ({ ...cut, isCancelled: true }) as const);
    host.ask = (...[, , , answer]) =>
      answer({ kind: "failure", reason: "not-leader", leader: null, cuts: forgotten });
    fleet.ask("main~8/1", batch(high, 0));
    fleet.pass(1_000);
    reachOnly("main/3");
    fleet.until(() => stepOf(fleet, "main/3") === undefined);
    expect(fleet.ask("main/3", batch(high, 0))).toMatchObject({ outcome: { start: 6 } });
  });
});

describe("a forced recovery commits no cancellation of a split that has happened", () => {
  const cancel: Request = { kind: "split", cancel: { at: 0x8000, acceptsLoss: false } };
  const leads = (fleet: Fleet, node: string): boolean => fleet.node(node).status()?.role === "leader";

  function cutOff(fleet: Fleet, ...nodes: readonly string[]): void {
    fleet.passes = (from, to) => !nodes.includes(from) && !nodes.includes(to);
  }

  /** The others go on for a while, and are then lost. Returns how many groups take the next record of a log of the upper half. */
  function ownersAfterRecovery(fleet: Fleet, survivor: number): number {
    const others = [1, 2, 3].filter((id) => id !== survivor);
    cutOff(fleet, `main/${survivor}`);
    fleet.pass(4_000);
    cutOff(fleet, ...others.map((id) => `main/${id}`));
    fleet.ask(`main/${survivor}`, { kind: "recover", lost: others });
    fleet.pass(1_000);
    return [`main/${survivor}`, "main~8/1"].filter(
      (node) => fleet.ask(node, batch(high, 3)).kind === "outcome",
    ).length;
  }

  test("if the old leader has answered only a heartbeat of the next one", () => {
    const fleet = filled({ ...options, tailEntries: 100 });
    cutOff(fleet, ...newNodes);
    fleet.ask("main/1", { kind: "split" });
    fleet.pass(200);
    cutOff(fleet, "main/1");
    answersOf(fleet.node("main/1"), cancel);
    fleet.until(() => leads(fleet, "main/2"));
    fleet.pass(300);
    cutOff(fleet);
    fleet.until(() => (fleet.node("main/2").status()?.peers[0]?.matchIndex ?? 0) > 0);
    expect(ownersAfterRecovery(fleet, 1)).toBe(1);
  });

  test("if a leader of a short term has never heard of the step `split`", () => {
    const fleet = filled();
    splitWithout(fleet, ["main/1"]);
    fleet.until(() => leads(fleet, "main/2"));
    cutOff(fleet, "main/2");
    answersOf(fleet.node("main/2"), cancel);
    expect(ownersAfterRecovery(fleet, 2)).toBe(1);
  });
});
