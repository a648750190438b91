import { expect, it } from "vitest";
import { createCommand, plainSettings } from "../../src/core/log/state.ts";
import { DuePasses } from "../../src/node/tasks/due-passes.ts";
import { begun, everything, run } from "./storage/fixture.ts";
import { memoryStorage } from "./storage/node-database.ts";

it("a log that comes due during a long pass does not wait for its end", () => {
  const storage = begun(memoryStorage());
  const expiring = (name: string, expiresAt: number) =>
    createCommand(name, { settings: { ...plainSettings, expiresAt } });
  run(storage, [...[..."abcdefg"].map((name) => expiring(name, 100)), expiring("Z", 200)], { now: 0 });
  const passes = new DuePasses();
  const pages = [150, 250, 350, 450, 550, 650].map((now) => {
    passes.begin(now);
    const page = passes.next(2, (range) => storage.sweeps().due(range, 2, everything));
    return page.map(({ incarnation }) => incarnation.name).join("");
  });
  expect(pages).toEqual(["ab", "cd", "Z", "ef", "", "g"]);
});
