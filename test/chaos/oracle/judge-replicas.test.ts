import { expect, test } from "vitest";
import { judgeReplicas, type Row } from "./judge-replicas.ts";

const row = (idx: number, data = "00"): Row => ({
  idx,
  term: 1,
  kind: "append",
  log: 1,
  start: idx,
  count: 1,
  checksum: 0,
  data,
});
const replica = (node: number, judged: number, ...rows: readonly Row[]) => ({ node, judged, rows });

test("replicas with the same rows are equal, whatever they have tidied up", () => {
  const replicas = [replica(1, 0, row(1), row(2), row(3)), replica(2, 2, row(3))];
  expect(judgeReplicas(replicas)).toEqual([]);
});

test("a row that another replica does not have is a finding", () => {
  const replicas = [replica(1, 0, row(1), row(2)), replica(2, 0, row(1))];
  expect(judgeReplicas(replicas)).toEqual([expect.stringContaining("node 2 has no more row")]);
});

test("a row that differs in one bit is a finding", () => {
  const replicas = [replica(1, 0, row(1)), replica(2, 0, row(1)), replica(3, 0, row(1, "01"))];
  expect(judgeReplicas(replicas)).toEqual([expect.stringContaining("node 3")]);
});
