/**
 * All metadata keys of handlers, with their types. They are stored and backed up, so a change here is a
 * change of the format. Names contain no spaces, so a space ends each part of a key.
 */

import { toBoolean, toBytes, toNatural, toRaftIndex, toText, tuple } from "../../base/packed.ts";
import { HANDLERS_LOG } from "../../log/limits.ts";
import type { ShardIndex } from "../../log/types.ts";
import type { AppState, CallResult, StoredState } from "./app-state.ts";
import type { Letter } from "./letters.ts";
import type {
  Control,
  Cursor,
  HandlerProgress,
  KeyCounts,
  LogCursor,
  Outbox,
  Pending,
  Replay,
  RetryState,
  RunningReplay,
  Scan,
} from "./state.ts";
import { type Delay, type NewestVersion, type Output, sortable, type Timer } from "./state.ts";
import {
  arrayOf,
  decodeWith,
  MetadataFamily,
  MetadataKey,
  objectOf,
  optional,
  orNull,
  pairOf,
  type Reader,
  toNumber,
} from "./typed-metadata.ts";

/** The keys in `HANDLERS_LOG`. They can outlive the logs that they describe. */
export const handlerKeys = {
  /** By handler. */
  controls: () => new MetadataFamily(HANDLERS_LOG, "control ", toControl),
  progress: (handler: string) => new MetadataKey(HANDLERS_LOG, `progress ${handler}`, toProgress),
  /** By log. Each is in the index by due time. The cursors are in `log/state-machine/schema.ts`. */
  pending: (handler: string) => new MetadataFamily(HANDLERS_LOG, `pending ${handler} `, toPending),
  /** The open dead letters, by `letterId`. */
  letters: (handler: string) => new MetadataFamily(HANDLERS_LOG, logKeyPrefix("letter", handler), toLetter),
  /** The waiting timers, by `timerId`. Each is in the index by due time. */
  timers: (handler: string) => new MetadataFamily(HANDLERS_LOG, logKeyPrefix("timer", handler), toTimer),

  /** When a sleeping shard has work. */
  due: () => new MetadataKey(HANDLERS_LOG, "due", toDelay),
  /** One for each shard: see `fences.ts`. A restore skips them, because its indexes start again. */
  fences: () => new MetadataKey(HANDLERS_LOG, "fences", arrayOf(toShardIndex)),
  version: () => new MetadataKey(HANDLERS_LOG, "version", toNewestVersion),
} as const;

/** The keys in a source log. They move with it in a split, and end with it. */
export const sourceKeys = {
  /** The results of calls. The newest lies next to the state, so the two usually share a page. */
  results: (handler: string, log: string) =>
    new MetadataFamily(log, `${sourcePrefix(handler)}result `, toCallResult),
  /** Each is in the index by due time, which is how it expires. */
  result: (handler: string, log: string, seq: number): MetadataKey<CallResult> =>
    sourceKeys.results(handler, log).at(sortable(seq)),
  state: (handler: string, log: string) => new MetadataKey(log, `${sourcePrefix(handler)}state`, toAppState),
} as const;

/** Begins all of `sourceKeys`, and no key of a client. */
export const SOURCE_PREFIX = "h:";

export const sourcePrefix = (handler: string): string => `${SOURCE_PREFIX}${handler} `;

/**
 * The families whose ids begin with a log's name. Letters come last, because an output in either of the
 * others can become one while a scan is running.
 */
export const logKeyKinds = ["pending", "timer", "letter"] as const;

/** The parts of a key in one of those families. */
export interface LogKey {
  readonly kind: (typeof logKeyKinds)[number];
  readonly handler: string;
  readonly log: string;
  readonly id: string;
}

export const logKeyPrefix = (kind: LogKey["kind"], handler: string): string => `${kind} ${handler} `;

/** Returns null for the other keys of `HANDLERS_LOG`. */
export function parseLogKey(key: string): LogKey | null {
  const [first, handler = "", log = ""] = key.split(" ", 3);
  const kind = logKeyKinds.find((one) => one === first);
  return kind ? { kind, handler, log, id: key.slice(logKeyPrefix(kind, handler).length) } : null;
}

/** Empty for a key that belongs to no log. */
export const logOfKey = (key: string): string => parseLogKey(key)?.log ?? "";

/** The outputs that wait in a key's value. */
export function outputsIn({ kind }: LogKey, value: Uint8Array): readonly Output[] {
  if (kind === "pending") return decodeWith(toPending, value).outbox?.outputs ?? [];
  const { output } = kind === "timer" ? decodeWith(toTimer, value) : decodeWith(toLetter, value);
  return output === null ? [] : [output];
}

