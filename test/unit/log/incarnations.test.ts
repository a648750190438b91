/** What keeps a command for one log away from the next log of its name. */
import { expect, it } from "vitest";
import { decide } from "../../../src/log/decide.ts";
import { createCommand, incarnationTag } from "../../../src/log/state.ts";
import { type Command, toSeq } from "../../../src/log/types.ts";
import { decideAfter, outcomeAfter, refused } from "../../support/log/deciding.ts";
import { Machine, run } from "../../support/log/state-machine/machine.ts";
import { appendTo } from "../../support/node/database/fixture.ts";

const filled = [createCommand("a"), appendTo("a", { count: 3 })];
const remove = { kind: "delete", name: "a" } as const;
const overtaken = refused({ reason: "overtaken" });

it("a deletion that names its incarnation spares the next one, even if the clock has stopped", () => {
  const machine = new Machine();
  const deletionAfter = (commands: readonly Command[]): Command => {
    run(machine, commands);
    const { id, state } = machine.view.incarnation("a") ?? expect.unreachable();
    return { ...remove, incarnation: incarnationTag(id, state) };
  };
  const first = deletionAfter(filled);
  const second = deletionAfter([first, ...filled]);
  expect(decide(first, machine.view, 1_000)).toEqual(overtaken);
  expect(decide(second, machine.view, 1_000).kind).toBe("propose");
});

it("an output is refused if its sender's clock has jumped ahead", () => {
  const output = { ...appendTo("a"), sender: { slot: 0, index: 1 } };
  expect(decideAfter(filled, output, 2_000, 4_000).kind).toBe("propose");
  expect(decideAfter(filled, output, 2_000, 4_001)).toEqual(overtaken);
});

it("a producer's later batch is refused if it began before the new log knew the producer", () => {
  const machine = new Machine();
  const batch = (seq: number) => appendTo("a", { producer: { id: "p", epoch: 0, seq } });
  run(machine, [...filled, remove, ...filled]);
  run(machine, [batch(0)], { now: 1_500 });
  expect(decide(batch(1), machine.view, 2_000, 1_499)).toEqual(overtaken);
  expect(decide(batch(1), machine.view, 2_000, 1_500).kind).toBe("propose");
});

it("a snapshot only moves forward, within the records of its own incarnation", () => {
  const at = (before: number): Command => {
    return { kind: "snapshot", name: "a", before: toSeq(before), value: appendTo("a").records };
  };
  expect(outcomeAfter(filled, at(3))).toMatchObject({ stored: true });
  expect(outcomeAfter([...filled, at(3)], at(2))).toMatchObject({ before: 3, stored: false });
  expect(outcomeAfter(filled, at(4))).toMatchObject({ refusal: { reason: "beyond-tail" } });
  expect(outcomeAfter([...filled, remove, ...filled], at(3))).toMatchObject({
    refusal: { reason: "trimmed" },
  });
});
