import type { Declaration } from "../../../../src/handlers/rules/invocation.ts";
import { initialControl } from "../../../../src/handlers/rules/plan.ts";
import type { ResultContext } from "../../../../src/handlers/rules/results.ts";
import { blankCursor, type Cursor } from "../../../../src/handlers/rules/state.ts";
import { defaultLogState } from "../../../../src/log/state.ts";
import { type LogState, toSeq } from "../../../../src/log/types.ts";
import type { Incarnation } from "../../../../src/log/view.ts";
import { toIndex } from "../../../../src/raft/types.ts";

export const now = 1_000_000;

export const handler: Declaration = {
  name: "bill",
  version: 0,
  form: "record",
  pattern: "in/*",
  from: 0,
  maxBatchSize: 100,
  maxConcurrency: 8,
  maxRetries: 20,
  retryDelayMs: 1_000,
  timeoutMs: 60_000,
  onFailure: "dead-letter",
  hasState: false,
};

export const control = initialControl(handler, "key", now);

export function incarnationWith(state: Partial<LogState> = {}): Incarnation {
  const id = toIndex(5);
  return {
    id,
    index: id,
    name: "in/a",
    deleted: false,
    state: { ...defaultLogState(toSeq(0), now), ...state },
  };
}

/** The log `in/a` is newer than its handler. */
export const context: ResultContext = {
  handler,
  control,
  incarnation: incarnationWith(),
  now,
  random: () => 0.5,
};

export const cursorAt = (position: number, fields: Partial<Cursor> = {}): Cursor => ({
  ...blankCursor,
  log: 5,
  position,
  ...fields,
});