export const timerId = ({ log, id }: Timer): string => `${log} ${id}`;

export const toDelay = objectOf<Delay>({ until: toNumber, ms: toNumber });
const toShardIndex = objectOf<ShardIndex>({ slot: toNatural, index: toRaftIndex });
const toNewestVersion = objectOf<NewestVersion>({ version: toNumber, seenAt: toNumber });

const outputFields = {
  log: toText,
  count: toNatural,
  records: toBytes,
  isJson: toBoolean,
  seq: toNatural,
  origin: optional(toText),
};
const toOutput = objectOf<Output>(outputFields);

export const toTimer = objectOf<Timer>({
  handler: toText,
  log: toText,
  createdAt: toNumber,
  id: toText,
  at: toNumber,
  output: toOutput,
});

export const toLetter = objectOf<Letter>({
  log: toText,
  seq: toNatural,
  origin: toText,
  count: toNatural,
  timestamp: orNull(toNumber),
  record: orNull(toBytes),
  output: orNull(toOutput),
  error: toText,
  attempts: toNatural,
  failedAt: toNumber,
  emits: toBoolean,
  replayedAt: optional(toNumber),
});

export const toAppState = objectOf<AppState>({
  state: objectOf<StoredState>({ json: toText, version: toNatural, fields: arrayOf(toText) }),
  revision: toNatural,
});

const toReturned = objectOf<Extract<CallResult, { json: unknown }>>({
  seq: toNatural,
  at: toNumber,
  json: orNull(toText),
});
const toFailed = objectOf<Extract<CallResult, { error: unknown }>>({
  seq: toNatural,
  at: toNumber,
  error: toText,
});

export const toCallResult: Reader<CallResult> = (field) =>
  "error" in Object(field) ? toFailed(field) : toReturned(field);

const toControl = objectOf<Control>({
  createdAt: toNumber,
  from: toNumber,
  secrets: arrayOf(pairOf(toNatural, toText)),
  pattern: orNull(toText),
  hasState: toBoolean,
  isPaused: toBoolean,
  resumedAt: toNumber,
  changedAt: toNumber,
  isDeleted: optional(toBoolean),
});

const scanFields = { pattern: toText, after: orNull(toText) };
const pendingCounts = { failing: toNatural, stopped: toNatural, replaying: toNatural };

const toReplayStart: Reader<Replay["from"]> = (field) =>
  "seq" in Object(field)
    ? objectOf<{ seq: number }>({ seq: toNatural })(field)
    : objectOf<{ timestamp: number }>({ timestamp: toNumber })(field);

const toProgress = objectOf<HandlerProgress>({
  nonce: toText,
  scans: arrayOf(objectOf<Scan>(scanFields)),
  replay: orNull(
    objectOf<Replay & Scan>({ ...scanFields, at: toNumber, from: toReplayStart, emits: toBoolean }),
  ),
  counts: objectOf<KeyCounts>({
    ...pendingCounts,
    letters: toNatural,
    timers: toNatural,
    waiting: toNatural,
  }),
  lastFailedCall: optional(objectOf({ log: toRaftIndex, seq: toNatural, at: toNumber })),
  slots: toNatural,
});

const toRetryState = objectOf<RetryState>({
  error: toText,
  since: toNumber,
  at: toNumber,
  failures: toNatural,
  attempts: toNatural,
  backoff: orNull(toDelay),
  resumedAt: toNumber,
});

const toOutbox = objectOf<Outbox>({
  decidedAt: toNumber,
  producer: toText,
  outputs: arrayOf(objectOf<Outbox["outputs"][number]>({ ...outputFields, epoch: toNatural })),
  retry: orNull(toRetryState),
});

const obligationFields = {
  outbox: orNull(toOutbox),
  redrives: arrayOf(objectOf<Cursor["redrives"][number]>({ after: toText, last: toText })),
};

const toPending = objectOf<Pending>({ ...obligationFields, due: toText, counts: objectOf(pendingCounts) });

const logCursorFields = {
  position: toNatural,
  notBefore: toNumber,
  suspects: orNull(objectOf<NonNullable<Cursor["suspects"]>>({ until: toNatural, size: toNatural })),
  lostCalls: toNatural,
  retry: orNull(toRetryState),
  replay: orNull(objectOf<RunningReplay>({ at: toNumber, until: toNatural, emits: toBoolean })),
  replayedAt: toNumber,
};

/** Each log has one for each handler, so it is a list of about ten bytes, without the names of its fields. */
export const logCursorCodec = tuple<LogCursor>(logCursorFields);

/** Reads a cursor in a step of a restore. */
export const toCursor = objectOf<Cursor>({ ...logCursorFields, ...obligationFields, log: toNatural });
