import { describe, expect, it } from "vitest";
import { type HandlerSource, nextStep, positioned, secretOf } from "../../../src/core/handlers/plan.ts";
import { failedAgain } from "../../../src/core/handlers/results.ts";
import { blankCursor, type Cursor } from "../../../src/core/handlers/state.ts";
import { toSeq } from "../../../src/core/log/types.ts";
import { context, control, cursorAt, incarnationWith, now } from "./context.ts";

const stepOf = (cursor: Cursor, source: Partial<HandlerSource> = {}, at = now) =>
  nextStep(cursor, { ...context, ...source }, at);

it.each([
  ["at its largest size", cursorAt(10), 110],
  ["at the tail", cursorAt(450), 500],
  ["where a replay ends", cursorAt(10, { emitsFrom: 20 }), 20],
  ["after one record of a batch that has failed", cursorAt(10, { singlyUntil: 11 }), 11],
  ["at its largest size again after that batch", cursorAt(11, { singlyUntil: 11 }), 111],
])("a batch ends %s", (_, cursor, until) => {
  expect(stepOf(cursor)).toMatchObject({ kind: "invoke", until });
});

it("a backoff ends at its time, with a resume, or if the clock was set far back", () => {
  const cursor = cursorAt(10, { retry: failedAgain(null, "503", context) });
  const kinds = [999, 1_000, -60_000].map((ms) => stepOf(cursor, {}, now + ms).kind);
  expect(kinds).toEqual(["wait", "invoke", "invoke"]);
  const resumed = stepOf(cursor, { control: { ...control, resumedAt: 1 } });
  expect(resumed).toMatchObject({ kind: "invoke", cursor: { retry: null } });
});

it("a new incarnation inherits neither the failure nor the replay of the old one", () => {
  const replay = { log: 4, at: 1, from: { seq: 30 }, emits: false };
  const old = cursorAt(10, { log: 4, emitsFrom: 99, retry: failedAgain(null, "503", context), replay });
  expect(positioned(old, context)).toEqual(cursorAt(0));
});

describe("records that are trimmed before a log's first turn", () => {
  const earliest = toSeq(30);

  it("are a gap if the log is newer than the handler", () => {
    const step = stepOf(blankCursor, { incarnation: incarnationWith({ earliest }) });
    expect(step).toMatchObject({ kind: "gap", cursor: { position: 0 }, until: 30 });
  });

  it("are none in an older log. Its position is stored even in a pause, so that a later trim shows", () => {
    const incarnation = incarnationWith({ earliest, createdAt: 1 });
    const step = stepOf(blankCursor, { incarnation, control: { ...control, isPaused: true } });
    expect(step).toMatchObject({ kind: "store", cursor: { position: 30 } });
  });
});

describe("a replay of all logs", () => {
  const replayed = (cursor: Cursor, at = 7) => {
    const replay = { at, from: { timestamp: 123 }, emits: false };
    return positioned(cursor, { ...context, control: { ...control, replay } });
  };

  it("skips no backlog, and is applied once", () => {
    expect(replayed(cursorAt(80))).toMatchObject({ position: 50, emitsFrom: 80 });
    expect(replayed(cursorAt(20))).toMatchObject({ position: 20, emitsFrom: 20 });
    expect(replayed({ ...replayed(cursorAt(80)), position: 60 }).position).toBe(60);
  });

  it("during another one still knows which records have emitted", () => {
    const halfway = { ...replayed(cursorAt(80)), position: 60 };
    expect(replayed(halfway, 8)).toMatchObject({ position: 50, emitsFrom: 80 });
  });
});

it("a log's secret is that of the shard which had its slot", () => {
  const secrets = [
    [0, "low"],
    [0x8000, "high"],
  ] as const;
  const secretAt = (slot: number) =>
    secretOf({ ...context, control: { ...control, secrets }, incarnation: incarnationWith({ slot }) });
  expect([0, 0x7fff, 0x8000].map(secretAt)).toEqual(["low", "low", "high"]);
});
