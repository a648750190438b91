import { describe, expect, it } from "vitest";
import { decide } from "../../../src/log/decide.ts";
import { ALIASES_LOG } from "../../../src/log/limits.ts";
import { aliasCommand, slotOf } from "../../../src/log/slot.ts";
import { createCommand, defaultSettings } from "../../../src/log/state.ts";
import type { Command } from "../../../src/log/types.ts";
import { decideAfter, outcomeAfter, refused } from "../../support/log/deciding.ts";
import { Machine, run } from "../../support/log/state-machine/machine.ts";
import { appendTo, forkOf } from "../../support/node/database/fixture.ts";

const first = (parts: Parameters<typeof appendTo>[1] = {}) => appendTo("a", { creates: "typed", ...parts });
const producer = { id: "p", epoch: 3, seq: 0 };
const remove: Command = { kind: "delete", name: "a" };

describe.each([
  ["is created", [createCommand("a")]],
  ["is forked", [createCommand("source"), forkOf("source", "a")]],
])("a log that %s after an append began", (_, creation) => {
  const overtaken = refused({ reason: "overtaken" });

  it.each([{}, { producer }, { expectedSeq: 0 }, { closes: true }])(
    "takes it, unless the name has had a log, even an empty one: %j",
    (parts) => {
      const late = (...earlier: Command[]) => decideAfter(earlier, appendTo("a", parts), 2_000, 500);
      expect(late(...creation).kind).toBe("propose");
      expect(late(createCommand("a"), remove, ...creation)).toEqual(overtaken);
    },
  );

  it("refuses a handler's output", () => {
    const output = { ...first({ producer }), sender: { slot: 0, index: 1 } };
    expect(decideAfter(creation, output, 2_000, 500)).toEqual(overtaken);
  });
});

describe("an append that may create its log", () => {
  it("does so in the entry of its records", () => {
    const command = first({ count: 2, producer, expectedSeq: 0, closes: true });
    expect(decideAfter([], command)).toMatchObject({
      entry: { kind: "create", batch: { count: 2 }, producer, state: { closed: true, closedBy: producer } },
    });
    expect(outcomeAfter([], command)).toMatchObject({
      start: 0,
      end: 2,
      index: 90,
      created: true,
      closed: true,
    });
  });

  it.each([{ producer: { ...producer, seq: 1 } }, { expectedSeq: 1 }, { fencingToken: "t" }])(
    "creates none if it expects %j",
    (parts) => {
      expect(decideAfter([], first(parts))).toEqual(refused({ reason: "log-not-found" }));
    },
  );

  it("brings no deleted or expired log back", () => {
    const over = refused({ reason: "log-not-found", deleted: true });
    expect(decideAfter([first({ producer }), remove], first({ producer }))).toEqual(over);
    const timed = createCommand("a", { settings: { ...defaultSettings, expiresAt: 1_500 } });
    expect(decideAfter([timed], first())).toEqual(over);
  });

  it("is not overtaken by another first append, but by a later incarnation", () => {
    const late = (...earlier: Command[]) => decideAfter(earlier, first(), 2_000, 500);
    expect(late(first())).toMatchObject({ entry: { kind: "append", start: 1 } });
    expect(late(first(), remove, createCommand("a"))).toEqual(refused({ reason: "overtaken" }));
  });

  it("overtakes an older deletion", () => {
    expect(decideAfter([first()], remove, 2_000, 500)).toEqual(refused({ reason: "overtaken" }));
  });

  it("is stored once, also after its row has lost its state and its records", () => {
    const machine = new Machine();
    const fence: Command = { kind: "fence", name: "a", token: "t" };
    for (const command of [first({ producer }), fence, { kind: "trim", name: "a", before: 1 } as const]) {
      run(machine, [command]);
      expect(decide(first({ producer }), machine.view, 2_000)).toMatchObject({
        outcome: { start: 0, duplicate: true },
      });
    }
  });

  it("follows an alias, and stores the slot by which it came", () => {
    const machine = new Machine();
    const slot = slotOf("a") ^ 0x8000;
    const at = (from: number) =>
      decide(first(), machine.view, 2_000, 2_000, {
        slots: { from, until: from + 1 },
        slot: from,
      });
    expect(at(slot)).toMatchObject({ entry: { state: { slot } } });
    run(machine, [createCommand(ALIASES_LOG), aliasCommand("a", slot)]);
    expect(at(slotOf("a"))).toEqual(refused({ reason: "moved", slot }));
  });
});
