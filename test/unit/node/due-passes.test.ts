import { expect, it } from "vitest";
import { createCommand, defaultSettings } from "../../../src/log/state.ts";
import { DuePasses } from "../../../src/node/tasks/due-passes.ts";
import { Machine, run } from "../../support/log/state-machine/machine.ts";

it("a log that comes due during a long pass does not wait for its end", () => {
  const machine = new Machine();
  const expiring = (name: string, expiresAt: number) =>
    createCommand(name, { settings: { ...defaultSettings, expiresAt } });
  run(machine, [...[..."abcdefg"].map((name) => expiring(name, 100)), expiring("Z", 200)], { now: 0 });
  const passes = new DuePasses();
  const pages = [150, 250, 350, 450].map((now) => {
    passes.begin(now);
    const page = passes.next(machine.map, 2);
    return page.map((log) => machine.view.incarnationOf(log)?.name).join("");
  });
  expect(pages).toEqual(["ab", "cdZ", "ef", "g"]);
});
