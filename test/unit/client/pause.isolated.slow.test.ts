import { getEventListeners } from "node:events";
import { globSync, readFileSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { eitherSignal } from "../../../src/client/pause.ts";

test.each([
  [0, "before"],
  [1, "before"],
  [0, "after"],
  [1, "after"],
])("without AbortSignal.any, signal %i ends a pair %s it is made, and no listener stays", (which, when) => {
  using _ = vi.spyOn(AbortSignal, "any" as never, "get").mockReturnValue(undefined as never);
  const pair = [new AbortController(), new AbortController()] as const;
  if (when === "before") pair[which]?.abort("why");
  const either = eitherSignal(pair[0].signal, pair[1].signal);
  expect(either.aborted).toBe(when === "before");
  pair[which]?.abort("why");
  expect(either.reason).toBe("why");
  expect(pair.flatMap(({ signal }) => getEventListeners(signal, "abort"))).toEqual([]);
});

test("no other code for browsers needs AbortSignal.any", () => {
  const files = globSync("src/{client,dashboard}/**/*.{ts,tsx}");
  const users = files.filter((file) => readFileSync(file, "utf8").includes("AbortSignal.any("));
  expect(users).toEqual([expect.stringMatching(/pause\.ts$/)]);
});
