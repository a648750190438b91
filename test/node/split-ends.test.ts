import { describe, expect, test } from "vitest";
import type { Request } from "../../src/protocol/transport/requests.ts";
import { answersOf } from "./fake-host.ts";
import type { Fleet } from "./fleet.ts";
import {
  batch,
  filled,
  high,
  isInitialized,
  low,
  newNodes,
  options,
  splitWithout,
  stepOf,
} from "./splitting.ts";

const cancel: Request = { kind: "split", cancel: 0x8000 };

function cutOff(fleet: Fleet, ...nodes: readonly string[]): void {
  fleet.passes = (from, to) => !nodes.includes(from) && !nodes.includes(to);
}

test("the new nodes of a cancelled split are abandoned for good", () => {
  const fleet = filled();
  cutOff(fleet, "main~8/3");
  fleet.ask("main/1", { kind: "split" });
  fleet.pass(500);
  expect(fleet.ask("main/1", cancel)).toMatchObject({ kind: "split" });
  fleet.until(() => fleet.node("main~8/1").status()?.isRemoved === true);
  fleet.restart("main~8/1");
  expect(fleet.node("main~8/1").status()).toMatchObject({ isRemoved: true, lastIndex: 0 });
});

test("a split is not cancelled once the logs have moved, even if all new nodes lose their storage", () => {
  const fleet = filled();
  fleet.ask("main/1", { kind: "split" });
  fleet.until(() => stepOf(fleet) === "bootstrapping");
  for (const node of newNodes) fleet.wipe(node);
  fleet.pass(60_000);
  expect(fleet.ask("main/1", cancel)).toMatchObject({ reason: "no-such-split" });
  expect(fleet.node("main/1").status()?.split).toMatchObject({ step: "bootstrapping", waitsFor: [1, 2, 3] });
  expect(fleet.ask("main/1", batch(high, 3))).toMatchObject({ reason: "moved" });
  expect(fleet.ask("main/1", batch(low, 3))).toMatchObject({ outcome: { kind: "appended" } });
});

test("a new shard needs nothing of the old one after its initialization: it clears, and splits again", () => {
  const fleet = filled();
  fleet.ask("main/1", { kind: "split" });
  fleet.until(() => newNodes.every((node) => isInitialized(fleet, node)));
  cutOff(fleet, "main/1", "main/2", "main/3");
  fleet.until(() => stepOf(fleet, "main~8/1") === undefined);
  expect(fleet.ask("main~8/1", { kind: "split" })).toMatchObject({ kind: "split", at: 0xc000 });
  fleet.until(() => isInitialized(fleet, "main~c/1"));
});

describe("no member denies a split that has happened, because a salvage may have only that member", () => {
  const leads = (fleet: Fleet, node: string): boolean => fleet.node(node).status()?.role === "leader";

  /** The others go on for a while without one member. Returns whether a new shard runs, and whether that member knows of a split. */
  function without(fleet: Fleet, member: string): readonly boolean[] {
    cutOff(fleet, member);
    fleet.pass(4_000);
    return [isInitialized(fleet, "main~8/1"), stepOf(fleet, member) !== undefined];
  }

  test("if the old leader has answered only a heartbeat of the next one", () => {
    const fleet = filled({ ...options, trailingEntries: 100 });
    cutOff(fleet, ...newNodes);
    fleet.ask("main/1", { kind: "split" });
    fleet.pass(200);
    cutOff(fleet, "main/1");
    answersOf(fleet.node("main/1"), cancel);
    fleet.until(() => leads(fleet, "main/2"));
    fleet.pass(300);
    cutOff(fleet);
    fleet.until(() => (fleet.node("main/2").status()?.peers[0]?.matchIndex ?? 0) > 0);
    expect(without(fleet, "main/1")).not.toEqual([true, false]);
  });

  test("if a leader of a short term has never heard of the step `split`", () => {
    const fleet = filled();
    splitWithout(fleet, ["main/1"]);
    fleet.until(() => leads(fleet, "main/2"));
    cutOff(fleet, "main/2");
    answersOf(fleet.node("main/2"), cancel);
    expect(without(fleet, "main/2")).toEqual([true, true]);
  });
});
