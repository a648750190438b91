/** How the values of handlers are stored. They are backed up too, so a change here changes both formats. */

import {
  eitherObject,
  listOf,
  nullable,
  objectOf,
  optional,
  pairOf,
  toBoolean,
  toBytes,
  toNatural,
  toNumber,
  toRaftIndex,
  toText,
  tuple,
} from "../../base/packed.ts";
import type { ShardIndex } from "../../log/types.ts";
import type { Accepted, VersionRange } from "./accepted.ts";
import type { AppState, CallResult, StoredState } from "./app-state.ts";
import type { Letter } from "./letters.ts";
import type { TimerName, TimerNames } from "./named-timers.ts";
import type {
  Control,
  Cursor,
  Delay,
  HandlerProgress,
  KeyCounts,
  LogCursor,
  NewestVersion,
  Outbox,
  Output,
  Pending,
  Repeat,
  Replay,
  RetryState,
  RunningReplay,
  Scan,
  SkippedTicks,
  Timer,
  UnprocessedRecords,
  WaitReason,
} from "./state.ts";

export const delay = objectOf<Delay>({ until: toNumber, ms: toNumber });
export const fences = listOf(objectOf<ShardIndex>({ slot: toNatural, index: toRaftIndex }));
export const newestVersion = objectOf<NewestVersion>({
  version: toNumber,
  seenAt: toNumber,
  views: optional(listOf(toNatural)),
  dispute: optional(
    objectOf<NonNullable<NewestVersion["dispute"]>>({ views: listOf(toNatural), at: toNumber }),
  ),
});

const outputFields = {
  log: toText,
  count: toNatural,
  records: toBytes,
  isJson: toBoolean,
  seq: toNatural,
  origin: optional(toText),
  schemas: optional(listOf(objectOf({ reader: toText, version: toNatural }))),
};
const output = objectOf<Output>(outputFields);

const schedule = eitherObject("cron", objectOf({ cron: toText }), objectOf({ everyMs: toNatural }));
const skipped = optional(objectOf<SkippedTicks>({ from: toNumber, until: toNumber }));

export const timer = objectOf<Timer>({
  handler: toText,
  log: toText,
  createdAt: toNumber,
  id: toText,
  at: toNumber,
  output,
  name: optional(toText),
  repeat: optional(objectOf<Repeat>({ schedule, tick: toNumber, skipped })),
});

const timerName = objectOf<TimerName>({
  name: toText,
  generation: toText,
  lastTick: nullable(toNumber),
  timerId: nullable(toText),
  firedSeq: nullable(toNatural),
});

export const timerNames = objectOf<TimerNames>({ timers: listOf(timerName) });

export const letter = objectOf<Letter>({
  log: toText,
  seq: toNatural,
  origin: toText,
  count: toNatural,
  timestamp: nullable(toNumber),
  record: nullable(toBytes),
  output: nullable(output),
  error: toText,
  attempts: toNatural,
  failedAt: toNumber,
  emits: toBoolean,
  replayedAt: optional(toNumber),
});

export const accepted = objectOf<Accepted>({
  versions: listOf(objectOf<VersionRange>({ version: toNatural, from: toNatural, until: toNatural })),
  firstCall: nullable(toNatural),
});

export const appState = objectOf<AppState>({
  state: objectOf<StoredState>({ json: toText, version: toNatural, fields: listOf(toText) }),
  revision: toNatural,
});

const returned = objectOf<Extract<CallResult, { json: unknown }>>({
  seq: toNatural,
  at: toNumber,
  json: nullable(toText),
});
const failed = objectOf<Extract<CallResult, { error: unknown }>>({
  seq: toNatural,
  at: toNumber,
  error: toText,
});

export const callResult = eitherObject("error", failed, returned);

export const control = objectOf<Control>({
  createdAt: toNumber,
  from: toNumber,
  secrets: listOf(pairOf(toNatural, toText)),
  pattern: nullable(toText),
  formerPatterns: listOf(toText),
  hasState: toBoolean,
  isPaused: toBoolean,
  resumedAt: toNumber,
  changedAt: toNumber,
  isDeleted: optional(toBoolean),
});

const scanFields = { pattern: toText, after: nullable(toText) };
const pendingCounts = { failing: toNatural, stopped: toNatural, replaying: toNatural };

const replayStart = eitherObject("seq", objectOf({ seq: toNatural }), objectOf({ timestamp: toNumber }));

export const progress = objectOf<HandlerProgress>({
  nonce: toText,
  scans: listOf(objectOf<Scan>(scanFields)),
  replay: nullable(
    objectOf<Replay & Scan>({ ...scanFields, at: toNumber, from: replayStart, emits: toBoolean }),
  ),
  counts: objectOf<KeyCounts>({
    ...pendingCounts,
    letters: toNatural,
    timers: toNatural,
    waiting: toNatural,
  }),
  stateVersion: toNatural,
  hasNamedTimers: optional(toBoolean),
  lastFailedCall: optional(objectOf({ log: toRaftIndex, seq: toNatural, at: toNumber })),
  slots: toNatural,
});

const retryState = objectOf<RetryState>({
  error: toText,
  reason: optional((field) => toText(field) as WaitReason),
  since: toNumber,
  at: toNumber,
  failures: toNatural,
  attempts: toNatural,
  backoff: nullable(delay),
  resumedAt: toNumber,
});

const outbox = objectOf<Outbox>({
  decidedAt: toNumber,
  producer: toText,
  outputs: listOf(objectOf<Outbox["outputs"][number]>({ ...outputFields, epoch: toNatural })),
  retry: nullable(retryState),
});

const obligationFields = {
  outbox: nullable(outbox),
  redrives: listOf(objectOf<Cursor["redrives"][number]>({ after: toText, last: toText })),
};

export const pending = objectOf<Pending>({
  ...obligationFields,
  due: toText,
  counts: objectOf(pendingCounts),
});

const logCursorFields = {
  position: toNatural,
  notBefore: toNumber,
  suspects: nullable(objectOf<NonNullable<Cursor["suspects"]>>({ until: toNatural, size: toNatural })),
  lostCalls: toNatural,
  retry: nullable(retryState),
  replay: nullable(objectOf<RunningReplay>({ at: toNumber, until: toNatural, emits: toBoolean })),
  replayedAt: toNumber,
  stateStart: nullable(toNatural),
};

/** Each log has one for each handler, so it is a list of about ten bytes, without the names of its fields. */
export const logCursor = tuple<LogCursor>(logCursorFields);

/** A cursor in a step of a restore. */
export const cursor = objectOf<Cursor>({ ...logCursorFields, ...obligationFields, log: toNatural });

export const unprocessed = tuple<UnprocessedRecords>({
  start: toNatural,
  end: toNatural,
  timestamp: toNatural,
});
