/** How the values of handlers are stored. They are backed up too, so a change here changes both formats. */

import {
  listCodec,
  nullable,
  objectCodec,
  optional,
  pairCodec,
  toBoolean,
  toBytes,
  toNatural,
  toNumber,
  toRaftIndex,
  toText,
  tuple,
  unionCodec,
} from "../../base/packed.ts";
import type { ShardIndex } from "../../log/types.ts";
import type { AcceptedVersions, VersionRange } from "./accepted.ts";
import type { AppState, CallResult, StoredState } from "./app-state.ts";
import type { Letter } from "./letters.ts";
import type { TimerName, TimerNames } from "./named-timers.ts";
import type {
  Cursor,
  Delay,
  HandlerControl,
  HandlerProgress,
  KeyCounts,
  LogCursor,
  LogScan,
  NewestVersion,
  Outbox,
  Output,
  PendingWork,
  Repeat,
  Replay,
  RetryState,
  RunningReplay,
  SkippedTicks,
  Timer,
  UnprocessedRecords,
  WaitReason,
} from "./state.ts";

export const delay = objectCodec<Delay>({ until: toNumber, ms: toNumber });
export const fences = listCodec(objectCodec<ShardIndex>({ slot: toNatural, index: toRaftIndex }));
export const newestVersion = objectCodec<NewestVersion>({
  version: toNumber,
  seenAt: toNumber,
  views: optional(listCodec(toNatural)),
  dispute: optional(
    objectCodec<NonNullable<NewestVersion["dispute"]>>({ views: listCodec(toNatural), at: toNumber }),
  ),
});

const outputFields = {
  log: toText,
  count: toNatural,
  records: toBytes,
  isJson: toBoolean,
  seq: toNatural,
  origin: optional(toText),
  schemas: optional(listCodec(objectCodec({ reader: toText, version: toNatural }))),
};
const output = objectCodec<Output>(outputFields);

const schedule = unionCodec("cron", objectCodec({ cron: toText }), objectCodec({ everyMs: toNatural }));
const skipped = optional(objectCodec<SkippedTicks>({ from: toNumber, until: toNumber }));

export const timer = objectCodec<Timer>({
  handler: toText,
  log: toText,
  createdAt: toNumber,
  id: toText,
  at: toNumber,
  output,
  name: optional(toText),
  repeat: optional(objectCodec<Repeat>({ schedule, tick: toNumber, skipped })),
});

const timerName = objectCodec<TimerName>({
  name: toText,
  generation: toText,
  lastTick: nullable(toNumber),
  timerId: nullable(toText),
  firedSeq: nullable(toNatural),
});

export const timerNames = objectCodec<TimerNames>({ timers: listCodec(timerName) });

export const letter = objectCodec<Letter>({
  log: toText,
  seq: toNatural,
  origin: toText,
  epoch: optional(toText),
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

export const accepted = objectCodec<AcceptedVersions>({
  versions: listCodec(objectCodec<VersionRange>({ version: toNatural, from: toNatural, until: toNatural })),
  firstCall: nullable(toNatural),
});

export const appState = objectCodec<AppState>({
  state: objectCodec<StoredState>({ json: toText, version: toNatural, fields: listCodec(toText) }),
  revision: toNatural,
});

const returned = objectCodec<Extract<CallResult, { json: unknown }>>({
  seq: toNatural,
  at: toNumber,
  json: nullable(toText),
});
const failed = objectCodec<Extract<CallResult, { error: unknown }>>({
  seq: toNatural,
  at: toNumber,
  error: toText,
});

export const callResult = unionCodec("error", failed, returned);

export const control = objectCodec<HandlerControl>({
  createdAt: toNumber,
  from: toNumber,
  secrets: listCodec(pairCodec(toNatural, toText)),
  pattern: nullable(toText),
  formerPatterns: listCodec(toText),
  hasState: toBoolean,
  isPaused: toBoolean,
  resumedAt: toNumber,
  changedAt: toNumber,
  isDeleted: optional(toBoolean),
});

const scanFields = { pattern: toText, after: nullable(toText) };
const pendingCounts = { failing: toNatural, stopped: toNatural, replaying: toNatural };

const replayStart = unionCodec("seq", objectCodec({ seq: toNatural }), objectCodec({ timestamp: toNumber }));

export const progress = objectCodec<HandlerProgress>({
  nonce: toText,
  scans: listCodec(objectCodec<LogScan>(scanFields)),
  replay: nullable(
    objectCodec<Replay & LogScan>({ ...scanFields, at: toNumber, from: replayStart, emits: toBoolean }),
  ),
  counts: objectCodec<KeyCounts>({
    ...pendingCounts,
    letters: toNatural,
    timers: toNatural,
    waiting: toNatural,
  }),
  stateVersion: toNatural,
  hasNamedTimers: optional(toBoolean),
  lastFailedCall: optional(objectCodec({ log: toRaftIndex, seq: toNatural, at: toNumber })),
  slots: toNatural,
});

const retryState = objectCodec<RetryState>({
  error: toText,
  reason: optional((field) => toText(field) as WaitReason),
  since: toNumber,
  at: toNumber,
  failures: toNatural,
  attempts: toNatural,
  backoff: nullable(delay),
  resumedAt: toNumber,
});

const outbox = objectCodec<Outbox>({
  decidedAt: toNumber,
  producer: toText,
  outputs: listCodec(objectCodec<Outbox["outputs"][number]>({ ...outputFields, epoch: toNatural })),
  retry: nullable(retryState),
});

const obligationFields = {
  outbox: nullable(outbox),
  redrives: listCodec(objectCodec<Cursor["redrives"][number]>({ after: toText, last: toText })),
};

export const pending = objectCodec<PendingWork>({
  ...obligationFields,
  due: toText,
  counts: objectCodec(pendingCounts),
});

const logCursorFields = {
  position: toNatural,
  notBefore: toNumber,
  suspects: nullable(objectCodec<NonNullable<Cursor["suspects"]>>({ until: toNatural, size: toNatural })),
  lostCalls: toNatural,
  retry: nullable(retryState),
  replay: nullable(objectCodec<RunningReplay>({ at: toNumber, until: toNatural, emits: toBoolean })),
  replayedAt: toNumber,
  stateStart: nullable(toNatural),
};

/**
 * The codec of a stored cursor. Each log has one cursor for each handler, so it must be small: about ten
 * bytes, without the names of its fields.
 */
export const logCursor = tuple<LogCursor>(logCursorFields);

/** A cursor in a step of a restore. */
export const cursor = objectCodec<Cursor>({ ...logCursorFields, ...obligationFields, log: toNatural });

export const unprocessed = tuple<UnprocessedRecords>({
  start: toNatural,
  end: toNatural,
  timestamp: toNatural,
});
