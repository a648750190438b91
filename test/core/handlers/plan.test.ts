import { describe, expect, it } from "vitest";
import { nextStep, secretOf } from "../../../src/core/handlers/plan.ts";
import { currentCursor, type HandlerSource } from "../../../src/core/handlers/position.ts";
import { failedAgain } from "../../../src/core/handlers/results.ts";
import type { Cursor, Watermark } from "../../../src/core/handlers/state.ts";
import { toSeq } from "../../../src/core/log/types.ts";
import { context, control, cursorAt, incarnationWith, now } from "./context.ts";

const records = { earliest: 0, tail: 500 };

/** A log that has got one record with each Raft index. */
const source: HandlerSource = { ...context, tail: 500, seek: () => 50, endAt: (index) => index };

it.each([
  ["at the tail", cursorAt(450), 500],
  ["where a replay ends", cursorAt(10, { replay: { until: 20, emits: false } }), 20],
  ["early among records that have failed together", cursorAt(10, { suspects: { until: 20, size: 5 } }), 15],
])("a job ends %s", (_, cursor, until) => {
  expect(nextStep(cursor, control, records, now)).toEqual({ kind: "invoke", until });
});

it("a backoff ends at its time, with a resume, or if the clock was set far back", () => {
  const cursor = cursorAt(10, { retry: failedAgain(null, "503", context) });
  const kinds = [999, 1_000, -60_000].map((ms) => nextStep(cursor, control, records, now + ms).kind);
  expect(kinds).toEqual(["wait", "invoke", "invoke"]);
  expect(nextStep(cursor, { ...control, resumedAt: 1 }, records, now).kind).toBe("invoke");
});

const watermark = { pattern: "in/*", index: 70, after: null };

it("a new incarnation inherits nothing from the old one's cursor, and ignores the watermark", () => {
  const replay = { until: 99, emits: false };
  const old = cursorAt(10, { log: 4, retry: failedAgain(null, "503", context), replay });
  expect(currentCursor(old, source, { watermarks: [watermark], replay: null })).toEqual(cursorAt(0));
});

describe("a log without a cursor", () => {
  const positionOf = (watermarks: readonly Watermark[], state = {}) =>
    currentCursor(null, { ...source, incarnation: incarnationWith(state) }, { watermarks, replay: null })
      .position;

  it.each<[string, Watermark[], number]>([
    ["at the watermark", [watermark], 70],
    ["at its start until a new pattern's pass has scanned it", [{ ...watermark, after: "in/0" }], 0],
    ["at the old pattern's watermark until then", [watermark, { pattern: "**", index: 90, after: "" }], 70],
    ["where it was when the pattern dropped it", [watermark, { pattern: "b", index: 90, after: null }], 70],
  ])("is %s", (_, watermarks, position) => {
    expect(positionOf(watermarks)).toBe(position);
  });

  it("is owed its trimmed records only if it is newer than the handler", () => {
    const earliest = toSeq(30);
    expect([positionOf([], { earliest }), positionOf([], { earliest, createdAt: 1 })]).toEqual([0, 30]);
  });
});

it("a replay of all logs skips no backlog, and is applied once", () => {
  const replay = { at: 7, from: { timestamp: 123 }, emits: false, pattern: "in/*", after: "" };
  const replayed = (cursor: Cursor) => currentCursor(cursor, source, { watermarks: [], replay });
  expect(replayed(cursorAt(80))).toMatchObject({ position: 50, replay: { until: 80 } });
  expect(replayed(cursorAt(20))).toMatchObject({ position: 20, replay: null });
  expect(replayed({ ...replayed(cursorAt(20)), position: 60 }).position).toBe(60);
});

it("a log's secret is that of the shard which had its slot", () => {
  const secrets = [
    [0, "low"],
    [0x8000, "high"],
  ] as const;
  const secretAt = (slot: number) => secretOf({ ...control, secrets }, incarnationWith({ slot }));
  expect([0, 0x7fff, 0x8000].map(secretAt)).toEqual(["low", "low", "high"]);
});
