import { expect, test } from "vitest";
import { judgeReplicas, type Replica } from "./judge-replicas.ts";

const first: Replica = { node: 1, compacted: 0, entries: ["1", "2", "3"], items: ["a 00", "b 00"] };
const judged = (other: Partial<Replica>) => judgeReplicas([first, { ...first, node: 2, ...other }]);

test("replicas are equal, however far they have compacted their logs", () => {
  expect(judged({ compacted: 2, entries: ["3"] })).toEqual([]);
});

test.each<[string, Partial<Replica>]>([
  ["a missing entry", { entries: ["1", "2"] }],
  ["another entry", { entries: ["1", "two", "3"] }],
  ["an additional entry that is compacted", { compacted: 4, entries: [] }],
  ["a missing key", { items: ["a 00"] }],
  ["an additional key", { items: [...first.items, "c 00"] }],
  ["a value that differs in one bit", { items: ["a 00", "b 01"] }],
])("%s is a finding", (_, other) => {
  expect(judged(other)).toEqual([expect.stringContaining("node 2 has")]);
});
