import { describe, expect, it } from "vitest";
import { nextStep, recordIdSecret } from "../../../../src/handlers/rules/plan.ts";
import { currentCursor, type HandlerSource } from "../../../../src/handlers/rules/position.ts";
import { retryAfterFailure } from "../../../../src/handlers/rules/results.ts";
import { blankCursor, type Cursor, type LogScan } from "../../../../src/handlers/rules/state.ts";
import { toSeq } from "../../../../src/log/types.ts";
import { context, control, cursorAt, incarnationWith, now } from "../../../support/handlers/rules/context.ts";

const records = { earliest: 0, tail: 500 };

const source: HandlerSource = { ...context, tail: 500, seek: () => 50 };

it.each([
  ["at the tail", cursorAt(450), 500],
  ["where a replay ends", cursorAt(10, { replay: { at: 1, until: 20, emits: false } }), 20],
  ["early among records that have failed together", cursorAt(10, { suspects: { until: 20, size: 5 } }), 15],
])("a job ends %s", (_, cursor, until) => {
  expect(nextStep(cursor, control, records, now)).toEqual({ kind: "invoke", until });
});

it("a backoff ends at its time, with a resume, or if the clock was set far back", () => {
  const cursor = cursorAt(10, { retry: retryAfterFailure(null, "503", context) });
  const kinds = [999, 1_000, -60_000].map((ms) => nextStep(cursor, control, records, now + ms).kind);
  expect(kinds).toEqual(["wait", "invoke", "invoke"]);
  expect(nextStep(cursor, { ...control, resumedAt: 1 }, records, now).kind).toBe("invoke");
});

const outbox = { decidedAt: now, producer: "p", outputs: [], retry: null };

it.each([
  ["deliver", "outputs wait", cursorAt(50, { outbox })],
  ["end-replay", "a replay is at its end", cursorAt(50, { replay: { at: 1, until: 50, emits: false } })],
  ["gap", "the next record is trimmed", cursorAt(29, { notBefore: 1 })],
  ["seek", "the handler starts at a time", cursorAt(30, { notBefore: 1 })],
])("the next step is %s if %s, and only a delivery goes on in a pause", (kind, _, cursor) => {
  const stepIf = (isPaused: boolean) =>
    nextStep(cursor, { ...control, isPaused }, { ...records, earliest: 30 }, now).kind;
  expect([stepIf(false), stepIf(true)]).toEqual([kind, kind === "deliver" ? kind : "wait"]);
});

const scan = { pattern: "in/*", after: null };

it("a new incarnation inherits nothing from the old one's cursor", () => {
  const replay = { at: 1, until: 99, emits: false };
  const old = cursorAt(10, { log: 4, retry: retryAfterFailure(null, "503", context), replay });
  expect(currentCursor(old, source, { scans: [scan], replay: null })).toEqual(cursorAt(0));
});

describe("a log without a cursor", () => {
  const positionOf = (scans: readonly LogScan[], state = {}) =>
    currentCursor(blankCursor, { ...source, incarnation: incarnationWith(state) }, { scans, replay: null })
      .position;

  it.each<[string, LogScan[], number]>([
    ["new if the pass has ended, although it looks old", [scan], 0],
    ["old until the pass has reached it", [{ ...scan, after: "in/0" }], 30],
    ["old if only other logs were scanned", [{ pattern: "b", after: null }], 30],
    ["new if an earlier pattern's pass would have found it", [scan, { pattern: "**", after: "" }], 0],
  ])("is %s", (_, scans, position) => {
    expect(positionOf(scans, { earliest: toSeq(30), createdAt: 1 })).toBe(position);
  });

  it("is owed its trimmed records only if it is newer than the handler", () => {
    const earliest = toSeq(30);
    expect([positionOf([], { earliest }), positionOf([], { earliest, createdAt: 1 })]).toEqual([0, 30]);
  });
});

it("a replay of all logs skips no backlog, and is applied once", () => {
  const replay = { at: 7, from: { timestamp: 123 }, emits: false, pattern: "in/*", after: "" };
  const replayed = (cursor: Cursor) => currentCursor(cursor, source, { scans: [], replay });
  expect(replayed(cursorAt(80))).toMatchObject({ position: 50, replay: { at: 7, until: 80 } });
  expect(replayed(cursorAt(20))).toMatchObject({ position: 20, replay: null });
  expect(replayed({ ...replayed(cursorAt(20)), position: 60 }).position).toBe(60);
});

it("a log's secret is that of the shard which had its slot", () => {
  const secrets = [
    [0, "low"],
    [0x8000, "high"],
  ] as const;
  const secretAt = (slot: number) => recordIdSecret({ ...control, secrets }, incarnationWith({ slot }));
  expect([0, 0x7fff, 0x8000].map(secretAt)).toEqual(["low", "low", "high"]);
});
