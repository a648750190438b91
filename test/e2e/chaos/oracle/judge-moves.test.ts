import { expect, test } from "vitest";
import type { Move } from "../history.ts";
import { judgeMoves } from "./judge-moves.ts";

const accepted = (from: number, to: number, version: number): Move => ({
  consumer: "c",
  from,
  to,
  version,
  isOpen: false,
});
const open = (from: number, to: number): Move => ({ consumer: "c", from, to, version: null, isOpen: true });
const refused = (from: number, to: number): Move => ({ ...open(from, to), isOpen: false });

test("moves that continue each other are right, in whatever order their answers came", () => {
  expect(judgeMoves([accepted(3, 5, 7), accepted(0, 3, 2), refused(0, 9)])).toEqual([]);
});

test("a move without an answer explains where the next one begins", () => {
  expect(judgeMoves([accepted(0, 3, 2), open(3, 4), accepted(4, 5, 7)])).toEqual([]);
});

test.each([
  ["that skips records", accepted(4, 5, 7)],
  ["that goes back", accepted(1, 5, 7)],
  ["by a worker whose lease another one had taken", accepted(0, 5, 7)],
])("a move %s is a finding", (_name, move) => {
  expect(judgeMoves([accepted(0, 3, 2), refused(3, 4), move])).toEqual([expect.stringContaining("was at 3")]);
});
