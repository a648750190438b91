import { expect, it, vi } from "vitest";
import { toSeq } from "../../../../src/log/types.ts";
import { Machine } from "../../../support/log/state-machine/machine.ts";
import { appendTo, forkOf, madeLog } from "../../../support/node/database/fixture.ts";

it("the deletion of a fork does not look at all its siblings", () => {
  const machine = new Machine();
  machine.propose(madeLog("a", 0, machine.now));
  machine.run(appendTo("a", { count: 2 }));
  for (let at = 0; at < 200; at += 1) machine.run(forkOf("a", `fork-${at}`));
  machine.run({ kind: "trim", name: "a", before: toSeq(1) });
  const get = vi.spyOn(machine.map, "get");
  machine.run({ kind: "delete", name: "fork-7" });
  expect(machine.view.incarnation("fork-7")?.deleted).toBe(true);
  expect(get.mock.calls.length).toBeLessThan(40);
});
