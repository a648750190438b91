import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { History } from "./history.ts";
import { historyToJson, judgeFile } from "./history-file.ts";
import { judge } from "./oracle/judge.ts";

const lost: History = {
  logs: new Map([["log", []]]),
  closed: ["log"],
  appends: [
    {
      writer: "w",
      log: "log",
      records: ["a"],
      isNumbered: false,
      isDoomed: false,
      attempts: [{ kind: "acknowledged", start: 0 }],
      sentMs: 1,
      acknowledgedMs: 2,
    },
  ],
  follows: [{ reader: "f", log: "log", from: 0, seen: [], isEnded: false, faults: [] }],
  reads: [{ reader: "r", log: "log", tail: 0, beganMs: 3, endedMs: 4 }],
  moves: [],
  faults: ["an impossible answer"],
};

test("a history that was kept in a file is judged as it was before", () => {
  const directory = mkdtempSync(join(tmpdir(), "timberline-history-"));
  const file = join(directory, "history.json");
  writeFileSync(file, historyToJson(lost));
  const findings = judgeFile(file);
  rmSync(directory, { recursive: true });
  expect(findings).toEqual(judge(lost));
  expect(findings).toHaveLength(4);
});
